#include "daemon/cli/watch/watch.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/statvfs.h>

#include <array>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <map>
#include <set>

#include "daemon/cli/common/history_notices.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/open_path.h"
#include "daemon/cli/watch/tree_watch.h"
#include "fs/merge/lock_files.h"
#include "fs/merge/units.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

constexpr int kGatherEventsMs = 100;             // one save raises several events
constexpr std::int64_t kConflictRestsMs = 1500;  // menders may still rename or discard a new sibling
constexpr std::array kEventWords{"created", "changed", "removed", "moved", "conflict", "overflow", "mass-change"};

/// Returns the path of which `path` is a sibling; `path` itself if it is none.
std::string plain_path_of(const std::string& path) {
  const auto name_at = path.rfind('/') + 1;
  const auto sibling = fs::parse_sibling_name(path.substr(name_at));
  return sibling ? path.substr(0, name_at) + sibling->plain_name : path;
}

Result<std::string> path_to_watch(const std::optional<std::string>& given) {
  std::error_code error;
  const std::string path = std::filesystem::canonical(given.value_or("."), error);
  if (given && error) {
    errno = error.value();
    return failure_at("watch", *given);
  }
  if (const auto mount = mount_above(path)) return given ? path : mount->directory;
  if (given) return fail(Errc::kRefused, printable(path) + " is not in a mount of kinfs; name a file or folder in one");
  auto all = fs::mount_table();
  std::erase_if(all, [](const fs::Mounted& mount) { return !is_kinfs(mount); });
  if (all.size() == 1) return all.front().directory;
  return fail(Errc::kRefused, all.empty() ? "kinfs is not mounted on this host; run: kinfs mount home DIR"
                                          : "kinfs is mounted at several places; name one: kinfs watch PATH");
}

/// Turns new siblings into one event for each file or unit.
class NewConflicts {
 public:
  void note(const TreeEvent& event) {
    const auto plain = plain_path_of(event.path);
    if (event.kind != TreeEvent::Kind::kCreated || plain == event.path) return;
    if (fs::is_lock_name(plain.substr(plain.rfind('/') + 1))) return;
    const auto unit = fs::unit_of(plain, is_there);
    auto& conflict = waiting_[unit ? unit->path : plain];
    conflict.siblings.insert(event.path);
    conflict.due_ms = detail::mono_now_ms() + kConflictRestsMs;
  }
  void take_due(std::vector<TreeEvent>* out) {
    std::erase_if(waiting_, [&](const auto& entry) {
      const auto& [siblings, due_ms] = entry.second;
      if (due_ms > detail::mono_now_ms()) return false;
      const auto sibling = std::ranges::find_if(siblings, is_there);
      if (sibling != siblings.end()) out->push_back({TreeEvent::Kind::kConflict, entry.first, *sibling});
      return true;
    });
  }
  bool empty() const { return waiting_.empty(); }

 private:
  struct Waiting {
    std::set<std::string> siblings;
    std::int64_t due_ms = 0;
  };
  std::map<std::string, Waiting> waiting_;
};

/// Asks the mount for mass changes a moment after files have changed, and tells of each one. If it goes on, tells of
/// it again at its end, with the command that undoes all of it.
class NewMassChanges {
 public:
  explicit NewMassChanges(std::string path)
      : path_(std::move(path)), mount_(mount_above(path_).value_or(fs::Mounted{}).directory) {
    for (const auto& one : mass_notices(mount_)) known_[one.key] = {one.undo, one.undo};
  }
  void take_due(std::vector<TreeEvent>* events) {
    constexpr std::int64_t kAskEveryMs = 3000;
    if (due_ms_ != 0 && due_ms_ <= detail::mono_now_ms()) {
      due_ms_ = 0;
      for (auto& one : mass_notices(mount_)) {
        const bool is_near = (one.path + "/").starts_with(path_ + "/") || path_.starts_with(one.path + "/");
        auto& [told, seen] = known_[one.key];
        const bool goes_on = std::exchange(seen, one.undo) != one.undo && !told.empty();
        if (goes_on) due_ms_ = detail::mono_now_ms() + kAskEveryMs;
        if (is_near && !goes_on && std::exchange(told, one.undo) != one.undo)
          events->push_back({TreeEvent::Kind::kMassChange, one.path, "", one.words, one.undo});
      }
    }
    if (due_ms_ == 0 && !events->empty()) due_ms_ = detail::mono_now_ms() + kAskEveryMs;
  }
  bool empty() const { return due_ms_ == 0; }

 private:
  const std::string path_, mount_;
  std::map<std::string, std::pair<std::string, std::string>> known_;  // the commands that were told, and seen last
  std::int64_t due_ms_ = 0;
};

