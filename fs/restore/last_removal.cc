#include "fs/restore/last_removal.h"

#include <algorithm>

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
  return has_role(name, ProgramFile::kLitter) || (name == kVimProbeName && one.record->size == 0);
}

/// Returns whether the folders below may have litter too.
bool drop_litter(Wanted& folder) {
  if (removed_ns(folder) != 0) return false;
  if (folder.only) return true;
  const bool was_packed = !folder.files.empty();
  folder.unpack_files();
  std::erase_if(folder.children, [](const auto& child) { return is_litter(child.second); });
  if (was_packed) folder.pack_files();
  return true;
}

struct LastRemoval {
  const Removals& removals;
  WantedTree& tree;
  std::int64_t began_ns = 0, end_ns = 0, oldest_ns = kNeverNs;
  std::set<const Wanted*> staying;  // until their directory is pruned

  /// The removals of other users, and those with a time in the future, count only if there are no others.
  std::int64_t latest_ns() const {
    const auto counts = [this](const Wanted& one) { return !removals.repositories.contains(one.id()); };
    std::pair<bool, std::int64_t> out;
    for_all_names(tree.top, counts, [&](const Wanted& one) {
      const auto time_ns = counts(one) ? removed_ns(one) : 0;
      out = std::max(out, {time_ns != 0 && !one.is_refused && time_ns <= removals.now_ns + kMostLagNs, time_ns});
    });
    return out.second;
  }

  /// Returns whether `one` stays. The directories in it must have been pruned, and its files unpacked.
  bool prune(Wanted& one) {
    std::map<std::string, bool> stays;
    for (auto& [name, child] : one.children)
      stays[name] = child.is_directory() ? staying.erase(&child) != 0 : is_in(child);
    for (const auto& [name, child] : one.children) {
      auto& database = stays[std::string(database_of(name))];
      database |= child.is_log && one.only;  // it was asked for by its name
      stays[name] &= !(child.is_stale && database);
    }
    std::erase_if(one.children, [&](const auto& child) { return !stays[child.first]; });
    if (removals.repositories.contains(one.id()) && !one.children.empty()) {
      tree.lines.push_back(restore_line(
          one.named->from_ns >= began_ns ? settle::RestoreLine::REFUSED : settle::RestoreLine::NOTE, one.path,
          "files have left this repository too, and stay removed; if it is damaged, restore it with --at"));
      return false;
    }
    return is_in(one) || !one.children.empty();
  }

  bool is_in(const Wanted& one) {
    if (removed_ns(one) < began_ns || removed_ns(one) > std::max(end_ns, removals.now_ns + kMostLagNs)) return false;
    if (!is_meant_end(*removals.call, *one.named)) return false;
    oldest_ns = std::min(oldest_ns, one.named->from_ns);
    return true;
  }
};

}  // namespace

bool keep_last_removal(const Removals& removals, WantedTree* tree) {
  names_from(tree->top, drop_litter);
  LastRemoval last{removals, *tree};
  const auto end_ns = last.end_ns = last.latest_ns();
  std::vector times_ns{end_ns};
  std::ranges::copy_if(removals.times_ns, std::back_inserter(times_ns), [&](auto time_ns) { return time_ns < end_ns; });
  last.began_ns = end_ns == 0 ? kNeverNs : last_removal_began(std::move(times_ns));
  if (removals.call->has_since_ns()) last.began_ns = std::max<std::int64_t>(removals.call->since_ns(), 1);
  for (auto left = names_from(tree->top); !left.empty(); left.pop_back()) {
    auto& one = *left.back();
    if (!one.is_directory()) continue;
    one.unpack_files();
    if (last.prune(one)) last.staying.insert(&one);
    if (&one != &tree->top && !one.only) one.pack_files();
  }
  const bool has_names = !tree->top.children.empty();
  for (const auto& [path, went_ns] : removals.local_folders) {
    const auto kind = has_names ? settle::RestoreLine::NOTE : settle::RestoreLine::MISSING;
    if (!has_names || went_ns >= last.began_ns - kRemovalPauseNs)
      tree->lines.push_back(restore_line(kind, path, kLocalHasNoPast));
  }
  return std::max(last.began_ns - kRemovalPauseNs, last.oldest_ns) < removals.known_since_ns;
}

bool is_meant_end(const settle::RestoreCall& call, const PastVersion& named) {
  return (!call.has_until_ns() || named.went_ns <= call.until_ns()) &&
         (call.host().empty() || named.ended_on.empty() || named.ended_on == call.host());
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
  return went_ns - written_ns > (log.place.second.ends_with(kJournalEnding) ? kCommitNs : 0);
}

}  // namespace kinfs::fs
