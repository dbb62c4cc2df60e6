// A program keeps a file open for writing while another host saves it. Nothing that happens on its mount meanwhile lets
// it overwrite that save.
#include <set>
#include <string>

#include "fs/rows/older_reads.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class LongWriters : public Hosts {
 protected:
  using Texts = std::multiset<std::string>;
  static constexpr std::int64_t kHourMs = 3'600'000;
  static constexpr OpenFlags kInPlace{.read = true, .write = true};
  static constexpr OpenFlags kAtEnd{.read = true, .write = true, .append = true};

  /// A program on host a opens and reads the file. Other programs make the following calls.
  void open_on_a(OpenFlags flags = kInPlace) {
    MUST(a.write("f", "base"));
    later();
    const auto opened = a.open("f", flags);
    MUST(opened);
    file = *opened;
    ASSERT_EQ(a.read_at(file), "base");
    a.caller.thread = 20;
  }
  void save_on_b(int times = 1) {
    for (int save = 1; save < times; ++save) MUST(b.write("f", std::to_string(save)));
    MUST(b.write("f", "theirs"));
    later(kHourMs);
  }
  void save_and_close() {
    MUST(a.write_at(file, 0, "mine"));
    MUST(a.close(file));
  }
  Result<Attr> change(const Change& what, std::uint64_t handle = 0) {
    return cluster.wait(a.fs.setattr(file.node, what, handle, a.caller));
  }
  static Change mode_of(std::uint32_t mode) {
    Change out;
    out.mode = mode;
    return out;
  }
  static Change size_of(std::uint64_t size) {
    Change out;
    out.size = size;
    return out;
  }
  /// Returns the texts of all files.
  Texts texts() {
    later();
    Texts out;
    for (const auto& name : c.ls()) out.insert(c.read(name));
    return out;
  }

  Mount::Open file;
};

TEST_F(LongWriters, AReaderLeavesTheWriterOnItsVersion) {
  open_on_a();
  save_on_b();
  EXPECT_EQ(a.read("f"), "base");
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
}

TEST_F(LongWriters, TheMountShowsTheNewerVersionOnceTheWriterHasClosed) {
  open_on_a();
  save_on_b();
  EXPECT_EQ(a.read("f"), "base");
  MUST(a.close(file));
  EXPECT_EQ(a.read("f"), "theirs");
  agree({"f"});
}

TEST_F(LongWriters, ASecondWriterSharesTheVersionOfTheFirst) {
  open_on_a();
  save_on_b();
  const auto second = a.open("f", kInPlace);
  MUST(second);
  MUST(a.write_at(*second, 4, "2"));
  MUST(a.close(*second));
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine2", "theirs"}));
}

TEST_F(LongWriters, AChangeOfModeGoesToTheNewerVersionAndMakesNoSibling) {
  open_on_a();
  save_on_b(500);
  EXPECT_EQ(change(mode_of(0600)).value().mode, 0600u);
  EXPECT_EQ(texts(), Texts{"theirs"});
  EXPECT_EQ(c.stat("f").value().mode, 0600u);
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
}

TEST_F(LongWriters, AChangeOfModeThatMergesWithAnEditIsNoBaseForTheWriter) {
  open_on_a();
  cut(b);
  save_on_b();
  MUST(change(mode_of(0600)));
  heal();
  MUST(change(mode_of(0640), file.handle));
  EXPECT_EQ(texts(), Texts{"theirs"});
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
}

TEST_F(LongWriters, AChangeOfModeThatCrossesAnEditIsNoBaseForTheWriter) {
  open_on_a();
  MUST(change(mode_of(0600), file.handle));
  MUST(b.write("f", "theirs"));
  MUST(a.flush(file));
  EXPECT_EQ(texts(), Texts{"theirs"});
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
}

TEST_F(LongWriters, AnEditorDoesNotKnowTheEditThatHasMergedWithAChangeOfMode) {
  MUST(a.write("f", "base"));
  later();
  cut(b);
  MUST(b.write("f", "theirs"));
  MUST(cluster.wait(a.fs.setattr(a.node_of("f").value(), mode_of(0600), 0, a.caller)));
  ASSERT_EQ(a.read("f"), "base");
  heal();
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
}

TEST_F(LongWriters, TheOlderVersionGetsTheModeOfTheNewerOne) {
  open_on_a();
  save_on_b();
  MUST(cluster.wait(b.fs.setattr(b.node_of("f").value(), mode_of(0600), 0, b.caller)));
  later();
  EXPECT_EQ(a.read("f"), "base");
  EXPECT_EQ(a.stat("f").value().mode, 0600u);
}

