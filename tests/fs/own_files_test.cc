// Files that each host has for itself.
#include "fs/files/own_files.h"

#include <deque>

#include "mender_host.h"
#include "mount_fixture.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs::test {
namespace {

class OwnFiles : public Hosts {
 protected:
  using Names = std::vector<std::string>;
  void SetUp() override {
    MUST(a.mkdir("p"));
    MUST(a.write("p/.env", "first"));
    MUST(rule(a, true));
  }
  Result<Unit> rule(Mount& host, bool holds, const std::string& folder = "", NodeId only = kAllHosts) {
    const LocalRule one{.name = ".env", .is_pattern = true, .host = only, .is_of_files = true};
    auto done = cluster.wait(
        host.fs.local_folders().set_rules(host.node_of(folder).value(), {one}, holds, [](auto) { return true; }));
    later();
    return done;
  }
  void diverge() {
    MUST(a.write("p/.env", "of a"));
    MUST(b.write("p/.env", "of b"));
    later();
  }
  void expect(const std::string& on_a, const std::string& on_b, const std::string& on_c) {
    later();
    EXPECT_EQ(a.read("p/.env"), on_a);
    EXPECT_EQ(b.read("p/.env"), on_b);
    EXPECT_EQ(c.read("p/.env"), on_c);
  }
  std::multiset<std::string> texts(Mount& host) {
    std::multiset<std::string> out;
    for (const auto& name : host.ls("p")) out.insert(host.read("p/" + name));
    return out;
  }
  Row row() {
    for (const auto& [key, one] : cluster.rows(2)) {
      if (name_of(key.sort_key) == ".env") return one;
    }
    return {};
  }
  void mend() {
    for (int second = 0; second < 30; ++second) {
      Batch batch;
      for (const auto& [key, one] : cluster.rows(2)) {
        if (daemon.rows.get(key) != one) batch.rows.emplace_back(key, one);
      }
      MUST(daemon.save(batch, mender));
      later();
      if (mender.idle()) return;
      mender.tick();
      cluster.run();
    }
    FAIL() << "mending has no end";
  }

