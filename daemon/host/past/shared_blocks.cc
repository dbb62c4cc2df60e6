// The part of History that counts a block once, although several versions have it. A version counts the blocks that
// the next one lacks: the next one of its file, or else of its name. Equal blocks of two files share their bytes.
#include <algorithm>

#include "daemon/host/past/history.h"
#include "fs/format/keys.h"

namespace kinfs::daemon {

History::Series History::relatives_of(const BlockTree& tree) {
  const auto page = store_.tree_refs(tree_ref_prefix(kVolumeHome, tree.file_id), {}, SIZE_MAX).value_or(TreeRefPage{});
  work_ += page.refs.size() / kReadsPerStep;
  Series out;
  std::set<RowKey> rows;
  for (const auto& ref : page.refs) {
    if (is_of_past(ref) && ref.unused_since == 0) out[read_be64(ref.holder, kPastHolder.size())] = ref.tree;
    if (ref.holder.empty() && fs::directory_of(ref.row.partition_key)) rows.insert(ref.row);
  }
  for (const auto& key : rows) {
    const auto row = store_.get(key).value_or(Row{});
    for (const auto& live : row.versions) {
      if (live.tree && live.tree->file_id == tree.file_id) out[UINT64_MAX] = *live.tree;
    }
  }
  return out;
}

/// Returns at least the neighbours of the stamp `around`. The table is read forwards, from further and further back.
History::Series History::trees_at(const fs::NamePlace& place, std::uint64_t around) {
  constexpr std::uint64_t kGrowth = 16;
  Series out;
  const auto read = [&](std::uint64_t from, const auto& is_enough) {
    while (!is_enough(from)) {
      ++work_;
      const auto page = table_.versions(place, from, kReadsPerStep);
      if (!page || page->empty()) return;
      for (const auto& record : *page) {
        if (record.name != place.second) return;
        if (record.version.tree) out[record.stamp] = *record.version.tree;
      }
      from = page->back().stamp + 1;
    }
  };
  for (std::uint64_t end = around, span = fs::kSecondNs; end != 0 && out.lower_bound(around) == out.begin();) {
    const auto begin = span > end / kGrowth ? 0 : end - span;
    read(begin, [end](std::uint64_t next) { return next >= end; });
    end = begin;
    span *= kGrowth;
  }
  read(around + 1, [&](std::uint64_t) { return out.upper_bound(around) != out.end(); });
  const auto row =
      store_.get({kVolumeHome, fs::partition_key(place.first), fs::sort_key(place.second)}).value_or(Row{});
  for (const auto& live : row.versions) {
    if (live.tree) out[UINT64_MAX] = *live.tree;
  }
  return out;
}

std::vector<History::Inheritance> History::heirs_of(const PastAge& age, const BlockTree& tree) {
  std::vector<Inheritance> out;
  if (age.block_bytes == 0) return out;
  const auto of_file = relatives_of(tree), of_name = trees_at(age.place, age.stamp);
  std::optional<BlockTree> next;
  for (const auto* series : {&of_name, &of_file}) {
    if (const auto later = series->upper_bound(age.stamp); later != series->end()) next = later->second;
  }
  for (const auto* series : {&of_file, &of_name}) {
    const auto own = series->lower_bound(age.stamp);
    if (own == series->begin()) continue;
    const auto& [stamp, older] = *std::prev(own);
    auto earlier = series == &of_name && older.file_id == tree.file_id ? std::nullopt : table_.age_of(stamp);
    if (!earlier) continue;
    const auto record = table_.version(earlier->place, stamp).value_or(fs::PastVersion{});
    if (series == &of_name && record.fate == fs::Fate::kMoved && earlier->block_bytes == 0) continue;
    if (next && next->file_id != older.file_id) work_ += record.size / BlockTree::kLeafBytes;
    const auto most = std::min(record.size, earlier->block_bytes + age.block_bytes);
    out.push_back({std::move(*earlier), bytes_only_in(store_, older, next, most)});
  }
  return out;
}

std::optional<PastAge> History::sharer_of(const PastAge& age, std::int64_t now_ns) {
  if (age.block_bytes == 0 || age.may_be_thinned) return std::nullopt;
  const auto tree = table_.version(age.place, age.stamp).value_or(fs::PastVersion{}).version.tree;
  if (!tree) return std::nullopt;
  const auto gets_most = [&](const Inheritance& one) {
    return one.block_bytes > one.earlier.block_bytes + age.block_bytes / 2;
  };
  if (std::ranges::none_of(heirs_of(age, *tree), gets_most)) return std::nullopt;
  auto series = relatives_of(*tree);
  series.merge(trees_at(age.place, 0));
  auto oldest =
      series.empty() || series.begin()->first >= age.stamp ? std::nullopt : table_.age_of(series.begin()->first);
  if (oldest && oldest->is_protected_at(now_ns) && !age.is_protected_at(now_ns)) return std::nullopt;
  return oldest;
}

/// A save by rename makes another file, mostly of the same blocks.
bool History::discount_succeeded() {
  if (succeeded_.empty() || succeeded_.front().first > table_.sums().last_stamp) return false;  // it is in the backlog
  const auto [stamp, next] = succeeded_.front();
  succeeded_.pop_front();
  auto age = table_.age_of(stamp);
  const auto tree = age ? table_.version(age->place, stamp).value_or(fs::PastVersion{}).version.tree : std::nullopt;
  if (!tree) return true;
  work_ += age->block_bytes / BlockTree::kLeafBytes;
  const auto bytes = bytes_only_in(store_, *tree, next, age->block_bytes);
  if (bytes == age->block_bytes) return true;
  Batch batch;
  table_.set_block_bytes(*age, bytes, &batch);
  age->block_bytes = bytes;
  return table_.commit(batch).map([&] { rank_anew(*age); }).has_value();
}

/// Blocks that are live again take none of the history's room.
bool History::discount_revived() {
  if (revived_.empty()) return false;
  Batch batch;
  std::set<std::uint64_t> done;
  for (; !revived_.empty() && work_++ < kTrimSteps; revived_.pop_back()) {
    for (const auto& [stamp, tree] : relatives_of(revived_.back())) {
      const auto age = tree == revived_.back() && done.insert(stamp).second ? table_.age_of(stamp) : std::nullopt;
      if (age && age->block_bytes != 0) table_.set_block_bytes(*age, 0, &batch);
    }
  }
  return table_.commit(batch).has_value();
}

}  // namespace kinfs::daemon
