// Tests an owner's leases, and the counting of votes.
#include <gtest/gtest.h>

#include "cluster/core/locks/lease_table.h"
#include "cluster/core/locks/tally.h"

namespace kinfs::cluster {
namespace {

using Verb = LockCall::Verb;
using Verdict = LockResult::Verdict;
constexpr LockRange kFront{0, 9, true}, kBack{10, 19, true}, kBoth{0, 19, true};

LockCall lock_call(std::uint64_t holder, std::uint64_t sequence, Verb verb, LockWish wish = {},
                   std::vector<LockRange> held = {}) {
  LockCall out{kVolumeHome, "file", holder, sequence, verb, wish, std::move(held)};
  if (verb == Verb::kAwait) out.awaited = {wish};
  return out;
}

TEST(LeaseTable, ALeaseEndsTenSecondsAfterItsRenewal) {
  LeaseTable table;
  EXPECT_FALSE(table.enter(lock_call(1, 1, Verb::kTake, {kFront}), 0));
  table.enter(lock_call(1, 2, Verb::kHold, {}, {kFront}), 5000);
  EXPECT_EQ(table.enter(lock_call(2, 1, Verb::kTake, {kBoth}), 14'999), kFront);
  EXPECT_FALSE(table.enter(lock_call(2, 2, Verb::kTake, {kBoth}), 15'000));
  table.sweep(25'000);
  EXPECT_TRUE(table.empty());
}

TEST(LeaseTable, AnOvertakenCallChangesNothing) {
  LeaseTable table;
  table.enter(lock_call(1, 2, Verb::kHold, {}, {kBack}), 0);
  EXPECT_TRUE(table.enter(lock_call(1, 1, Verb::kTake, {kFront}), 0));
  EXPECT_EQ(table.enter(lock_call(2, 1, Verb::kTest, {kBoth}), 0), kBack);
  EXPECT_FALSE(table.enter(lock_call(2, 2, Verb::kTake, {kFront}), 0));
}

TEST(LeaseTable, AWaiterComesFirstOnceItsRangeIsFree) {
  LeaseTable table;
  table.enter(lock_call(1, 1, Verb::kTake, {kFront, 1}), 0);
  EXPECT_TRUE(table.enter(lock_call(2, 1, Verb::kAwait, {kBoth, 2}), 0));
  EXPECT_FALSE(table.enter(lock_call(1, 2, Verb::kTake, {kBack, 3}, {kFront}), 0));
  EXPECT_EQ(table.enter(lock_call(1, 3, Verb::kTake, {kFront, 4}), 0), kBoth);
  EXPECT_FALSE(table.enter(lock_call(1, 4, Verb::kTake, {kFront, 4}), 2000)) << "the waiter has died";
}

TEST(LeaseTable, OnlyTheSoleUserOfAFileReservesIt) {
  LeaseTable table;
  EXPECT_FALSE(table.enter(lock_call(1, 1, Verb::kTake, {kReservation}, {kFront}), 0));
  EXPECT_EQ(table.enter(lock_call(2, 1, Verb::kTest, {kFront}), 0), kReservation);
  EXPECT_TRUE(table.enter(lock_call(1, 2, Verb::kTake, {kReservation}), 250));
  EXPECT_FALSE(table.enter(lock_call(1, 3, Verb::kTake, {kReservation}), 2000));
}

TEST(LeaseTable, RecallsAReservationForEachWishAndOtherRangesOnlyIfAsked) {
  LeaseTable table;
  auto of_laptop = lock_call(1, 1, Verb::kHold, {}, {kFront, kReservation});
  of_laptop.laptop = NodeId{9};
  table.enter(of_laptop, 0, NodeId{4});
  const auto recalls = table.recalls(lock_call(2, 1, Verb::kTake, {kBack}), 0);
  ASSERT_EQ(recalls.size(), 1U);
  EXPECT_EQ(std::tuple(recalls[0].first, recalls[0].second.holder, recalls[0].second.laptop),
            std::tuple(NodeId{4}, std::uint64_t{1}, NodeId{9}));
  EXPECT_TRUE(table.recalls(lock_call(2, 1, Verb::kTake, {kReservation}), 0).empty());
  table.enter(lock_call(1, 2, Verb::kHold, {}, {kFront}), 0);
  EXPECT_TRUE(table.recalls(lock_call(2, 1, Verb::kAwait, {kFront}), 0).empty());
  EXPECT_TRUE(table.recalls(lock_call(2, 1, Verb::kAsk, {kBack}), 0).empty());
  EXPECT_EQ(table.recalls(lock_call(2, 1, Verb::kAsk, {kFront}), 0).size(), 1U);
}

TEST(LeaseTable, ALaptopIsTheOnlyWriterOfItsFile) {
  LeaseTable table;
  auto of_laptop = lock_call(1, 1, Verb::kTake, {kFront});
  of_laptop.laptop = NodeId{9};
  EXPECT_FALSE(table.enter(of_laptop, 0));
  EXPECT_EQ(table.enter(lock_call(2, 1, Verb::kTake, {kBack}), 0), kFront);
  EXPECT_FALSE(table.enter(lock_call(2, 2, Verb::kTake, {{10, 19, false}}), 0));
  EXPECT_FALSE(table.enter(lock_call(2, 3, Verb::kTake, {{kFlockByte, kFlockByte, true}}), 0));
}

/// `votes` has a letter for each of three owners: y consents, r consents after a restart, n objects, - is silent.
Verdict verdict_of(std::string_view votes, const std::vector<NodeId>& earlier_owners = {}) {
  const std::vector owners{NodeId{1}, NodeId{2}, NodeId{3}};
  LockVotes cast;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    if (votes[i] != '-') cast[owners[i]] = {std::nullopt, votes[i] != 'r', {owners, earlier_owners}};
    if (votes[i] == 'n') cast[owners[i]].obstacle = kFront;
  }
  return tally(Verb::kTake, {{owners, 2}}, cast, /*is_final=*/true)->verdict;
}

TEST(Tally, AMajorityDecides) {
  EXPECT_EQ(verdict_of("yyn"), Verdict::kGranted);
  EXPECT_EQ(verdict_of("ynn"), Verdict::kRefused);
  EXPECT_EQ(verdict_of("yn-"), Verdict::kUndecided);
}

TEST(Tally, ACutOffHostHeedsTheLeasesThatItKnows) {
  EXPECT_EQ(verdict_of("y--"), Verdict::kAlone);
  EXPECT_EQ(verdict_of("r--"), Verdict::kAlone);
  EXPECT_EQ(verdict_of("n--"), Verdict::kRefused);
}

TEST(Tally, ARestartedOwnerIsNoWitness) {
  EXPECT_EQ(verdict_of("yyr"), Verdict::kGranted);
  EXPECT_EQ(verdict_of("yr-"), Verdict::kUndecided);
  EXPECT_EQ(verdict_of("yrr"), Verdict::kUndecided);
}

TEST(Tally, NewOwnersCannotOutvoteTheEarlierOne) {
  EXPECT_EQ(verdict_of("nyy", {NodeId{1}}), Verdict::kUndecided);
  EXPECT_EQ(verdict_of("yy-", {NodeId{1}}), Verdict::kGranted);
}

}  // namespace
}  // namespace kinfs::cluster
