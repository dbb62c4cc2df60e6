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

IdMap by_names(const People& people, const Accounts& local, IdMap ids = {}) {
  ids.go_by_names(people, local);
  return ids;
}

TEST(People, TheNumberOfANameNeverChanges) { EXPECT_EQ(hashed_number("writer"), 1287509170u); }

TEST(People, TextIsReadBackAndDamageIsRefused) {
  const People people{{{{"editor", 1000}}, {{"team", 1001}}}, {{"me", "editor"}}};
  EXPECT_EQ(People::parse(people.text()).value(), people);
  for (const auto* text : {"user:a", "user:a:x", "user:a:0", "user:a:1000\nuser:b:1000", "host:a:1000"})
    EXPECT_FALSE(People::parse(text)) << text;
}

TEST(IdMapByNames, TheFirstUsersOfTwoLaptopsAreTwoPeople) {
  const People people{{{{"editor", 1000}, {"writer", 1001}}, {{"team", 1002}}}};
  const auto writer = by_names(people, {{{"writer", 1000}}, {{"team", 1001}}});
  const auto intern = by_names(people, {{{"intern", 1000}}});
  EXPECT_EQ(writer.users().stored(1000), 1001u);
  EXPECT_EQ(writer.groups().shown(1002), 1001u);
  EXPECT_EQ(intern.users().stored(1000), hashed_number("intern"));
  for (const auto stored : {1000u, hashed_number("intern")})
    EXPECT_FALSE(is_personal_number(writer.users().shown(stored)));
  for (const auto same : {0u, 33u, 65'534u, 100'000u}) EXPECT_EQ(writer.users().shown(same), same);
}

TEST(IdMapByNames, AnAliasIsOnePersonAndPairsGoFirst) {
  const People people{{{{"editor", 1000}}, {{"editor", 1000}}}, {{"me", "editor"}}};
  const Accounts local{{{"editor", 1000}, {"me", 1001}}, {{"me", 1005}}};
  const auto ids = by_names(people, local);
  EXPECT_EQ(ids.users().shown(1000), 1001u);
  EXPECT_EQ(ids.groups().shown(1000), 1005u);
  EXPECT_EQ(ids.users().stored(1000), hashed_number("me"));  // another person, who has that login here
  EXPECT_EQ(by_names(people, local, map_of({"uidmap=1000:1007"})).users().shown(1000), 1007u);
}

TEST(IdMapByNames, NoTwoNumbersBecomeOne) {
  const std::vector<std::string> names{"a", "b", "c", "d"};
  std::vector<std::uint32_t> numbers{1000, 1001, 1002, 1003, 1004};
  for (const auto& name : names) numbers.push_back(hashed_number(name));
  // Each name is absent, or has one of four numbers: once in the cluster, and once here.
  const auto accounts = [&](unsigned choice) {
    Accounts out;
    for (const auto& name : names) {
      if (choice % 5 != 0) Accounts::add(out.users, name, 999 + choice % 5);
      choice /= 5;
    }
    return out;
  };
  for (unsigned bound = 0; bound < 625; bound += 7) {
    for (unsigned local = 0; local < 625; ++local) {
      const auto ids = by_names({accounts(bound)}, accounts(local));
      for (const auto number : numbers) {
        ASSERT_EQ(ids.users().stored(ids.users().shown(number)), number) << bound << " " << local;
        ASSERT_EQ(ids.users().shown(ids.users().stored(number)), number) << bound << " " << local;
      }
    }
  }
}

}  // namespace
}  // namespace kinfs::fs
