// Directories of one name that hosts make apart, with different owners or rights.
#include <map>
#include <string>
#include <vector>

#include "fs/format/access.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class PrivateFolders : public Hosts {
 protected:
  struct Rights {
    std::uint32_t uid = 0, gid = 0, mode = 0;
    bool operator==(const Rights&) const = default;
  };
  static constexpr Rights kOpen{1000, 100, 0755}, kClosed{1000, 100, 0700}, kOfOther{1001, 100, 0755};

  /// Makes the directory, and in it a file with the name of the host.
  void make(Mount& host, const std::string& path, Rights rights) {
    cluster.advance_ms(1);
    const Caller caller{rights.uid, rights.gid, 10};
    MUST(cluster.wait(host.fs.mkdir(host.parent_of(path).value(), Mount::name_in(path), rights.mode, caller)));
    MUST(host.write(path + "/" + host.client.host(), "text"));
  }
  void set(Mount& host, const std::string& path, Rights rights) {
    cluster.advance_ms(1);
    Change change;
    change.mode = rights.mode;
    change.uid = rights.uid;
    change.gid = rights.gid;
    MUST(cluster.wait(host.fs.setattr(host.node_of(path).value(), change, 0, host.caller)));
  }
  /// Returns the path of the directory in `parent` that has the file of `host`.
  std::string folder_of(Mount& host, const std::string& parent = "") {
    later();
    for (const auto& name : b.ls(parent)) {
      auto path = parent.empty() ? name : (parent + "/").append(name);
      if (b.exists(path + "/" + host.client.host())) return path;
    }
    return "nowhere";
  }
  Rights rights_of(const std::string& path) {
    later();
    const auto attr = b.stat(path).value();
    return {attr.uid, attr.gid, attr.mode};
  }
  void make_apart(const std::string& path, Rights on_a, Rights on_c) {
    later();
    cut(c);
    make(a, path, on_a);
    make(c, path, on_c);
    heal();
  }
  /// Three users make `d`. Returns the names, the plain one first.
  std::vector<std::string> make_three() {
    cut(a);
    cut(c);
    make(a, "d", kClosed);
    make(b, "d", kOfOther);
    make(c, "d", {1002, 100, 0700});
    heal();
    return b.ls();
  }
  void empty(const std::string& path) {
    for (const auto& name : b.ls(path)) MUST(b.rm((path + "/").append(name)));
  }
};

TEST_F(PrivateFolders, FoldersThatGiveOtherRightsBecomeSiblings) {
  const std::vector<std::pair<Rights, Rights>> pairs{
      {kClosed, kOpen},
      {kOpen, kClosed},
      {kOpen, kOfOther},
      {kClosed, {1001, 100, 0700}},
      {{1000, 100, 0750}, {1000, 101, 0750}},
      {{1000, 100, 0775}, kOpen},
      {{1000, 100, 0711}, kOpen},
      {{1000, 100, 01777}, {1000, 100, 0777}},
  };
  int number = 0;
  for (const auto& [on_a, on_c] : pairs) {
    const auto top = std::to_string(++number);
    SCOPED_TRACE(top);
    MUST(a.mkdir(top));
    make_apart(top + "/d", on_a, on_c);
    agree({Mount::name_in(folder_of(a, top)), Mount::name_in(folder_of(c, top))}, top);
    EXPECT_EQ(rights_of(folder_of(a, top)), on_a);
    EXPECT_EQ(rights_of(folder_of(c, top)), on_c);
  }
}

TEST_F(PrivateFolders, FoldersThatGiveTheSameRightsMerge) {
  const std::vector<std::pair<Rights, Rights>> pairs{
      {kOpen, kOpen},
      {kClosed, kClosed},
      {kOfOther, kOfOther},
      {kOpen, {1000, 101, 0755}},
      {kClosed, {1000, 101, 0700}},
      {{1000, 1000, 0775}, {1000, 1000, 0755}},
      {{1000, 100, 0770}, {1000, 100, 0770}},
      {{1000, 100, 0775}, {1001, 100, 0775}},
  };
  int number = 0;
  for (const auto& [on_a, on_c] : pairs) {
    const auto top = std::to_string(++number);
    SCOPED_TRACE(top);
    MUST(a.mkdir(top));
    make_apart(top + "/d", on_a, on_c);
    agree({"d"}, top);
    agree({"host1", "host3"}, top + "/d");
  }
}

