#include "daemon/cli/backup/all_shares.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <map>

#include "daemon/cli/backup/backup_files.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

BackupFiles files_of_share() { return BackupFiles(absolute_path(usual_socket())); }

std::vector<BackupFiles::Daily> own_dailies() {
  return files_of_share().dailies().value_or(std::vector<BackupFiles::Daily>());
}

/// Returns the share whose daily backup goes to that place.
std::optional<std::string> share_with_repository(const std::string& given) {
  const auto repository = checked_repository(given);
  for (const auto& one : instances()) {
    const InstanceScope scope(one.name);
    if (repository && files_of_share().daily_to(*repository)) return one.name;
  }
  return std::nullopt;
}

/// A share keeps the repository that it has had while it was the only one.
std::string repository_of_share(const std::string& given) {
  const auto share = own_instance_name();
  auto below = repository_below(given, share);
  if (share_with_repository(below) == share) return below;
  return share_with_repository(given).value_or(kDefaultInstance) == share ? given : below;
}

/// Gives the share of this process a daily backup like `model`, whose repository is that of the machine.
int add_daily_like(BackupOptions model) {
  model.repository = repository_of_share(model.repository);
  if (backup(model, "") == kExitDone) return kExitDone;
  complain(fmt::format(
      "the share is set up, but see above for its backup; to try again, run: kinfs backup --share {} --daily {}",
      own_instance_name(), pasteable(shown_repository(model.repository))));
  return kExitAttention;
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

std::string repository_below(std::string place, const std::string& share) {
  while (place.ends_with('/')) place.pop_back();
  return fmt::format("{}{}{}{}", place, place.ends_with(':') ? "" : "/", kShareFolderPrefix, share);
}

int backup_all_shares(const BackupOptions& options) {
  if (options.confirms) return confirm_first_password(options);
  const auto has_daily = [](const Instance& one) {
    const InstanceScope scope(one.name);
    return !own_dailies().empty();
  };
  const bool repeats = options.repository.empty() && !options.stops && std::ranges::any_of(instances(), has_daily);
  bool has_stopped = false, has_tried = false;
  const int code = in_each_instance([&]() -> int {
    if (::access(usual_socket().c_str(), W_OK) != 0 && errno == EACCES) {
      complain("it is left to the backup of its administrator");
      return kExitDone;
    }
    has_tried = true;
    if (repeats && own_dailies().empty()) {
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
  std::map<std::string, BackupOptions> models;  // by place
  for (const auto& one : instances()) {
    if (!models.empty()) break;
    const InstanceScope scope(one.name);
    for (const auto& daily : own_dailies()) {
      auto place = daily.repository;
      if (const auto own = repository_below("", one.name); place.ends_with(own))
        place.resize(place.size() - own.size());
      models[place] = {.repository = place, .password_file = daily.password_file, .is_daily = true};
      if (!files_of_share().part_to_check(daily)) models[place].thins = false;
    }
  }
  if (models.empty() || !own_dailies().empty()) return kExitDone;
  fmt::print("this machine makes a daily backup, which now covers this share too\n");
  (void)std::fflush(stdout);
  int code = kExitDone;
  for (const auto& [place, model] : models) code = std::max(code, add_daily_like(model));
  return code;
}

}  // namespace kinfs::daemon
