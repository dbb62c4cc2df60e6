#include "daemon/cli/backup/all_shares.h"

#include <fmt/format.h>

#include "daemon/cli/backup/backup_files.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

std::string folder_of_share() { return own_instance().empty() ? "" : "/share-" + own_instance(); }

std::optional<BackupFiles::Daily> own_daily() {
  return BackupFiles(absolute_path(usual_socket())).daily().value_or(std::nullopt);
}

/// A share keeps the repository that it has had while it was the only one.
std::string repository_of_share(std::string given) {
  if (const auto daily = own_daily();
      own_instance().empty() || (daily && checked_repository(given) == daily->repository))
    return given;
  while (given.ends_with('/')) given.pop_back();
  return given.ends_with(':') ? given + folder_of_share().substr(1) : given + folder_of_share();
}

/// The user types a password once, so this takes the first share that waits for one.
int confirm_first_password(const BackupOptions& options) {
  for (const auto& one : instances()) {
    const InstanceScope scope(one.name);
    if (is_password_unconfirmed(backup_secrets_stem(absolute_path(one.socket)))) return backup(options, "");
  }
  return backup(options, "");
}

}  // namespace

int backup_all_shares(const BackupOptions& options) {
  if (options.confirms) return confirm_first_password(options);
  bool has_stopped = false;
  const int code = in_each_instance([&] {
    auto own = options;
    if (!own.repository.empty()) own.repository = repository_of_share(own.repository);
    const int one = backup(own, "");
    has_stopped |= options.stops && one == kExitDone;
    return one;
  });
  // A share without a daily backup has none to stop.
  return has_stopped && code == kExitAttention ? kExitDone : code;
}

int extend_daily_backup() {
  std::optional<BackupFiles::Daily> model;
  for (const auto& one : instances()) {
    const InstanceScope scope(one.name);
    if (model || !(model = own_daily())) continue;
    if (const auto own = folder_of_share(); model->repository.ends_with(own))
      model->repository.resize(model->repository.size() - own.size());
  }
  if (!model || own_daily()) return kExitDone;
  const auto repository = repository_of_share(model->repository);
  fmt::print("this machine makes a daily backup, which now covers this share too\n");
  (void)std::fflush(stdout);
  if (backup({.repository = repository, .password_file = model->password_file, .is_daily = true}, "") == kExitDone)
    return kExitDone;
  complain(fmt::format(
      "the share is set up, but see above for its backup; to try again, run: kinfs backup --share {} --daily {}",
      own_instance_name(), pasteable(shown_repository(repository))));
  return kExitAttention;
}

}  // namespace kinfs::daemon
