// Tests that the oldest stored versions still tell their facts.
#include <gtest/gtest.h>

#include "old_rows.h"

namespace kinfs::fs {
namespace {

class OldVersions : public testing::Test {
 protected:
  /// Returns the facts of a version that follows the last one by `step`. A null `after` makes a marker.
  Facts next(Step step, const Entry* after) {
    Version made{.event = {ClientId{1}, 1, ++sequence_}, .hlc = Hlc{100 * sequence_}, .tombstone = after == nullptr};
    if (after != nullptr) made.value = encode(*after);
    step.after = after;
    if (sequence_ > 1) step.parent = &last_, step.before = &entry_;
    made.lineage = old_rows::write_lineage(step, made.hlc);
    last_ = made;
    if (after != nullptr) entry_ = *after;
    return facts_of(made);
  }
  static Entry file(const Bytes& text, std::uint32_t mode = 0644) {
    Entry out;
    out.content = text;
    out.size = text.size();
    out.mode = mode;
    return out;
  }

  const Entry one = file("one"), two = file("two"), closed = file("two", 0600);

 private:
  std::uint64_t sequence_ = 0;
  Version last_;
  Entry entry_;
};

TEST_F(OldVersions, TellTheirAncestorsAndWhichOfThemChangedWhat) {
  const auto first = next({}, &one), edit = next({}, &two), chmod = next({}, &closed);
  EXPECT_EQ(first.origin, Facts::Origin::kNew);
  EXPECT_TRUE(chmod.is_same_file(first));
  EXPECT_TRUE(chmod.descends_from(first.self));
  EXPECT_FALSE(edit.descends_from(chmod.self));
  EXPECT_EQ(chmod.content.back(), edit.self);
  EXPECT_EQ(chmod.changed[kMode], chmod.self);
  EXPECT_EQ(edit.changed[kMode], std::nullopt);
}

TEST_F(OldVersions, TellOfMovesLogsAndUndoneSaves) {
  const auto first = next({}, &one), moved = next({.kind = Step::Kind::kMoveHere}, &one);
  EXPECT_EQ(moved.placed, moved.self.hlc);
  EXPECT_TRUE(moved.is_same_file(first));
  EXPECT_TRUE(next({.is_logged = true}, &one).is_logged);
  const Save undone{{ClientId{2}, 1, 7}, 7, Hlc{50}};
  EXPECT_EQ(next({.undone = {undone}}, &two).undone, std::vector{undone});
}

TEST_F(OldVersions, AMarkerTellsWhereAndWhenItsFileWent) {
  next({}, &one);
  const NamePlace place{DirectoryId{7}, std::string(100, 'n')};
  const auto marker = next({.went = Hlc{150}, .place = place}, nullptr);
  EXPECT_EQ(marker.place, place);
  EXPECT_EQ(marker.went_at(), Hlc{150});
  EXPECT_FALSE(marker.is_removal);
}

TEST_F(OldVersions, AMarkerTellsOfARemoval) {
  next({}, &one);
  EXPECT_TRUE(next({.kind = Step::Kind::kRemoval}, nullptr).is_removal);
}

}  // namespace
}  // namespace kinfs::fs