  MenderDaemon daemon;
  Mender mender{c.client, c.env, kVolumeHome, daemon};
};

TEST_F(OwnFiles, EachWayToSaveChangesOnlyTheOwnVersion) {
  cut(b);
  const auto number = a.stat("p/.env")->node;
  MUST(a.write("p/.env", "in place"));
  EXPECT_EQ(a.stat("p/.env")->node, number);
  EXPECT_EQ(b.read("p/.env"), "first");
  MUST(b.write("p/new", "by a rename"));
  MUST(b.mv("p/new", "p/.env"));
  heal();
  expect("in place", "by a rename", "first");
  MUST(c.mv("p/.env", "p/.env~"));
  MUST(c.write("p/.env", "beside a backup"));
  mend();
  expect("in place", "by a rename", "beside a backup");
  EXPECT_EQ(a.ls("p"), Names{".env"});
  EXPECT_EQ(c.ls("p"), (Names{".env", ".env~"}));
}

TEST_F(OwnFiles, AnOpenFileFollowsANewRule) {
  MUST(rule(a, false));
  const auto file = a.open("p/.env", {.read = true, .write = true}).value();
  MUST(a.write_at(file, 0, "F"));
  MUST(rule(b, true));
  MUST(a.close(file));
  expect("First", "first", "first");
  agree({".env"}, "p");
}

TEST_F(OwnFiles, AnOpenFileThatHasLostItsRowGoesOnWithTheOwnCopy) {
  MUST(rule(a, false));
  const auto file = a.open("p/.env", {.read = true, .write = true}).value();
  MUST(a.write_at(file, 0, "F"));
  cluster.lose_put_answers(1);
  (void)cluster.wait(a.fs.fsync(file.handle));
  MUST(rule(a, true));
  const RowId at{a.fs.shared().directory_of(*a.node_of("p")).value(), ".env"};
  MUST(cluster.wait(take_own_copy(a.fs.shared(), at, {})));
  MUST(a.write_at(file, 1, "I"));
  MUST(a.close(file));
  expect("FIrst", "First", "First");
  agree({".env"}, "p");
}

TEST_F(OwnFiles, ARenameOverANewFileEndsAfterAnotherHostHasWritten) {
  MUST(a.write("p/new", "of a"));
  MUST(a.rm("p/.env"));
  MUST(cluster.wait(a.fs.create(a.node_of("p").value(), ".env", 0644, {.write = true}, {})));
  MUST(b.write("p/.env", "of b"));
  MUST(a.mv("p/new", "p/.env"));
  expect("of a", "of b", "first");
}

TEST_F(OwnFiles, ARenameOverANewFileLeavesTheSharedFileOfAnotherHost) {
  MUST(a.write("p/new", "of a"));
  MUST(cluster.wait(a.fs.create(a.node_of("p").value(), "f", 0644, {.write = true}, {})));
  MUST(b.write("p/f", "of b"));
  MUST(a.mv("p/new", "p/f"));
  later();
  EXPECT_EQ(texts(c), (std::multiset<std::string>{"first", "of a", "of b"}));
}

TEST_F(OwnFiles, ARemovalAndAModeStayOnTheirHost) {
  MUST(a.rm("p/.env"));
  MUST(cluster.wait(b.fs.setattr(b.node_of("p/.env").value(), {.mode = 0600}, 0, {})));
  later();
  EXPECT_EQ(a.ls("p"), Names{});
  EXPECT_EQ(b.stat("p/.env")->mode, 0600);
  EXPECT_NE(c.stat("p/.env")->mode, 0600);
  MUST(a.write("p/.env", "again"));
  expect("again", "first", "first");
}

TEST_F(OwnFiles, AFullDiskStillTakesARemoval) {
  cluster.fail_puts(Errc::kNoSpace, 1);
  MUST(a.rm("p/.env"));
  later();
  EXPECT_FALSE(a.exists("p/.env"));
  EXPECT_EQ(b.read("p/.env"), "first");
}

TEST_F(OwnFiles, ARemovedFolderStaysForTheHostsThatShowAFileInIt) {
  diverge();
  MUST(a.remove_all("p"));
  mend();
  later();
  EXPECT_EQ(a.ls(), Names{});
  EXPECT_EQ(b.read("p/.env"), "of b");
  EXPECT_EQ(c.read("p/.env"), "first");
  MUST(b.remove_all("p"));
  mend();
  later();
  EXPECT_EQ(b.ls(), Names{});
  EXPECT_EQ(c.read("p/.env"), "first");
  MUST(c.remove_all("p"));
  mend();
  agree({});
  EXPECT_FALSE(row().is_live());
  EXPECT_FALSE(has_own_files(row()));
}

TEST_F(OwnFiles, TheyOutlastAFolderThatIsRemovedAndMadeAgain) {
  diverge();
  MUST(a.remove_all("p"));
  MUST(a.mkdir("p"));
  MUST(a.write("p/code", "new"));
  mend();
  agree({"p"});
  EXPECT_EQ(a.ls("p"), Names{"code"});
  EXPECT_EQ(b.read("p/.env"), "of b");
  EXPECT_EQ(c.read("p/.env"), "first");
}

TEST_F(OwnFiles, TheyOutlastARenamedFolderThatIsMadeAgainBeforeAMenderLooks) {
  diverge();
  MUST(a.mkdir("draft"));
  MUST(a.mv("p", "draft/app"));
  MUST(a.mv("draft", "project"));
  later();
  MUST(a.remove_all("project"));
  MUST(a.mkdir("project"));
  MUST(a.mkdir("project/app"));
  mend();
  agree({"project"});
  EXPECT_EQ(b.read("project/app/.env"), "of b");
}

TEST_F(OwnFiles, ALateSaveBringsTheFolderBackForItsHost) {
  diverge();
  cut(b);
  MUST(a.remove_all("p"));
  MUST(b.write("p/.env", "late"));
  heal();
  mend();
  EXPECT_EQ(b.read("p/.env"), "late");
  EXPECT_EQ(a.ls(), Names{});
}

TEST_F(OwnFiles, TheEndOfTheRuleMakesSiblings) {
  diverge();
  cut(b);
  MUST(rule(a, false));
  MUST(cluster.wait(end_own_files_in(a.fs.shared(), a.fs.shared().directory_of(*a.node_of("p")).value())));
  EXPECT_EQ(texts(a), (std::multiset<std::string>{"first", "of a", "of b"}));
  MUST(b.write("p/.env", "late"));
  heal();
  mend();
  for (auto* host : {&a, &b, &c}) EXPECT_EQ(texts(*host), (std::multiset<std::string>{"first", "of a", "late"}));
}

TEST_F(OwnFiles, AFileThatOutlivedItsFolderOutlivesItsRule) {
  diverge();
  cut(b);
  MUST(a.rm("p/.env"));
  MUST(a.remove_all("p"));
  MUST(cluster.wait(b.fs.setattr(b.node_of("p/.env").value(), {.mode = 0600}, 0, {})));
  heal();
  mend();
  ASSERT_EQ(b.read("p/.env"), "of b");
  MUST(rule(a, false));
  MUST(cluster.wait(end_own_files_in(b.fs.shared(), b.fs.shared().directory_of(*b.node_of("p")).value())));
  mend();
  expect("of b", "of b", "of b");
}

TEST_F(OwnFiles, AnotherRuleOrAnEarlierEndChangesNothing) {
  MUST(rule(a, true, "p"));
  MUST(rule(a, false));
  diverge();
  mend();
  expect("of a", "of b", "first");
  MUST(a.mv("p/.env", "p/kept"));
  MUST(a.mv("p/kept", "p/.env"));
  mend();
  expect("of a", "of b", "first");
  FileRuling earlier{.withdrawn = Hlc{5}};
  EXPECT_TRUE(earlier.ends(Hlc{4}));
  EXPECT_FALSE(earlier.ends(Hlc{6}));
}

TEST_F(OwnFiles, ARuleOfOneHostLeavesTheOthersSharing) {
  MUST(rule(a, false));
  MUST(rule(a, true, "", a.client.host_id()));
  diverge();
  mend();
  expect("of a", "of b", "of b");
}

TEST_F(OwnFiles, AConflictFromBeforeTheRuleKeepsItsNames) {
  MUST(rule(a, false));
  cut(b);
  diverge();
  heal();
  MUST(rule(a, true));
  const auto names = a.ls("p");
  MUST(a.write("p/.env", "own"));
  agree(names, "p");
  MUST(a.rm("p/" + names.back()));
  later();
  EXPECT_EQ(texts(a), std::multiset<std::string>{"own"});
  EXPECT_EQ(texts(c), (std::multiset<std::string>{"of a", "of b"}));
}

TEST_F(OwnFiles, TheLogOfADatabaseGoesWithItAndLinksAreRefused) {
  MUST(a.write("p/.env-wal", "log"));
  MUST(a.write("p/other", "text"));
  later();
  EXPECT_EQ(b.ls("p"), (Names{".env", "other"}));
  const auto link = [&](const char* from, const char* name) {
    return cluster.wait(a.fs.link(a.node_of(from).value(), kRootNode, name, {}));
  };
  REFUSED(link("p/.env", "second"), Errc::kNotPermitted);
  REFUSED(link("p/other", ".env"), Errc::kNotPermitted);
  MUST(link("p/other", "second"));
  REFUSED(a.mv("second", "p/.env"), Errc::kNotPermitted);
  expect("first", "first", "first");
}

TEST_F(OwnFiles, AnOwnDatabaseHidesTheSharedLog) {
  MUST(rule(a, false));
  MUST(rule(a, true, "", a.client.host_id()));
  const std::string page(512, 'p');
  MUST(a.write("p/.env", page));
  MUST(b.write("p/.env-wal", "of the shared database"));
  later();
  EXPECT_EQ(a.read("p/.env"), page);
  EXPECT_FALSE(a.exists("p/.env-wal"));
  EXPECT_EQ(c.read("p/.env-wal"), "of the shared database");
}

TEST_F(OwnFiles, ALoneSiblingFromBeforeTheRuleCanBeRemoved) {
  MUST(rule(a, false));
  cut(b);
  diverge();
  heal();
  MUST(a.rm("p/.env"));
  MUST(rule(a, true));
  MUST(a.rm("p/" + a.ls("p").at(0)));
  later();
  EXPECT_EQ(a.ls("p"), Names{});
  EXPECT_EQ(b.ls("p").size(), 1);
}

TEST_F(OwnFiles, ALateEditDoesNotFollowItsFileToAnOwnName) {
  MUST(a.write("p/draft", "one"));
  later();
  cut(b);
  MUST(a.mv("p/draft", "p/.env"));
  MUST(b.write("p/draft", "two"));
  heal();
  mend();
  expect("one", "first", "first");
  everywhere("p/draft", "two");
}

TEST_F(OwnFiles, ASuccessorWithTheSameNameFindsThem) {
  diverge();
  const NodeId successor{99};
  EXPECT_EQ(view_of(row(), ".env", b.client.host(), successor).plain()->entry.content, "of b");
  EXPECT_EQ(view_of(row(), ".env", "other", successor).plain()->entry.content, "first");
  EXPECT_EQ(view_of(row(), ".env", b.client.host(), a.client.host_id()).plain()->entry.content, "of a");
}

TEST(OwnFileRows, SixtyFourHostsFitIntoOne) {
  constexpr std::size_t kHosts = 64;
  FakeCluster cluster(kHosts);
  std::deque<Mount> hosts;
  for (std::size_t i = 0; i < kHosts; ++i) hosts.emplace_back(cluster, i);
  const LocalRule rule{.name = "f", .is_pattern = true, .is_of_files = true};
  MUST(cluster.wait(hosts[0].fs.local_folders().set_rules(kRootNode, {rule}, true, [](auto) { return true; })));
  const auto text_of = [](std::size_t i) { return std::string(kInlineBytes, static_cast<char>('0' + i)); };
  for (std::size_t i = 0; i < kHosts; ++i) MUST(hosts[i].write("f", text_of(i)));
  cluster.advance_ms(2000);
  for (const std::size_t i : {0, 31, 63}) EXPECT_EQ(hosts[i].read("f"), text_of(i));
  EXPECT_LT(encode_row(cluster.rows(0).at({kVolumeHome, partition_key(root_directory()), sort_key("f")})).size(),
            2U << 20);
}

}  // namespace
}  // namespace kinfs::fs::test
