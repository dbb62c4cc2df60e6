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
const At kSelf{};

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
  for (std::uint64_t i = 0; i < 9999; ++i) ASSERT_TRUE(add(s, by(i % 3, i / 3 + 1), kSelf, i % 2 ? -1 : 2));
  ASSERT_TRUE(add(s, by(0, 3333), kSelf, 100));  // a retry
  EXPECT_EQ(*value(s, kSelf), 5000 * 2 - 4999);
  EXPECT_EQ(s.fields.begin()->second.added.actors.size(), 3u);
  EXPECT_EQ(s.context.entries().size(), 3u);
  EXPECT_LT(encode(s)->size(), 200u);
}

TEST(Crdt, ARetryOnAnotherBaseIsOneAddition) {
  State base(Type::kCounter);
  ASSERT_TRUE(add(base, by(1, 1), kSelf, 5));
  State on_base = base, on_nothing(Type::kCounter);
  ASSERT_TRUE(add(on_base, by(1, 2), kSelf, 3));
  ASSERT_TRUE(add(on_nothing, {by(1, 2).event, std::nullopt}, kSelf, 3));
  State next = on_nothing;
  ASSERT_TRUE(add(next, by(1, 3), kSelf, 10));
  EXPECT_EQ(*value(*merge(on_base, next), kSelf), 18);
  ASSERT_TRUE(add(next, by(1, 3), kSelf, 10));
  EXPECT_EQ(*value(next, kSelf), 13);
}

TEST(Crdt, ACounterSaysWhenItIsFull) {
  State s(Type::kCounter);
  ASSERT_TRUE(add(s, by(1, 1), kSelf, std::numeric_limits<std::int64_t>::max()));
  const State before = s;
  EXPECT_EQ(add(s, by(1, 2), kSelf, 1).error().code, Errc::kInvalid);
  EXPECT_EQ(s, before);
  State other(Type::kCounter);
  ASSERT_TRUE(add(other, by(2, 1), kSelf, 1));
  EXPECT_EQ(value(*merge(s, other), kSelf).error().code, Errc::kInvalid);
}

TEST(Crdt, AddingWinsOverAConcurrentRemoval) {
  State s(Type::kSet);
  ASSERT_TRUE(insert(s, by(1, 1), kSelf, "x"));
  State removed = s, again = s;
  ASSERT_TRUE(erase(removed, by(2, 1), kSelf, "x"));
  ASSERT_TRUE(insert(again, by(3, 1), kSelf, "x"));
  EXPECT_FALSE(*contains(*merge(s, removed), kSelf, "x"));
  EXPECT_TRUE(*contains(*merge(again, removed), kSelf, "x"));
}

TEST(Crdt, ARemovedFieldKeepsWhatItsRemoverHadNotSeen) {
  State m(Type::kMap);
  const At hits{"hits"};
  ASSERT_TRUE(add(m, by(1, 1), hits, 5));
  State removed = m, more = m;
  ASSERT_TRUE(remove_field(removed, by(2, 1), Type::kCounter, "hits"));
  EXPECT_TRUE(fields(removed)->empty());
  ASSERT_TRUE(add(more, by(1, 2), hits, 3));
  EXPECT_EQ(*value(*merge(more, removed), hits), 3);
  EXPECT_EQ(fields(*merge(more, removed))->size(), 1u);
}

TEST(Crdt, TheLaterClockWinsAndExceedsWhatItSaw) {
  State s(Type::kRegister);
  ASSERT_TRUE(assign(s, by(1, 1), kSelf, {1000}, "ahead"));
  State later = s, apart(Type::kRegister);
  ASSERT_TRUE(assign(later, by(2, 1), kSelf, {5}, "right"));
  ASSERT_TRUE(assign(apart, by(3, 1), kSelf, {1000}, "apart"));
  EXPECT_EQ(**read(*merge(s, later), kSelf), "right");
  EXPECT_EQ(**read(*merge(later, apart), kSelf), "right");
  EXPECT_EQ(**read(*merge(s, apart), kSelf), "apart");  // one clock: by event
}

