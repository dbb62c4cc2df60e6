#include "fs/mount/id_map.h"

#include <gtest/gtest.h>
#include <linux/posix_acl.h>

#include <array>
#include <vector>

namespace kinfs::fs {
namespace {

IdMap map_of(std::initializer_list<const char*> options) {
  IdMap ids;
  for (const auto* option : options) EXPECT_TRUE(ids.take_option(option)) << option;
  return ids;
}

/// Each entry is a tag, rights and a number.
Bytes acl_bytes(const std::vector<std::array<std::uint32_t, 3>>& entries) {
  Bytes out;
  const auto append = [&out](std::uint32_t word) {
    for (int shift = 0; shift < 32; shift += 8) out.push_back(static_cast<char>(word >> shift));
  };
  append(2);
  for (const auto& [tag, rights, id] : entries) {
    append(tag | rights << 16);
    append(id);
  }
  return out;
}

TEST(IdMap, SwapsPairsAndLeavesOtherNumbers) {
  const auto ids = map_of({"uidmap=1000:1001", "uidmap=5:6", "uidmap=5:6", "gidmap=100:20"});
  EXPECT_EQ(ids.users().shown(1000), 1001u);
  EXPECT_EQ(ids.users().shown(1001), 1000u);
  EXPECT_EQ(ids.users().stored(6), 5u);
  EXPECT_EQ(ids.users().shown(100), 100u);
  EXPECT_EQ(ids.groups().stored_by_chown(20), 100u);
}

TEST(IdMap, OneOwnerForAllTakesNoFileFromItsOwner) {
  const auto ids = map_of({"uid=1001", "uidmap=1000:1001"});
  EXPECT_EQ(ids.users().shown(0), 1001u);
  EXPECT_EQ(ids.groups().shown(0), 0u);
  EXPECT_EQ(ids.users().stored(1001), 1000u);
  EXPECT_EQ(ids.users().stored_by_chown(1001), std::nullopt);
  EXPECT_EQ(ids.users().stored_by_chown(7), 7u);
}

TEST(IdMap, ARefusalNamesTheOptionAndChangesNothing) {
  auto ids = map_of({"uidmap=1:2", "gid=3"});
  for (const std::string bad : {"", "ro", "uid", "uid=", "uid=anna", "uid=-1", "uid=4294967295", "gid=4", "uidmap=7",
                                "uidmap=7:", "uidmap=7:8:9", "gidmap=7:4294967296", "uidmap=7:2", "uidmap=1:7"}) {
    const auto taken = ids.take_option(bad);
    ASSERT_FALSE(taken) << bad;
    EXPECT_TRUE(taken.error().text.starts_with(bad + ": ")) << taken.error().text;
  }
  EXPECT_EQ(ids.users().shown(7), 7u);
  EXPECT_EQ(ids.groups().shown(7), 3u);
}

TEST(IdMap, AnAclIsSwappedAndSorted) {
  const auto ids = map_of({"uidmap=10:30", "gidmap=10:5", "uid=99"});
  const auto stored = acl_bytes(
      {{ACL_USER_OBJ, 7, ~0u}, {ACL_USER, 6, 10}, {ACL_USER, 4, 20}, {ACL_GROUP, 1, 10}, {ACL_OTHER, 0, ~0u}});
  const auto shown =
      acl_bytes({{ACL_USER_OBJ, 7, ~0u}, {ACL_USER, 4, 20}, {ACL_USER, 6, 30}, {ACL_GROUP, 1, 5}, {ACL_OTHER, 0, ~0u}});
  EXPECT_EQ(ids.shown_acl(stored), shown);
  EXPECT_EQ(ids.stored_acl(shown), stored);
  for (const auto& other : {Bytes(), acl_bytes({}), stored + "x", "\3" + stored.substr(1)})
    EXPECT_EQ(ids.shown_acl(other), other);
}

}  // namespace
}  // namespace kinfs::fs
