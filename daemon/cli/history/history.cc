#include "daemon/cli/history/history.h"

#include <fmt/format.h>
#include <sys/xattr.h>
#include <algorithm>

#include "daemon/base/exit_code.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/format/links.h"
#include "fs/format/space_call.h"
#include "fs/merge/siblings.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

struct Logged {
  std::filesystem::path path;  // of the file
  std::string copy;            // of this version, below .kinfs
  fs::VersionNote note;
};

/// Adds the versions at and below `path` that this user may see.
Result<void> collect_versions(const PastPath& path, std::vector<Logged>* out) {
  auto folder = OpenPath::folder(path.in("versions"));
  auto names = folder.and_then([](const OpenPath& open) { return open.names(); });
  if (!names) return pass(std::move(names));
  const bool is_file = ::fgetxattr(folder->fd(), fs::kVersionXattr, nullptr, 0) == 0;
  for (const auto& name : *names) {
    if (!is_file) {
      if (const auto done = collect_versions({path.mount, path.below / name}, out); !done) complain(done.error().text);
      continue;
    }
    const auto copy = folder->path_of(name);
    auto note = version_note(copy);
    if (!note) continue;  // it has just gone
    if (note->name == fs::kBodyName) note->name = path.below.filename();
    out->push_back({path.live(), copy, std::move(*note)});
  }
  return {};
}

/// Several paths in a folder lead to a version that was renamed, is linked, or has siblings. It stays under the path
/// that it had. Each name of a linked file keeps its current version.
void drop_repeats(std::vector<Logged>* all) {
  std::ranges::stable_partition(
      *all, [](const Logged& one) { return !one.note.is_from_elsewhere && one.path.filename() == one.note.name; });
  const auto key = [](const fs::VersionNote& note) { return std::tuple(note.id, note.came_ns, note.fate); };
  std::set<decltype(key({}))> seen;
  std::vector<Logged> out;
  for (auto& one : *all) {
    const bool is_current_link = one.note.fate == fs::Fate::kLive && one.note.body != fs::DirectoryId{};
    if (seen.insert(key(one.note)).second || is_current_link) out.push_back(std::move(one));
  }
  *all = std::move(out);
}

int has_no_past(const std::string& path) {
  return give_up(
      {Errc::kNotFound, pasteable(path) + " is not in the history; `kinfs history` shows how far that reaches"});
}

/// `oldest_ns`: when the first version came that a log shows.
void tell_of_bound(const PastPath& path, std::int64_t oldest_ns) {
  const auto answer = ask_past(path.mount / fs::kPastFolder, fs::call_to_set({}));
  if (!answer || answer->state.complete_ns <= oldest_ns) return;
  (void)std::fflush(stdout);
  complain(fmt::format("this host's history is complete only since {}; earlier versions may be missing",
                       fs::local_time(answer->state.complete_ns)));
}

void print_history(const fs::HistoryState& state) {
  if (state.limits.days == 0)
    return fmt::print("The history is off on this host. To turn it on, run: kinfs history --days 30\n");
  fmt::print("size      {} in {} versions\n", bytes_words(state.bytes), state.versions);
  if (state.oldest_ns != 0) fmt::print("oldest    {}\n", fs::local_time(state.oldest_ns));
  if (state.complete_ns != 0) fmt::print("complete  since {}\n", fs::local_time(state.complete_ns));
  const bool has_limit = state.limits.room_mib >= 0;
  fmt::print("limits    {} days, {}\n", state.limits.days,
             has_limit ? bytes_words(state.room_bytes)
                       : fmt::format("as long as the disk has room (now {})", bytes_words(state.limit_bytes)));
  if (state.is_shortened) {
    fmt::print("Earlier versions have gone with a disk, or for want of room{}.\n",
               has_limit ? "; --room-mib gives it more" : "");
  }
  if (state.limit_bytes < state.room_bytes && state.limit_bytes <= state.bytes)
    fmt::print("The disk is nearly full, so new files may shrink the history to {}.\n", bytes_words(state.limit_bytes));
  if (state.limit_bytes < state.block_limit_bytes / 10 * 9)
    fmt::print("Other hosts have more room, and keep up to {} of large files.\n", bytes_words(state.block_limit_bytes));
  if (state.block_limit_bytes < state.limit_bytes / 10 * 9) {
    fmt::print("Another host has less room, so large files may be left with {}.\n",
               bytes_words(state.block_limit_bytes));
  }
  if (state.versions != 0)
    fmt::print("To free the room of a removed file or folder for good, run: kinfs forget PATH\n");
}

