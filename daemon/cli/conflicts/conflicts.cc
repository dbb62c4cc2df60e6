#include "daemon/cli/conflicts/conflicts.h"

#include <fmt/format.h>
#include <unistd.h>

#include <utility>

#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/conflicts/repository.h"
#include "daemon/cli/conflicts/siblings.h"

namespace kinfs::daemon {
namespace {

/// Scripts get "path" from the top of the volume, unless they name a path. `top_bytes` of the path lie above that.
void print_conflict_json(const settle::Conflict& conflict, const std::string& volume, std::size_t top_bytes) {
  const auto name_at = conflict.path().rfind('/') + 1;
  Json siblings = Json::array();
  for (const auto& file : conflict.files()) {
    for (const auto& s : file.siblings()) {
      siblings.push_back({{"name", path_of(file, s).substr(name_at)},
                          {"host", s.host()},
                          {"time", time_words(s)},
                          {"type", type_name(s)},
                          {"size", s.size()}});
    }
  }
  const auto summary = repository_words(conflict);
  print_json({{"path", (top_bytes == 0 ? "" : kinfs::fs::path_prefix_of(volume)) + conflict.path().substr(top_bytes)},
              {"full_path", conflict.path()},
              {"volume", volume},
              {"plain", conflict.path().substr(name_at)},
              {"kind", kind_name(conflict)},
              {"summary", summary.empty() ? Json() : Json(summary)},
              {"stamp", conflict_stamp(conflict)},
              {"siblings", std::move(siblings)}});
}

void print_conflict(const settle::Conflict& conflict) {
  fmt::print("{}:", pasteable(conflict.path()));
  if (conflict.kind() == settle::Conflict::FILE) {
    for (const auto& sibling : conflict.files(0).siblings()) fmt::print(" {}", sibling_words(sibling));
  } else if (const auto words = repository_words(conflict); !words.empty()) {
    fmt::print(" {}", words);
  } else {
    fmt::print(" {} with versions of {} in {} of its files", kind_name(conflict), hosts_words(conflict),
               conflict.files_size());
  }
  fmt::print("\n");
}

/// For a host without a mount.
Result<settle::Findings> conflicts_by_socket(const WalkOptions& options) {
  auto start = start_of_walk(options);
  if (!start) return pass(std::move(start));
  auto session = Session::open(start->socket);
  if (!session) return pass(std::move(session));
  auto found = volume_conflicts(*session, start->volume, options.path ? start->top : "", /*needs_index=*/false);
  if (!found || !options.path) return found;
  auto& all = *found->mutable_conflicts();
  const auto is_elsewhere = [&](const auto& conflict) {
    return !(conflict.path() + "/").starts_with(start->path + "/");
  };
  all.erase(std::remove_if(all.begin(), all.end(), is_elsewhere), all.end());
  return found;
}

/// Returns whether there are any.
bool print_conflicts(const settle::Findings& found, const std::string& volume, const std::string& top, bool json) {
  for (const auto& conflict : found.conflicts()) {
    if (json) print_conflict_json(conflict, volume, top.size());
    if (!json) print_conflict(conflict);
  }
  return !found.conflicts().empty();
}

/// Prints the conflicts of all volumes but that of `done`, and returns whether there are any.
Result<bool> print_other_volumes(const WalkStart& done, bool json) {
  auto session = Session::open(done.socket).value_or(Session::through_mount(done.top));
  auto volumes = volumes_to_search(session);
  if (!volumes) return pass(std::move(volumes));
  volumes->erase(done.volume);
  if (volumes->empty()) return false;
  const auto mounted = mounted_volumes(done.socket);
  bool has_any = false;
  for (auto& [volume, top] : *volumes) {
    top = top_path(volume, mounted);
    auto found = volume_conflicts(session, volume, top, /*needs_index=*/false);
    if (!found) return pass(std::move(found));
    has_any |= print_conflicts(*found, volume, top, json);
  }
  return has_any;
}

}  // namespace

int conflicts(const WalkOptions& options) {
  auto where = options;
  if (!where.path) where.path = usual_mount(options.socket);
  auto found = where.path ? conflicts_at(*where.path) : conflicts_by_socket(where);
  if (where.path && !found && !options.path) found = conflicts_by_socket(where);
  if (!found) return give_up(found.error());
  const auto start = start_of_walk(where).value_or(WalkStart{});
  const bool has_any = print_conflicts(*found, start.volume, options.path ? "" : where.path.value_or(""), options.json);
  note_gaps(*found);
  const auto has_others = options.path ? Result<bool>(false) : print_other_volumes(start, options.json);
  if (!has_others) return give_up(has_others.error());
  if (!has_any && !*has_others) return kExitDone;
  if (!options.json && ::isatty(STDOUT_FILENO) != 0) {
    complain("compare with `kinfs diff PATH`; settle with `kinfs merge PATH` or `kinfs resolve --host HOST PATH`");
  }
  return kExitAttention;
}

}  // namespace kinfs::daemon
