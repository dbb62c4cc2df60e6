#include "daemon/cli/conflicts/choice.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/cli/conflicts/siblings.h"
#include "fs/format/program_files.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

bool is_preferred(const settle::File& file, const settle::Sibling& sibling, const Preference& wanted) {
  if (!wanted.name.empty()) return ("/" + path_of(file, sibling)).ends_with("/" + wanted.name);
  return wanted.host.empty() || wanted.host == sibling.host() || wanted.host == fs::host_label(sibling.host());
}

/// Returns null if no version fits.
const settle::Sibling* newest_of(const settle::File& file, const Preference& wanted) {
  const settle::Sibling* out = nullptr;
  for (const auto& sibling : file.siblings()) {
    if (is_preferred(file, sibling, wanted) && (out == nullptr || sibling.time_ns() > out->time_ns())) out = &sibling;
  }
  return out;
}

const settle::Sibling* plain_of(const settle::File& file) {
  return file.siblings(0).name() == file.plain() ? &file.siblings(0) : nullptr;
}

/// Returns the sibling of `host` if that host has written the plain name too; else null. Any git command may rewrite
/// the plain name, which then has the other host's state under this host's name.
const settle::Sibling* outdone_sibling(const settle::File& file, const std::string& host) {
  if (plain_of(file) == nullptr || plain_of(file)->host() != host) return nullptr;
  const auto& all = file.siblings();
  const auto found = std::find_if(all.begin() + 1, all.end(), [&](const auto& one) { return one.host() == host; });
  return found == all.end() ? nullptr : &*found;
}

/// Returns the version whose host wins.
Result<const settle::Sibling*> winner_of(const settle::Conflict& conflict, const Preference& wanted) {
  const settle::Sibling* out = nullptr;
  for (const auto& file : conflict.files()) {
    const auto* fitting = newest_of(file, wanted);
    if (fitting == nullptr) continue;
    if (out != nullptr && !wanted.name.empty() && out->host() != fitting->host()) {
      return fail(Errc::kInvalid, fmt::format("several versions are named {}; use --host", pasteable(wanted.name)));
    }
    if (out == nullptr || fitting->time_ns() > out->time_ns()) out = fitting;
  }
  for (const auto& log : conflict.logs()) {  // the newest commits may lie there
    const auto& one = log.siblings(0);
    const bool counts =
        wanted.host.empty() && wanted.name.empty() && log.plain().ends_with(fs::kLogEnding) && one.size() > 0;
    if (counts && out != nullptr && one.time_ns() > out->time_ns())
      out = winner_of(conflict, {one.host()}).value_or(out);
  }
  if (out != nullptr) return out;
  if (wanted.name.empty()) {
    return fail(Errc::kNotFound,
                fmt::format("it has no version of {}, only of {}", pasteable(wanted.host), hosts_words(conflict)));
  }
  return fail(Errc::kNotFound,
              fmt::format("it has no version named {}; `kinfs conflicts` shows the names", pasteable(wanted.name)));
}

}  // namespace

Result<std::vector<Choice>> choose(const settle::Conflict& conflict, const Preference& preference) {
  auto winner = winner_of(conflict, preference);
  if (!winner) return pass(std::move(winner));
  const Preference side{(*winner)->host()};
  const bool is_database = conflict.kind() == settle::Conflict::DATABASE;
  // A mere `git status` writes the newest file of a repository. The host with the newest commit has the plain names.
  const bool keeps_plain =
      conflict.kind() == settle::Conflict::REPOSITORY && preference.host.empty() && preference.name.empty();
  std::vector<Choice> out;
  bool changes_sides = false;
  for (const auto& file : conflict.files()) {
    const auto* kept = newest_of(file, preference) == *winner ? *winner : newest_of(file, side);
    const auto* outdone = conflict.kind() == settle::Conflict::REPOSITORY ? outdone_sibling(file, side.host) : nullptr;
    if (outdone != nullptr && !preference.host.empty()) {
      return fail(Errc::kRefused,
                  fmt::format("{} has worked on the other host's state since. Use --newest to keep that, or "
                              "--keep {} for its own state from before",
                              pasteable(side.host), pasteable(path_of(file, *outdone))));
    }
    if (outdone != nullptr && kept == plain_of(file) && fs::parse_sibling_name((*winner)->name())) kept = outdone;
    const bool is_main = path_of(file) == conflict.path();
    if (is_main && kept == nullptr) {
      return fail(Errc::kNotFound,
                  fmt::format("{} has written only a log of it; name another host", pasteable(side.host)));
    }
    if (keeps_plain || (kept == nullptr && !is_database)) kept = plain_of(file);
    changes_sides |= is_main && kept != plain_of(file);
    out.push_back({&file, kept});
  }
  const auto is_main = [&](const Choice& choice) { return path_of(*choice.file) == conflict.path(); };
  const auto swaps_log = [](const Choice& choice) {
    return !choice.file->plain().ends_with(fs::kLogIndexEnding) && choice.kept != plain_of(*choice.file);
  };
  if (is_database && std::ranges::none_of(out, is_main) && std::ranges::any_of(out, swaps_log)) {
    return fail(Errc::kRefused,
                fmt::format("the log of {} may not fit the database; name the other host", pasteable(side.host)));
  }
  // SQLite would apply the log of the losing side to the database that stays.
  for (const auto& log : conflict.logs()) {
    const Preference writer{log.siblings(0).host()};
    if (writer.host != side.host && (changes_sides || winner_of(conflict, writer))) out.push_back({&log, nullptr});
  }
  // The database comes last: if the command is interrupted, the conflict is still there.
  std::ranges::stable_partition(out, [&](const Choice& choice) { return path_of(*choice.file) != conflict.path(); });
  return out;
}

}  // namespace kinfs::daemon