Result<void> allow_overwrites(const std::string& mount, const std::string& socket_option) {
  auto session = Session::open(socket_of_mount(mount, socket_option));
  if (!session) return pass(std::move(session));
  const fs::SpaceRequest request{.verb = fs::SpaceRequest::Verb::kAllowOverwrites, .for_ns = fs::kDayNs};
  return session->ask<fs::SpaceCall>(request).map([](const fs::SpaceResponse&) {});
}

}  // namespace

int history(const HistoryOptions& options, const std::string& socket_option) {
  const auto given = options.path.empty() ? usual_mount(socket_option) : options.path;
  if (!given) return give_up({Errc::kUnavailable, "no mount of kinfs was found; mount it, or give a path in one"});
  const auto answer = past_path(*given).and_then(
      [&](const PastPath& path) { return ask_past(path.mount / fs::kPastFolder, fs::call_to_set(options.limits)); });
  if (!answer) return give_up(answer.error());
  if (options.allows_overwrites) {
    const auto done = past_path(*given).and_then(
        [&](const PastPath& path) { return allow_overwrites(path.mount.string(), socket_option); });
    if (!done) return give_up(done.error());
    complain("for a day, the earlier versions of overwritten files give way to new files on all hosts");
  }
  const auto& state = answer->state;
  if (options.json) {
    print_json({{"days", state.limits.days},
                {"room_bytes", state.room_bytes},
                {"limit_bytes", state.limit_bytes},
                {"bytes", state.bytes},
                {"versions", state.versions},
                {"oldest", state.oldest_ns == 0 ? Json() : Json(fs::exact_time(state.oldest_ns))},
                {"complete_since", state.complete_ns == 0 ? Json() : Json(fs::exact_time(state.complete_ns))}});
  } else {
    print_history(state);
  }
  if (const auto path = past_path(*given); path && !path->below.empty() && !options.json && !options.limits.changes())
    fmt::print("\nThat is this host's whole history. To list the versions there, run: kinfs log {}\n",
               pasteable(*given));
  return kExitDone;
}

int log_versions(const HistoryOptions& options) {
  const auto path = past_path(options.path);
  if (!path) return give_up(path.error());
  std::vector<Logged> all;
  const auto first = begin_reading(*path);
  if (!first) return give_up(first.error());
  const auto done = collect_versions(*path, &all);
  if (!done && done.error().code != Errc::kNotFound) return give_up(done.error());
  if (all.empty()) return end_reading(*path, *first, has_no_past(options.path));
  drop_repeats(&all);
  const auto left_out = options.lists_all ? 0 : keep_only_saves(&all);
  std::ranges::stable_sort(all, std::greater(), [](const Logged& one) { return one.note.came_ns; });
  const bool has_unfinished = std::ranges::any_of(all, [](const Logged& one) { return one.note.is_unfinished; });
  for (const auto& [file, copy, note] : all) {
    if (options.json) {
      print_json({{"path", file.string()},
                  {"name", note.name},
                  {"time", fs::exact_time(note.came_ns)},
                  {"host", note.host},
                  {"size", note.size},
                  {"state", fate_word(note.fate)},
                  {"unfinished", note.is_unfinished},
                  {"until", note.fate == fs::Fate::kLive ? Json() : Json(fs::exact_time(note.went_ns))},
                  {"copy", copy}});
    } else {
      const auto name = file == path->live() ? note.name : file.lexically_relative(path->live()).string();
      const auto mark = has_unfinished ? fmt::format("{:<12}", note.is_unfinished ? "unfinished" : "") : "";
      fmt::print("{}  {:<12} {:>12}  {:<9}  {}{}\n", fs::local_time(note.came_ns), printable(note.host), note.size,
                 fate_word(note.fate), mark, pasteable(name));
    }
  }
  if (left_out != 0) {
    (void)std::fflush(stdout);
    complain(fmt::format("{} interim version{} not listed; --all lists every version", left_out,
                         left_out == 1 ? " is" : "s are"));
  }
  tell_of_bound(*path, all.back().note.came_ns);
  return end_reading(*path, *first, kExitDone);
}

