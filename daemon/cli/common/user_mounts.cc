#include "daemon/cli/common/user_mounts.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "daemon/base/config.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/bytes.h"
#include "storage/base/printable.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

using kinfs::fs::paths_beginning;

constexpr std::string_view kVolumeUnitPrefix = "kinfs-mount-";
constexpr const char* kLastMountSuffix = "@last";  // no volume has this in its name

/// Reads the directory from the command that mount_unit() has written; empty if the user has rewritten that.
std::string directory_in_unit(const std::string& volume, bool is_of_user) {
  const auto text = read_small(unit_path(mount_unit_of(volume), is_of_user));
  const auto before = fmt::format(R"( "mount" "{}" ")", volume);
  const auto found = text.find(before);
  if (found == std::string::npos) return "";
  std::string out;
  for (auto at = found + before.size(); at < text.size() && text[at] != '"'; ++at) {
    if (text.compare(at, 2, "\\x") == 0) {
      out += from_hex(text.substr(at + 2, 2)).value_or("");
      at += 3;
      continue;
    }
    if (text[at] == '\\' || text[at] == '%' || text[at] == '$') ++at;
    out += text[at];
  }
  return out;
}

bool is_of_user_host(const std::string& socket) {
  const auto own = usual_socket("");
  return !own.empty() && absolute_path(own) == absolute_path(socket);
}

/// The links lie beside the configuration. Commands know only the socket of a host that has its configuration
/// elsewhere.
std::string mount_link_prefix(const std::string& socket) {
  if (is_of_user_host(socket)) return user_config_folder() + "/mount-";
  for (const auto& one : instances()) {
    const auto config = load_config(one.config_file);
    if (config && absolute_path(config->socket) == absolute_path(socket))
      return std::filesystem::path(one.config_file).replace_filename("mount-");
  }
  return absolute_path(socket) + ".mount-";
}

/// These files must outlast a boot, which may empty the folder of the socket.
std::string kept_ids_prefix(const std::string& socket) {
  const auto usual = mount_link_prefix(socket), linked = fs::prefix_by_config_link(socket);
  return usual.starts_with(absolute_path(socket)) && !linked.empty() ? linked : usual;
}

/// Returns a line that differs after each start of the daemon, which makes its socket anew.
std::string daemon_start_line(const std::string& socket) {
  std::error_code error;
  return fmt::format("{}\n", std::filesystem::last_write_time(socket, error).time_since_epoch().count());
}

bool remove_mount_link(const std::string& link) {
  ::unlink((link + kLastMountSuffix).c_str());
  return ::unlink(link.c_str()) == 0;
}

}  // namespace

std::string user_unit_path(const std::string& name) {
  return xdg_directory("XDG_CONFIG_HOME", ".config") + "/systemd/user/" + name;
}

std::string unit_path(const std::string& name, bool is_of_user) {
  return is_of_user ? user_unit_path(name) : "/etc/systemd/system/" + name;
}

/// The name of a volume needs no escaping in that of a unit.
std::string mount_unit_of(const std::string& volume) {
  return of_instance(volume == "home" ? "kinfs-mount" : std::string(kVolumeUnitPrefix) + volume, "@") + ".service";
}

std::vector<std::string> volumes_with_units(bool is_of_user) {
  std::vector<std::string> out;
  for (const auto& path : paths_beginning(unit_path("kinfs-mount", is_of_user))) {
    if (!path.ends_with(".service") || !read_small(path).starts_with("# Written by kinfs")) continue;
    const auto stem = std::filesystem::path(path).stem().string(), name = stem.substr(0, stem.find('@'));
    if (stem == of_instance(name, "@"))
      out.push_back(name.starts_with(kVolumeUnitPrefix) ? name.substr(kVolumeUnitPrefix.size()) : "home");
  }
  return out;
}

