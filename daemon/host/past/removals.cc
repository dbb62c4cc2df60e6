#include "daemon/host/past/removals.h"

#include <algorithm>
#include <set>

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostRemovalDirectories = 200;
constexpr std::size_t kMostAgesOfSpan = 5000, kMostAges = 40'000, kMostVersionReads = 2000;

/// Returns the first entries of a span of stamps.
Result<std::vector<PastAge>> ages_between(const PastTable& table, std::uint64_t from, std::uint64_t until) {
  std::vector<PastAge> out;
  while (from < until && out.size() < kMostAgesOfSpan) {
    auto page = table.ages_from(from);
    if (!page) return page;
    if (page->empty()) break;
    from = page->back().stamp + 1;
    std::ranges::copy_if(*page, std::back_inserter(out), [until](const PastAge& age) { return age.stamp < until; });
  }
  return out;
}

}  // namespace

Result<std::vector<fs::DirectoryId>> directories_with_removals(
    const PastTable& table, const std::function<bool(const fs::DirectoryId&)>& is_wanted) {
  std::vector<fs::DirectoryId> out;
  std::set<fs::DirectoryId> decided;
  std::size_t ages_read = 0, versions_read = 0;
  const auto oldest = table.age_from(0);
  // The table can be read only forwards, so this goes back in spans that double.
  auto until = table.sums().last_stamp + 1;
  for (std::uint64_t span = fs::kSecondNs; oldest && until > oldest->stamp && ages_read < kMostAges; span *= 2) {
    const auto from = until - std::min(span, until);
    auto ages = ages_between(table, from, std::exchange(until, from));
    if (!ages) return pass(std::move(ages));
    ages_read += ages->size();
    for (auto age = ages->rbegin(); age != ages->rend(); ++age) {
      const auto& directory = age->place.first;
      if (age->may_be_thinned || age->is_gap || decided.contains(directory)) continue;
      if (++versions_read > kMostVersionReads || out.size() == kMostRemovalDirectories) return out;
      const auto version = table.version(age->place, age->stamp);
      if (!version || version->fate != fs::Fate::kRemoved) continue;
      decided.insert(directory);
      if (is_wanted(directory)) out.push_back(directory);
    }
  }
  return out;
}

}  // namespace kinfs::daemon
