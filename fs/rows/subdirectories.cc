#include "fs/rows/subdirectories.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostCounts = 100'000;
constexpr std::int64_t kTrustedMs = 60'000;  // a change that arrives late has an old clock, and leaves the stat alone

std::uint32_t directories_in(const RowState* row) {
  if (row == nullptr) return 0;
  const auto is_directory = [](const Shown& shown) { return shown.entry.type == FileType::kDirectory; };
  return static_cast<std::uint32_t>(std::ranges::count_if(row->view.names, is_directory));
}

}  // namespace

std::optional<std::uint32_t> Subdirectories::links(const DirectoryId& id, const DirectoryState& state,
                                                   Moment now) const {
  const auto it = counts_.find(id);
  // The folder above a local one can be listed while this host's daemon is down.
  const auto uncounted = is_local_top(id) ? std::optional(1U) : std::nullopt;
  if (it == counts_.end()) return uncounted;
  const auto& count = it->second;
  const bool is_old = !state.is_followed && now.ms - count.counted.ms > kTrustedMs;
  if (count.all && state.stat <= count.stat && !is_old) return *count.all + 2;
  return count.is_large ? std::optional(1U) : uncounted;
}

void Subdirectories::paged(const DirectoryId& id, const Bytes& from, const DirectoryPage& page,
                           const PartitionStat& stat, Moment sent) {
  if (counts_.size() >= kMostCounts) counts_.clear();
  auto& count = counts_[id];
  if (from.empty()) {
    count.is_large = !page.complete;
    count.so_far = 0;
    count.first_stat = stat;
    count.next.clear();
  } else if (count.next.empty() || count.next < from) {
    return;
  }
  for (const auto& [name, row] : page.rows) {
    const auto here = directories_in(row.get());
    if (here != 0 && sort_key(name) >= count.next) count.so_far += here;  // pages of a listing overlap
  }
  count.next = page.complete ? Bytes() : std::max(count.next, page.next);
  if (!page.complete) return;
  count.all = count.so_far;
  count.stat = count.first_stat;
  count.counted = sent;
}

void Subdirectories::put(const DirectoryId& id, const RowChange& change, const RowState* after,
                         const PartitionStat& before) {
  const auto it = counts_.find(id);
  if (it == counts_.end()) return;
  auto& count = it->second;
  const auto [had, has] = std::pair(directories_in(change.before.get()), directories_in(after));
  if (had != has) count.next.clear();
  if (!count.all) return;
  auto stat = before;
  for (const auto& version : change.put.add) stat = std::max(stat, stat_of(version));
  // A page that was read meanwhile may have had the change already.
  const bool may_be_counted = had != has && stat <= count.stat;
  if (after == nullptr || count.stat < before || may_be_counted || *count.all + has < had) return outdate(id);
  count.all = *count.all + has - had;
  count.stat = std::max(count.stat, stat);
}

void Subdirectories::outdate(const DirectoryId& id) {
  if (const auto it = counts_.find(id); it != counts_.end()) it->second.all.reset();
}

}  // namespace kinfs::fs
