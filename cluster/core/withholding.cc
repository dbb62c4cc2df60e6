#include "cluster/core/withholding.h"

#include <algorithm>

#include "cluster/core/core.h"

namespace kinfs::cluster {

bool Withholding::is_in(NodeId list, const RowKey& key) const {
  return core_.store.hint_count(list) != 0 && core_.store.has_hint(list, key);
}

bool Withholding::is_stolen(const RowKey& key) const {
  if (!is_in(kWithheld, key) && !is_in(kJournal, key)) return false;
  const auto row = core_.row(key);
  if (!row) return is_in(kWithheld, key);
  return std::ranges::any_of(row->versions, [this](const Version& one) { return core_.bans.has(one.dot.node); });
}

bool Withholding::is_active() const {
  constexpr std::size_t kPage = 256;
  if (core_.bans.all().empty()) return false;
  if (core_.store.hint_count(kWithheld) != 0) return true;
  if (clean_for_bans_ == core_.bans.all().size()) return false;
  if (witness_ && is_stolen(*witness_)) return true;
  for (std::uint64_t after = 0;;) {
    const auto page = core_.store.hints(kJournal, after, kPage);
    if (!page) return true;
    if (page->empty()) break;
    after = page->back().sequence;
    const auto found = std::ranges::find_if(*page, [this](const Hint& hint) { return is_stolen(hint.key); });
    if (found == page->end()) continue;
    witness_ = found->key;
    return true;
  }
  clean_for_bans_ = core_.bans.all().size();
  return false;
}

bool Withholding::waits(const RowKey& key, const Row& row) const {
  // A row with nothing else is left to the gate, which may have it from before the theft.
  const auto is_honest = [this](const Version& one) { return !core_.bans.has(one.dot.node); };
  return rule_ && is_active() && std::ranges::any_of(row.versions, is_honest) && rule_(key, row);
}

bool Withholding::would_wait(const RowKey& key) const {
  return rule_ && is_active() && rule_(key, core_.row(key).value_or(Row()));
}

bool Withholding::covers(const RowKey& key) const {
  // No gate checks the entries that are left in the journal when roaming ends.
  if (!is_in(kWithheld, key) && (core_.roams() || !is_in(kJournal, key))) return false;
  return is_stolen(key) || waits(key, core_.row(key).value_or(Row()));
}

bool Withholding::covers(const PutRequest& put, bool is_own) const {
  if (core_.bans.all().empty()) return false;
  const bool is_unchecked = is_own && is_active() && !core_.works_alone(shard_of(put.volume, put.partition_key));
  return std::ranges::any_of(put.rows, [&](const RowPut& one) {
    const RowKey key{put.volume, put.partition_key, one.sort_key};
    if (!is_unchecked) return covers(key);
    auto after = core_.row(key).value_or(Row());
    after.versions.insert(after.versions.end(), one.add.begin(), one.add.end());
    return covers(key) || waits(key, after);
  });
}

}  // namespace kinfs::cluster