TEST_F(LongWriters, ARenameMovesTheNewerVersionAndLeavesTheWriterOnItsOwn) {
  open_on_a();
  save_on_b();
  MUST(a.mv("f", "g"));
  everywhere("f", "error: f");
  EXPECT_EQ(c.read("g"), "theirs");
  EXPECT_EQ(a.read_at(file), "base");
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
  EXPECT_EQ(c.read("g"), "mine");
}

TEST_F(LongWriters, AnAppendOfAnotherProgramLeavesTheWriterOnItsVersion) {
  open_on_a();
  save_on_b();
  const auto log = a.open("f", kAtEnd);
  MUST(log);
  MUST(a.write_at(*log, 0, "+", true));
  MUST(a.close(*log));
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine+", "theirs"}));
}

TEST_F(LongWriters, ATruncationThroughAnOldHandleReplacesOnlyWhatItKnew) {
  open_on_a();
  save_on_b();
  MUST(change(size_of(0), file.handle));
  save_and_close();
  EXPECT_EQ(texts(), (Texts{"mine", "theirs"}));
}

TEST_F(LongWriters, OtherProgramsOverwriteOnlyWhatTheMountShows) {
  open_on_a();
  save_on_b();
  MUST(a.write("f", "from a script"));
  EXPECT_EQ(texts(), (Texts{"from a script", "theirs"}));
}

TEST_F(LongWriters, ARenameOverTheFileReplacesOnlyWhatTheMountShows) {
  open_on_a();
  save_on_b();
  MUST(a.write("new", "from a script"));
  MUST(a.mv("new", "f"));
  EXPECT_EQ(texts(), (Texts{"from a script", "theirs"}));
}

// gzip(1), or a move to another disk, has copied the older version.
TEST_F(LongWriters, ARemovalTakesOnlyWhatTheMountShows) {
  open_on_a();
  save_on_b();
  EXPECT_EQ(a.read("f"), "base");
  MUST(a.rm("f"));
  everywhere("f", "theirs");
  MUST(a.rm("f"));
  agree({});
}

TEST_F(LongWriters, AHandleThatAppendsLetsTheFileFollowOtherHosts) {
  open_on_a(kAtEnd);
  save_on_b();
  EXPECT_EQ(a.read("f"), "theirs");
  MUST(a.write_at(file, 0, "+", true));
  MUST(a.close(file));
  EXPECT_EQ(texts(), Texts{"theirs+"});
}

TEST_F(LongWriters, AHandleThatAppendsAndThenTruncatesReplacesOnlyWhatItKnew) {
  open_on_a(kAtEnd);
  save_on_b();
  MUST(a.write_at(file, 0, "+", true));
  MUST(a.flush(file));
  EXPECT_EQ(texts(), Texts{"theirs+"});
  MUST(change(size_of(0), file.handle));
  MUST(a.write_at(file, 0, "mine", true));
  MUST(a.flush(file));
  EXPECT_EQ(texts(), (Texts{"mine", "theirs+"}));
  MUST(a.write_at(file, 0, "MINE"));
  MUST(a.close(file));
  EXPECT_EQ(texts(), (Texts{"MINE", "theirs+"}));
}

TEST_F(LongWriters, AChangeOfModeAfterAnAppendOverwritesNothing) {
  open_on_a(kAtEnd);
  MUST(a.write_at(file, 0, "+", true));
  MUST(a.flush(file));
  MUST(b.write("f", "theirs"));
  MUST(change(mode_of(0600)));
  MUST(a.close(file));
  EXPECT_EQ(texts(), Texts{"theirs"});
}

TEST_F(LongWriters, AWriterAloneSavesWithoutSiblings) {
  open_on_a();
  for (int save = 1000; save < 1500; ++save) {
    MUST(a.write_at(file, 0, std::to_string(save)));
    MUST(a.flush(file));
    ASSERT_EQ(a.read("f"), std::to_string(save));
    if (save % 50 == 0) MUST(cluster.wait(b.fs.setattr(b.node_of("f").value(), mode_of(0600), 0, b.caller)));
    later();
  }
  EXPECT_EQ(texts(), Texts{"1499"});
}