TEST_F(PrivateFolders, ATeamKeepsAClosedFolderThatTwoOfItsMembersMade) {
  make_apart("d", {1000, 100, 0770}, {1001, 100, 0770});
  agree({"host1", "host3"}, "d");
  EXPECT_EQ(rights_of("d").gid, 100U);
  EXPECT_EQ(rights_of("d").mode, 0770U);
}

TEST_F(PrivateFolders, APrivateFolderInFoldersThatMergeStaysApart) {
  cut(c);
  MUST(a.mkdir("top"));
  MUST(c.mkdir("top"));
  make(a, "top/d", kClosed);
  make(c, "top/d", kOpen);
  heal();
  agree({"top"});
  EXPECT_EQ(rights_of(folder_of(a, "top")), kClosed);
  EXPECT_EQ(rights_of(folder_of(c, "top")), kOpen);
}

TEST_F(PrivateFolders, TwoOfThreeFoldersMerge) {
  cut(a);
  cut(c);
  make(a, "d", kClosed);
  make(b, "d", kOpen);
  make(c, "d", kClosed);
  heal();
  agree({"host1", "host3"}, folder_of(a));
  agree({"host2"}, folder_of(b));
}

TEST_F(PrivateFolders, AFolderThatWasMadePrivateAfterwardsStaysSo) {
  cut(c);
  make(a, "d", kOpen);
  set(a, "d", kClosed);
  make(c, "d", kOpen);
  heal();
  EXPECT_EQ(rights_of(folder_of(a)), kClosed);
  set(c, "d", kOpen);
  EXPECT_EQ(rights_of("d"), kOpen);
}

// cp -a makes each directory so.
TEST_F(PrivateFolders, APrivateFolderIsNotOpenedByOneThatWasOpenedAfterwards) {
  cut(c);
  make(a, "d", kClosed);
  make(c, "d", kClosed);
  set(c, "d", kOpen);
  heal();
  EXPECT_EQ(rights_of(folder_of(a)), kClosed);
}

TEST_F(PrivateFolders, PrivateFoldersThatRootGaveToTwoUsersBelongToNeither) {
  cut(c);
  make(a, "d", {0, 0, 0755});
  set(a, "d", kClosed);
  make(c, "d", {0, 0, 0755});
  set(c, "d", {1001, 100, 0750});
  heal();
  EXPECT_EQ(rights_of("d"), (Rights{0, 100, 0700}));
}

TEST_F(PrivateFolders, TheLaterChangeOfOneFolderWinsUnlessItUndoesAClosing) {
  make(a, "d", kOpen);
  later();
  cut(c);
  set(a, "d", {1000, 100, 0555});
  set(c, "d", {1000, 100, 0775});
  heal();
  EXPECT_EQ(rights_of("d").mode, 0775u);
  cut(c);
  set(a, "d", kClosed);
  set(c, "d", {1000, 100, 0755});
  heal();
  EXPECT_EQ(rights_of("d").mode, 0700U);
}

TEST_F(PrivateFolders, AClosingAlsoHoldsIfOneSideHasWrittenOldData) {
  for (auto* old : {&a, &c}) {
    const auto name = old->client.host();
    make(a, name, kOpen);
    later();
    cut(c);
    for (const auto& [host, mode] : {std::pair(&a, 0700U), {&c, 0775U}}) {
      MUST(cluster.wait(host->fs.setattr(host->node_of(name).value(), {.mode = mode}, 0, host->caller)));
      later();
    }
    cluster.rewrite([&](Version& version) {
      auto attributes = decode_attributes(version.value);
      if (version.host != name || decode_entry(version.value) || !attributes || attributes->earlier_modes.empty())
        return;
      attributes->earlier_modes.clear();
      version.value = encode(*attributes);
    });
    heal();
    EXPECT_EQ(rights_of(name).mode, 0700U) << name;
  }
}

