// Finds a path in the folder .kinfs of its mount, and makes requests there (fs/past/control.h).
#pragma once

#include <filesystem>

#include "fs/past/control.h"

namespace kinfs::daemon {

struct PastPath {
  std::filesystem::path mount;
  std::filesystem::path below;  // empty for the mount itself
  std::filesystem::path live() const { return below.empty() ? mount : mount / below; }
  /// Returns the path in a view, such as "removed".
  std::filesystem::path in(const std::string& view) const {
    return PastPath{mount / fs::kPastFolder / view, below}.live();
  }
};

struct PastAnswer {
  fs::HistoryState state;
  settle::History told;
};

/// `path` need not exist, and a symbolic link at its end is not followed. Fails with kRefused outside of mounts, and
/// with kUnsupported if the mount shows no history.
Result<PastPath> past_path(const std::string& path);
/// Makes a request at a folder below .kinfs. Fails with kNotFound if there is no such folder.
Result<PastAnswer> ask_past(const std::string& folder, const settle::HistoryCall& call);
/// Makes the first request of a command that reads the history, and names the hosts that are away on stderr.
Result<PastAnswer> begin_reading(const PastPath& path);
/// Returns `exit_code`, unless more hosts have dropped out since that `first` answer.
int end_reading(const PastPath& path, const PastAnswer& first, int exit_code);
/// Returns the path of the last directory of `way`, in the mount at `mount`.
std::filesystem::path path_along(std::filesystem::path mount, const std::vector<fs::DirectoryName>& way);
/// Returns the word that `kinfs log` and the page show for a version, such as "removed".
const char* fate_word(fs::Fate fate);
/// Returns the note of a file below .kinfs.
std::optional<fs::VersionNote> version_note(const std::string& path);
/// Erases the items whose `note` is that of an interim version, unless there are no others. Returns how many went.
std::size_t keep_only_saves(auto* all) {
  const auto is_interim = [](const auto& one) { return one.note.is_interim; };
  return std::ranges::all_of(*all, is_interim) ? 0 : std::erase_if(*all, is_interim);
}

}  // namespace kinfs::daemon
