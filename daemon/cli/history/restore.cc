#include "daemon/cli/history/restore.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <csignal>

#include "daemon/base/exit_code.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/history/restore_copy.h"
#include "daemon/cli/history/restore_progress.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

using Path = std::filesystem::path;
using settle::RestoreLine;

/// Also takes a bare duration such as 2h, unless a snapshot has that name.
std::optional<std::int64_t> typed_time(const std::string& text, const PastPath& path, std::int64_t now_ns) {
  if (const auto time_ns = fs::parse_time(text, now_ns)) return time_ns;
  const auto ago_ns = fs::parse_time(text + " ago", now_ns);
  return ago_ns && !is_there(PastPath{path.mount}.in("at/" + text)) && errno == ENOENT ? ago_ns : std::nullopt;
}

std::string word_for(const PastPath& path, const std::string& below) {
  return pasteable(PastPath{path.mount, below}.live().string());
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
  if (!is_there(path.in("versions")))
    return {Errc::kNotFound, word +
                                 " is not in the history; if it was moved, add --at with a time before that. `kinfs "
                                 "history` shows how far the history reaches"};
  std::error_code ignored;
  const auto* why = !is_there(path.live()) ? "was renamed, not removed, or only other hosts had it"
                    : std::filesystem::is_directory(path.live(), ignored) ? "has no removed names"
                                                                          : "exists";
  return {Errc::kNotFound,
          fmt::format("{0} {1}. For an earlier state, add --at with a time from `kinfs log {0}`", word, why)};
}

Path target_of(const PastPath& path, const std::string& to, bool is_folder) {
  std::error_code ignored;
  auto out = std::filesystem::weakly_canonical(std::filesystem::absolute(to, ignored), ignored);
  if (!is_folder && std::filesystem::is_directory(out, ignored)) out /= path.below.filename();
  return out.has_filename() ? out : out.parent_path();
}

Result<settle::Restoring> ask_restore(const PastPath& path, const settle::RestoreCall& call) {
  settle::Request request;
  *request.mutable_restore() = call;
  return call_mount_at(path.mount / fs::kPastFolder, request).map([](const settle::Answer& answer) {
    return answer.restoring();
  });
}

/// Prints what does not come back. Returns the exit code for that.
int print_obstacles(const settle::Restoring& told, const PastPath& path) {
  int code = kExitDone;
  for (const auto& line : told.lines()) {
    if (line.kind() < RestoreLine::MISSING) continue;
    const bool is_note = line.kind() == RestoreLine::NOTE, is_missing = line.kind() == RestoreLine::MISSING;
    ProgressLine::erase();
    complain(fmt::format("{}: {}: {}",
                         is_note      ? "note"
                         : is_missing ? "missing"
                                      : "not restored",
                         word_for(path, line.path()), printable(line.words())));
    if (!is_note) code = std::max<int>(code, is_missing ? kExitAttention : kExitRefused);
  }
  return code;
}

int print_plan(const settle::Restoring& plan, const PastPath& path) {
  constexpr std::array kWords{"bring back",  "replace", "remove",  "move back",
                              "permissions", "missing", "refused", "note"};
  int code = kExitDone;
  for (const auto& line : plan.lines()) {
    const auto more =
        line.kind() == RestoreLine::MOVED ? "from " + word_for(path, line.words()) : printable(line.words());
    fmt::print("{:<12} {}{}\n", kWords.at(std::min(line.kind(), RestoreLine::NOTE)), word_for(path, line.path()),
               more.empty() ? "" : "  (" + more + ")");
    if (line.kind() == RestoreLine::MISSING) code = std::max<int>(code, kExitAttention);
    if (line.kind() == RestoreLine::REFUSED) code = kExitRefused;
  }
  if (plan.lines().empty()) fmt::print("{} is in that state already.\n", word_for(path, path.below));
  if (plan.later() > 0) fmt::print("Names that were made later would stay as they are: {}.\n", plan.later());
  fmt::print("This was a dry run, and nothing has changed. The stamp of this plan is {}.\n", plan.stamp());
  return code;
}

