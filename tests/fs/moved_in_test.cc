// Tests which rights a file gets that comes into a group's folder, by the calls that programs make.
#include "fs/files/moved_in.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "fs/format/acl.h"

namespace kinfs::fs {
namespace {

class MovingIn : public testing::Test {
 protected:
  static constexpr std::uint32_t kTeam = 1003, kOwnGroup = 1000;
  using Outcome = std::pair<std::uint32_t, std::uint32_t>;  // the mode and the group

  MovingIn() {
    folder.mode = 02770;
    folder.gid = kTeam;
    folder.xattrs[kDefaultAcl].value = acl_of_mode(0775);
  }
  static Change old_time() { return {.mtime_ns = 1}; }
  static Change group(std::uint32_t gid) { return {.gid = gid}; }
  static Change mode(std::uint32_t bits) { return {.mode = bits}; }
  void make(std::uint32_t bits, FileType type = FileType::kRegular) {
    file.node = 2, file.type = type, file.mode = bits, file.gid = kTeam, file.mtime_ns = 100;
    moved_in.made(file, folder, caller);
  }
  Outcome after(const std::vector<Change>& changes) {
    for (const auto& one : changes) {
      const auto change = moved_in.adjusted(file.node, one, caller, now_ms);
      file.mode = change.mode.value_or(file.mode);
      file.gid = change.gid.value_or(file.gid);
    }
    return {file.mode, file.gid};
  }

  MovedIn moved_in;
  DirectoryAttributes folder;
  Attr file;
  Caller caller{1000, kOwnGroup, 7};
  std::int64_t now_ms = 0;
};

TEST_F(MovingIn, EachOrderOfTheCallsGivesTheSameRights) {
  const std::vector<std::pair<Outcome, Outcome>> table{
      {{0644, kOwnGroup}, {0664, kTeam}},     {{0777, kOwnGroup}, {0775, kTeam}},
      {{0444, kOwnGroup}, {0444, kTeam}},     {{0640, kTeam}, {0660, kTeam}},
      {{0600, kOwnGroup}, {0600, kOwnGroup}}, {{0604, kTeam}, {0604, kTeam}},
      {{0660, kOwnGroup}, {0660, kOwnGroup}}, {{02755, kOwnGroup}, {02755, kOwnGroup}}};
  for (const auto& [old, wanted] : table) {
    const std::vector calls{old_time(), group(old.second), mode(old.first)};
    std::vector order{0, 1, 2};
    do {
      for (const std::uint32_t first_mode : {0600, 0664}) {
        make(first_mode);
        EXPECT_EQ(after({calls[order[0]], calls[order[1]], calls[order[2]]}), wanted) << std::oct << old.first;
      }
    } while (std::ranges::next_permutation(order).found);
  }
}

TEST_F(MovingIn, AFolderKeepsWhatItHasInheritedUnlessItIsOfASmallerGroup) {
  Change removal;
  removal.xattrs[kDefaultAcl] = {};
  make(02700, FileType::kDirectory);
  EXPECT_EQ(after({old_time(), group(kOwnGroup), mode(0755)}), Outcome(02775, kTeam));
  EXPECT_TRUE(moved_in.adjusted(file.node, removal, caller, 0).xattrs.empty());
  make(02700, FileType::kDirectory);
  EXPECT_EQ(after({old_time(), group(1005), mode(02770)}), Outcome(02770, 1005));
  EXPECT_FALSE(moved_in.adjusted(file.node, removal, caller, 0).xattrs.empty());
}

TEST_F(MovingIn, ASaveKeepsTheRightsThatTheOwnerHasChosen) {
  make(0600);
  EXPECT_EQ(after({Change{.mtime_ns = 200}, group(kOwnGroup), mode(0644)}), Outcome(0644, kOwnGroup));
}

TEST_F(MovingIn, ALaterChangeHolds) {
  const auto move = [this] { make(0600), after({old_time(), group(kOwnGroup), mode(0644)}); };
  move();
  EXPECT_EQ(after({mode(0644)}), Outcome(0644, kTeam));
  move();
  now_ms += 3000;
  EXPECT_EQ(after({group(kOwnGroup)}), Outcome(0664, kOwnGroup));
  move();
  ++caller.thread;
  EXPECT_EQ(after({group(kOwnGroup)}), Outcome(0664, kOwnGroup));
}

TEST_F(MovingIn, RootAndOtherFoldersAreLeftAlone) {
  caller.uid = 0;
  make(0600);
  EXPECT_EQ(after({old_time(), group(kOwnGroup), mode(0644)}), Outcome(0644, kOwnGroup));
  caller.uid = 1000;
  folder.xattrs.clear();
  make(0600);
  EXPECT_EQ(after({old_time(), group(kOwnGroup), mode(0644)}), Outcome(0644, kOwnGroup));
}

}  // namespace
}  // namespace kinfs::fs
