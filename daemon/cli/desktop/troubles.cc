#include "daemon/cli/desktop/troubles.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/history_notices.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/meter.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/conflicts/repository.h"
#include "daemon/cli/conflicts/siblings.h"
#include "fs/merge/lock_files.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostFilesAtRisk = 10'000;
/// A count reads all names, so it is repeated only when the status says something new, and not too often then.
constexpr std::int64_t kCountAgainMs = 600'000;
constexpr std::uint64_t kLongWaitS = 172'800;  // two days

/// An edit of a sibling makes no new conflict, but a further sibling does.
std::vector<Trouble> troubles_of(const settle::Findings& found, const std::string& mount) {
  std::vector<Trouble> out;
  for (const auto& conflict : found.conflicts()) {
    const auto words = fmt::format("{} ({})", printable(conflict.path()), hosts_words(conflict));
    if (conflict.kind() != settle::Conflict::FILE) {
      const auto of_git = repository_words(conflict);
      out.push_back({Trouble::Kind::kConflict, conflict.path(),
                     of_git.empty() ? words : printable(conflict.path()) + ": " + of_git, mount});
      continue;
    }
    for (const auto& file : conflict.files()) {
      for (const auto& one : file.siblings()) {
        if (one.name() != file.plain() && !fs::is_lock_name(file.plain()))
          out.push_back({Trouble::Kind::kConflict, path_of(file, one), words, mount});
      }
    }
  }
  return out;
}

std::vector<Trouble> overdue_backups(const Status& status, const std::string& mount) {
  std::vector<Trouble> out;
  for (const auto& problem : status.problems) {
    if (problem.kind != Problem::Kind::kBackupOverdue) continue;
    // The words change when that host comes and goes, and the trouble stays the same.
    auto key = problem.subject;
    for (const auto& one : status.backups)
      key += one.host == problem.subject && one.overdue ? " " + one.last_good.value_or("") : "";
    out.push_back({Trouble::Kind::kOverdueBackup, key, problem.words + "; " + problem.way_out, mount});
  }
  return out;
}

std::string problems_of_copies(const Status& status) {
  using enum Problem::Kind;
  std::string out;
  for (const auto& one : status.problems) {
    if (one.kind == kLostFiles || one.kind == kUnreachableFiles || one.kind == kLacksCopies ||
        one.kind == kHostLacksCopies)
      out += fmt::format("{} {}\n", one.words, status.copies.lost);
  }
  return out;
}

Result<Status> quiet_status(const std::string& mount) {
  settle::Request request;
  request.set_quiet_status(true);
  return call_mount_at(mount, request).and_then([](const settle::Answer& answer) {
    return status_from(Json::parse(answer.text(), nullptr, /*allow_exceptions=*/false));
  });
}

/// A mount that does not answer cannot tell, and counts as open.
bool is_unreadable_mount(const std::string& mount) {
  return ::access(mount.c_str(), R_OK) != 0 && (errno == EACCES || errno == ENOENT);
}

}  // namespace

std::vector<Trouble> unsent_work(const Status& status, const std::string& mount) {
  const auto trouble = [&](const Problem& problem, const char* time, std::uint64_t age_s) {
    const auto words = fmt::format(fmt::runtime(time), duration_words(age_s));
    return Trouble{Trouble::Kind::kUnsentWork, "unsent",
                   fmt::format("{} ({}); {}", problem.words, words, problem.way_out), mount};
  };
  for (const auto& problem : status.problems) {
    if (problem.kind == Problem::Kind::kUnsentChanges && status.unsent.age_s >= kLongWaitS)
      return {trouble(problem, "for {}", status.unsent.age_s)};
    // A laptop may have joined as a near host. It keeps hints then, and these have no age.
    if (problem.kind != Problem::Kind::kHostLacksChanges || !status.alone_since) continue;
    const auto host = std::ranges::find(status.hosts, problem.subject, &Status::Host::name);
    if (host != status.hosts.end() && host->last_seen_age_s >= kLongWaitS)
      return {trouble(problem, "last seen {} ago", *host->last_seen_age_s)};
  }
  return {};
}

Result<std::vector<Trouble>> TroubleFinder::files_at_risk(const std::string& mount, const Status& status) {
  const auto problems = problems_of_copies(status);
  if (problems.empty()) {
    counted_.erase(mount);
    // A host that has just started, or cannot ask the others, does not know that the trouble is over.
    if (!status.is_safe() || status.alone_since) return fail(Errc::kUnavailable, "the status cannot tell");
    return std::vector<Trouble>();
  }
  const auto now_ms = detail::mono_now_ms();
  if (const auto last = counted_.find(mount);
      last != counted_.end() && (last->second.problems == problems || now_ms < last->second.at_ms + kCountAgainMs))
    return last->second.files;
  std::vector<Trouble> files;
  auto report = count_own_view(mount, {}, [&](const CountedFile& file) {
    if (!file.is_at_risk || (files.size() >= kMostFilesAtRisk && file.copies != 0)) return;
    // The loss of the last copy is news, also after a notice that copies were few.
    files.push_back({Trouble::Kind::kFileAtRisk, fmt::format("{} {}", file.copies == 0, file.path),
                     fmt::format("{} has {}", printable(mount + file.path), copies_words(file)), mount});
  });
  if (!report) return pass(std::move(report));
  counted_[mount] = {problems, now_ms, files};
  return files;
}

void TroubleFinder::look_at(const std::string& mount, const std::string& socket, Troubles& out) {
  const auto status = quiet_status(mount);
  if (!status && failing_.insert(mount).second) {
    complain(fmt::format("no notices for {} until it answers. {}", printable(mount), status.error().text));
  }
  if (!status) return;
  failing_.erase(mount);
  auto session = Session::through_mount(mount);
  if (const auto found = volume_conflicts(session, "", mount, /*needs_index=*/true))
    out["conflicts " + mount] = troubles_of(*found, mount);
  const auto masses = status->history.mass_changes;
  for (auto& one : masses != 0 ? mass_notices(mount) : std::vector<MassNotice>()) {
    out["mass changes " + mount].push_back({Trouble::Kind::kMassChange, std::move(one.key),
                                            fmt::format("{}. To undo that, run: {}", one.words, one.undo), mount});
  }
  if (auto files = files_at_risk(mount, *status)) out["copies " + mount] = std::move(*files);
  out["backups " + socket] = overdue_backups(*status, mount);
  // The trouble is not over while some of the work still waits.
  if (auto unsent = unsent_work(*status, mount); !unsent.empty() || status->unsent.age_s < kLongWaitS)
    out["unsent " + socket] = std::move(unsent);
  // These two name no path by themselves.
  for (const auto& source : {"backups " + socket, "unsent " + socket}) {
    if (!out.contains(source) || instances().size() < 2) continue;
    for (auto& one : out.at(source)) one.words.insert(0, printable(mount) + ": ");
  }
}

Troubles TroubleFinder::look() {
  Troubles out;
  std::set<std::string> devices;
  for (const auto& mount : fs::mount_table()) {
    if (is_kinfs(mount) && !devices.contains(mount.device) && !is_unreadable_mount(mount.directory)) {
      devices.insert(mount.device);
      look_at(mount.directory, socket_of_mount(mount.directory, ""), out);
    }
  }
  return out;
}

}  // namespace kinfs::daemon