void print_outcome(const settle::Restoring& done, const std::string& target, int code) {
  const auto word = pasteable(target);
  if (done.restored() > 0) {
    const auto count = done.restored() > 1 ? fmt::format("{} files and folders at ", done.restored())
                       : code == kExitDone ? ""
                                           : "1 name at ";
    fmt::print("Restored {}{}.\n", count, word);
  }
  if (done.removed() > 0) fmt::print("Names that were made later are now in the history: {}.\n", done.removed());
  if (done.restored() + done.removed() == 0 && code == kExitDone) fmt::print("{} is in that state already.\n", word);
  if (done.later() > 0) fmt::print("Names that were made later stay as they are: {}.\n", done.later());
  if (code != kExitDone) fmt::print("The restore is NOT complete; see the lines above.\n");
}

/// Has `words` printed if a signal ends the command.
void say_when_stopped(const std::string& words) {
  static const std::string last_words = words;
  for (const int signal : {SIGINT, SIGTERM}) {
    const auto before = std::signal(signal, [](int number) {
      std::ignore = ::write(STDOUT_FILENO, last_words.data(), last_words.size());
      std::signal(number, SIG_DFL);
      std::raise(number);
    });
    if (before == SIG_IGN) std::signal(signal, SIG_IGN);
  }
}

void show_restoring(const settle::Restoring& state, ProgressLine& progress) {
  const bool checks = state.bytes_checked() < state.bytes_to_check();
  const auto all = static_cast<double>(checks ? state.bytes_to_check() : state.steps());
  const auto done = static_cast<double>(checks ? state.bytes_checked() : state.steps_done());
  progress.show({checks ? "checking the old versions" : "restoring",
                 {.left = all - done, .total = all, .moved = done, .unit = checks ? nullptr : "files"}});
}

int carry_out_plan(const settle::Restoring& plan, const PastPath& path) {
  int code = print_obstacles(plan, path);
  for (const auto& line : plan.lines()) {
    if (line.kind() == RestoreLine::RIGHTS)
      fmt::print("The permissions of {} change: {}.\n", word_for(path, line.path()), line.words());
  }
  const auto undo = plan.undo_ns() == 0 ? ""
                                        : fmt::format("To undo this, run: kinfs restore --exact --at {} {}\n",
                                                      fs::exact_time(plan.undo_ns()), word_for(path, plan.undo_path()));
  say_when_stopped("\nThe restore is NOT complete; the same command continues it.\n" + undo);
  auto state = plan;
  for (ProgressLine progress(RestoreProgress::kQuietMs); state.plan() != 0;) {
    show_restoring(state, progress);
    settle::RestoreCall call;
    call.set_plan(state.plan());
    auto next = ask_restore(path, call);
    if (!next) {
      ProgressLine::erase();
      code = give_up({next.error().code, printable(next.error().text) + "; the same command continues the restore"});
      break;
    }
    state = std::move(*next);
    code = std::max(code, print_obstacles(state, path));
  }
  const bool is_one = code == kExitDone && state.restored() == 1 && state.removed() == 0;
  print_outcome(state, PastPath{path.mount, is_one ? Path(plan.lines(0).path()) : path.below}.live(), code);
  if (state.restored() + state.removed() > 0 || state.plan() != 0) fmt::print("{}", undo);
  return code;
}

int restore_as_copy(const RestoreOptions& options, const settle::Restoring& plan, const PastPath& path) {
  const int code = print_obstacles(plan, path);
  const auto time_ns = fs::parse_time(options.at, wall_clock_ns());
  auto source = PastPath{path.mount, plan.source()}.in(options.at.empty() ? "removed" : "at/" + options.at);
  if (!plan.has_source()) source = time_ns ? under_earlier_name(path, *time_ns) : Path();
  std::set<std::string> only;
  for (const auto& line : plan.lines()) {
    const auto rest = line.path().substr(std::min(line.path().size(), path.below.string().size()));
    if (line.kind() == RestoreLine::BACK)
      only.insert(source.string() + (rest.empty() || rest.starts_with('/') ? "" : "/") + rest);
  }
  if (only.empty()) return std::max<int>(code, kExitAttention);
  if (source.empty())
    return give_up({Errc::kNotFound,
                    pasteable(options.path) + " was in another folder then; with --to, give its path of that time"});
  std::error_code ignored;
  const auto target = target_of(path, options.to, is_directory(std::filesystem::symlink_status(source, ignored)));
  const auto counts = copy_from_history(source, target, std::move(only));
  if (!counts) return give_up(counts.error());
  settle::Restoring done;
  done.set_restored(counts->copied);
  print_outcome(done, target, counts->failed > 0 ? kExitRefused : code);
  return counts->failed > 0 ? kExitRefused : code;
}

}  // namespace

