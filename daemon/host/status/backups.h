// Puts the backups of all hosts (daemon/base/backup_record.h) into the status, and names a daily one that is overdue,
// or whose host is no member any more.
//
// Threading: the thread of the host.
#pragma once

#include "daemon/host/service.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

/// Adds the records in `rows` to a status that has its hosts: each daily backup, and the last other one of each host.
/// A host that reaches no other one cannot know of their backups, and says so of one that seems overdue.
void report_backups(const std::vector<std::pair<Bytes, Row>>& rows, std::int64_t now_ms, Status& status);

class BackupWatch : public Service {
 public:
  /// All of these must outlive the service.
  BackupWatch(const NodeAccess& access, fs::Env& env) : access_(access), env_(env) {}
  void report(Status& status) const override;

 private:
  const NodeAccess& access_;
  fs::Env& env_;
};

}  // namespace kinfs::daemon