TEST_F(PrivateFolders, LateFilesOfARemovedPrivateFolderMeetOnlyAFolderWithItsRights) {
  for (const auto& again : {kOpen, kClosed}) {
    const auto top = std::to_string(again.mode);
    MUST(a.mkdir(top));
    MUST(a.mkdir(top + "/d"));
    set(a, top + "/d", kClosed);
    later();
    cut(c);
    MUST(c.write(top + "/d/secret", "text"));
    MUST(a.rmdir(top + "/d"));
    make(a, top + "/d", again);
    heal();
    EXPECT_EQ(b.exists(top + "/d/secret"), again == kClosed);
  }
}

TEST_F(PrivateFolders, SiblingsAreMovedAndRemovedOneByOne) {
  const auto names = make_three();
  ASSERT_EQ(names.size(), 3u);
  const auto rights = rights_of(names[1]);
  const auto files = b.ls(names[1]);
  MUST(b.mv(names[1], "own"));
  agree({"d", names[2], "own"});
  EXPECT_EQ(rights_of("own"), rights);
  agree(files, "own");
  REFUSED(b.rmdir(names[2]), Errc::kNotEmpty);
  MUST(b.remove_all("d"));
  agree({names[2], "own"});
  MUST(b.remove_all(names[2]));
  agree({"own"});
}

TEST_F(PrivateFolders, AMoveToThePlainNameLeavesTheFolderOfAThirdUser) {
  auto names = make_three();
  ASSERT_EQ(names.size(), 3u);
  const auto chosen = b.ls(names[1]);
  const auto third = b.ls(names[2]);
  REFUSED(b.mv(names[1], "d"), Errc::kNotEmpty);
  empty("d");
  MUST(b.mv(names[1], "d"));
  agree({"d", names[2]});
  agree(chosen, "d");
  agree(third, names[2]);
  MUST(b.remove_all("d"));
  MUST(b.mv(names[2], "d"));
  agree({"d"});
  agree(third, "d");
}

TEST_F(PrivateFolders, TheChosenFolderGetsThePlainNameWhateverItsId) {
  const auto names = make_three();
  ASSERT_EQ(names.size(), 3u);
  const auto chosen = b.ls(names[2]);
  MUST(b.remove_all("d"));
  MUST(b.mv(names[2], "d"));
  agree({"d", names[1]});
  agree(chosen, "d");
}

TEST_F(PrivateFolders, OneOfTwoUsersGetsALockDirectory) {
  for (int round = 0; round < 3; ++round) {
    before_put(1, [this] { make(b, "lock", kOfOther); });
    REFUSED(a.mkdir("lock"), Errc::kExists);
    agree({"lock"});
    EXPECT_EQ(rights_of("lock"), kOfOther);
    MUST(b.remove_all("lock"));
    later();
  }
}

TEST(DirectoryIds, AnOrdinaryFolderHasTheIdOfOlderReleasesAndNoIdChanges) {
  NewDirectory made{root_directory(), 1000, "etc", {}};
  made.attributes.uid = made.attributes.gid = 1000;
  EXPECT_EQ(id_of_new(made, 1), directory_id(root_directory(), "etc", 1));
  made.attributes.mode = 01770;
  made.attributes.gid = 100;
  const std::string hashed("etc\0\0\0\x03\xe8\0\0\0\x64\0\0\x02\x38", 16);
  EXPECT_EQ(id_of_new(made, 1), directory_id(root_directory(), hashed, 1));
}

TEST_F(PrivateFolders, AFolderWhoseOwnRowIsLostIsClosedUntilRootSetsItsRights) {
  make(a, "d", kClosed);
  const auto id = id_of_new({root_directory(), 0, "d", {.mode = 0700, .uid = 1000, .gid = 100}}, 1);
  cluster.lose_row({kVolumeHome, partition_key(id), ""});
  EXPECT_EQ(rights_of("d"), (Rights{0, 0, 0700}));
  set(b, "d", kOpen);
  EXPECT_EQ(rights_of("d"), kOpen);
}

TEST_F(PrivateFolders, ANameThatHasLostItsGenerationDoesNotLeadToAMovedFolder) {
  make(a, "d", kOpen);
  MUST(a.mv("d", "moved"));
  set(a, "moved", kClosed);
  cluster.lose_row({kVolumeHome, partition_key(root_directory()), sort_key("d")});
  make(c, "d", kOpen);
  EXPECT_EQ(rights_of("moved"), kClosed);
  EXPECT_EQ(b.ls("d").size(), 1U);
}

}  // namespace
}  // namespace kinfs::fs::test
