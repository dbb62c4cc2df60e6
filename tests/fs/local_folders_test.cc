// The ids and the rules of local folders, and the volume to which each request goes.
#include "fs/local/routing_client.h"
#include "mender_host.h"
#include "mount_fixture.h"
#include "storage/model/local_volume.h"

namespace kinfs::fs::test {
namespace {

using Kind = LocalFolders::Kind;

TEST(LocalIds, EverythingBelowATopIsLocal) {
  const auto shared = directory_id(root_directory(), "d", 1);
  const auto top = as_local_top(shared);
  EXPECT_FALSE(is_local(shared));
  EXPECT_EQ(to_hex(bytes_view(top).substr(9)), "ff6c6f63616c54");
  EXPECT_EQ(to_hex(bytes_view(directory_id(top, "d", 1)).substr(9)), "ff6c6f63616c49");
  EXPECT_TRUE(is_local(file_id({}, top)));
  EXPECT_EQ(file_id({}, shared), file_id({}));
}

TEST(LocalRules, OnlyOldWithdrawalsAreForgotten) {
  DirectoryAttributes attributes;
  for (std::uint64_t i = 1; i <= 100; ++i) attributes.local_rules.set({std::to_string(i)}, i == 1, Hlc{i});
  auto rules = decode_attributes(encode(attributes))->local_rules;
  rules.set({"2"}, true, Hlc{1});
  rules.set({"100"}, true, Hlc{1});
  EXPECT_EQ(rules.all(), (std::vector<LocalRule>{{"1"}, {"2"}}));
}

TEST(LocalRules, OnlyAPatternOfOneHostHasTheFieldsOfAHost) {
  const auto bytes_of = [](const LocalRule& rule) {
    DirectoryAttributes attributes;
    attributes.local_rules.set(rule, true, {});
    return to_hex(encode(attributes).substr(encode(DirectoryAttributes()).size()));
  };
  EXPECT_EQ(bytes_of({"*", false, true}), "f201070a012a18012801");
  EXPECT_EQ(bytes_of({"*", false, true, NodeId{2}, "a"}), "f201130a012a180128013102000000000000003a0161");
}

class Local : public Hosts {
 protected:
  Result<Unit> set(Mount& host, const std::string& path, const LocalRule& rule, bool holds = true,
                   std::uint32_t user = 0) {
    const auto acts_for = [user](std::uint32_t owner) { return user == 0 || user == owner; };
    return cluster.wait(host.fs.local_folders().set_rules(host.node_of(path).value(), {rule}, holds, acts_for));
  }
  Kind made(Mount& host, const std::string& path) {
    EXPECT_TRUE(host.mkdir(path));
    return kind_of(host, path);
  }
  static LocalRule pattern(const std::string& text) { return {.name = text, .is_pattern = true}; }
  Kind kind_of(Mount& host, const std::string& path) {
    return cluster.wait(host.fs.local_folders().describe(host.node_of(path).value())).value().kind;
  }
};

TEST_F(Local, ARuleHoldsAtItsDepth) {
  MUST(a.mkdir("p"));
  MUST(set(a, "p", {"deep", true}));
  MUST(set(a, "p", {"own", false}));
  EXPECT_EQ(made(b, "deep"), Kind::kShared);
  EXPECT_EQ(made(b, "p/q"), Kind::kShared);
  EXPECT_EQ(made(b, "p/q/own"), Kind::kShared);
  EXPECT_EQ(made(b, "p/q/deep"), Kind::kTop);
  EXPECT_EQ(made(b, "p/own"), Kind::kTop);
  EXPECT_EQ(made(b, "p/own/deep"), Kind::kInside);
}

TEST_F(Local, TheNearestPatternCountsAndNoneReachesIntoARepository) {
  for (const auto* text : {"*.egg-info", "/p/out", "logs/", "!keep.*"}) MUST(set(a, "", pattern(text)));
  MUST(set(a, "", {"a*", true}));  // as an earlier release has stored it
  for (const auto* path : {"p", "out", "p/p", "p/p/out", "keep.egg-info", "p/.git", "p/.git/logs", "ab"})
    EXPECT_EQ(made(b, path), Kind::kShared) << path;
  for (const auto* path : {"p/out", "p/p/x.egg-info", "logs", "a*"}) EXPECT_EQ(made(b, path), Kind::kTop) << path;
  MUST(set(b, "p", pattern("!logs")));
  MUST(set(b, "p", pattern(".*")));
  EXPECT_EQ(made(b, "p/logs"), Kind::kShared);
  EXPECT_EQ(made(b, "p/p/.git"), Kind::kShared);
  EXPECT_EQ(made(b, "p/.kinfs-copy.b"), Kind::kShared);
  for (const auto* bad : {"", "!", "/", "a//b", "../a", "a\\"}) REFUSED(set(a, "", pattern(bad)), Errc::kInvalid);
}

TEST_F(Local, APatternOfOneHostLeavesTheFoldersOfOthersAlone) {
  const LocalRule own{.name = "*", .is_pattern = true, .host = a.client.host_id()};
  REFUSED(set(b, "", own), Errc::kInvalid);
  MUST(set(a, "", own));
  EXPECT_EQ(made(b, "photos"), Kind::kShared);
  MUST(b.mv("photos", "album"));
  later();
  MUST(a.mv("album", "pictures"));
  EXPECT_EQ(kind_of(a, "pictures"), Kind::kShared);
  EXPECT_EQ(made(a, "pictures/own"), Kind::kTop);
  MUST(set(b, "", {.name = "!private", .is_pattern = true, .host = b.client.host_id()}));
  for (const auto* folder : {"", "pictures"}) MUST(set(b, folder, pattern("!private")));
  later();
  EXPECT_EQ(made(a, "pictures/private"), Kind::kTop);
  EXPECT_EQ(made(a, "private"), Kind::kTop);
  MUST(set(b, "", own, false));
  later();
  EXPECT_EQ(made(a, "later"), Kind::kShared);
}

/// Host a ignores d, and has a file in p/d. Without a RoutingClient, that file stands in for the row of the holders.
class OwnFolder : public Local {
 protected:
  using Names = std::vector<std::string>;
  void SetUp() override {
    ignore(a);
    MUST(a.mkdir("p"));
    fill(a, "p/d", "secret");
  }
  void ignore(Mount& host, bool holds = true) {
    MUST(set(host, "", {.name = "d", .is_pattern = true, .host = host.client.host_id()}, holds));
  }
  void fill(Mount& host, const std::string& folder, const std::string& file) {
    MUST(host.mkdir(folder));
    MUST(host.write(folder + "/" + file, "text"));
    later();
  }
  void mend() {
    for (int second = 0; second < 30; ++second) {
      Batch batch;
      for (const auto& [key, row] : cluster.rows(2)) {
        if (daemon.rows.get(key) != row) batch.rows.emplace_back(key, row);
      }
      MUST(daemon.save(batch, mender));
      later();
      if (mender.idle()) return;
      mender.tick();
      cluster.run();
    }
    FAIL() << "mending has no end";
  }
  void expect_apart(const std::string& own, const std::string& shared) {
    mend();
    EXPECT_EQ(a.ls(own), Names{"secret"});
    EXPECT_EQ(kind_of(a, own), Kind::kTop);
    EXPECT_EQ(c.ls(shared), Names{"photo"});
    EXPECT_EQ(kind_of(c, shared), Kind::kShared);
  }