int forget(const HistoryOptions& options) {
  const auto path = past_path(options.path);
  if (!path) return give_up(path.error());
  if (const auto is_shown = check_not_covered(path->mount, path->below); !is_shown) return give_up(is_shown.error());
  std::uint64_t forgotten = 0;
  bool is_known = false, has_others = false, has_later_names = false, has_covered = false;
  std::set<std::string> away, partial, obstacles;
  // `kinfs local` has given a folder the second name before it removed the shared files.
  for (const auto& one : {*path, PastPath{path->mount, path->below.string() + ".kinfs-shared"}}) {
    settle::HistoryCall call;
    call.set_forgets(true);
    call.set_path(one.below);
    auto answer = ask_past(one.in("versions"), call);
    is_known |= answer.has_value();
    if (!answer && answer.error().code == Errc::kNotFound) {
      if (one.below != path->below) continue;
      call.set_lists_snapshots(true);  // only they may still have it
      answer = ask_past(one.mount / fs::kPastFolder, call);
    }
    if (!answer && one.below != path->below && one.below.filename().string().size() > fs::kMaxNameBytes) continue;
    if (!answer) return give_up(answer.error());
    forgotten += answer->told.forgotten();
    has_others |= answer->told.has_others();
    has_later_names |= answer->told.has_later_names();
    has_covered |= answer->told.has_covered_names();
    away.insert(answer->told.unheard().begin(), answer->told.unheard().end());
    partial.insert(answer->told.partial_snapshots().begin(), answer->told.partial_snapshots().end());
    obstacles.insert(answer->told.purge_obstacles().begin(), answer->told.purge_obstacles().end());
  }
  for (const auto& one : obstacles)
    complain(fmt::format("forgotten bytes may stay on {}. The host then wipes them by itself", printable(one)));
  for (const auto& name : partial) {
    complain(
        fmt::format("the snapshot {} is not complete on this host, and may still have versions of {}; run this again "
                    "when `kinfs snapshot list` shows it as complete, or remove it",
                    pasteable(name), pasteable(options.path)));
  }
  if (has_covered) {
    complain(
        "local folders of this host hide shared names there, which `kinfs local --list` shows. Their history stays; "
        "if you mean that too, run the command on another host");
  }
  if (!is_known && forgotten == 0 && !has_others) return has_no_past(options.path);
  fmt::print("Forgot {} earlier version{} of {}. Hosts that are away do so when they return.\n", forgotten,
             forgotten == 1 ? "" : "s", pasteable(options.path));
  if (forgotten != 0)
    fmt::print("Their room is free in a moment; that of files removed just now, in five to ten minutes.\n");
  if (std::error_code ignored; std::filesystem::exists(path->live(), ignored)) {
    fmt::print("Its present content stays. If that has the secret too, change or remove it, and run this again.\n");
  }
  if (has_later_names)
    fmt::print("Files were renamed or moved from there. Their later versions stay; forget their new names too.\n");
  for (const auto& host : away)
    fmt::print(
        "{} is away, and keeps the bytes until it is back; its status then tells if it cannot wipe them. The other "
        "hosts keep the large files that it may still be editing, so that room is free only then. If it has edited "
        "these files meanwhile, run this again after its return.\n",
        printable(host));
  if (!has_others) return partial.empty() && obstacles.empty() ? kExitDone : kExitAttention;
  return give_up({Errc::kAccess, "versions that belong to other users stay; their owners or root can forget them"});
}

}  // namespace kinfs::daemon
