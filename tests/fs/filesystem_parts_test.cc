// Content and attributes of a file merge apart.
#include <linux/posix_acl.h>

#include "fs/format/acl.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class Parts : public Hosts {
 protected:
  static Result<Attr> change(Mount& host, const std::string& path, const Change& change) {
    auto node = host.node_of(path);
    if (!node) return pass(std::move(node));
    return host.cluster.wait(host.fs.setattr(*node, change, 0, host.caller));
  }
  /// Makes a file, and cuts host c off.
  void make_and_cut() {
    MUST(a.write("f", "before"));
    everywhere("f", "before");
    cut(c);
  }
  void all_have(std::uint32_t mode) {
    for (auto* host : {&a, &b, &c}) EXPECT_EQ(host->stat("f")->mode, mode) << "on " << host->client.host();
  }
};

TEST_F(Parts, AnEditAndAChangeOfModeAreNoConflict) {
  make_and_cut();
  MUST(a.write("f", "after"));
  MUST(change(c, "f", {.mode = 0755}));
  heal();
  agree({"f"});
  everywhere("f", "after");
  all_have(0755);
  MUST(b.write("f", "later"));  // on top of both
  agree({"f"});
  everywhere("f", "later");
  all_have(0755);
}

TEST_F(Parts, EachAttributeHasTheValueThatItWasGivenLast) {
  make_and_cut();
  MUST(change(a, "f", {.mode = 0600}));
  MUST(change(a, "f", {.uid = 7}));
  cluster.advance_ms(10);
  MUST(change(c, "f", {.uid = 8}));
  MUST(change(c, "f", {.mtime_ns = 5}));
  heal();
  agree({"f"});
  for (auto* host : {&a, &b, &c}) {
    const auto attr = host->stat("f");
    EXPECT_EQ(attr->mode, 0600u);
    EXPECT_EQ(attr->uid, 8u);
    EXPECT_EQ(attr->mtime_ns, 5);
  }
}

TEST_F(Parts, ALaterChangeOfModeDoesNotOpenWhatWasClosedApart) {
  make_and_cut();
  MUST(change(c, "f", {.mode = 0600}));
  MUST(c.write("f", "secret"));
  later();
  MUST(change(a, "f", {.mode = 0755}));
  heal();
  everywhere("f", "secret");
  all_have(0700);
  MUST(change(a, "f", {.mode = 0644}));
  later();
  all_have(0644);
}

TEST_F(Parts, ADirectoryStaysClosedUntilAChangeThatHasSeenItsClosing) {
  MUST(a.mkdir("f"));
  for (std::uint32_t i = 0; i < 100; ++i) MUST(change(a, "f", {.mode = i % 2 == 0 ? 0700 : 0755}));
  later();
  cut(c);
  MUST(change(c, "f", {.mode = 0700}));
  MUST(change(c, "f", {.mtime_ns = 5}));
  later();
  MUST(change(a, "f", {.mode = 02775}));
  heal();
  all_have(02700);
  cut(c);
  MUST(change(a, "f", {.mode = 0750}));
  later();
  MUST(change(c, "f", {.mtime_ns = 6}));
  heal();
  all_have(0750);
}

TEST_F(Parts, AChangeOfADirectorysGroupDoesNotBringItsOwnerBack) {
  MUST(a.mkdir("f"));
  later();
  cut(c);
  MUST(change(a, "f", {.uid = 7}));
  later();
  MUST(change(c, "f", {.gid = 8}));
  heal();
  EXPECT_EQ(b.stat("f")->uid, 7U);
  EXPECT_EQ(b.stat("f")->gid, 8U);
}

TEST(ClosedRights, AnAclLetsNobodyInWhomAConcurrentOneHasShutOut) {
  const auto with = [](char others, const std::map<char, char>& users) {
    const auto entry = [](char tag, char may) { return Bytes{tag, 0, may, 0} + Bytes(4, '\xff'); };
    auto acl = Bytes{2, 0, 0, 0} + entry(ACL_USER_OBJ, 6);
    for (const auto& [user, may] : users) acl += {ACL_USER, 0, may, 0, user, 0, 0, 0};
    return *rights_of(acl + entry(ACL_GROUP_OBJ, 4) + entry(ACL_MASK, 6) + entry(ACL_OTHER, others));
  };
  EXPECT_EQ(keep_closed(with(0, {{1, 6}, {2, 6}}), with(0, {{2, 4}})).acl, with(0, {{2, 6}}).acl);
  EXPECT_EQ(keep_closed(with(4, {{2, 6}}), with(4, {{1, 0}})).acl, with(4, {{1, 0}, {2, 6}}).acl);
  EXPECT_EQ(keep_closed(with(4, {{2, 6}}), {0755}).acl, with(4, {{2, 6}}).acl);
  EXPECT_EQ(keep_closed(with(4, {{2, 2}}), {0640}).acl, with(0, {{2, 0}}).acl);
  EXPECT_EQ(keep_closed(with(4, {{2, 6}}), {0600}).mode, 0600U);
}

