// The values that the command line fills in, for the files that define commands. These are headers, so that only
// main.cc compiles CLI11.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "daemon/cli/backup/backup.h"
#include "daemon/cli/clone/new_key.h"
#include "daemon/cli/conflicts/conflicts.h"
#include "daemon/cli/conflicts/diff.h"
#include "daemon/cli/conflicts/merge.h"
#include "daemon/cli/conflicts/resolve.h"
#include "daemon/cli/desktop/notify.h"
#include "daemon/cli/export/eject.h"
#include "daemon/cli/export/export.h"
#include "daemon/cli/history/history.h"
#include "daemon/cli/history/restore.h"
#include "daemon/cli/history/snapshot.h"
#include "daemon/cli/import/import.h"
#include "daemon/cli/import/import_command.h"
#include "daemon/cli/kv/keys.h"
#include "daemon/cli/kv/kv.h"
#include "daemon/cli/kv/tokens.h"
#include "daemon/cli/kv/typed.h"
#include "daemon/cli/kv/volumes.h"
#include "daemon/cli/lab/lab.h"
#include "daemon/cli/local/local.h"
#include "daemon/cli/local/local_surprises.h"
#include "daemon/cli/local/per_host.h"
#include "daemon/cli/people/people.h"
#include "daemon/cli/pins/not_here.h"
#include "daemon/cli/pins/pin.h"
#include "daemon/cli/setup/accept.h"
#include "daemon/cli/setup/invitations.h"
#include "daemon/cli/setup/invite.h"
#include "daemon/cli/setup/leave.h"
#include "daemon/cli/setup/mount_end.h"
#include "daemon/cli/setup/mounting.h"
#include "daemon/cli/setup/nodes.h"
#include "daemon/cli/setup/remove_host.h"
#include "daemon/cli/setup/replace_disk.h"
#include "daemon/cli/setup/reset.h"
#include "daemon/cli/setup/setup.h"
#include "daemon/cli/setup/umount.h"
#include "daemon/cli/setup/upgrade.h"
#include "daemon/cli/share/share.h"
#include "daemon/cli/state/copies.h"
#include "daemon/cli/state/scrub.h"
#include "daemon/cli/state/status.h"
#include "daemon/cli/state/sync.h"
#include "daemon/cli/state/traffic.h"
#include "daemon/cli/watch/watch.h"
#include "daemon/web/web.h"

namespace kinfs::daemon {

/// The values of all options. Each command reads its own.
struct Words {
  std::string socket;
  std::string instance;
  bool covers_shares = false;  // see means_all_instances()
  ShareOptions share;
  PeopleOptions people;
  ShutOutOptions shut_out;
  KvOptions kv;
  StatusOptions status;
  SyncOptions sync;
  PinOptions pin;
  LocalOptions local;
  PerHostOptions per_host;
  RingOptions ring;
  WalkOptions walk;
  CopiesOptions copies;
  DiffOptions diff;
  HistoryOptions history;
  RestoreOptions restore;
  MergeOptions merge;
  ResolveOptions resolve;
  MountOptions mount;
  UmountOptions umount;
  EjectOptions eject{.check_mount = check_mount_can_end, .end_mount = end_mount};
  AcceptOptions accept;
  ImportOptions importing;
  ImportCommand importer{importing};
  InitOptions init;
  InviteOptions invite;
  JoinOptions join;
  LeaveOptions leave;
  UpgradeOptions upgrade;
  ResetOptions reset;
  ReplaceDiskOptions disk;
  NewKeyOptions key;
  ExportOptions exported;
  InvitationsOptions invitations;
  NodesOptions nodes_of;
  ScrubOptions scrub;
  VolumeOptions volume;
  TrafficOptions traffic;
  TypedOptions typed;
  TokenOptions token;
  SnapshotOptions snapshot;
  WatchOptions watch;
  WebOptions web;
  BackupOptions backup;
  NotifyOptions notify;
  std::string lab;
  std::string lab_host;
  std::vector<std::string> lab_hosts;
  int nodes = 3;
  int metrics_port = 0;
  int http_port = 0;
  bool json = false;
  bool daemon_only = false;
  bool roaming = false;
};

using Run = std::function<int()>;

inline constexpr int kMaxReplicas = 15;  // as quorum.n of the configuration

inline std::string is_word(const std::string& word) { return word.empty() ? "it is empty" : ""; }

}  // namespace kinfs::daemon
