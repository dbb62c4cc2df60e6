// Writes one key as KeyWriter does, while some writes stay out of the writer's sight until the end.
#include "daemon/serve/kv/key_change.h"

#include <gtest/gtest.h>

#include <random>

#include "daemon/serve/http/contexts.h"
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
  EXPECT_EQ(crdt::value(crdt::merged(crdt::Type::kCounter, everything).value()).value(), added);
}

TEST_F(OneKey, AWriterThatIsPutBackToASnapshotUsesNoEventAgain) {
  const std::vector<KeyChange> one{{.verb = KeyChange::Verb::kAdd, .amount = 1}};
  write(crdt::Type::kCounter, one, true);
  const auto snapshot = events;
  for (int i = 0; i < 500; ++i) {
    if (i % 100 == 99) events.doubt_all();
    write(crdt::Type::kCounter, one, true);
    for (const bool is_whole : {false, true})
      ASSERT_FALSE(row.context.covers(RowEvents(snapshot).next({}, row, is_whole, 1).event));
  }
}

TEST_F(OneKey, AnAbsurdEventInOneRowLeavesNumbersForTheOthers) {
  row.context.add(EventId{ClientId{7}, 1, kMaxSequenceNumber});
  events.next({}, row, true, 1);
  EXPECT_EQ(events.next({kVolumeKv, "other"}, {}, true, 1).event.sequence, 2U);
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

TEST_F(OneKey, OnlyASealedPastEntersTheRow) {
  const Dot unseen{NodeId{2}, 99};
  ShownValues shown{{unseen}};
  shown.past.add(unseen);
  for (const Bytes key : {"guessed", "secret"}) {
    write(crdt::Type::kSiblings, {{.shown = shown_by(context_text({}, shown, key), {}, "secret").value()}}, true);
    EXPECT_EQ(row.context.covers(unseen), key == "secret");
  }
}

TEST_F(OneKey, AContextStaysSmallAfterManyStarts) {
  ShownValues shown{{{NodeId{1}, 10}}};
  for (std::uint64_t start = 1; start <= 3000; ++start) shown.past.add(Dot{NodeId{start % 3}, 10 * start});
  for (std::uint64_t start = 1; start <= 300; ++start) shown.past.add(Dot{NodeId{0}, Dot::kFirstUndated + 10 * start});
  const auto text = context_text({}, shown, "");
  EXPECT_LT(text.size(), 500U);
  EXPECT_TRUE(shown_by(text, {}, "").value().past.covers(Dot{NodeId{0}, 30'000}));
  EXPECT_TRUE(can_replace({}, shown_by(text, {}, "").value()));
}

TEST_F(OneKey, ThePastOfAPutLeavesOutItsSiblings) {
  const NodeId node{1};
  PutRowResult put{.live = {{node, 1}, {node, 4}, {node, 5}, {node, 7}, {node, 9}}};
  put.context.add(Dot{node, 9}, 0);
  const auto past = shown_after(put, Dot{node, 7}).past;
  EXPECT_EQ(past.nodes(), (std::vector<Interval<NodeId>>{{node, 1, 3}, {node, 5, 8}}));
}

}  // namespace
}  // namespace kinfs::daemon
