#include "daemon/cli/watch/tree_watch.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kTreeEvents = IN_CREATE | IN_MODIFY | IN_ATTRIB | IN_DELETE | IN_MOVE | IN_DELETE_SELF |
                                      IN_MOVE_SELF | IN_ONLYDIR | IN_DONT_FOLLOW;

tl::unexpected<Error> inotify_limit(const std::string& path, const char* limit) {
  return fail(Errc::kRefused, fmt::format("cannot watch {}: this user has reached the limit fs.inotify.{}. Watch less, "
                                          "or raise it with sysctl",
                                          printable(path), limit));
}

}  // namespace

Result<TreeWatch> TreeWatch::open(const std::string& top, bool is_recursive) {
  TreeWatch out;
  out.inotify_ = Descriptor(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
  if (!out.inotify_) return inotify_limit(top, "max_user_instances");
  struct stat found {};
  if (::stat(top.c_str(), &found) != 0) return failure_at("watch", top);
  out.top_ = top;
  out.device_ = found.st_dev;
  out.is_recursive_ = is_recursive;
  if (auto added = out.add(top, false); !added) return pass(std::move(added));
  return out;
}

/// A new folder may have been filled before its watch began, so its names count as created.
Result<void> TreeWatch::add(const std::string& folder, bool is_new) {
  struct stat found {};
  if (folder != top_ && (!is_recursive_ || ::lstat(folder.c_str(), &found) != 0 || found.st_dev != device_)) return {};
  const int watch = ::inotify_add_watch(fd(), folder.c_str(), kTreeEvents);
  if (watch < 0 && errno == ENOSPC) return inotify_limit(folder, "max_user_watches");
  if (watch < 0 && folder == top_) return failure_at("watch", folder);
  if (watch < 0 || std::exchange(folders_[watch], folder) == folder) return {};
  std::vector<std::string> below;
  std::error_code error, ignored;
  for (std::filesystem::directory_iterator it(folder, error), end; !error && it != end; it.increment(error)) {
    if (is_new) note(TreeEvent::Kind::kCreated, it->path());
    if (!it->is_symlink(ignored) && it->is_directory(ignored)) below.push_back(it->path());
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    complain(fmt::format("the folders in {} are not watched: {}", printable(folder), error.message()));
  }
  for (const auto& path : below) {
    if (auto added = add(path, is_new); !added) return added;
  }
  return {};
}

void TreeWatch::note(TreeEvent::Kind kind, const std::string& path) {
  using enum TreeEvent::Kind;
  const auto [last, is_first] = last_.try_emplace(path, kind);
  if (!is_first && kind != kRemoved && last->second != kRemoved) return;
  last->second = kind;
  events_.push_back({kind, path});
}

/// An empty `to` ends the watches.
void TreeWatch::move_folders(const std::string& from, const std::string& to) {
  const auto prefix = from + '/';
  for (auto it = folders_.begin(); it != folders_.end();) {
    const auto one = it++;
    if (one->second != from && !one->second.starts_with(prefix)) continue;
    one->second.replace(0, from.size(), to);
    if (!to.empty()) continue;
    ::inotify_rm_watch(fd(), one->first);
    folders_.erase(one);
  }
}

Result<void> TreeWatch::moved_here(const inotify_event& event, const std::string& path) {
  const bool is_folder = (event.mask & IN_ISDIR) != 0;
  if (const auto left = leaving_.extract(event.cookie)) {
    auto& move = events_[left.mapped()];
    move = {TreeEvent::Kind::kMoved, path, move.path};
    last_[path] = move.kind;
    if (is_folder) move_folders(move.other, path);
  } else {
    note(TreeEvent::Kind::kCreated, path);
  }
  return is_folder ? add(path, true) : Result<void>();
}

Result<void> TreeWatch::handle(const inotify_event& event, const std::string& name) {
  using enum TreeEvent::Kind;
  const auto is = [&](std::uint32_t bits) { return (event.mask & bits) != 0; };
  if (is(IN_UNMOUNT)) return fail(Errc::kUnavailable, printable(top_) + " was unmounted");
  if (is(IN_Q_OVERFLOW)) {
    events_.push_back({kOverflow, top_});
    folders_.clear();
    return add(top_, false);
  }
  const auto folder = folders_.find(event.wd);
  if (folder == folders_.end()) return {};
  if (is(IN_DELETE_SELF | IN_MOVE_SELF) && folder->second == top_) {
    return fail(Errc::kNotFound, printable(top_) + " was removed or moved");
  }
  const auto path = folder->second + '/' + name;
  // The kernel goes on telling of a folder that has become private.
  const bool is_hidden = !name.empty() && ::access(folder->second.c_str(), R_OK) != 0 && errno == EACCES;
  if (is(IN_IGNORED)) folders_.erase(folder);
  if (name.empty() || is_hidden) return {};
  if (is(IN_MOVED_TO)) return moved_here(event, path);
  if (is(IN_MOVED_FROM)) leaving_[event.cookie] = events_.size();
  note(is(IN_CREATE) ? kCreated : is(IN_DELETE | IN_MOVED_FROM) ? kRemoved : kChanged, path);
  if (is(IN_ISDIR) && is(IN_DELETE)) move_folders(path, "");
  return is(IN_ISDIR) && is(IN_CREATE | IN_ATTRIB) ? add(path, is(IN_CREATE)) : Result<void>();
}

Result<void> TreeWatch::take(std::vector<TreeEvent>* out) {
  int waiting = 0;
  if (::ioctl(fd(), FIONREAD, &waiting) != 0) return failure_at("watch", top_);
  std::vector<char> buffer(static_cast<std::size_t>(waiting));
  if (waiting > 0 && ::read(fd(), buffer.data(), buffer.size()) != waiting) return failure_at("watch", top_);
  Result<void> good;
  for (std::size_t at = 0; good && at < buffer.size();) {
    inotify_event event{};
    std::memcpy(&event, &buffer[at], sizeof event);
    at += sizeof event;
    good = handle(event, event.len == 0 ? "" : &buffer[at]);
    at += event.len;
  }
  for (const auto& [cookie, index] : std::exchange(leaving_, {})) {
    const auto& path = events_[index].path;
    const bool is_back = last_[path] != TreeEvent::Kind::kRemoved;
    move_folders(path, "");
    if (good && is_back) good = add(path, false);
  }
  last_.clear();
  for (auto& event : std::exchange(events_, {})) out->push_back(std::move(event));
  return good;
}

MountWatch::MountWatch(const std::string& path)
    : table_(::open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC)), mount_(mount_above(path)) {}

Result<void> MountWatch::check() const {
  const auto is_it = [&](const fs::Mounted& one) {
    return one.device == mount_->device && one.directory == mount_->directory;
  };
  if (!mount_ || std::ranges::any_of(fs::mount_table(), is_it)) return {};
  return fail(Errc::kUnavailable, printable(mount_->directory) + " was unmounted");
}

}  // namespace kinfs::daemon
