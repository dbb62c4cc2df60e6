// Holds LruMap against a vector that is searched from its start.
#include "storage/base/lru_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

namespace kinfs {
namespace {

TEST(LruMap, AgreesWithAVector) {
  LruMap<std::string, std::size_t> map;
  std::vector<std::pair<std::string, std::size_t>> twin;  // the oldest first; each value is its own size
  std::mt19937 random(1);
  for (std::size_t step = 0; step < 5000; ++step) {
    const std::string key(30, static_cast<char>('a' + random() % 12));
    const auto found = std::ranges::find(twin, key, [](const auto& one) { return one.first; });
    const bool is_there = found != twin.end();
    ASSERT_EQ(map.find(key) != nullptr, is_there);
    if (const auto action = random() % 8; action < 3) {
      map.put(key, step, step);
      if (is_there) twin.erase(found);
      twin.emplace_back(key, step);
    } else if (action < 5) {
      const auto* value = map.use(key);
      ASSERT_EQ(value, map.find(key));
      if (is_there) std::rotate(found, found + 1, twin.end());
    } else if (action == 5) {
      map.erase(key);
      if (is_there) twin.erase(found);
    } else if (action == 6 && !twin.empty()) {
      map.erase(map.oldest().key);
      twin.erase(twin.begin());
    } else {
      map = LruMap(std::move(map));
    }
    decltype(twin) items;
    std::size_t bytes = 0;
    for (const auto& item : map) items.emplace_back(item.key, item.value);
    for (const auto& one : twin) bytes += one.second;
    ASSERT_EQ(items, twin);
    ASSERT_EQ(map.bytes(), bytes);
  }
}

}  // namespace
}  // namespace kinfs