Result<settle::Restoring> restore_plan(const RestoreOptions& options, const PastPath& path) {
  settle::RestoreCall call;
  const auto now_ns = wall_clock_ns();
  if (const auto time_ns = typed_time(options.at, path, now_ns); time_ns && *time_ns <= now_ns) {
    call.set_at_ns(*time_ns);
  } else if (fs::check_snapshot_name(options.at.substr(0, options.at.rfind(".+"))) &&
             (is_there(PastPath{path.mount}.in("at/" + options.at)) || errno != ENOENT)) {
    call.set_snapshot(options.at);
  } else if (!options.at.empty()) {
    return fail(Errc::kInvalid, pasteable(options.at) +
                                    " is not a time in the past, nor a snapshot; write it as '2 hours ago', 'yesterday "
                                    "18:00' or '2026-03-01 09:30', or see `kinfs snapshot list`");
  }
  if (const auto since_ns = typed_time(options.since, path, now_ns); since_ns && *since_ns <= now_ns) {
    call.set_since_ns(*since_ns);
  } else if (!options.since.empty()) {
    return fail(Errc::kInvalid, pasteable(options.since) + " is not a time in the past; write it as '2 hours ago'");
  }
  if (const auto until_ns = typed_time(options.until, path, now_ns);
      until_ns && (call.has_at_ns() || call.has_since_ns()) && *until_ns > std::max(call.at_ns(), call.since_ns())) {
    call.set_until_ns(*until_ns);
  } else if (!options.until.empty()) {
    return fail(Errc::kInvalid, pasteable(options.until) + " is not a time after the time of --at or --since");
  }
  if (!options.host.empty() && call.state_case() == settle::RestoreCall::STATE_NOT_SET)
    return fail(Errc::kInvalid, "--host requires --at or --since");
  call.set_host(options.host);
  call.set_path(path.below);
  call.set_is_exact(options.is_exact);
  call.set_is_for_copy(!options.to.empty());
  call.set_only_plans(options.dry_run || call.is_for_copy());
  for (const auto& mount : fs::mount_table()) {
    if (mount.directory.starts_with(path.mount.string() + "/"))
      call.add_spared(Path(mount.directory).lexically_relative(path.mount));
  }
  return ask_restore(path, call).map_error([&](const Error& error) {
    const bool is_absent = error.code == Errc::kNotFound && error.text != fs::kLocalHasNoPast;
    if (is_absent && call.has_snapshot())
      return Error{error.code, pasteable(options.path) + " is not in that snapshot"};
    if (is_absent) return nothing_to_restore(options, path);
    return Error{error.code, fmt::format("cannot restore {}: {}", pasteable(options.path), printable(error.text))};
  });
}

int restore(const RestoreOptions& options) {
  const auto path = past_path(options.path);
  const auto first = path.and_then([&](const PastPath& found) { return begin_reading(found); });
  if (!first) return give_up(first.error());
  auto fixed = options;  // "1 hour ago" must stay one time
  const auto now_ns = wall_clock_ns();
  if (const auto time_ns = typed_time(options.at, *path, now_ns); time_ns && *time_ns <= now_ns)
    fixed.at = fs::exact_time(*time_ns);
  const auto plan = restore_plan(fixed, *path);
  if (const int code = end_reading(*path, *first, kExitDone); code != kExitDone) return code;
  if (!plan && plan.error().code == Errc::kInvalid) return wrong_usage(plan.error().text);
  if (!plan) return give_up(plan.error());
  if (!options.stamp.empty() && options.stamp != plan->stamp())
    return give_up({Errc::kRefused, "a file has changed meanwhile, so nothing was restored; look at it again"});
  if (options.dry_run) return print_plan(*plan, *path);
  return options.to.empty() ? carry_out_plan(*plan, *path)
                            : end_reading(*path, *first, restore_as_copy(fixed, *plan, *path));
}

}  // namespace kinfs::daemon
