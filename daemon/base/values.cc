#include "daemon/base/values.h"

#include <fmt/chrono.h>
#include <algorithm>
#include <tuple>

namespace kinfs::daemon {

std::vector<std::vector<const Version*>> shown_versions(const Row& row) {
  std::vector<const Version*> live;
  for (const auto& v : row.versions) {
    if (!v.tombstone) live.push_back(&v);
  }
  std::sort(live.begin(), live.end(), [](const Version* a, const Version* b) {
    return std::tie(a->hlc, a->host, a->dot) > std::tie(b->hlc, b->host, b->dot);
  });
  std::vector<std::vector<const Version*>> groups;
  for (const auto* v : live) {
    const auto same =
        std::find_if(groups.begin(), groups.end(), [&](const auto& g) { return g[0]->value == v->value; });
    if (same != groups.end()) {
      same->push_back(v);
    } else {
      groups.push_back({v});
    }
  }
  return groups;
}

std::vector<Dot> dots_to_supersede(const Row& row, bool all) {
  std::vector<Dot> dots;
  const auto groups = shown_versions(row);
  for (std::size_t i = 0; i < groups.size() && (all || i == 0); ++i) {
    for (const auto* v : groups[i]) dots.push_back(v->dot);
  }
  for (const auto& v : row.versions) {
    if (v.tombstone) dots.push_back(v.dot);
  }
  return dots;
}

std::vector<std::vector<const Version*>> values_in(crdt::Type type, const Row& row) {
  if (type != crdt::Type::kLww) return shown_versions(row);
  const auto* latest = crdt::winner(row);
  if (latest == nullptr || latest->tombstone) return {};
  return {{latest}};
}

std::vector<Dot> dots_of_values(crdt::Type type, const Row& row) {
  std::vector<Dot> dots;
  for (const auto& group : values_in(type, row)) {
    for (const auto* version : group) dots.push_back(version->dot);
  }
  std::ranges::sort(dots);
  return dots;
}

std::string iso_time(std::int64_t time_ns) {
  const auto seconds = static_cast<std::time_t>(time_ns / 1'000'000'000);
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:09}Z", fmt::gmtime(seconds), time_ns % 1'000'000'000);
}

}  // namespace kinfs::daemon
