#include "daemon/cli/files/history.h"

#include <fmt/format.h>
#include <sys/xattr.h>
#include <algorithm>

#include "daemon/base/exit_code.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/files/open_path.h"
#include "fs/format/links.h"
#include "fs/past/fields.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

struct Logged {
  std::filesystem::path path;  // of the file
  std::string copy;            // of this version, below .kinfs
  fs::VersionNote note;
};

const char* fate_word(fs::Fate fate) {
  switch (fate) {
    case fs::Fate::kLive:
      return "current";
    case fs::Fate::kRemoved:
      return "removed";
    case fs::Fate::kDiscarded:
      return "discarded";
    case fs::Fate::kMoved:
      return "moved";
    case fs::Fate::kOrphaned:
      return "orphaned";
    default:
      return "replaced";
  }
}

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

int has_no_past(const std::string& path) {
  return give_up(
      {Errc::kNotFound, pasteable(path) + " is not in the history; `kinfs history` shows how far that reaches"});
}

void print_history(const fs::HistoryState& state) {
  if (state.limits.days == 0)
    return fmt::print("The history is off on this host. To turn it on, run: kinfs history --days 30\n");
  fmt::print("size      {} in {} versions\n", bytes_words(state.bytes), state.versions);
  if (state.oldest_ns != 0) fmt::print("oldest    {}\n", fs::local_time(state.oldest_ns));
  fmt::print("limits    {} days, {}{}\n", state.limits.days, bytes_words(state.room_bytes),
             state.limits.room_mib < 0 ? " (a tenth of the disk)" : "");
  if (state.limit_bytes < state.room_bytes)
    fmt::print("The disk is nearly full, so the history has only {}.\n", bytes_words(state.limit_bytes));
  if (state.block_limit_bytes < state.limit_bytes / 10 * 9) {
    fmt::print("Another host has less room, so large files have only {}.\n", bytes_words(state.block_limit_bytes));
  }
}

}  // namespace

int history(const HistoryOptions& options, const std::string& socket_option) {
  const auto given = options.path.empty() ? usual_mount(socket_option) : options.path;
  if (!given) return give_up({Errc::kUnavailable, "no mount of kinfs was found; mount it, or give a path in one"});
  const auto answer = past_path(*given).and_then(
      [&](const PastPath& path) { return ask_past(path.mount / fs::kPastFolder, fs::call_to_set(options.limits)); });
  if (!answer) return give_up(answer.error());
  const auto& state = answer->state;
  if (options.json) {
    print_json({{"days", state.limits.days},
                {"room_bytes", state.room_bytes},
                {"limit_bytes", state.limit_bytes},
                {"bytes", state.bytes},
                {"versions", state.versions},
                {"oldest", state.oldest_ns == 0 ? Json() : Json(fs::exact_time(state.oldest_ns))}});
  } else {
    print_history(state);
  }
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
  std::ranges::stable_sort(all, std::greater(), [](const Logged& one) { return one.note.came_ns; });
  for (const auto& [file, copy, note] : all) {
    if (options.json) {
      print_json({{"path", file.string()},
                  {"name", note.name},
                  {"time", fs::exact_time(note.came_ns)},
                  {"host", note.host},
                  {"size", note.size},
                  {"state", fate_word(note.fate)},
                  {"until", note.fate == fs::Fate::kLive ? Json() : Json(fs::exact_time(note.went_ns))},
                  {"copy", copy}});
    } else {
      const auto name = file == path->live() ? note.name : file.lexically_relative(path->live()).string();
      fmt::print("{}  {:<12} {:>12}  {:<9}  {}\n", fs::local_time(note.came_ns), printable(note.host), note.size,
                 fate_word(note.fate), pasteable(name));
    }
  }
  return end_reading(*path, *first, kExitDone);
}

int forget(const HistoryOptions& options) {
  const auto path = past_path(options.path);
  if (!path) return give_up(path.error());
  settle::HistoryCall call;
  call.set_forgets(true);
  const auto answer = ask_past(path->in("versions"), call);
  if (!answer) return answer.error().code == Errc::kNotFound ? has_no_past(options.path) : give_up(answer.error());
  fmt::print("Forgot {} earlier version{} of {}. Hosts that are away do so when they return.\n",
             answer->told.forgotten(), answer->told.forgotten() == 1 ? "" : "s", pasteable(options.path));
  if (std::error_code ignored; std::filesystem::exists(path->live(), ignored)) {
    fmt::print("Its present content stays. If that has the secret too, change or remove it, and run this again.\n");
  }
  if (!answer->told.has_others()) return kExitDone;
  return give_up({Errc::kAccess, "versions that belong to other users stay; their owners or root can forget them"});
}

}  // namespace kinfs::daemon
