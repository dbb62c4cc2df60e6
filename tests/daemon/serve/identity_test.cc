// Identities of runs of the command line: never two at once, never many.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "daemon/serve/admin.h"

namespace kinfs::daemon {
namespace {

using Use = IdentityPool::Use;

TEST(IdentityPool, OneAfterTheOtherIsOneClient) {
  IdentityPool pool("run");
  const auto first = pool.lend("row", 0);
  ASSERT_TRUE(first);
  EXPECT_EQ(first->previous, 0u);
  pool.give_back(first->event, Use::kPut);
  const auto elsewhere = pool.lend("other", 0);
  EXPECT_EQ(elsewhere->previous, 0u);
  pool.give_back(elsewhere->event, Use::kPut);
  const auto second = pool.lend("row", 0);
  EXPECT_EQ(first->event.client, second->event.client);
  EXPECT_EQ(first->event.boot, second->event.boot);
  EXPECT_EQ(second->previous, first->event.sequence);
  EXPECT_GT(second->event, elsewhere->event);
}

TEST(IdentityPool, WhereAnEventMayBeMissingAnotherStartBegins) {
  IdentityPool pool("run");
  const auto first = pool.lend("row", 0);
  pool.give_back(first->event, Use::kUnknown);
  const auto second = pool.lend("row", 0);
  EXPECT_EQ(second->event.client, first->event.client);
  EXPECT_GT(second->event.boot, first->event.boot);
  EXPECT_EQ(second->previous, 0u);
  // It never says that it ended.
  const auto third = pool.lend("row", IdentityPool::kKeepMs);
  EXPECT_GT(third->event.boot, second->event.boot);
  EXPECT_EQ(third->previous, 0u);
}

TEST(IdentityPool, WhatWasNotUsedLeavesNothing) {
  IdentityPool pool("run");
  const auto first = pool.lend("row", 0);
  pool.give_back(first->event, Use::kPut);
  pool.give_back(pool.lend("row", 0)->event, Use::kNone);
  const auto third = pool.lend("row", 0);
  EXPECT_EQ(third->event.boot, first->event.boot);
  EXPECT_EQ(third->previous, first->event.sequence);
}

TEST(IdentityPool, WhatIsRememberedIsBounded) {
  IdentityPool pool("run");
  const auto first = pool.lend("row", 0);
  pool.give_back(first->event, Use::kPut);
  for (std::size_t i = 1; i < IdentityPool::kMaxRows; ++i)
    pool.give_back(pool.lend(std::to_string(i), 0)->event, Use::kPut);
  const auto after = pool.lend("row", 0);
  EXPECT_GT(after->event.boot, first->event.boot);
  EXPECT_EQ(after->previous, 0u);
}

// Thousands of runs of `kinfs counter add` must not be thousands of sums.
TEST(IdentityPool, ACounterKeepsOneSumOfAllRuns) {
  IdentityPool pool("run");
  crdt::State state(crdt::Type::kCounter);
  for (int i = 0; i < 1000; ++i) {
    const auto lent = pool.lend(i % 3 == 0 ? "other" : "row", 0);
    if (i % 3 != 0) {
      ASSERT_TRUE(crdt::add(state, {lent->event, lent->previous}, 1));
    }
    pool.give_back(lent->event, Use::kPut);
  }
  EXPECT_EQ(crdt::value(state), 666);
  EXPECT_LT(crdt::encode(state)->size(), 100u);
}

TEST(IdentityPool, TwoAtOnceAreTwoClients) {
  IdentityPool pool("run");
  std::set<ClientId> clients;
  for (std::uint32_t i = 0; i < IdentityPool::kMaxSlots; ++i) {
    const auto lent = pool.lend("row", 0);
    ASSERT_TRUE(lent);
    EXPECT_TRUE(clients.insert(lent->event.client).second);
  }
  EXPECT_EQ(pool.lend("row", 0).error().code, Errc::kBusy);
  // Runs that never said that they ended.
  EXPECT_TRUE(pool.lend("row", IdentityPool::kKeepMs));
}

// Hosts remember the events of a client for good: one that was lent again would be taken for done.
TEST(IdentityPool, EachStartLendsClientsOfItsOwn) {
  IdentityPool before("run"), after("other run");
  const auto first = before.lend("row", 0);
  const auto second = after.lend("row", 0);
  EXPECT_NE(first->event.client, second->event.client);
  // A command that was lent its event by the start before says now that it did not use it.
  after.give_back(first->event, Use::kNone);
  EXPECT_NE(after.lend("row", 0)->event.client, second->event.client) << "lent to two";
}

TEST(IdentityPool, WhoComesBackLateFreesNobodyElse) {
  IdentityPool pool("run");
  const auto late = pool.lend("row", 0);
  const auto next = pool.lend("row", IdentityPool::kKeepMs);
  pool.give_back(late->event, Use::kNone);
  EXPECT_NE(pool.lend("row", IdentityPool::kKeepMs)->event.client, next->event.client);
}

}  // namespace
}  // namespace kinfs::daemon
