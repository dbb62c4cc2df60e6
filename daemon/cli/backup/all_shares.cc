#include "daemon/cli/backup/all_shares.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "daemon/cli/backup/backup_files.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

std::string folder_of_share() { return "/share-" + own_instance_name(); }

std::optional<BackupFiles::Daily> own_daily() {
  return BackupFiles(absolute_path(usual_socket())).daily().value_or(std::nullopt);
}

/// Returns the share whose daily backup goes to that place.
std::optional<std::string> share_with_repository(const std::string& given) {
  const auto repository = checked_repository(given);
  for (const auto& one : instances()) {
    const InstanceScope scope(one.name);
    if (const auto daily = own_daily(); daily && repository == daily->repository) return one.name;
  }
  return std::nullopt;
}

/// A share keeps the repository that it has had while it was the only one.
std::string repository_of_share(std::string given) {
  if (share_with_repository(given).value_or(kDefaultInstance) == own_instance_name()) return given;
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
  const auto has_daily = [](const Instance& one) {
    const InstanceScope scope(one.name);
    return own_daily().has_value();
  };
  const bool repeats = options.repository.empty() && !options.stops && std::ranges::any_of(instances(), has_daily);
  bool has_stopped = false, has_tried = false;
  const int code = in_each_instance([&]() -> int {
    if (::access(usual_socket().c_str(), W_OK) != 0 && errno == EACCES) {
      complain("it is left to the backup of its administrator");
      return kExitDone;
    }
    has_tried = true;
    if (repeats && !own_daily()) {
      complain("it has no daily backup; `kinfs backup --daily REPOSITORY` covers all shares");
      return kExitAttention;
    }
    auto own = options;
    if (!own.repository.empty()) own.repository = repository_of_share(own.repository);
    const int one = backup(own, "");
    has_stopped |= options.stops && one == kExitDone;
    return one;
  });
  if (code == kExitDone && !has_tried) return give_up({Errc::kRefused, "nothing was saved; run this with sudo"});
  // A share without a daily backup has none to stop.
  return has_stopped && code == kExitAttention ? kExitDone : code;
}

int extend_daily_backup() {
  std::optional<BackupFiles::Daily> model;
  std::optional<bool> thins;
  for (const auto& one : instances()) {
    const InstanceScope scope(one.name);
    if (model || !(model = own_daily())) continue;
    if (!BackupFiles(absolute_path(usual_socket())).part_to_check()) thins = false;
    if (const auto own = folder_of_share(); model->repository.ends_with(own))
      model->repository.resize(model->repository.size() - own.size());
  }
  if (!model || own_daily()) return kExitDone;
  const auto repository = repository_of_share(model->repository);
  fmt::print("this machine makes a daily backup, which now covers this share too\n");
  (void)std::fflush(stdout);
  if (backup({.repository = repository, .password_file = model->password_file, .is_daily = true, .thins = thins}, "") ==
      kExitDone)
    return kExitDone;
  complain(fmt::format(
      "the share is set up, but see above for its backup; to try again, run: kinfs backup --share {} --daily {}",
      own_instance_name(), pasteable(shown_repository(repository))));
  return kExitAttention;
}

}  // namespace kinfs::daemon