/// Names reach the shell as an argument and in the environment, and never as a part of the command.
void run_for_event(const std::string& command, const std::string& word, const TreeEvent& event) {
  const auto other_if = [&](TreeEvent::Kind kind) { return event.kind == kind ? event.other : ""; };
  const auto code = run_program(
      {"/usr/bin/env", "KINFS_EVENT=" + word, "KINFS_PATH=" + event.path,
       "KINFS_FROM=" + other_if(TreeEvent::Kind::kMoved), "KINFS_SIBLING=" + other_if(TreeEvent::Kind::kConflict),
       "/bin/sh", "-c", "--", command, "kinfs watch", event.path},
      {.shares_input = true});
  if (!code) return complain(code.error().text);
  if (*code == 0) return;
  complain(
      fmt::format("the command of --exec ended with status {} for {}; still watching", *code, printable(event.path)));
}

/// Returns false if the output cannot be written.
bool report_event(const TreeEvent& event, const WatchOptions& options) {
  const char* word = kEventWords.at(static_cast<std::size_t>(event.kind));
  const bool is_move = event.kind == TreeEvent::Kind::kMoved;
  if (options.json) {
    Json line{{"event", word}, {"path", event.path}};
    line["time"] = utc_time(std::time(nullptr) * 1000);
    if (!event.other.empty()) line[is_move ? "from" : "sibling"] = event.other;
    if (!event.undo.empty()) line.update({{"words", event.words}, {"undo", event.undo}});
    print_json(line);
  } else if (!event.undo.empty()) {
    fmt::print("{} {}; to undo that, run: {}\n", word, event.words, event.undo);
  } else {
    fmt::print("{:8} {}{}\n", word, is_move ? printable(event.other) + " -> " : "", printable(event.path));
  }
  if (flush_output() != 0) return false;
  // A command that was written for single files must not be handed their folder.
  if (options.command && event.undo.empty()) run_for_event(*options.command, word, event);
  return true;
}

/// `file`: the only one to tell of; empty: all.
int follow_tree(TreeWatch& tree, const MountWatch& mount, NewMassChanges& masses, const std::string& file,
                const WatchOptions& options) {
  using enum TreeEvent::Kind;
  NewConflicts conflicts;
  for (;;) {
    std::array<pollfd, 3> ready{{{tree.fd(), POLLIN, 0}, {STDOUT_FILENO, 0, 0}, {mount.fd(), POLLPRI, 0}}};
    ::poll(ready.data(), ready.size(), conflicts.empty() && masses.empty() ? -1 : 0);
    if (ready[1].revents != 0) return kExitDone;
    detail::pause_ms(kGatherEventsMs);
    std::vector<TreeEvent> events;
    auto good = tree.take(&events);
    if (ready[2].revents != 0 || !good) {
      if (auto mounted = mount.check(); !mounted) good = std::move(mounted);
    }
    std::erase_if(events, [&](const TreeEvent& one) {
      return !file.empty() && one.kind != kOverflow && one.path != file && one.other != file &&
             plain_path_of(one.path) != file;
    });
    for (const auto& event : events) conflicts.note(event);
    conflicts.take_due(&events);
    if (good && file.empty() && !options.conflicts) masses.take_due(&events);
    for (const auto& event : events) {
      if (options.conflicts && event.kind != kConflict && event.kind != kOverflow) continue;
      if (report_event(event, options)) continue;
      if (flush_output() == EPIPE) std::_Exit(kExitDone);
      return kExitInternal;
    }
    if (!good) return give_up(good.error());
  }
}

}  // namespace

int watch(const WatchOptions& options) {
  if (options.command && options.command->empty())
    return wrong_usage("--exec needs a command, such as: --exec 'echo \"$KINFS_EVENT\" \"$KINFS_PATH\"'");
  if (options.path && options.path->empty())
    return wrong_usage("PATH is empty; name a file or folder, or leave it out");
  const auto path = path_to_watch(options.path);
  if (!path) return give_up(path.error());
  if (struct statvfs mount{}; ::statvfs(path->c_str(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0) {
    complain(printable(*path) + " is read-only. A mount with the option ro reports no changes; watch one without it");
  }
  for (const int signal : {SIGINT, SIGTERM}) ::signal(signal, [](int) { ::_exit(kExitDone); });
  std::error_code ignored;
  const bool is_folder = std::filesystem::is_directory(*path, ignored);
  const MountWatch mount(*path);
  auto tree = TreeWatch::open(is_folder ? *path : path->substr(0, path->rfind('/')), is_folder);
  if (!tree) return give_up(tree.error());
  NewMassChanges masses(*path);
  complain(fmt::format("watching {}{}", printable(*path), options.conflicts ? " for new conflicts" : ""));
  return follow_tree(*tree, mount, masses, is_folder ? "" : *path, options);
}

}  // namespace kinfs::daemon