TEST_F(Parts, ASetIdBitDoesNotPassToAnotherOwnerOrGroup) {
  make_and_cut();
  MUST(change(c, "f", {.mode = 06755}));
  MUST(change(a, "f", {.uid = 0}));
  heal();
  all_have(02755);
  MUST(change(a, "f", {.mode = 0755}));
  later();
  cut(c);
  MUST(change(c, "f", {.mode = 06750}));
  MUST(change(a, "f", {.gid = 0}));
  heal();
  all_have(04750);
}

TEST_F(Parts, ASetIdBitDoesNotPassToOtherBytes) {
  make_and_cut();
  MUST(c.write("f", "after"));
  MUST(change(a, "f", {.mode = 06755}));
  heal();
  all_have(0755);
  const auto file = c.open("f", kAppend);
  MUST(c.write_at(*file, 5, "wards"));
  MUST(change(a, "f", {.mode = 06750}));
  later();
  MUST(c.close(*file));
  everywhere("f", "afterwards");
  all_have(0750);
}

TEST_F(Parts, AChangeOfModeDoesNotOpenTheFileThatAnotherUserHasPutInItsPlace) {
  make_and_cut();
  c.caller.uid = 2000;
  MUST(c.write("new", "secret"));
  MUST(change(c, "new", {.mode = 0640}));
  MUST(c.mv("new", "f"));
  later();
  MUST(change(a, "f", {.mode = 0666, .gid = 7}));
  heal();
  everywhere("f", "secret");
  EXPECT_EQ(b.stat("f")->uid, 2000U);
  all_have(0600);
}

TEST_F(Parts, TheTimeBelongsToTheContent) {
  make_and_cut();
  MUST(a.write("f", "after"));
  const auto edited = a.stat("f")->mtime_ns;
  MUST(change(c, "f", {.mtime_ns = 5}));
  heal();
  everywhere("f", "after");
  for (auto* host : {&a, &b, &c}) EXPECT_EQ(host->stat("f")->mtime_ns, edited);
}

TEST_F(Parts, ARemovalWinsOverAChangeOfMode) {
  make_and_cut();
  MUST(a.rm("f"));
  MUST(change(c, "f", {.mode = 0755}));
  heal();
  agree({});
  MUST(b.write("f", "new"));
  agree({"f"});
  everywhere("f", "new");
  all_have(0644);
}

TEST_F(Parts, AnEditAndAChangeOfModeWinOverARemoval) {
  make_and_cut();
  MUST(a.rm("f"));
  MUST(c.write("f", "after"));
  MUST(change(c, "f", {.mode = 0755}));
  heal();
  agree({"f"});
  everywhere("f", "after");
  all_have(0755);
}

TEST_F(Parts, ANewFileTakesThePlaceOfAnOldOneWhoseModeWasChanged) {
  make_and_cut();
  MUST(a.rm("f"));
  MUST(a.write("f", "new"));
  MUST(change(c, "f", {.mode = 0755}));
  heal();
  agree({"f"});
  everywhere("f", "new");
}

TEST_F(Parts, TwoEditsAreAConflictWhateverElseWasChanged) {
  make_and_cut();
  MUST(a.write("f", "of a"));
  MUST(change(c, "f", {.mode = 0755}));
  MUST(c.write("f", "of c"));
  heal();
  later();
  EXPECT_EQ(b.ls().size(), 2u);
  EXPECT_EQ(b.ls(), c.ls());
}

TEST_F(Parts, AFileThatWasChangedBackIsAConflictToo) {
  make_and_cut();
  MUST(a.write("f", "after"));
  MUST(c.write("f", "something"));
  MUST(c.write("f", "before"));
  heal();
  later();
  EXPECT_EQ(b.ls().size(), 2u);
}

TEST_F(Hosts, ASaveAfterAMoveKeepsTheEarlierSaveThatStayedAsASibling) {
  MUST(b.write("f", "old"));
  EXPECT_EQ(a.read("f"), "old");
  cut(a);
  MUST(a.write("f", "first"));
  later();
  MUST(b.write("f", "of b"));
  heal();
  const auto sibling = c.ls().back();
  MUST(a.lookup("f"));
  MUST(a.mv("f", "moved"));
  later();
  MUST(b.write("f", "new"));
  MUST(a.write("f", "second"));
  everywhere(sibling, "first");
}

TEST_F(Hosts, ASaveAfterChmodDoesNotOverwriteASibling) {
  MUST(a.write("f", "old"));
  later();
  cut(b);
  cut(c);
  MUST(b.write("f", "of b"));
  later();
  MUST(c.write("f", "of c"));
  const auto node = *a.node_of("f");
  MUST(cluster.wait(a.fs.setattr(node, {.mode = 0600}, 0, a.caller)));
  heal();
  const auto sibling = b.ls().back();
  const auto text = b.read(sibling);
  const auto opened = cluster.wait(a.fs.open(node, {.write = true, .truncate = true}, a.caller));  // by a cached name
  MUST(opened);
  MUST(a.write_at({node, opened->handle}, 0, "new"));
  MUST(a.close({node, opened->handle}));
  everywhere(sibling, text);
  everywhere("f", "new");
}

}  // namespace
}  // namespace kinfs::fs::test
