// Content and attributes of a file merge apart.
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

}  // namespace
}  // namespace kinfs::fs::test
