#include "cluster/core/base/reconcile.h"

#include <algorithm>
#include <map>
#include <set>

namespace kinfs::cluster {

RowPage reconcile(const std::vector<FlooredPage>& pages, const DotDates& dates) {
  RowPage out;
  const Bytes* bound = nullptr;  // beyond it, a page that was cut short says nothing
  for (const auto& [page, floor] : pages) {
    if (page->complete || page->rows.empty()) continue;
    out.complete = false;
    const auto& last = page->rows.back().first;
    if (bound == nullptr || last < *bound) bound = &last;
  }
  std::map<ByteView, Row> rows;
  Hlc floor;  // of all up to here
  const Row none;
  for (const auto& [page, page_floor] : pages) {
    std::set<ByteView> named;
    for (const auto& [sort_key, other] : page->rows) {
      if (bound != nullptr && sort_key > *bound) break;
      named.insert(sort_key);
      auto [it, is_new] = rows.try_emplace(sort_key, floor == Hlc{} ? other : Row{});
      if (it->second != other) it->second = merge(FlooredRow{it->second, floor}, FlooredRow{other, page_floor}, dates);
    }
    for (auto& [sort_key, row] : rows) {
      if (page_floor != Hlc{} && !named.contains(sort_key))
        row = merge(FlooredRow{row, floor}, FlooredRow{none, page_floor}, dates);
    }
    floor = std::max(floor, page_floor);
  }
  for (auto& [sort_key, row] : rows) out.rows.emplace_back(Bytes(sort_key), std::move(row));
  return out;
}

}  // namespace kinfs::cluster
