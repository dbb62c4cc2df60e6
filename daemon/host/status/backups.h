// Puts the backups of all hosts (daemon/base/backup_record.h) into the status, and names a daily one that is overdue,
// or whose host is no member any more.
//
// Threading: the thread of the host.
#pragma once

#include "cluster/client/client.h"
#include "daemon/host/service.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

/// Adds the records in `rows` to a status that has its hosts: each daily backup, and the last other one of each host.
/// A host that reaches no other one cannot know of their backups, and says so of one that seems overdue.
void report_backups(const std::vector<std::pair<Bytes, Row>>& rows, std::int64_t now_ms, Status& status);

class BackupWatch : public Service {
 public:
  /// All of these must outlive the service.
  BackupWatch(const NodeAccess& access, Client& client, fs::Env& env) : access_(access), client_(client), env_(env) {}
  void report(Status& status) const override;
  /// A host with only its share of the rows reads the records from their owners now and then.
  void tick() override;

 private:
  static constexpr std::int64_t kFirstFetchMs = 30'000, kFetchEveryMs = 600'000;
  bool has_only_its_share() const;

  const NodeAccess& access_;
  Client& client_;
  fs::Env& env_;
  std::vector<std::pair<Bytes, Row>> fetched_;
  std::int64_t fetch_ms_ = env_.mono_ms() + kFirstFetchMs;
};

}  // namespace kinfs::daemon
