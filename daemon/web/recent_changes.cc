#include "daemon/web/recent_changes.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/format/program_files.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostChanges = 50;
constexpr int kMostScannedNames = 20'000;
constexpr int kGatherChangesMs = 200;  // one save raises several events
constexpr int kWatchAgainMs = 30'000;
constexpr std::int64_t kSavePauseMs = 10'000;  // the longest pause between two steps of one save

std::string_view name_in(std::string_view path) { return path.substr(path.rfind('/') + 1); }

/// Whether the event renames a file within its folder.
bool renames_file(const TreeEvent& event) {
  const std::filesystem::path from = event.other, to = event.path;
  std::error_code ignored;
  return event.kind == TreeEvent::Kind::kMoved && from.parent_path() == to.parent_path() && !is_directory(to, ignored);
}

bool is_temporary(std::string_view path) {
  return name_in(path) == fs::kVimProbeName || fs::has_role(name_in(path), fs::ProgramFile::kTemporary);
}

const char* change_word(TreeEvent::Kind kind) {
  using enum TreeEvent::Kind;
  return kind == kCreated ? "created" : kind == kRemoved ? "removed" : kind == kMoved ? "moved" : "changed";
}

}  // namespace

RecentChanges::RecentChanges(ShownTree tree)
    : tree_(std::move(tree)), end_(::eventfd(0, EFD_CLOEXEC)), thread_([this] { run(); }) {}

RecentChanges::~RecentChanges() {
  ::eventfd_write(end_.get(), 1);
  thread_.join();
}

bool RecentChanges::wait(const MountWatch& mount, int fd, int timeout_ms) const {
  std::array<pollfd, 3> ready{{{end_.get(), POLLIN, 0}, {fd, POLLIN, 0}, {mount.fd(), POLLPRI, 0}}};
  ::poll(ready.data(), ready.size(), timeout_ms);
  return ready[0].revents == 0;
}

void RecentChanges::run() {
  for (;;) {
    const MountWatch mount(tree_.top);
    const auto done = follow(mount);
    if (done) return;
    set_trouble(done.error().text);
    // Another try at the limit of inotify would take the watches of the user's other programs again.
    if (done.error().code == Errc::kRefused || !wait(mount, -1, mount.check() ? kWatchAgainMs : 0)) return;
  }
}

Result<void> RecentChanges::follow(const MountWatch& mount) {
  if (!mount_above(tree_.top)) return fail(Errc::kUnavailable, printable(tree_.top) + " is not mounted");
  auto watch = TreeWatch::open(tree_.top, /*is_recursive=*/true);
  if (!watch) return pass(std::move(watch));
  set_trouble("");
  add_newest_files();
  while (wait(mount, watch->fd(), -1) && wait(mount, -1, kGatherChangesMs)) {
    std::vector<TreeEvent> events;
    auto good = watch->take(&events).and_then([&mount] { return mount.check(); });
    for (auto& event : events) add({std::move(event), page_time(wall_clock_ns())});
    if (!good) return good;
  }
  return {};
}

void RecentChanges::add_newest_files() {
  int left = kMostScannedNames;
  for (std::deque folders{tree_.top}; !folders.empty() && left > 0; folders.pop_front()) {
    const auto folder = OpenPath::folder(folders.front());
    if (!folder) continue;
    for (const auto& name : folder->names().value_or(std::vector<std::string>())) {
      if (--left < 0) return;
      const auto st = folder->status(name);
      if (st && S_ISDIR(st->st_mode)) {
        folders.push_back(folder->path_of(name));
      } else if (st && page_time(st->st_mtim) <= page_time(wall_clock_ns())) {
        add({{TreeEvent::Kind::kChanged, folder->path_of(name)}, page_time(st->st_mtim)});
      }
    }
  }
}

bool RecentChanges::join_save(Change* change) const {
  using enum TreeEvent::Kind;
  auto& event = change->event;
  const auto just_before = [&](std::string TreeEvent::*field, const std::string& path) {
    const auto old = std::ranges::find_if(changes_, [&](const Change& one) { return one.event.*field == path; });
    return old != changes_.end() && std::abs(change->time_ms - old->time_ms) < kSavePauseMs ? &*old : nullptr;
  };
  const auto* last = just_before(&TreeEvent::path, event.kind == kMoved ? event.other : event.path);
  const bool was_new = last != nullptr && last->is_new;
  if (event.kind == kRemoved && last != nullptr && is_temporary(event.path)) {
    // The old file was set aside if another one has taken its name.
    if (was_new || (last->event.kind == kMoved && just_before(&TreeEvent::path, last->event.other) != nullptr))
      return false;
  }
  const auto* aside = just_before(&TreeEvent::other, event.path);
  const bool takes_old_name = aside != nullptr && is_temporary(aside->event.path);
  if (event.kind == kCreated ? takes_old_name : was_new && !is_temporary(event.path) && renames_file(event))
    event.kind = kChanged;
  change->is_new = event.kind == kCreated || (event.kind == kChanged && event.other.empty() && was_new);
  return !fs::has_role(name_in(event.path), fs::ProgramFile::kLitter);
}

void RecentChanges::add(Change change) {
  if (change.event.other.ends_with("/" + unfinished_name()))
    change.event = {TreeEvent::Kind::kChanged, change.event.path};
  const std::lock_guard lock(mutex_);
  ++serial_;
  if (change.event.path.ends_with("/" + unfinished_name())) return;  // a restore is at work
  const bool is_listed = join_save(&change);
  std::erase_if(changes_, [&](const Change& old) {
    return old.event.path == change.event.path || old.event.path == change.event.other;
  });
  if (!is_listed) return;
  if (change.event.kind != TreeEvent::Kind::kMoved) change.event.other.clear();
  const auto place = std::ranges::lower_bound(changes_, change.time_ms, std::greater(), &Change::time_ms);
  changes_.insert(place, std::move(change));
  if (changes_.size() > kMostChanges) changes_.pop_back();
}

void RecentChanges::set_trouble(std::string words) {
  const std::lock_guard lock(mutex_);
  trouble_ = std::move(words);
}

Json RecentChanges::shown() const {
  const std::lock_guard lock(mutex_);
  Json list = Json::array();
  for (const auto& [event, time_ms, is_new] : changes_) {
    list.push_back({{"event", change_word(event.kind)},
                    {"path", tree_.for_page(event.path)},
                    {"from", tree_.for_page(event.other)},
                    {"time", time_ms}});
  }
  return {{"serial", serial_}, {"trouble", trouble_}, {"list", std::move(list)}};
}

}  // namespace kinfs::daemon
