// Values that merge, by example; what the bytes are; and what is refused. The laws: crdt_property_test.cc.
#include "storage/model/crdt.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/model/key.h"

namespace kinfs::crdt {
namespace {

Writer by(std::uint64_t client, std::uint64_t sequence) { return {{ClientId{client}, 1, sequence}, sequence - 1}; }

Version version_of(std::uint64_t n, Bytes value, bool tombstone = false) {
  Version v;
  v.event = {ClientId{100 + n}, 1, 1};
  v.tombstone = tombstone;
  v.value = std::move(value);
  return v;
}

Row row_of(const std::vector<Version>& versions) {
  Row row;
  for (const Version& v : versions) add_version(row, v, {NodeId{1}, row.versions.size() + 1});
  return row;
}

TEST(Crdt, TenThousandAdditionsByThreeActorsAreThreeSums) {
  State s(Type::kCounter);
  for (std::uint64_t i = 0; i < 9999; ++i) ASSERT_TRUE(add(s, by(i % 3, i / 3 + 1), i % 2 ? -1 : 2));
  ASSERT_TRUE(add(s, by(0, 3333), 100));  // a retry
  EXPECT_EQ(*value(s), 5000 * 2 - 4999);
  EXPECT_EQ(s.added.actors.size(), 3u);
  EXPECT_EQ(s.context.entries().size(), 3u);
  EXPECT_LT(encode(s)->size(), 200u);
}

TEST(Crdt, ARetryOnAnotherBaseIsOneAddition) {
  State base(Type::kCounter);
  ASSERT_TRUE(add(base, by(1, 1), 5));
  State on_base = base, on_nothing(Type::kCounter);
  ASSERT_TRUE(add(on_base, by(1, 2), 3));
  ASSERT_TRUE(add(on_nothing, {by(1, 2).event, std::nullopt}, 3));
  State next = on_nothing;
  ASSERT_TRUE(add(next, by(1, 3), 10));
  EXPECT_EQ(*value(*merge(on_base, next)), 18);
  ASSERT_TRUE(add(next, by(1, 3), 10));
  EXPECT_EQ(*value(next), 13);
}

TEST(Crdt, ACounterSaysWhenItIsFull) {
  State s(Type::kCounter);
  ASSERT_TRUE(add(s, by(1, 1), std::numeric_limits<std::int64_t>::max()));
  const State before = s;
  EXPECT_EQ(add(s, by(1, 2), 1).error().code, Errc::kInvalid);
  EXPECT_EQ(s, before);
  State other(Type::kCounter);
  ASSERT_TRUE(add(other, by(2, 1), 1));
  EXPECT_EQ(value(*merge(s, other)).error().code, Errc::kInvalid);
}

TEST(Crdt, AddingWinsOverAConcurrentRemoval) {
  State s(Type::kSet);
  ASSERT_TRUE(insert(s, by(1, 1), "x"));
  State removed = s, again = s;
  ASSERT_TRUE(erase(removed, by(2, 1), "x"));
  ASSERT_TRUE(insert(again, by(3, 1), "x"));
  EXPECT_FALSE(*contains(*merge(s, removed), "x"));
  EXPECT_TRUE(*contains(*merge(again, removed), "x"));
}

TEST(Crdt, ARowIsTheMergeOfItsVersions) {
  State a(Type::kCounter), b(Type::kCounter);
  ASSERT_TRUE(add(a, by(1, 1), 1));
  State both = a;
  ASSERT_TRUE(add(both, by(2, 1), 4));
  ASSERT_TRUE(add(b, by(3, 1), 7));
  EXPECT_EQ(*value(*merged(Type::kCounter, row_of({version_of(1, *encode(both)), version_of(2, *encode(b))}))), 12);
  const Bytes gone = *encode(cleared(a));
  EXPECT_EQ(*value(*merged(Type::kCounter, row_of({version_of(1, *encode(both)), version_of(2, gone, true)}))), 4);
  EXPECT_EQ(*value(*merged(Type::kCounter, row_of({version_of(1, "", true)}))), 0);
  EXPECT_EQ(merged(Type::kSet, row_of({version_of(1, *encode(b))})).error().text,
            "the value is not a set as kinfs writes it: it is a counter");
  EXPECT_EQ(merged(Type::kLww, Row{}).error().code, Errc::kInvalid);
}

// A value has room for 17 of them.
Bytes large(int i) { return std::to_string(i) + Bytes(60'000, 'x'); }

/// What one side of a cut has put into a set, and then as much as a value can hold.
Bytes side(std::uint64_t client, int from, int to, bool full = false) {
  State s(Type::kSet);
  std::uint64_t n = 0;
  for (int i = from; i < to; ++i) EXPECT_TRUE(insert(s, by(client, ++n), large(i)));
  if (full) {
    const auto size_with = [&](std::size_t bytes) {
      State more = s;
      EXPECT_TRUE(insert(more, by(client, n + 1), Bytes(bytes, 'z')));
      const auto value = encode(more);
      return value ? value->size() : 0;
    };
    EXPECT_TRUE(insert(s, by(client, n + 1), Bytes(20'000 + kMaxValueBytes - size_with(20'000), 'z')));
    EXPECT_EQ(encode(s)->size(), kMaxValueBytes);
  }
  return *encode(s);
}

std::set<Bytes> members(const Row& row) {
  const auto all = elements(*merged(Type::kSet, row));
  return {all->begin(), all->end()};
}

/// As `kinfs set remove` does it.
Row without(const Row& row, std::uint64_t n, const Bytes& element) {
  const auto removal = erase(row, by(9, n), element);
  Row out = superseding(row, removal->superseded);
  Version version = version_of(0, *encode(removal->state));
  version.event = by(9, n).event;
  add_version(out, version, {NodeId{9}, n});
  return out;
}

TEST(Crdt, ASetThatIsTooLargeForOneValueIsMadeSmaller) {
  const Row before = row_of({version_of(1, side(1, 0, 12)), version_of(2, side(2, 11, 22)),  // both have the 11th
                             version_of(3, side(3, 30, 47, /*full=*/true))});
  Row row = before;
  auto left = members(row);
  std::vector<Bytes> order(left.begin(), left.end());
  std::shuffle(order.begin(), order.end(), std::mt19937_64(1));
  std::uint64_t n = 0;
  while (!encode(*merged(Type::kSet, row))) {
    left.erase(order[n]);
    row = without(row, n + 1, order[n]);
    ++n;
    ASSERT_EQ(members(row), left) << n;
    ASSERT_LE(row.versions.size(), 3u);
    ASSERT_EQ(members(merge(row, before)), left) << "a host that comes back brings back what was removed";
  }
  EXPECT_GE(left.size(), 16u) << "more than had to be";
  row = without(row, n + 1, *left.begin());
  EXPECT_EQ(row.versions.size(), 1u);
}

TEST(Crdt, WhatIsAddedWhileATooLargeSetIsMadeSmallerStays) {
  const Row before = row_of({version_of(1, side(1, 0, 12)), version_of(2, side(2, 12, 24))});
  State again = *decode(Type::kSet, before.versions[0].value);
  ASSERT_TRUE(insert(again, by(8, 1), large(0)));
  ASSERT_TRUE(insert(again, by(8, 2), "new"));
  Row elsewhere = superseding(before, {before.versions[0].dot});
  add_version(elsewhere, version_of(8, *encode(again)), {NodeId{8}, 1});
  const Row row = merge(without(without(before, 1, large(0)), 2, large(1)), elsewhere);
  auto left = members(before);
  left.erase(large(1));
  left.insert("new");
  EXPECT_EQ(members(row), left);
}

TEST(Crdt, TheWinnerIsByClockThenHostThenEvent) {
  EXPECT_EQ(winner(Row{}), nullptr);
  Version a = version_of(1, "a"), b = version_of(2, "b");
  a.host = "z";
  b.host = "y";
  EXPECT_EQ(winner(row_of({a, b}))->value, "a");
  b.hlc = {1};
  EXPECT_EQ(winner(row_of({a, b}))->value, "b");
}

// --- Bytes ---

State sample(Type type) {
  State s(type);
  if (type == Type::kCounter) {
    EXPECT_TRUE(add(s, by(1, 1), -5));
    EXPECT_TRUE(add(s, {{ClientId{2}, 1, 9}, std::nullopt}, 7));
  } else {
    EXPECT_TRUE(insert(s, by(4, 1), Bytes("\0x", 2)));
  }
  return s;
}

const std::vector<std::pair<Type, std::string>> kGolden = {
    {Type::kCounter,
     "08021210010000000000000002000000000000001a020101220200082a020109322a08021a130a0d0901000000000000"
     "0010011801100118091a110a0d09020000000000000010011809180e"},
    {Type::kSet, "0803120804000000000000001a01012201002a0101321708032a130a020078120d09040000000000000010011801"},
};

TEST(CrdtBytes, AreThoseOfEachReleasedVersion) {
  for (const auto& [type, hex] : kGolden) {
    EXPECT_EQ(to_hex(*encode(sample(type))), hex) << name_of(type);
    EXPECT_EQ(*decode(type, *from_hex(hex)), sample(type)) << name_of(type);
    EXPECT_EQ(type_named(name_of(type)), type);
  }
}

TEST(CrdtBytes, CutOrChangedTheyAreRefusedOrCanonical) {
  const auto attempt = [](Type type, const Bytes& bytes) {
    const auto s = decode(type, bytes);
    if (s) {
      EXPECT_EQ(*encode(*s), bytes);
    } else {
      EXPECT_FALSE(s.error().text.empty());
    }
  };
  for (const auto& [type, hex] : kGolden) {
    const Bytes good = *encode(sample(type));
    for (std::size_t i = 0; i < good.size(); ++i) {
      attempt(type, good.substr(0, i));
      for (int bit = 0; bit < 8; ++bit) {
        Bytes bad = good;
        bad[i] = static_cast<char>(bad[i] ^ (1 << bit));
        attempt(type, bad);
      }
    }
    EXPECT_EQ(decode(type, good + "\xa8\x06\x01").error().code, Errc::kFormat);
    EXPECT_EQ(decode(type, Bytes((1 << 20) + 1, 'x')).error().code, Errc::kCorrupt);
  }
}

TEST(Crdt, AnotherTypeIsRefusedByName) {
  State s(Type::kSet);
  EXPECT_EQ(add(s, by(1, 1), 1).error().text, "the value is a set, not a counter");
  EXPECT_EQ(insert(s, by(1, 1), Bytes(kMaxElementBytes + 1, 'x')).error().code, Errc::kTooLarge);
  EXPECT_FALSE(merge(s, State(Type::kCounter)));
}

}  // namespace
}  // namespace kinfs::crdt