/// The calls of SQLite with a write-ahead log. The text of the database grows by what the log had.
class DatabaseLogs : public LongWriters {
 protected:
  void SetUp() override {
    MUST(a.write("db", "base"));
    later();
  }
  struct Database {
    Mount& host;
    Mount::Open file, log;
  };
  static Database open(Mount& host) {
    const auto opened = host.open("db", kInPlace).value();
    return {host, opened, (host.exists("db-wal") ? host.open("db-wal", kInPlace) : host.create("db-wal")).value()};
  }
  void commit(const Database& db, const std::string& text) {
    MUST(db.host.write_at(db.log, db.host.read_at(db.log).size(), text));
    MUST(cluster.wait(db.host.fs.fsync(db.log.handle)));
  }
  /// The log has pages of the database as it was at first, and overwrites whatever is there now.
  void close(const Database& db) {
    if (const auto log = db.host.read_at(db.log); !log.empty()) MUST(db.host.write_at(db.file, 4, log));
    MUST(cluster.wait(db.host.fs.fsync(db.file.handle)));
    MUST(db.host.close(db.log));
    (void)db.host.rm("db-wal");
    MUST(db.host.close(db.file));
  }
  void use(Mount& host, const std::string& text) {
    const auto db = open(host);
    if (!text.empty()) commit(db, text);
    close(db);
    later();
  }
};

TEST_F(DatabaseLogs, OnlyTheFirstCommitAlsoSyncsTheDatabase) {
  const auto db = open(a);
  cluster.calls = {};
  commit(db, "+1");
  EXPECT_EQ(cluster.calls.sync_puts, 2U);
  later();
  commit(db, "+2");
  EXPECT_EQ(cluster.calls.sync_puts, 3U);
  close(db);
}

TEST_F(DatabaseLogs, TheNextCommitRepeatsASyncOfTheDatabaseThatFailed) {
  const auto db = open(a);
  cluster.fail_puts(Errc::kNoSpace, 1);
  commit(db, "+1");
  cluster.calls = {};
  commit(db, "+2");
  EXPECT_EQ(cluster.calls.sync_puts, 2U);
  close(db);
  EXPECT_EQ(b.read("db"), "base+1+2");
}

TEST_F(DatabaseLogs, ALogIsNeverAppliedToTheDatabaseOfAnotherHost) {
  cut(c);
  const auto idle = open(a);
  commit(idle, "+a");
  later();
  use(c, "+c");
  heal();
  EXPECT_EQ(c.read("db"), "base");
  use(c, "");
  EXPECT_EQ(b.read("db"), "base+a");
  close(idle);
  EXPECT_EQ(texts(), (Texts{"base+a", "base+c"}));
}

TEST_F(DatabaseLogs, ADatabaseKeepsThePlainNameBesideAClockThatIsFarAhead) {
  cut(c);
  c.client.skew_ms = 3 * 86'400'000LL;
  const auto idle = open(a);
  commit(idle, "+a");
  use(c, "+c");
  heal();
  use(b, "");
  EXPECT_EQ(b.read("db"), "base+a");
  close(idle);
  EXPECT_EQ(texts(), (Texts{"base+a", "base+c"}));
}

TEST_F(DatabaseLogs, ALogKeepsItsDatabaseThatAnotherHostHasLeftAsASibling) {
  cut(b);
  use(a, "+a");
  EXPECT_EQ(c.read("db"), "base+a");
  use(b, "+b");
  cut(c);
  cluster.heal(2);
  later();
  ASSERT_EQ(b.read("db"), "base+b");
  MUST(b.rm("db"));
  MUST(b.write("db", "another"));
  const auto busy = open(c);
  commit(busy, "+c");
  heal();
  EXPECT_EQ(a.read("db"), "base+a");
  close(busy);
}

TEST_F(DatabaseLogs, ALogThatGrowsDuringACutKeepsItsDatabase) {
  const auto busy = open(a);
  commit(busy, "+a");
  cut(c);
  use(c, "+c");
  commit(busy, "+1");
  commit(busy, "+2");
  later(5000);
  heal();
  use(c, "");
  close(busy);
  EXPECT_EQ(texts(), (Texts{"base+a+1+2", "base+a+c"}));
}

