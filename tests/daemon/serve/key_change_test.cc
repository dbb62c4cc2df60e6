// Writes one key as KeyWriter does, while some writes stay out of the writer's sight until the end.
#include "daemon/serve/kv/key_change.h"

#include <gtest/gtest.h>

#include <random>

#include "daemon/serve/kv/row_events.h"

namespace kinfs::daemon {
namespace {

class OneKey : public testing::Test {
 protected:
  void write(crdt::Type type, const std::vector<KeyChange>& changes, bool is_seen) {
    const auto put = put_for(type, row, changes, {events.next({}, row, true, changes.size()), "host", 1}).value();
    auto next = put.base;
    for (std::size_t i = 0; i < put.add.size(); ++i, ++dots)
      add_version(next, put.add[i], {NodeId{1}, dots + 1}, dots, put.previous[i]);
    everything = merge(everything, next);
    if (is_seen) row = next;
    events.wrote({}, put.add.back().event, is_seen);
  }
  /// Enough of these make the writer forget its doubts.
  void doubt_another_key() { events.wrote({kVolumeKv, std::to_string(dots)}, {}, false); }

  RowEvents events{ClientId{7}, 3};
  Row row, everything;
  std::uint64_t dots = 0;
  std::mt19937 dice{1};
};

TEST_F(OneKey, ACounterCountsEachAdditionOnce) {
  std::size_t added = 0;
  for (int i = 0; i < 200; ++i) {
    const std::vector<KeyChange> group(1 + dice() % 5, {.verb = KeyChange::Verb::kAdd, .amount = 1});
    write(crdt::Type::kCounter, group, dice() % 4 != 0);
    added += group.size();
    if (dice() % 2 == 0) doubt_another_key();
    if (dice() % 10 == 0) row = everything;
  }
  EXPECT_EQ(crdt::value(crdt::merged(crdt::Type::kCounter, everything).value(), {}).value(), added);
}

TEST_F(OneKey, AValueThatWasNotSeenIsNotReplaced) {
  for (int i = 0; i < 50; ++i) {
    write(crdt::Type::kSiblings, {{.bytes = "unseen"}}, false);
    if (dice() % 2 == 0) doubt_another_key();
    write(crdt::Type::kSiblings, {{.bytes = "first"}, {.bytes = "second"}}, true);
  }
  EXPECT_EQ(std::ranges::count(everything.versions, "unseen", &Version::value), 50);
  EXPECT_EQ(everything.versions.size(), 51U);
}

TEST_F(OneKey, ARowDoesNotGrowHoweverManyOthersAreWritten) {
  for (int i = 0; i < 2000; ++i) {
    write(crdt::Type::kCounter, {{.verb = KeyChange::Verb::kAdd, .amount = 1}}, true);
    const RowKey other{kVolumeKv, std::to_string(i)};
    events.wrote(other, events.next(other, {}, true, 1).event, true);
  }
  EXPECT_EQ(row.context.clients().size(), 1U);
  EXPECT_LT(row.versions.at(0).value.size(), 100U);
}

TEST_F(OneKey, AForeignContextDoesNotEnterTheRow) {
  const Dot future{NodeId{1}, 99};
  write(crdt::Type::kSiblings, {{.bytes = "a", .shown = std::vector{future}}}, true);
  EXPECT_FALSE(row.context.covers(future));
}

}  // namespace
}  // namespace kinfs::daemon