  MenderDaemon daemon;
  Mender mender{c.client, c.env, kVolumeHome, daemon};
};

TEST_F(OwnFolder, LeavesItsNameToOtherHostsAndMovesAlone) {
  EXPECT_EQ(b.ls("p"), Names());
  fill(b, "p/d", "photo");
  expect_apart("p/d", "p/d");
  agree({"d"}, "p");
  MUST(a.mkdir("other"));
  REFUSED(a.mv("p/d", "other", {.exchange = true}), Errc::kInvalid);
  MUST(b.mv("p/d", "album"));
  expect_apart("p/d", "album");
  MUST(b.mv("album", "p/d"));
  expect_apart("p/d", "p/d");
  MUST(a.mv("p/d", "moved"));
  expect_apart("moved", "p/d");
  EXPECT_FALSE(a.exists("p/d") || b.exists("moved"));
}

TEST_F(OwnFolder, IsNoSiblingOfWhatHostsMakeApart) {
  cut(c);
  fill(a, "d", "secret");
  MUST(b.mkdir("d"));
  fill(c, "d", "photo");
  heal();
  expect_apart("d", "d");
  agree({"d", "p"});
  EXPECT_EQ(b.ls("d"), Names{"photo"});
}

TEST_F(OwnFolder, IsOneForEachHostThatIgnoresIt) {
  ignore(b);
  fill(b, "p/d", "other");
  fill(c, "p/d", "photo");
  EXPECT_EQ(b.ls("p/d"), Names{"other"});
  MUST(b.remove_all("p/d"));
  expect_apart("p/d", "p/d");
}

TEST_F(OwnFolder, StandsBesideAFileThatOthersSave) {
  for (const auto* text : {"one", "two"}) MUST(b.write("p/d", text));
  EXPECT_EQ(c.read("p/d"), "two");
  MUST(c.rm("p/d"));
  mend();
  EXPECT_EQ(a.ls("p/d"), Names{"secret"});
}

TEST_F(OwnFolder, LeavesACoverUntilThatIsLifted) {
  fill(b, "p/d", "photo");
  ignore(a, false);
  MUST(a.remove_all("p/d"));
  mend();
  MUST(b.remove_all("p/d"));
  fill(b, "p/d", "photo");
  fill(a, "p/d", "secret");
  MUST(set(a, "p", {"d"}, false));
  expect_apart("p/d", "p/d");
  MUST(a.remove_all("p/d"));
  REFUSED(set(a, "p", {"d"}, false, 77), Errc::kAccess);
  EXPECT_EQ(cluster.wait(a.fs.local_folders().layered_names(a.node_of("p").value())).value().covered, Names{"d"});
  MUST(set(a, "p", {"d"}, false));
  mend();
  agree({"photo"}, "p/d");
}

TEST_F(OwnFolder, HasACoverThatNoOtherCallEnds) {
  b.caller.uid = 77;
  fill(b, "p/d", "photo");
  REFUSED(set(a, "p", {"d"}, false), Errc::kRefused);
  MUST(a.remove_all("p/d"));
  fill(b, "other", "f");
  for (const bool exclusive : {false, true}) REFUSED(a.create("p/d", exclusive), Errc::kNotPermitted);
  for (const auto* from : {"other", "other/f"}) REFUSED(a.mv(from, "p/d"), Errc::kNotPermitted);
  const auto parent = a.node_of("p").value(), file = a.node_of("other/f").value();
  REFUSED(cluster.wait(a.fs.link(file, parent, "d", a.caller)), Errc::kNotPermitted);
  REFUSED(cluster.wait(a.fs.symlink(parent, "d", "x", a.caller)), Errc::kNotPermitted);
  REFUSED(a.mv("other", "p"), Errc::kNotEmpty);
  fill(a, "p/d", "secret");
  expect_apart("p/d", "p/d");
}

TEST_F(OwnFolder, AndTheSharedOneOutlastTheRemovalOfTheirParentOnTheOtherSide) {
  fill(b, "p/d", "photo");
  MUST(a.remove_all("p"));
  mend();
  fill(a, "p/d", "secret");
  expect_apart("p/d", "p/d");
  MUST(b.remove_all("p"));
  mend();
  EXPECT_EQ(a.ls("p/d"), Names{"secret"});
  MUST(a.rm("p/d/secret"));
  mend();
  agree({});
}

TEST_F(OwnFolder, ComesBackForItsHostAlone) {
  MUST(a.rm("p/d/secret"));
  cut(a);
  MUST(a.write("p/d/secret", "late"));
  MUST(b.rmdir("p"));
  mend();
  EXPECT_EQ(b.ls(), Names());
  heal();
  mend();
  EXPECT_EQ(b.ls(), Names());
  MUST(b.mkdir("p"));
  fill(b, "p/d", "photo");
  expect_apart("p/d", "p/d");
}

TEST_F(Local, AFolderOfAllHostsIsShownToAllBelowThePatternOfOne) {
  MUST(a.mkdir("p"));
  MUST(set(a, "", {"build", true}));
  MUST(set(a, "p", {.name = "*", .is_pattern = true, .host = a.client.host_id()}));
  EXPECT_EQ(made(a, "p/build"), Kind::kTop);
  MUST(a.mv("p/build", "p/old"));
  EXPECT_EQ(kind_of(b, "p/old"), Kind::kTop);
}

TEST_F(Local, AnOlderPatternBecomesDeliberateWhenItIsSetAgain) {
  const auto is_deliberate = [&] {
    return cluster.wait(b.fs.local_folders().describe(kRootNode)).value().rules.at(0).is_deliberate;
  };
  MUST(cluster.wait(a.fs.setattr(kRootNode, {.local_rules = {{pattern("*"), true}}}, 0, a.caller)));
  EXPECT_FALSE(is_deliberate());
  MUST(set(a, "", pattern("*")));
  EXPECT_TRUE(is_deliberate());
}

TEST_F(Local, OnlyASmallFolderOfThisMountBecomesLocalByARename) {
  MUST(set(a, "", pattern("target*")));
  for (const std::string name : {"small", "large", "foreign", "open"}) {
    MUST(a.mkdir(name));
    MUST((name == "foreign" ? b : a).write(name + "/tag", name == "large" ? Bytes(kInlineBytes + 1, 'x') : "x"));
    later();
    const auto node = a.node_of(name).value();
    const auto file = a.open(name + "/tag", {.read = true, .write = name == "open"}).value();
    MUST(a.mv(name, "target-" + name));
    EXPECT_EQ(a.read_at(file, 0, 1), "x");
    MUST(a.close(file));
    EXPECT_EQ(kind_of(a, "target-" + name), name == "small" ? Kind::kTop : Kind::kShared) << name;
    EXPECT_EQ(a.node_of("target-" + name).value(), node);
    EXPECT_TRUE(a.read("target-" + name + "/tag").starts_with('x'));
    EXPECT_FALSE(a.exists(name));
  }
}

TEST_F(Local, RulesMergeAcrossACut) {
  MUST(set(a, "", {"old", true}));
  cut(c);
  MUST(set(a, "", {"old", true}, false));
  MUST(set(a, "", {"one", true}));
  later();
  MUST(set(c, "", {"two", true}));
  heal();
  EXPECT_EQ(made(b, "old"), Kind::kShared);
  EXPECT_EQ(made(b, "one"), Kind::kTop);
  EXPECT_EQ(made(b, "two"), Kind::kTop);
}

TEST_F(Local, ARuleNeedsTheOwnerAndAGoodName) {
  a.caller.uid = 77;
  MUST(a.mkdir("mine"));
  REFUSED(set(a, "", {"mine", true}, true, 77), Errc::kAccess);
  REFUSED(set(a, "", {"mine", false}, true, 78), Errc::kAccess);
  MUST(set(a, "", {"mine", false}, true, 77));
  for (const auto* bad : {"", "..", "a/b"}) REFUSED(set(a, "", {bad, true}), Errc::kInvalid);
  for (std::size_t i = 1; i < LocalRules::kMostNames; ++i) MUST(set(a, "", {std::to_string(i)}));
  REFUSED(set(a, "", {"more"}), Errc::kTooLarge);
}

TEST_F(Local, ContentsGoToTheLocalVolumeAlone) {
  MUST(set(a, "", {"top"}));
  RoutingClient routes(a.client, [] { return false; });
  Filesystem files(routes, a.env, kVolumeHome);
  const auto top = cluster.wait(files.mkdir(kRootNode, "top", 0755, a.caller)).value().attr.node;
  const auto handle = cluster.wait(files.create(top, "file", 0644, kAppend, a.caller)).value().opened.handle;
  MUST(cluster.wait(files.write(handle, 0, Bytes(2 * kBlockBytes, 'x'), false)));
  MUST(cluster.wait(files.flush(handle)));
  files.release(handle);
  MUST(cluster.wait(files.fsync_directory(top)));
  REFUSED(cluster.wait(files.rmdir(kRootNode, "top")), Errc::kNotEmpty);
  EXPECT_TRUE(files.local_folders().has_border_between(top, kRootNode));
  REFUSED(cluster.wait(files.rename(top, "file", kRootNode, "file", {}, a.caller)), Errc::kInternal);
  const auto node = cluster.wait(files.lookup(top, "file", a.caller)).value().attr.node;
  MUST(cluster.wait(files.link(node, top, "second", a.caller)));
  EXPECT_FALSE(files.local_folders().has_border_between(node, top));
  EXPECT_TRUE(files.local_folders().has_border_between(node, kRootNode));
  cluster.run();
  ASSERT_FALSE(cluster.blocks.empty());
  for (const auto& [key, bytes] : cluster.blocks) EXPECT_EQ(key.volume, kVolumeLocal);
  for (const auto& [key, row] : cluster.rows(0))
    EXPECT_EQ(key.volume == kVolumeLocal, !key.sort_key.empty() && name_of(key.sort_key) != "top");
}

}  // namespace
}  // namespace kinfs::fs::test