/// A program on `c` has read the database and has it open. It knows nothing of the log that `a` has begun since.
class UnseenLogs : public DatabaseLogs {
 protected:
  Database begin() {
    file = c.open("db", kInPlace).value();
    EXPECT_EQ(c.read_at(file), "base");
    const auto busy = open(a);
    commit(busy, "+a");
    return busy;
  }
  void change_mode() {
    MUST(cluster.wait(c.fs.setattr(file.node, mode_of(0664), file.handle, c.caller)));
    MUST(cluster.wait(c.fs.fsync(file.handle)));
  }
  void link() {
    later();
    MUST(cluster.wait(c.fs.link(file.node, kRootNode, "copy", c.caller)));
    MUST(c.rm("copy"));
  }
  void expect_write_makes_sibling(const Database& busy) {
    MUST(c.write_at(file, 0, "base+c"));
    MUST(cluster.wait(c.fs.setattr(file.node, size_of(6), file.handle, c.caller)));
    MUST(c.close(file));
    later();
    EXPECT_EQ(b.read("db"), "base");
    close(busy);
    EXPECT_EQ(texts(), (Texts{"base+a", "base+c"}));
  }
};

TEST_F(UnseenLogs, KeepTheirDatabaseAfterAPutOfTheSameBytes) {
  const auto busy = begin();
  change_mode();
  expect_write_makes_sibling(busy);
}

TEST_F(UnseenLogs, KeepTheirDatabaseAfterASecondOpen) {
  const auto busy = begin();
  later();
  EXPECT_EQ(c.read("db"), "base");
  expect_write_makes_sibling(busy);
}

TEST_F(UnseenLogs, KeepTheirDatabaseAfterALink) {
  const auto busy = begin();
  link();
  expect_write_makes_sibling(busy);
}

TEST_F(UnseenLogs, KeepTheirDatabaseAfterAPutAndALink) {
  const auto busy = begin();
  change_mode();
  link();
  expect_write_makes_sibling(busy);
}

TEST_F(UnseenLogs, KeepTheirDatabaseFromAProgramThatSavesWhatItReadBefore) {
  const auto busy = begin();
  change_mode();
  MUST(c.close(file));
  later();
  file = c.open("db", kInPlace).value();
  expect_write_makes_sibling(busy);
}

TEST(OlderReads, DoNotKnowALaterLogOfAnotherMount) {
  const Save made{{ClientId{1}, 1, 1}, 1, Hlc{1}}, commit{{ClientId{2}, 1, 1}, 1, Hlc{2}};
  const ClientBoot own{ClientId{3}, 1};
  const RowId name{{}, "db"};
  Shown now{.plain = true, .facts = {.self = made, .content = {made}}};
  OlderReads reads;
  reads.add(name, now.facts, {}, own);
  now.facts.self = commit;
  for (const bool is_logged : {false, true}) {
    now.facts.is_logged = is_logged;
    EXPECT_EQ(reads.base_for(name, {.names = {now}}, now, own).value().facts.self, is_logged ? made : commit);
  }
}

/// Two hosts have begun logs on the same bytes. That of `c` is the later one, and has the plain name.
class TwoLogs : public DatabaseLogs {
 protected:
  std::pair<Database, Database> meet() {
    cut(c);
    const auto idle = open(a), busy = open(c);
    commit(idle, "+a");
    later();
    commit(busy, "+c");
    heal();
    commit(busy, "+1");
    later(5000);
    EXPECT_EQ(c.read("db"), "base");
    return {idle, busy};
  }
};

TEST_F(TwoLogs, TheEarlierKeepsItsDatabaseAfterACheckpoint) {
  const auto [idle, busy] = meet();
  close(busy);
  EXPECT_EQ(texts(), (Texts{"base", "+a", "base+c+1"}));
  close(idle);  // its log has only a sibling name now, so the program cannot remove it
  EXPECT_EQ(texts(), (Texts{"base+a", "+a", "base+c+1"}));
  for (auto* host : {&a, &b, &c}) EXPECT_FALSE(host->exists("db-wal"));
}

TEST_F(TwoLogs, TheLaterKeepsItsCommitsIfTheEarlierEndsFirst) {
  const auto [idle, busy] = meet();
  close(idle);
  EXPECT_EQ(texts(), (Texts{"base+a", "base", "+c+1"}));
  EXPECT_EQ(b.read("db"), "base");
  EXPECT_EQ(b.read("db-wal"), "+c+1");
  close(busy);
  EXPECT_EQ(texts(), (Texts{"base+a", "base+c+1"}));
}

TEST_F(TwoLogs, AThirdHasADatabaseOfItsOwnToo) {
  cut(b);
  commit(open(b), "+b");
  later();
  meet();
  EXPECT_EQ(texts(), (Texts{"base", "+b", "base", "+a", "base", "+c+1"}));
}

TEST_F(TwoLogs, TheEarlierKeepsItsDatabaseAfterALink) {
  const auto busy = meet().second;
  MUST(cluster.wait(c.fs.link(busy.file.node, kRootNode, "copy", c.caller)));
  MUST(c.rm("copy"));
  close(busy);
  EXPECT_EQ(texts(), (Texts{"base", "+a", "base+c+1"}));
}

