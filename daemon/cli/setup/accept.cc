#include "daemon/cli/setup/accept.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "daemon/base/withheld_calls.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/volume_lookup.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

/// Fails if a folder above one of `meant` stays back. Other hosts would then show that file with other rights or at
/// another place, or not at all. A linked file lies below the folders of all its names.
Result<void> check_folders_above(const std::vector<WithheldChange>& meant, const std::vector<WithheldChange>& others) {
  std::set<RowKey> rows;
  std::set<std::string> paths;
  for (const auto& [row, path] : meant) {
    rows.insert(row);
    paths.insert(path);
  }
  for (const auto& [row, path] : others) {
    if (rows.contains(row)) paths.insert(path);
  }
  for (const auto& other : others) {
    const auto folder = join_path(other.path, "");
    if (const auto below = paths.lower_bound(folder); below != paths.end() && below->starts_with(folder)) {
      return fail(
          Errc::kRefused,
          fmt::format(
              "{} lies in a folder that the removed host has changed too; check that, and run `kinfs accept {}` first",
              printable(*below), pasteable(other.path)));
    }
  }
  return {};
}

/// Returns the changes that the command means, with their paths in the mounts.
Result<std::vector<WithheldChange>> changes_to_accept(Session& session, const WalkStart& start,
                                                      const AcceptOptions& options) {
  auto mounted = mounted_volumes(start.socket);
  if (!options.all) mounted[start.volume] = start.top;
  const auto meant = join_path(start.path, "");
  std::vector<WithheldChange> out, others;
  std::uint64_t after = 0;
  do {
    auto page = session.ask<WithheldCall>({after});
    if (!page) return pass(std::move(page));
    for (auto& change : page->changes) {
      const auto place = kinfs::fs::split_volume(change.path);
      change.path = change.path.empty() ? "(changes without a path)" : top_path(place.volume, mounted) + place.below;
      const auto path = join_path(change.path, "");
      const bool is_meant =
          place.volume == start.volume && (options.recursive ? path.starts_with(meant) : path == meant);
      if (options.all || is_meant) {
        out.push_back(std::move(change));
      } else if (place.volume == start.volume) {
        others.push_back(std::move(change));
      }
    }
    after = page->next;
  } while (after != 0);
  if (auto good = check_folders_above(out, others); !good && !options.dry_run) return pass(std::move(good));
  // A folder's rights must arrive before its name, which shows the files that wait in it.
  std::ranges::stable_partition(out, [](const auto& change) { return change.row.sort_key.empty(); });
  return out;
}

}  // namespace

int accept_changes(const WalkOptions& where, const AcceptOptions& options) {
  if (where.path.has_value() == options.all)
    return wrong_usage("accept needs either a file or folder in a mount, or --all");
  const auto start = start_of_walk(where);
  if (!start)
    return give_up({Errc::kRefused, pasteable(*where.path) + " lies in no mount of kinfs; name a path in one"});
  auto session = Session::open(start->socket);
  if (!session) return give_up(session.error());
  const auto changes = changes_to_accept(*session, *start, options);
  if (!changes) return give_up(changes.error());
  if (changes->empty()) {
    complain(options.all ? "no change of a stolen host waits here"
                         : printable(start->path) +
                               " has no change of a stolen host that waits; `kinfs accept -n --all` lists them");
    return kExitAttention;
  }
  std::set<std::string> printed;
  int code = kExitDone;
  for (const auto& [row, path] : *changes) {
    const auto done = options.dry_run ? Result<Json>() : session->admin(kAcceptCommand, {to_hex(row_key_bytes(row))});
    if (done) {
      if (printed.insert(path).second) fmt::print("{}\n", printable(path));
      continue;
    }
    complain(fmt::format("{} is not accepted: {}", printable(path), done.error().text));
    if (done.error().code != Errc::kRefused) return exit_code_of(done.error().code);
    code = kExitAttention;
  }
  return code;
}

}  // namespace kinfs::daemon
