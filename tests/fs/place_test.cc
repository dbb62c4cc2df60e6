// Where a directory is: what the versions of its row say together.
#include "fs/format/place.h"

#include <gtest/gtest.h>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

const DirectoryId kRoot = root_directory();

Move to(std::uint64_t clock, const std::string& name) { return {Hlc{clock}, kRoot, name}; }

/// One version for each place, as puts that did not know of each other leave them.
Row versions(const std::vector<DirectoryPlace>& places) {
  Row row;
  for (std::uint64_t i = 0; i < places.size(); ++i) {
    Version version;
    version.event = {ClientId{i + 1}, 1, 1};
    version.value = encode(places[i]);
    add_version(row, std::move(version), {NodeId{i + 1}, 1});
  }
  return row;
}

DirectoryPlace moved(const std::vector<Move>& moves) {
  DirectoryPlace out;
  for (const auto& move : moves) out.add(move);
  return out;
}

TEST(Place, TheBytesHaveAllOfIt) {
  auto place = moved({to(0, "a"), to(5, "b"), to(7, "c")});
  place.void_moves = {Hlc{7}};
  place.life = {Hlc{9}, 2, true};
  const auto decoded = decode_place(encode(place));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(*decoded, place);
  EXPECT_TRUE(decoded->is_at(kRoot, "b"));
}

TEST(Place, BytesThatAreNoneAreRefused) {
  for (const auto* bytes : {"\xff", "\x0a\x02\x1a\x00"}) {  // no message; a move to no name
    const auto decoded = decode_place(bytes);
    ASSERT_FALSE(decoded);
    EXPECT_EQ(decoded.error().code, Errc::kCorrupt);
  }
}

TEST(Place, OfTwoMovesTheLaterCounts) {
  const auto left = moved({to(0, "d"), to(10, "left")});
  const auto right = moved({to(0, "d"), to(11, "right")});
  for (const auto& row : {versions({left, right}), versions({right, left})}) {
    const auto merged = merge_places(row);
    EXPECT_EQ(merged.moves.size(), 3u);
    EXPECT_TRUE(merged.is_at(kRoot, "right"));
  }
}

TEST(Place, AVoidMoveStaysSo) {
  auto ended = moved({to(0, "d"), to(10, "loop")});
  ended.void_moves = {Hlc{10}};
  const auto merged = merge_places(versions({moved({to(0, "d"), to(10, "loop")}), ended}));
  EXPECT_TRUE(merged.is_at(kRoot, "d"));
}

TEST(Place, ProgramsHaveTheLastWordOverMending) {
  DirectoryPlace removed, back, made;
  removed.life = {Hlc{5}, 0, true};
  back.life = {Hlc{5}, 1, false};
  made.life = {Hlc{6}, 0, false};
  EXPECT_FALSE(merge_places(versions({removed, back})).life.removed);
  EXPECT_EQ(merge_places(versions({back, made, removed})).life, made.life);
}

TEST(Place, TheLastMovesAreRemembered) {
  DirectoryPlace place;
  for (std::uint64_t i = 1; i <= 3 * kMostMoves; ++i) place.add(to(i, "name " + std::to_string(i)));
  EXPECT_EQ(place.moves.size(), kMostMoves);
  EXPECT_EQ(place.now()->clock, Hlc{3 * kMostMoves});
}

TEST(Place, SoIsTheFirstPlace) {
  DirectoryPlace place;
  for (std::uint64_t i = 0; i <= 3 * kMostMoves; ++i) place.add(to(i, "name " + std::to_string(i)));
  EXPECT_EQ(place.moves.size(), kMostMoves);
  EXPECT_EQ(place.moves.front().name, "name 0");
  EXPECT_EQ(place.now()->clock, Hlc{3 * kMostMoves});
}

TEST(Place, TheRowComesBeforeAllNamesAndIsNone) {
  EXPECT_LT(Bytes(), place_key());
  EXPECT_LT(place_key(), sort_key("a"));
  EXPECT_EQ(name_of(place_key()), "");
}

}  // namespace
}  // namespace kinfs::fs
