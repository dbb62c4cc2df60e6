#include "daemon/cli/import/import_offer.h"

#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/evictions.h"
#include "daemon/cli/common/terminal.h"
#include "daemon/cli/pins/pin.h"
#include "fs/format/path_pattern.h"

namespace kinfs::daemon {
namespace {

/// A line of Syncthing also speaks for all below a folder that it matches.
bool is_unwanted_here(const IgnoreFiles& files, std::string_view path) {
  bool is_unwanted = false;
  for (const auto& [folder, file] : files) {
    if (!file.is_of_syncthing || !path.starts_with(folder)) continue;
    for (const auto& line : file.lines) {
      for (auto part = std::filesystem::path(path.substr(folder.size())); !part.empty(); part = part.parent_path()) {
        if (fs::matches_pattern(line.pattern, part.native())) is_unwanted = !line.pattern.starts_with('!');
      }
    }
  }
  return is_unwanted;
}

/// Adds the topmost shared folders that are unwanted with all of their contents. Returns whether `folder` is one.
bool find_unwanted(const IgnoreFiles& files, const OpenPath& folder, const std::string& below,
                   std::vector<std::string>& out) {
  const auto names = folder.names();
  if (!names) return false;
  const auto before = out.size();
  bool is_unwanted = is_unwanted_here(files, below.substr(0, below.size() - 1));
  for (const auto& name : *names) {
    const auto inner = folder.open_folder(name);
    if (!inner) {
      is_unwanted = is_unwanted && is_unwanted_here(files, below + name);
    } else if (const auto about = description_of(*inner); about && !about->is_local()) {
      is_unwanted &= find_unwanted(files, *inner, below + name + "/", out);
    }
  }
  if (!is_unwanted) return false;
  out.resize(before);
  out.push_back(below);
  return true;
}

}  // namespace

Result<void> offer_evictions(const IgnoreFiles& files, const OpenPath& mount, const std::string& place, bool asks) {
  if (std::ranges::none_of(files, [](const auto& one) { return one.second.is_of_syncthing; })) return {};
  const auto status = Session::through_mount(place).status();
  if (!status) return {};
  std::vector<std::string> folders;
  find_unwanted(files, mount, "", folders);
  if (folders.empty()) return {};
  print_paths("Your .stignore names these shared folders; once evicted, their large files come only when they are read",
              folders, SIZE_MAX);
  (void)std::fflush(stdout);
  if (const auto warning = one_copy_warning(*status); !warning.empty()) complain(warning);
  const bool evicts = asks && is_confirmed("Evict these folders on this host?");
  for (const auto& folder : folders) {
    const auto path = mount.path_of(folder.substr(0, folder.size() - 1));
    if (!evicts) {
      fmt::print("To evict it later: kinfs evict {}\n", pasteable(path));
    } else if (auto done = set_eviction(place + path.substr(mount.path().size())); !done) {
      return pass(std::move(done));
    }
  }
  return {};
}

}  // namespace kinfs::daemon