std::map<std::string, UserMount> user_mounts(const std::string& socket) {
  std::map<std::string, UserMount> out;
  const bool is_own = is_of_user_host(socket);
  const auto prefix = mount_link_prefix(socket);
  for (const auto& link : paths_beginning(prefix)) {
    std::error_code error;
    const auto directory = std::filesystem::read_symlink(link, error).string();
    const bool is_there = fs::mounted_at(directory) || std::filesystem::is_directory(directory, error);
    if (!is_there && !path_exists(directory + kImportSuffix)) continue;
    const auto last = read_small(link + kLastMountSuffix);
    out[directory] = {.volume = link.substr(prefix.size()),
                      .is_own = is_own,
                      .is_wanted = is_own || !last.starts_with(daemon_start_line(socket)),
                      .options = last.substr(last.find('\n') + 1)};
  }
  if (!is_own && prefix != system_config_folder() + "/mount-") return out;
  for (const auto& volume : volumes_with_units(is_own)) {
    const auto directory = directory_in_unit(volume, is_own);
    if (!directory.starts_with('/')) continue;
    auto& mount = out[absolute_path(directory)];
    mount.volume = volume;
    mount.unit = mount_unit_of(volume);
    mount.is_own = is_own;
  }
  return out;
}

Result<void> remember_user_mount(const std::string& socket, const std::string& volume, const std::string& directory,
                                 const std::string& options, bool is_lasting) {
  const auto link = mount_link_prefix(socket) + volume;
  if (::access(std::filesystem::path(link).parent_path().c_str(), W_OK) != 0) return {};
  for (const auto& [place, mount] : user_mounts(socket)) {
    if ((place == directory) == (mount.volume == volume)) continue;
    if (!is_lasting || !forget_user_mount(socket, place)) return {};
  }
  ::unlink(link.c_str());
  if (::symlink(directory.c_str(), link.c_str()) != 0) return file_error("cannot make", link, errno);
  return write_whole_file(link + kLastMountSuffix, daemon_start_line(socket) + options, 0644);
}

bool forget_user_mount(const std::string& socket, const std::string& directory) {
  const auto all = user_mounts(socket);
  const auto found = all.find(directory);
  return found != all.end() && !found->second.is_fixed() &&
         remove_mount_link(mount_link_prefix(socket) + found->second.volume);
}

void forget_user_mounts(const std::string& socket, const std::string& directory) {
  for (const auto& link : paths_beginning(mount_link_prefix(socket))) {
    std::error_code error;
    const auto place = std::filesystem::read_symlink(link, error);
    if (!error && (directory.empty() || place == directory)) remove_mount_link(link);
  }
}

Result<void> keep_id_maps(const std::string& socket, const std::string& volume,
                          const std::vector<std::string>& options) {
  auto kept = kinfs::fs::keep_ids(kept_ids_prefix(socket) + volume + kinfs::fs::kKeptIdsSuffix, socket, options);
  if (!kept) kept.error().text += "; give each mount its map of user numbers with -o";
  return kept;
}

Result<void> keep_people(const std::string& socket, const std::optional<fs::People>& people) {
  const auto file = kept_ids_prefix(socket) + fs::kKeptPeopleName;
  if (people) return fs::keep_people(file, socket, *people);
  if (::unlink(file.c_str()) == 0) return sync_folder_of(file);
  return errno == ENOENT ? Result<void>() : file_error("cannot remove", file, errno);
}

void forget_id_maps(const std::string& socket) {
  for (const auto& prefix : {mount_link_prefix(socket), kept_ids_prefix(socket)}) {
    for (const auto& file : paths_beginning(prefix)) {
      if (file.ends_with(kinfs::fs::kKeptIdsSuffix)) ::unlink(file.c_str());
    }
  }
}

std::vector<std::string> options_of_home(const std::string& socket) {
  const auto mounted = mounted_through(socket);
  const auto process = mounted.empty() ? std::nullopt : mount_process_of(mounted.front());
  return process ? fs::id_options_in(process->arguments) : std::vector<std::string>();
}

}  // namespace kinfs::daemon
