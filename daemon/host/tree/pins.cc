#include "daemon/host/tree/pins.h"

#include <algorithm>
#include <sstream>

#include "fs/format/tops.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {
constexpr std::size_t kMostPinBytes = 1 << 20;
constexpr std::size_t kMostFolderBytes = 64 * kMostPinBytes;
}  // namespace

Result<Pins> Pins::open(const std::string& data_dir, const std::string& name) {
  Pins out(data_dir + "/" + name);
  const auto text = read_whole_file(out.file_, kMostPinBytes);
  if (!text && text.error().code != Errc::kNotFound) {
    return fail(Errc::kRefused, text.error().text + "; remove the file, and pin or evict the paths again");
  }
  std::istringstream in(text.value_or(""));
  for (std::string path; std::getline(in, path, '\0');) out.paths_.insert(path);
  std::istringstream trails(read_whole_file(out.file_ + "-folders", kMostFolderBytes).value_or(""));
  for (std::string path, first, hex;
       std::getline(trails, path, '\0') && std::getline(trails, first, '\0') && std::getline(trails, hex, '\0');) {
    if (!out.paths_.contains(path)) continue;
    auto& trail = out.folders_[path] = {path, {}, first};
    const auto ids = from_hex(hex).value_or(Bytes());
    for (std::size_t at = 0; at + sizeof(fs::DirectoryId) <= ids.size(); at += sizeof(fs::DirectoryId)) {
      std::copy_n(ids.data() + at, sizeof(fs::DirectoryId), trail.folders.emplace_back().begin());
    }
  }
  return out;
}

std::vector<FolderTrail> Pins::follow(const Reader& store) {
  std::vector<FolderTrail> out;
  std::set<std::string> paths;
  Folders folders;
  awaits_move_ = false;
  for (const auto& path : paths_) {
    const auto& known = folders_.try_emplace(path, FolderTrail{path}).first->second;
    const auto found = follow_folders(store, known);
    awaits_move_ |= !found;
    const auto& now = out.emplace_back(found.value_or(known));
    paths.insert(now.path);
    folders[now.path] = now;
  }
  // One pinned folder may have taken the name of another, whose move has not arrived yet.
  if (folders == folders_ || (awaits_move_ && paths.size() < paths_.size())) return out;
  // A crash between the two files must find the folders of the old paths and of the new ones.
  auto both = folders;
  both.insert(folders_.begin(), folders_.end());
  // After a failure the pins stay as they are on disk, so the next call tries again.
  if (save_folders(both) && (paths == paths_ || save(std::move(paths)))) folders_ = std::move(folders);
  return out;
}

Result<void> Pins::save_folders(const Folders& folders) const {
  std::string text;
  for (const auto& [path, trail] : folders) {
    text.append(path + '\0').append(trail.first_path + '\0');
    for (const auto& id : trail.folders) text += to_hex(bytes_view(id));
    text += '\0';
  }
  return write_whole_file(file_ + "-folders", text, 0600);
}

Result<void> Pins::add(const std::string& path) {
  if (!fs::split_volume(path).below.starts_with('/') || path.find('\0') != std::string::npos) {
    return fail(Errc::kInvalid, "the path must begin at the top of its volume");
  }
  auto paths = paths_;
  if (paths.insert(path).second) folders_.erase(path);
  return save(std::move(paths));
}

Result<void> Pins::remove(const std::string& path) {
  auto paths = paths_;
  if (paths.erase(path) == 0)
    return fail(Errc::kNotFound, "it has no pin of its own; see `kinfs pin --list` and `kinfs evict --list`");
  return save(std::move(paths));
}

Result<void> Pins::save(std::set<std::string> paths) {
  std::string text;
  for (const auto& path : paths) text += path + '\0';
  if (text.size() > kMostPinBytes) return fail(Errc::kTooLarge, "there are too many paths; choose a folder above them");
  auto written = write_whole_file(file_, text, 0600);
  if (written) paths_ = std::move(paths);
  return written;
}

}  // namespace kinfs::daemon
