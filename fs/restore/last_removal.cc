#include "fs/restore/last_removal.h"

#include <algorithm>

#include "fs/merge/lock_files.h"
#include "fs/merge/units.h"
#include "fs/past/control.h"

namespace kinfs::fs {
namespace {

/// Returns 0 for a name that is live, or only leads to the path.
std::int64_t removed_ns(const Wanted& one) {
  return one.only || one.named == nullptr || one.named->fate == Fate::kLive ? 0 : one.named->went_ns;
}

/// Whether an editor seems to have removed the file by itself. Such a file comes back with its folder, or by its name.
bool is_litter(const Wanted& one) {
  if (one.is_directory() || one.record == nullptr) return false;
  const auto& name = one.place.second;
  return is_editors_lock(name) || (name == "4913" && one.record->size == 0);  // vim tries a folder with that name
}

void drop_litter(Wanted& folder) {
  if (removed_ns(folder) != 0) return;
  if (!folder.only) std::erase_if(folder.children, [](const auto& child) { return is_litter(child.second); });
  for (auto& [name, child] : folder.children) drop_litter(child);
}

struct LastRemoval {
  const Removals& removals;
  WantedTree& tree;
  std::int64_t began_ns = 0, end_ns = 0, oldest_ns = kNeverNs;

  /// The removals of other users, and those with a time in the future, count only if there are no others.
  std::pair<bool, std::int64_t> latest(const Wanted& one) const {
    if (removals.repositories.contains(one.id())) return {};
    auto out = std::pair(removed_ns(one) != 0 && !one.is_refused && removed_ns(one) <= removals.now_ns + kMostLagNs,
                         removed_ns(one));
    for (const auto& [name, child] : one.children) out = std::max(out, latest(child));
    return out;
  }

  /// Returns whether `one` stays.
  bool prune(Wanted& one, const std::string& path) {
    std::map<std::string, bool> stays;
    for (auto& [name, child] : one.children) stays[name] = prune(child, joined_path(path, name));
    for (const auto& [name, child] : one.children) {
      auto& database = stays[std::string(database_of(name))];
      database |= child.is_log && one.only;  // it was asked for by its name
      stays[name] &= !(child.is_stale && database);
    }
    std::erase_if(one.children, [&](const auto& child) { return !stays[child.first]; });
    if (removals.repositories.contains(one.id()) && !one.children.empty()) {
      tree.lines.push_back(restore_line(
          one.named->from_ns >= began_ns ? settle::RestoreLine::REFUSED : settle::RestoreLine::NOTE, path,
          "files have left this repository too, and stay removed; if it is damaged, restore it with --at"));
      return false;
    }
    const bool is_in = removed_ns(one) >= began_ns && removed_ns(one) <= std::max(end_ns, removals.now_ns + kMostLagNs);
    if (is_in) oldest_ns = std::min(oldest_ns, one.named->from_ns);
    return is_in || !one.children.empty();
  }
};

}  // namespace

bool keep_last_removal(const Removals& removals, WantedTree* tree) {
  drop_litter(tree->top);
  LastRemoval last{removals, *tree};
  const auto end_ns = last.end_ns = last.latest(tree->top).second;
  std::vector times_ns{end_ns};
  std::ranges::copy_if(removals.times_ns, std::back_inserter(times_ns), [&](auto time_ns) { return time_ns < end_ns; });
  last.began_ns = end_ns == 0 ? kNeverNs : last_removal_began(std::move(times_ns));
  last.prune(tree->top, "");
  return std::max(last.began_ns - kRemovalPauseNs, last.oldest_ns) < removals.known_since_ns;
}

/// SQLite removes a journal right after it has written the commit, which that journal would take back.
bool is_log_of(const Wanted& log, const Wanted& database, const PastFolder::Versions& versions) {
  constexpr std::int64_t kCommitNs = 2 * kSecondNs;
  const auto went_ns = log.named->went_ns;
  if (went_ns >= database.named->went_ns) return log.named->from_ns <= database.named->went_ns;
  auto written_ns = database.record->from_ns;
  const auto content = facts_of(database.record->version).content;
  for (const auto& save : content) {
    if (const auto found = versions.find(save.event); found != versions.end())
      written_ns = std::min(written_ns, found->second.from_ns);
  }
  return went_ns - written_ns > (log.place.second.ends_with("-journal") ? kCommitNs : 0);
}

}  // namespace kinfs::fs
