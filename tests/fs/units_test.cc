// Units and lock files, with rows that reach the mender in any order.
#include "fs/merge/units.h"

#include <set>

#include "fs/format/keys.h"
#include "fs/mend/mender.h"
#include "fs/merge/lock_files.h"
#include "mender_host.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

TEST(UnitOf, FindsTheInnermostUnit) {
  const std::set<std::string> files{"x/HEAD", "x/objects", "x/refs", "notes/HEAD", "a.db", "a.db-wal"};
  const auto unit = [&](const std::string& path) {
    return unit_of(path, [&](const std::string& one) { return files.contains(one); }).value_or(FileUnit{}).path;
  };
  EXPECT_EQ(unit("/p/.hg/q/.git/refs/heads/main"), "/p/.hg/q/.git");
  EXPECT_EQ(unit("x/refs/heads/main"), "x");
  for (const auto* path : {"a.db", "a.db-wal"}) EXPECT_EQ(unit(path), "a.db");
  for (const auto* path : {"", "/", "notes/HEAD", "p/.git", "travel-journal", "x.txt"}) EXPECT_EQ(unit(path), "");
}

TEST(LockNames, AreNoDocuments) {
  for (const auto* name : {".a.swp", ".swo", "index.lock", "~$a.docx", ".#a"}) EXPECT_TRUE(is_lock_name(name)) << name;
  for (const auto* name : {"", "Cargo.lock", "yarn.lock", "a.swp", "a-wal"}) EXPECT_FALSE(is_lock_name(name)) << name;
}

/// Host a has committed, and host b has saved the index and the configuration later, apart from it.
class Repository : public Hosts {
 protected:
  void SetUp() override {
    MUST(b.mkdir(".git"));
    MUST(b.write(".git/HEAD", "ref: main\n"));
    save(b, {"config", "index", "main"}, "base");
    mend();
    cut(a);
    save(a, {"config", "index", "main"}, "a");
    save(b, {"config", "index"}, "b");
    heal();
    everywhere(".git/index", "b");
  }
  void save(Mount& host, const std::vector<std::string>& names, const std::string& text) {
    for (const auto& name : names) {
      if (host.exists(".git/" + name)) host.read(".git/" + name);
      MUST(host.write(".git/" + name, text));
    }
    later();
  }
  /// The row `late` does not reach the mender.
  void mend(std::string_view late = "/") {
    for (int second = 0; second < 30; ++second) {
      Batch batch;
      for (const auto& [key, row] : cluster.rows(2)) {
        if (name_of(key.sort_key) != late && daemon.rows.get(key) != row) batch.rows.emplace_back(key, row);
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

TEST_F(Repository, ATipThatArrivesLateOverturnsTheChoice) {
  mend("main");
  everywhere(".git/index", "b");
  mend();
  everywhere(".git/index", "a");
  EXPECT_EQ(b.ls(".git").size(), 6U);
}

TEST_F(Repository, ALaterCommitBringsNoLoserBack) {
  mend();
  save(b, {"index", "main"}, "next");
  mend();
  everywhere(".git/config", "a");
  everywhere(".git/index", "next");
}

TEST_F(Repository, AnEditedSiblingStaysASibling) {
  mend();
  save(b, {b.ls(".git").at(2), "main"}, "next");
  mend();
  everywhere(".git/config", "a");
}

// A program that has the file open saves or closes it in this way.
TEST_F(Repository, ASaveOfTheSiblingBeforeTheMenderChangesNoChoice) {
  save(a, {a.ls(".git").at(4)}, "a, closed");
  mend();
  everywhere(".git/index", "a, closed");
}

TEST_F(Repository, TheWinnersEditOfALoserLeavesItASibling) {
  mend();
  save(b, {"index"}, "a, refreshed");
  save(a, {a.ls(".git").at(4)}, "b, edited");
  mend();
  everywhere(".git/index", "a, refreshed");
}

TEST_F(Repository, AStatusBeforeTheMenderChangesNoChoice) {
  save(a, {"index"}, "b, refreshed");
  mend();
  everywhere(".git/index", "a");
}

TEST_F(Repository, AHeadWithNonsenseLosesNothing) {
  for (const auto& text : {std::string("ref: "), std::string("ref: ../\n"), "ref: " + std::string(9000, '/')}) {
    save(b, {"HEAD"}, text);
    mend();
    EXPECT_EQ(b.ls(".git").size(), 6U);
  }
}

}  // namespace
}  // namespace kinfs::fs::test