TEST_F(TwoLogs, TheEarlierKeepsItsDatabaseAfterARemoval) {
  meet();
  MUST(c.rm("db"));
  MUST(c.rm("db-wal"));
  EXPECT_EQ(texts(), (Texts{"base", "+a"}));
}

TEST_F(TwoLogs, TheEarlierKeepsItsDatabaseFromAThirdProgram) {
  const auto killed = meet().second;
  MUST(c.close(killed.log));
  MUST(c.close(killed.file));
  later(5000);
  use(b, "");
  EXPECT_EQ(texts(), (Texts{"base", "+a", "base+c+1"}));
}

TEST_F(TwoLogs, StayApartBesideALateChangeOfTheMode) {
  cut(c);
  const auto first = open(a), second = open(c);
  commit(first, "+a");
  later();
  const auto node = b.node_of("db").value();
  cut(b);
  commit(first, "+1");
  later(5000);
  commit(second, "+c");
  later(5000);
  MUST(cluster.wait(b.fs.setattr(node, mode_of(0664), 0, b.caller)));
  heal();
  EXPECT_EQ(texts(), (Texts{"base", "+a+1", "base", "+c"}));
}

/// The database of `c` has the plain name and the only log. That of `a` is a sibling, and its program is still there.
class RivalLogs : public DatabaseLogs {
 protected:
  std::pair<Database, Database> meet() {
    const auto idle = open(a);
    commit(idle, "+a");
    commit(idle, "+1");
    cut(a);
    later(5000);  // only now is the database put for the second commit
    const auto other = open(c);
    commit(other, "+c");
    checkpoint(other);
    heal();
    return {idle, other};
  }
  void checkpoint(const Database& db) {
    MUST(db.host.write_at(db.file, 4, db.host.read_at(db.log)));
    MUST(cluster.wait(db.host.fs.fsync(db.file.handle)));
  }
  void expect_log_returns(const Database& idle) {
    later();
    commit(idle, "+2");
    later();
    EXPECT_EQ(b.read("db-wal"), "+a+1+2");
    EXPECT_EQ(b.read("db"), "base");
    close(idle);
    EXPECT_EQ(texts(), (Texts{"base+a+1+2", "base+a+1+c"}));
  }
};

TEST_F(RivalLogs, ALogThatAnotherHostHasEndedComesBackBesideItsOwnDatabase) {
  const auto [idle, other] = meet();
  close(other);
  expect_log_returns(idle);
}

TEST_F(RivalLogs, ACheckpointByAReaderDoesNotEndTheLog) {
  const auto [idle, other] = meet();
  MUST(c.close(other.log));
  MUST(c.close(other.file));
  later(5000);
  const auto reader = open(b);
  checkpoint(reader);
  later(5000);
  EXPECT_EQ(c.read("db-wal"), "+a+1+c");
  EXPECT_EQ(c.read("db"), "base+a+1+c");
  close(reader);
  expect_log_returns(idle);
}

TEST_F(RivalLogs, ALinkedLogEndsWhenItIsEmptied) {
  const auto [idle, other] = meet();
  MUST(cluster.wait(c.fs.link(other.log.node, kRootNode, "copy", c.caller)));
  MUST(cluster.wait(c.fs.setattr(other.log.node, {.size = 0}, other.log.handle, c.caller)));
  MUST(c.close(other.log));
  MUST(c.close(other.file));
  later(5000);
  commit(idle, "+2");
  later(5000);
  EXPECT_EQ(b.read("db-wal"), "+a+1+2");
  EXPECT_EQ(b.read("db"), "base");
}

TEST_F(DatabaseLogs, HostsThatTakeTurnsOrOnlyReadMakeNoSiblings) {
  use(a, "+a");
  use(c, "+c");
  cut(c);
  const auto reader = open(a);
  later(5000);
  use(c, "+C");
  heal();
  close(reader);
  EXPECT_EQ(texts(), Texts{"base+C"});
}

TEST_F(DatabaseLogs, ABusyLogPutsItsDatabaseOnceASecond) {
  const auto busy = open(a);
  commit(busy, "+");
  cluster.calls = {};
  for (int commits = 0; commits < 100; ++commits) commit(busy, "+");
  EXPECT_EQ(cluster.calls.puts, 100u);
}

}  // namespace
}  // namespace kinfs::fs::test