TEST(Crdt, ARowIsTheMergeOfItsVersions) {
  State a(Type::kCounter), b(Type::kCounter);
  ASSERT_TRUE(add(a, by(1, 1), kSelf, 1));
  State both = a;
  ASSERT_TRUE(add(both, by(2, 1), kSelf, 4));
  ASSERT_TRUE(add(b, by(3, 1), kSelf, 7));
  EXPECT_EQ(*value(*merged(Type::kCounter, row_of({version_of(1, *encode(both)), version_of(2, *encode(b))})), kSelf),
            12);
  const Bytes gone = *encode(cleared(a));
  EXPECT_EQ(*value(*merged(Type::kCounter, row_of({version_of(1, *encode(both)), version_of(2, gone, true)})), kSelf),
            4);
  EXPECT_EQ(*value(*merged(Type::kCounter, row_of({version_of(1, "", true)})), kSelf), 0);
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
  for (int i = from; i < to; ++i) EXPECT_TRUE(insert(s, by(client, ++n), kSelf, large(i)));
  if (full) {
    const auto size_with = [&](std::size_t bytes) {
      State more = s;
      EXPECT_TRUE(insert(more, by(client, n + 1), kSelf, Bytes(bytes, 'z')));
      const auto value = encode(more);
      return value ? value->size() : 0;
    };
    EXPECT_TRUE(insert(s, by(client, n + 1), kSelf, Bytes(20'000 + kMaxValueBytes - size_with(20'000), 'z')));
    EXPECT_EQ(encode(s)->size(), kMaxValueBytes);
  }
  return *encode(s);
}

std::set<Bytes> members(const Row& row) {
  const auto all = elements(*merged(Type::kSet, row), kSelf);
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
  ASSERT_TRUE(insert(again, by(8, 1), kSelf, large(0)));
  ASSERT_TRUE(insert(again, by(8, 2), kSelf, "new"));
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
  At at;
  if (type == Type::kMap) at.field = "f";
  if (type == Type::kCounter || type == Type::kMap) {
    EXPECT_TRUE(add(s, by(1, 1), at, -5));
    EXPECT_TRUE(add(s, {{ClientId{2}, 1, 9}, std::nullopt}, at, 7));
  }
  if (type == Type::kMap) {
    EXPECT_TRUE(remove_field(s, by(3, 1), Type::kCounter, "f"));
  }
  if (type == Type::kSet || type == Type::kMap) {
    EXPECT_TRUE(insert(s, by(4, 1), at, Bytes("\0x", 2)));
  }
  if (type == Type::kRegister || type == Type::kMap) {
    EXPECT_TRUE(assign(s, by(5, 1), at, {3}, "v"));
  }
  return s;
}

const std::vector<std::pair<Type, std::string>> kGolden = {
    {Type::kCounter,
     "08021210010000000000000002000000000000001a020101220200082a020109322a08021a130a0d0901000000000000"
     "0010011801100118091a110a0d09020000000000000010011809180e"},
    {Type::kSet, "0803120804000000000000001a01012201002a0101321708032a130a020078120d09040000000000000010011801"},
    {Type::kMap,
     "08041228010000000000000002000000000000000300000000000000040000000000000005000000000000001a050101"
     "010101220500080000002a050109010101325508021201661a130a0d09010000000000000010011801100118091a110a"
     "0d09020000000000000010011809180e22130a0d090100000000000000100118011001180922110a0d09020000000000"
     "000010011809180e321a08031201662a130a020078120d0904000000000000001001180132220805120166321b0a0d09"
     "0500000000000000100118011103000000000000001a0176"},
    {Type::kRegister,
     "0805120805000000000000001a01012201002a0101321f0805321b0a0d09050000000000000010011801110300000000"
     "0000001a0176"},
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
  EXPECT_NE(decode(Type::kMap, Bytes("\x08\x04\x32\x02\x08\x04", 6)).error().text.find("too deep"), Bytes::npos);
}

TEST(Crdt, AnotherTypeIsRefusedByName) {
  State s(Type::kSet);
  EXPECT_EQ(add(s, by(1, 1), kSelf, 1).error().text, "the value is a set, not a counter");
  EXPECT_EQ(insert(s, by(1, 1), At{"f"}, "x").error().text, "a set has no fields");
  EXPECT_EQ(insert(s, by(1, 1), kSelf, Bytes(kMaxElementBytes + 1, 'x')).error().code, Errc::kTooLarge);
  EXPECT_FALSE(merge(s, State(Type::kMap)));
}

}  // namespace
}  // namespace kinfs::crdt
