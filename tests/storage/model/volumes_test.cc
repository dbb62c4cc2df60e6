// What all hosts come to agree on about their volumes, where its rows lie, and its bytes.
#include "storage/model/volumes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>

namespace kinfs {
namespace {

using crdt::Type;

Volume made(std::string name, Type type, std::uint64_t clock, std::uint64_t by = 1) {
  const Said said{Hlc{clock}, NodeId{by}};
  return {std::move(name), type, said, said};
}

TEST(Volumes, OneNameMadeApartIsOneVolumeOfTheLaterPolicy) {
  const Volumes one{made("notes", Type::kSiblings, 5)}, other{made("notes", Type::kLww, 7, 2)};
  const auto both = merge(one, other);
  ASSERT_EQ(both.size(), 1u);
  EXPECT_EQ(both[0].type, Type::kLww);
  EXPECT_EQ(both[0].created, one[0].created);
  EXPECT_EQ(both[0].changed, other[0].changed);
  EXPECT_EQ(row_key_of(one[0], "k"), row_key_of(other[0], "k"));
}

TEST(Volumes, OfOtherValuesTheyStayTwo) {
  const Volumes one{made("x", Type::kCounter, 5)}, other{made("x", Type::kSet, 5, 2)};
  EXPECT_EQ(merge(one, other).size(), 2u);
  EXPECT_NE(row_key_of(one[0], "k"), row_key_of(other[0], "k"));
}

TEST(Volumes, MergeInAnyOrderAndAnyNumberOfTimes) {
  std::mt19937 random(1);
  const auto some = [&] {
    Volumes out;
    for (int i = 0; i < 4; ++i) {
      auto volume =
          made(std::string(1, static_cast<char>('a' + random() % 3)), Type(random() % 4), random() % 4, random() % 3);
      volume.changed = {Hlc{random() % 4}, NodeId{random() % 3}};
      out = merge(out, {volume});
    }
    return out;
  };
  for (int i = 0; i < 5000; ++i) {
    const auto a = some(), b = some(), c = some();
    ASSERT_EQ(merge(a, b), merge(b, a));
    ASSERT_EQ(merge(merge(a, b), c), merge(a, merge(b, c)));
    ASSERT_EQ(merge(merge(a, b), b), merge(a, b));
    ASSERT_EQ(decode_volumes(encode_volumes(merge(a, b))), merge(a, b));
  }
}

TEST(Volumes, WhatIsMadeApartIsBounded) {
  Volumes one, other;
  for (std::size_t i = 0; i < kMaxVolumes; ++i) {
    one.push_back(made("a" + std::to_string(10'000 + i), Type::kSiblings, i));
    other.push_back(made("b" + std::to_string(10'000 + i), Type::kSiblings, i));
  }
  EXPECT_EQ(merge(one, other), one);
  EXPECT_EQ(merge(other, one), one);
  EXPECT_EQ(decode_volumes(encode_volumes(one)), one);
  one.push_back(made("c", Type::kSiblings, 1));
  EXPECT_EQ(decode_volumes(encode_volumes(one)).error().code, Errc::kCorrupt);
}

TEST(Volumes, TheFirstAreThereAndCanBeChanged) {
  const auto first = with_first_volumes({});
  ASSERT_EQ(first.size(), 3u);
  EXPECT_EQ(row_key_of(first[1], "k"), (RowKey{kVolumeKv, "k", ""}));
  EXPECT_EQ(with_first_volumes({made("kv", Type::kLww, 1)})[1].type, Type::kLww);
  EXPECT_EQ(row_key_of(made("kv", Type::kLww, 1), "k"), row_key_of(first[1], "k"));
}

// So many names that some of them have one number.
TEST(Volumes, NoTwoShareARow) {
  std::map<VolumeId, std::string> names;
  std::set<RowKey> rows;
  int same_number = 0;
  for (int i = 0; i < 300'000; ++i) {
    const auto volume = made(std::to_string(i), Type::kSiblings, 1);
    auto row = row_key_of(volume, "k");
    ASSERT_TRUE(row.volume != kVolumeHome && row.volume != kVolumeKv);
    same_number += !names.emplace(row.volume, volume.name).second;
    ASSERT_TRUE(rows.insert(std::move(row)).second) << i;
  }
  EXPECT_GT(same_number, 0);
  const auto volume = made("x", Type::kSet, 1);
  EXPECT_EQ(row_key_of(volume, Bytes(most_key_bytes(volume), 'k')).partition_key.size(), kMaxKeyBytes);
}

TEST(Volumes, Names) {
  for (const auto* good : {"a", "Notes-2026.b_c"}) EXPECT_TRUE(is_volume_name(good));
  for (const auto* bad : {"", "home", "a b", "a/b", "\xc3\xb6", "a\n"}) EXPECT_FALSE(is_volume_name(bad));
  EXPECT_TRUE(is_volume_name(std::string(kMaxVolumeNameBytes, 'a')));
  EXPECT_FALSE(is_volume_name(std::string(kMaxVolumeNameBytes + 1, 'a')));
}

TEST(VolumesBytes, AreThoseOfEachReleasedVersion) {
  const Volumes volumes{made("hits", Type::kCounter, 5, 6),
                        {"notes", Type::kLww, {Hlc{1}, NodeId{2}}, {Hlc{3}, NodeId{4}}}};
  const std::string golden =
      "0a2c0a04686974731002190500000000000000210600000000000000290500000000000000310600000000000000"
      "0a2d0a056e6f7465731001190100000000000000210200000000000000290300000000000000310400000000000000";
  EXPECT_EQ(to_hex(encode_volumes(volumes)), golden);
  EXPECT_EQ(decode_volumes(*from_hex(golden)), volumes);
  // Where their rows are is part of the format too.
  EXPECT_EQ(to_hex(row_key_of(volumes[0], "k").partition_key), "6614c20ac88b17e08828fbfc6b");
  EXPECT_EQ(static_cast<std::uint32_t>(row_key_of(volumes[0], "k").volume), 3465914751u);
}

TEST(VolumesBytes, DamagedOnesAreRefused) {
  EXPECT_EQ(decode_volumes(""), Volumes{});
  const auto refusal = [](const Volumes& volumes) { return decode_volumes(encode_volumes(volumes)).error().code; };
  EXPECT_EQ(refusal({made("b", Type::kSet, 1), made("a", Type::kSet, 1)}), Errc::kCorrupt);
  EXPECT_EQ(refusal({made("a", Type::kSiblings, 1), made("a", Type::kLww, 1)}), Errc::kCorrupt);
  EXPECT_EQ(refusal({made("a/b", Type::kSet, 1)}), Errc::kCorrupt);
  EXPECT_EQ(refusal({made("a", Type{6}, 1)}), Errc::kFormat);
  EXPECT_EQ(decode_volumes("\x10\x01").error().code, Errc::kFormat);
  EXPECT_EQ(decode_volumes("x").error().code, Errc::kCorrupt);
}

}  // namespace
}  // namespace kinfs
