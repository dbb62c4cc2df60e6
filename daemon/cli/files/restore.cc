#include "daemon/cli/files/restore.h"

#include <fmt/format.h>
#include <unistd.h>
#include <chrono>

#include "daemon/base/exit_code.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/files/restorer.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

using Path = std::filesystem::path;

/// Below .kinfs/removed/, the ctime of a name is the time of its removal. Folders that still exist have 0.
void find_removals(const OpenPath& parent, const std::string& name, std::map<std::string, std::int64_t>* out,
                   ProgressLine& line) {
  line.show({"looking for removed files", {.moved = static_cast<double>(out->size()), .unit = "files"}});
  const auto st = parent.status(name);
  if (!st) (*out)[parent.path_of(name)] = fs::kNeverNs;
  if (st && ns_of(st->st_ctim) != 0) (*out)[parent.path_of(name)] = ns_of(st->st_ctim);
  if (!st || !S_ISDIR(st->st_mode)) return;
  const auto folder = parent.open_folder(name);
  const auto names = folder.and_then([](const OpenPath& open) { return open.names(); });
  if (!names) return void((*out)[parent.path_of(name)] = fs::kNeverNs);  // the restore reports the error
  for (const auto& child : *names) find_removals(*folder, child, out, line);
}

/// Returns the paths of the last removal, and of the folders that lead to them.
std::set<std::string> last_removal(const OpenPath& parent, const std::string& name) {
  std::map<std::string, std::int64_t> all;
  ProgressLine line(RestoreProgress::kQuietMs);
  find_removals(parent, name, &all, line);
  std::vector<std::int64_t> times;
  for (const auto& [path, time_ns] : all) {
    if (time_ns != fs::kNeverNs) times.push_back(time_ns);
  }
  const auto began_ns = times.empty() ? 0 : fs::last_removal_began(std::move(times));
  std::set<std::string> out;
  for (const auto& [path, time_ns] : all) {
    for (Path above = path; time_ns >= began_ns && out.insert(above).second;) above = above.parent_path();
  }
  return out;
}

/// Opens the folder `live`. If it is gone too, makes it like `past`.
Result<OpenPath> folder_again(const Path& past, const Path& live) {
  if (is_present(live)) return OpenPath::folder(live);
  auto old = OpenPath::folder(past);
  if (!old) return old;
  auto parent = folder_again(past.parent_path(), live.parent_path());
  if (!parent) return parent;
  return make_folder_like(*old, *parent, live.filename(), Owner::kMayChange).and_then([&] {
    return parent->open_folder(live.filename());
  });
}

/// Returns the version that the file had at that time under an earlier name; empty if there is none.
Path under_earlier_name(const PastPath& path, std::int64_t time_ns) {
  const auto names = OpenPath::folder(path.in("versions")).and_then([](const OpenPath& open) { return open.names(); });
  Path out;
  for (const auto& name : names.value_or(std::vector<std::string>())) {  // the oldest first
    const auto copy = path.in("versions") / name;
    const auto note = version_note(copy);
    if (!note || note->came_ns > time_ns || note->fate == fs::Fate::kOrphaned) continue;
    const bool goes_on =
        note->fate == fs::Fate::kReplaced || (note->fate == fs::Fate::kMoved && note->name != path.below.filename());
    out = time_ns < note->went_ns || goes_on ? copy : Path();
  }
  return out;
}

Error nothing_to_restore(const RestoreOptions& options, const PastPath& path) {
  const auto word = pasteable(options.path);
  if (!options.at.empty())
    return {Errc::kNotFound,
            fmt::format("the history has no {0} of that time; `kinfs log {0}` shows what it has", word)};
  if (!is_present(path.in("versions")))
    return {Errc::kNotFound, word +
                                 " is not in the history; if it was moved, add --at with a time before that. `kinfs "
                                 "history` shows how far the history reaches"};
  std::error_code ignored;
  const auto* why = !is_present(path.live())                              ? "was renamed, not removed"
                    : std::filesystem::is_directory(path.live(), ignored) ? "has no removed names"
                                                                          : "exists";
  return {Errc::kNotFound,
          fmt::format("{0} {1}. For an earlier state, add --at with a time from `kinfs log {0}`", word, why)};
}

RestorePlan plan_of(const RestoreOptions& options, const PastPath& path, const fs::HistoryState& state,
                    std::int64_t now_ns) {
  // Replaced files must not push out the versions that are still to be restored.
  const auto spare = [&](std::uint64_t limit) {
    return state.limits.days == 0 ? 0 : limit - std::min(limit, state.recent_bytes);
  };
  return {.path = path,
          .present = "at/" + fs::exact_time(now_ns),
          .is_in_place = options.to.empty(),
          .replaces = options.to.empty() && !options.at.empty(),
          .removes = options.is_exact,
          .room_bytes = spare(state.limit_bytes),
          .block_room_bytes = spare(state.block_limit_bytes)};
}

