// Answers all that commands ask a mount. The kernel has only checked that the caller could open the directory, so all
// other permissions are checked from here.
//
// Threading: inside the strand.
#pragma once

#include "fs/control/channel.h"
#include "fs/files/filesystem.h"
#include "fs/format/tops.h"
#include "fs/past/tree.h"
#include "fs/restore/restore.h"
#include "fs/settle/decision.h"
#include "fs/settle/ring_search.h"

namespace kinfs::fs {

class ControlService {
 public:
  /// `past` is null if the mount shows no history.
  ControlService(Filesystem& files, PastTree* past, AskDaemon daemon, std::string volume = kHomeName,
                 OwnerWords owner_words = {})
      : files_(files),
        past_(past),
        daemon_(std::move(daemon)),
        volume_(std::move(volume)),
        restores_(files, past, std::move(owner_words)) {}

  ControlChannel& channel() { return channel_; }
  /// Sets the stored number of the user who has made the mount.
  void set_mounter(std::uint32_t uid) { mounter_uid_ = uid; }
  /// Call it now and then.
  void tick() { restores_.tick(); }
  /// `node` is the directory that the request came through.
  Task<Result<settle::Answer>> answer(std::uint64_t node, settle::Request request, settle::User user,
                                      bool is_read_only);

 private:
  Task<Result<settle::History>> answer_history(std::uint64_t node, settle::HistoryCall call, settle::User user);
  Task<Result<settle::Answer>> pause(bool begins, settle::User user);
  Task<Result<settle::Answer>> answer_local(std::uint64_t node, settle::Request request, settle::User user);
  Task<Result<Unit>> decide(DirectoryId directory, settle::Decision decision, settle::User user);
  /// The merged content is that of the file `source`, which the user must be allowed to read.
  Task<Result<Unit>> decide_with_file(Contest contest, std::size_t kept, RowId source, settle::User user);
  Task<Result<Unit>> read_siblings(DirectoryId directory, settle::File file, settle::User user);
  Task<Result<Unit>> move_beside(DirectoryId directory, settle::MoveBeside names, settle::User user);

  Filesystem& files_;
  Shared& shared_ = files_.shared();
  PastTree* const past_;
  AskDaemon daemon_;
  const std::string volume_;
  ControlChannel channel_;
  Restores restores_;
  std::uint32_t mounter_uid_ = 0;
  std::optional<ChangeGate::Pause> pause_;  // that a command has asked for
  Decider decider_{shared_.client, shared_.env, shared_.rows, shared_.blocks};
};

}  // namespace kinfs::fs
