#include "daemon/cli/common/backup_password.h"

#include <fmt/format.h>

#include <filesystem>
#include <set>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/process.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

/// The shares of a machine have one password and one file of variables, unless a share has files of its own.
std::string secrets_stem(const std::string& own_folder, const std::string& machine_folder) {
  const auto own = own_folder + "/backup";
  const auto has = [&own](const char* ending) { return path_exists(own + ending); };
  return has(kPasswordEnding) || has(kKnownEnding) || has(kVariablesEnding) ? own : machine_folder + "/backup";
}

std::string system_backup_stem() { return secrets_stem(system_config_folder(), system_config_folder("")); }

std::uintmax_t size_or_zero(const std::string& file) {
  std::error_code error;
  const auto size = std::filesystem::file_size(file, error);
  return error ? 0 : size;
}

}  // namespace

std::string backup_stem(const std::string& socket) {
  // The socket of another host, as in a lab, may lie in a folder that no boot keeps.
  if (socket != absolute_path(usual_socket()))
    return user_config_folder() + "/backup-" + to_hex(bytes_view(short_sha256(socket))).substr(0, 8);
  return (::geteuid() == 0 ? system_config_folder() : user_config_folder()) + "/backup";
}

std::string backup_secrets_stem(const std::string& socket) {
  if (socket != absolute_path(usual_socket())) return backup_stem(socket);
  return ::geteuid() == 0 ? system_backup_stem() : secrets_stem(user_config_folder(), user_config_folder(""));
}

bool is_password_unconfirmed(const std::string& stem) {
  const auto file = stem + kPasswordEnding;
  if (path_exists(stem + kKeptEnding) || size_or_zero(file) != kMadeUpPasswordDigits + 1) return false;
  const auto text = read_whole_file(file, kMadeUpPasswordDigits + 1);
  return !text || text->find_first_not_of("0123456789abcdef") == kMadeUpPasswordDigits;
}

std::string confirm_password_words(const std::string& stem, const std::string& socket) {
  return fmt::format("copy the password from {} to a place away from this host. Then run `{} backup --confirm`{}",
                     pasteable(stem + kPasswordEnding), kinfs_command(socket),
                     stem == system_backup_stem() ? " as root" : "");
}

void add_backup_password_status(Status& status, const std::string& socket) {
  // The password may be that of other shares alone.
  if (!own_instance().empty() && std::ranges::count(status.backups, status.node.name, &Status::Backup::host) == 0)
    return;
  const auto whole_socket = absolute_path(socket);
  std::set<std::string> stems{backup_secrets_stem(whole_socket)};
  if (whole_socket == absolute_path(system_socket())) stems.insert(system_backup_stem());
  for (const auto& stem : stems) {
    if (size_or_zero(stem + kKnownEnding) == 0 || !is_password_unconfirmed(stem)) continue;
    const auto way_out = confirm_password_words(stem, socket);
    status.add_own(Problem::Kind::kBackupPassword,
                   "may have the only copy of its backup's password, without which nobody can restore; " + way_out,
                   way_out);
  }
}

}  // namespace kinfs::daemon