Path target_of(const PastPath& path, const std::string& to, bool is_folder) {
  if (to.empty()) return path.live();
  std::error_code ignored;
  auto out = std::filesystem::weakly_canonical(std::filesystem::absolute(to, ignored), ignored);
  if (!is_folder && std::filesystem::is_directory(out, ignored)) out /= path.below.filename();
  return out.has_filename() ? out : out.parent_path();
}

int report_restore(const RestoreCounts& done, const std::string& target, const std::string& undo) {
  const auto word = pasteable(target);
  if (done.restored > 0)
    fmt::print("Restored {}{}.\n", done.restored == 1 ? "" : fmt::format("{} files and folders at ", done.restored),
               word);
  if (done.removed > 0) fmt::print("Names that were made later are now in the history: {}.\n", done.removed);
  if (done.restored + done.removed + done.failed == 0) fmt::print("{} is in that state already.\n", word);
  if (done.newer > 0) fmt::print("Names that were made later stay as they are: {}.\n", done.newer);
  if (done.restored + done.removed > 0 && !undo.empty()) fmt::print("To undo this, run: {}\n", undo);
  return done.failed == 0 ? kExitDone : kExitRefused;
}

/// It also covers the folders above `target` that the restore will make.
std::string undo_command(Path target, std::int64_t now_ns) {
  while (!is_present(target.parent_path())) target = target.parent_path();
  return fmt::format("kinfs restore --exact --at {} {}", fs::exact_time(now_ns), pasteable(target.string()));
}

int restore_absence(RestorePlan plan, const std::string& undo) {
  const auto target = plan.path.live();
  const auto parent = OpenPath::folder(target.parent_path());
  if (!parent) return give_up(parent.error());
  Restorer restorer(*parent, std::move(plan));
  restorer.take_away({*parent, target.filename().string()});
  ProgressLine::erase();
  if (::fsync(parent->fd()) != 0) return give_up(failure_at("sync", parent->path()).value());
  return report_restore(restorer.counts(), target, undo);
}

int carry_out_restore(const RestoreOptions& options, std::optional<std::int64_t> time_ns, RestorePlan plan,
                      const std::string& undo) {
  const auto path = plan.path;
  auto source = path.in(time_ns ? "at/" + fs::exact_time(*time_ns) : "removed");
  const auto past_parent =
      time_ns && !is_present(source.parent_path()) ? path.in("removed").parent_path() : source.parent_path();
  if (time_ns && !is_present(source) && errno == ENOENT) {
    if (options.is_exact && is_present(path.live())) return restore_absence(std::move(plan), undo);
    source = under_earlier_name(path, *time_ns);
  }
  const std::string old_name = source.filename();
  const auto from = OpenPath::folder(source.parent_path());
  const auto st = from.and_then([&](const OpenPath& open) { return open.status(old_name); });
  if (!st) return give_up(st.error().code == Errc::kNotFound ? nothing_to_restore(options, path) : st.error());
  if (!time_ns) plan.only = last_removal(*from, old_name);
  if (plan.only && plan.only->empty()) return give_up(nothing_to_restore(options, path));

  const auto target = target_of(path, options.to, S_ISDIR(st->st_mode));
  const auto to =
      options.to.empty() ? folder_again(past_parent, target.parent_path()) : OpenPath::folder(target.parent_path());
  if (!to) return give_up(to.error());
  begin_in(*to);
  Restorer restorer(*to, std::move(plan));
  restorer.restore({*from, old_name}, {*to, target.filename().string()});
  ProgressLine::erase();
  if (::fsync(to->fd()) != 0) return give_up(failure_at("sync", to->path()).value());
  return report_restore(restorer.counts(), target, undo);
}

}  // namespace

int restore(const RestoreOptions& options) {
  const auto now_ns = std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
  const auto time_ns = fs::parse_time(options.at, now_ns);
  if (!options.at.empty() && (!time_ns || *time_ns > now_ns)) {
    complain(pasteable(options.at) +
             " is not a time in the past; write it as '2 hours ago', 'yesterday 18:00' or '2026-03-01 09:30'");
    return kExitUsage;
  }
  const auto path = past_path(options.path);
  const auto first = path.and_then([&](const PastPath& found) { return begin_reading(found, time_ns.value_or(0)); });
  if (!first) return give_up(first.error());
  const auto undo = options.to.empty() ? undo_command(path->live(), now_ns) : "";
  return end_reading(*path, *first,
                     carry_out_restore(options, time_ns, plan_of(options, *path, first->state, now_ns), undo));
}

}  // namespace kinfs::daemon
