// File system calls on a fake ring: what each does, and what each costs.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>

#include "fs/format/keys.h"
#include "fs/merge/siblings.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

using Files = Hosts;
using Costs = Hosts;

TEST_F(Files, CloseToOpen) {
  MUST(a.write("f", "hello"));
  EXPECT_EQ(b.read("f"), "hello");
  MUST(b.write("f", "changed"));
  EXPECT_EQ(a.read("f"), "changed");
  // No time passes: each open must still see the close before it.
  for (int i = 0; i < 5; ++i) {
    MUST(a.write("f", "a" + std::to_string(i)));
    EXPECT_EQ(b.read("f"), "a" + std::to_string(i));
    MUST(b.write("f", "b" + std::to_string(i)));
    EXPECT_EQ(a.read("f"), "b" + std::to_string(i));
  }
  EXPECT_EQ(c.ls(), std::vector<std::string>{"f"});
  agree({"f"});
}

TEST_F(Files, ACreatedFileIsSeenHereAtOnceAndElsewhereAfterClose) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  EXPECT_EQ(a.ls(), std::vector<std::string>{"f"});
  EXPECT_EQ(a.stat("f")->size, 3u);
  EXPECT_TRUE(b.ls().empty());
  EXPECT_FALSE(b.exists("f"));
  MUST(a.close(*file));
  everywhere("f", "abc");
}

TEST_F(Files, ManyFilesThatAreWrittenToAtOnceHoldABoundedPart) {
  constexpr std::size_t kFiles = 700, kPiece = 40'000, kPieces = 5;
  std::vector<Mount::Open> files;
  for (std::size_t i = 0; i < kFiles; ++i) {
    const auto file = a.create("f" + std::to_string(i));
    MUST(file);
    files.push_back(*file);
  }
  for (std::size_t piece = 0; piece < kPieces; ++piece) {
    for (std::size_t i = 0; i < kFiles; ++i) {
      MUST(a.write_at(files[i], piece * kPiece, std::string(kPiece, static_cast<char>('a' + (i + piece) % 26))));
      ASSERT_LE(a.fs.written_bytes(), kMaxWrittenBytes);
    }
  }
  EXPECT_GT(cluster.calls.blocks_put, 0u);
  EXPECT_LE(cluster.calls.blocks_put, 2 * kFiles);
  for (std::size_t i = 0; i < kFiles; ++i) MUST(a.close(files[i]));
  EXPECT_EQ(a.fs.written_bytes(), 0u);
  for (const std::size_t i : {std::size_t{0}, kFiles / 2, kFiles - 1}) {
    std::string whole;
    for (std::size_t n = 0; n < kPieces; ++n) whole.append(kPiece, static_cast<char>('a' + (i + n) % 26));
    EXPECT_EQ(b.read("f" + std::to_string(i)), whole);
  }
}

/// A ring that refuses at once, as where all disks are full: who goes on with the next file all the same would fill the
/// memory.
TEST_F(Files, WhatWasClosedAndCannotBePutIsBounded) {
  constexpr std::size_t kPiece = 15 * kBlockBytes, kMany = 200;  // fewer than would make write() fail
  MUST(a.write("before", "1"));
  const auto open = a.open("before", OpenFlags{true, true, false, false});
  MUST(open);
  cluster.fail_block_puts(Errc::kNoSpace, 1'000'000);
  std::size_t taken = 0;
  for (Result<Unit> last = Unit{}; taken < kMany; ++taken) {
    const auto file = a.create("f" + std::to_string(taken));
    if (!file) {
      EXPECT_EQ(file.error().code, Errc::kNoSpace);
      break;
    }
    std::string bytes(kPiece, 'a');
    for (std::size_t i = 0; i < kPiece; i += kBlockBytes) bytes[i] = static_cast<char>('a' + i / kBlockBytes);
    MUST(a.write_at(*file, 0, std::move(bytes)));
    REFUSED(a.close(*file), Errc::kNoSpace);
    a.fs.tick();
  }
  EXPECT_LT(taken, kMany);
  EXPECT_GT(taken * kPiece, kMaxBacklogBytes - 2 * kPiece);
  REFUSED(a.write_at(*open, 0, "2"), Errc::kNoSpace);
  REFUSED(a.open("before", OpenFlags{false, true, true, false}), Errc::kNoSpace);
  MUST(a.rm("f0"));  // that makes room
  cluster.fail_block_puts(Errc::kNoSpace, 0);
  for (int i = 0; i < 6; ++i) later();
  MUST(a.write_at(*open, 0, "2"));
  MUST(a.close(*open));
  EXPECT_EQ(b.ls().size(), taken);
  EXPECT_EQ(b.stat("f1")->size, kPiece);
}

// What lies open on this host: times, size and content are of one version.
TEST_F(Files, WhoComparesTimesSeesWhatAnotherHostHasWritten) {
  MUST(a.write("f", "old"));
  const auto open = a.open("f", OpenFlags{true, false, false, false});
  MUST(open);
  const auto before = a.stat("f");
  MUST(before);
  later(5000);
  EXPECT_EQ(a.read_at(*open), "old");
  MUST(b.write("f", "longer"));
  later();
  EXPECT_EQ(a.stat("f")->mtime_ns, before->mtime_ns) << "while it is read";
  EXPECT_EQ(a.stat("f")->size, 3u);
  EXPECT_EQ(a.read_at(*open), "old");
  later(3000);
  const auto after = a.stat("f");
  MUST(after);
  EXPECT_EQ(after->mtime_ns, b.stat("f")->mtime_ns);
  EXPECT_EQ(after->size, 6u);
  EXPECT_EQ(a.read_at(*open), "longer");
  MUST(a.close(*open));
}

/// Who has read it goes on top of that.
TEST_F(Files, WhoMayWriteKeepsWhatWasRead) {
  MUST(a.write("f", "old"));
  const auto open = a.open("f", OpenFlags{true, true, false, false});
  MUST(open);
  MUST(b.write("f", "longer"));
  later(5000);
  EXPECT_EQ(a.stat("f")->size, 3u);
  EXPECT_EQ(cluster.wait(a.fs.getattr(open->node))->size, 3u);
  MUST(a.write_at(*open, 0, "new"));
  MUST(a.close(*open));
  later();
  EXPECT_EQ(b.ls().size(), 2u) << "both are there";
}

TEST_F(Files, WhatAFullRingRefusedCanBeRemoved) {
  MUST(a.mkdir("d"));
  MUST(a.write("d/there", "1"));
  cluster.fail_puts(Errc::kNoSpace, 4);
  const auto made = a.create("d/new");
  MUST(made);
  MUST(a.write_at(*made, 0, "2"));
  REFUSED(a.close(*made), Errc::kNoSpace);
  REFUSED(a.write("d/there", "2"), Errc::kNoSpace);
  // What makes room is taken all the same, and nothing else is asked for.
  cluster.fail_puts(Errc::kNoSpace, 0);
  const auto puts = cluster.calls.puts;
  MUST(a.rm("d/new"));
  EXPECT_EQ(cluster.calls.puts, puts);
  MUST(a.rm("d/there"));
  EXPECT_EQ(cluster.calls.puts, puts + 1);
  MUST(a.rmdir("d"));
  agree({});
}

TEST_F(Files, WhoOnlyReadsHearsNothingOfWhatAnotherWrites) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  const auto reader = a.open("f", OpenFlags{true, false, false, false});
  MUST(reader);
  cluster.fail_puts(Errc::kNoSpace, 1);
  const auto before = cluster.calls.puts;
  MUST(a.close(*reader));
  EXPECT_EQ(cluster.calls.puts, before);
  REFUSED(a.flush(*file), Errc::kNoSpace);
  MUST(a.close(*file));
  everywhere("f", "abc");
}

/// Another program opens the file, which has changed elsewhere, while a write waits for the block that it is in.
TEST_F(Files, AnOpenTakesNothingFromAWriteThatIsUnderWay) {
  const std::string old(3 * kBlockBytes, 'x');
  MUST(a.write("f", old));
  const auto file = b.open("f", OpenFlags{true, true, false, false});
  MUST(file);
  MUST(a.write("f", "replaced"));
  std::optional<Result<Opened>> opened;
  std::optional<Result<std::size_t>> written;
  const OpenFlags to_read{true, false, false, false};
  spawn(b.fs.open(file->node, to_read, b.caller), [&](auto&& r) { opened = std::move(r); });
  spawn(b.fs.write(file->handle, 5, "mine", false), [&](auto&& r) { written = std::move(r); });
  cluster.run();
  ASSERT_TRUE(opened && *opened && written && *written);
  b.fs.release((*opened)->handle);
  MUST(b.close(*file));
  later();
  std::set<std::string> contents;
  for (const auto& name : c.ls()) contents.insert(c.read(name));
  EXPECT_EQ(contents, (std::set<std::string>{"replaced", std::string(5, 'x') + "mine" + old.substr(9)}));
}

TEST_F(Files, TheTimeOfAChangeIsThatOfTheLastWrite) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  const auto told = cluster.wait(a.fs.getattr(file->node));
  MUST(told);
  cluster.advance_ms(500);
  MUST(a.close(*file));
  later(2000);
  EXPECT_EQ(a.stat("f")->ctime_ns, told->ctime_ns);
  EXPECT_EQ(b.stat("f")->ctime_ns, told->ctime_ns);
}

TEST_F(Files, WhatIsNeverClosedIsPublishedInTime) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  later(4500);
  EXPECT_EQ(b.read("f"), "abc");
  MUST(a.write_at(*file, 3, "def"));
  later(4500);
  EXPECT_EQ(b.read("f"), "abcdef");
  MUST(a.close(*file));
}

TEST_F(Files, Attributes) {
  MUST(a.write("f", "x"));
  const auto node = *a.node_of("f");
  Change change;
  change.mode = 04750;
  change.uid = 7;
  change.gid = 8;
  change.mtime_ns = 1'234'567'890'123'456'789;
  change.atime_ns = 1'000'000'007;
  MUST(cluster.wait(a.fs.setattr(node, change, 0, a.caller)));
  later();
  const auto attr = b.stat("f");
  MUST(attr);
  EXPECT_EQ(attr->mode, 04750u);
  EXPECT_EQ(attr->uid, 7u);
  EXPECT_EQ(attr->gid, 8u);
  EXPECT_EQ(attr->mtime_ns, 1'234'567'890'123'456'789);
  EXPECT_EQ(attr->atime_ns, 1'000'000'007);
  EXPECT_EQ(attr->node, *b.node_of("f"));
  EXPECT_EQ(b.read("f"), "x");
}

TEST_F(Files, Truncate) {
  MUST(a.write("f", "0123456789"));
  Change change;
  change.size = 4;
  MUST(cluster.wait(a.fs.setattr(*a.node_of("f"), change, 0, a.caller)));
  everywhere("f", "0123");
  change.size = 6;
  MUST(cluster.wait(b.fs.setattr(*b.node_of("f"), change, 0, b.caller)));
  everywhere("f", std::string("0123\0\0", 6));
  REFUSED(cluster.wait(a.fs.setattr(kRootNode, change, 0, a.caller)), Errc::kIsDirectory);
}

TEST_F(Files, LargeFilesAndAppends) {
  std::string data(1'000'000, 'x');
  for (std::size_t i = 0; i < data.size(); ++i) data[i] = static_cast<char>(i * 7 + i / 1000);
  MUST(a.write("big", data));
  EXPECT_EQ(b.read("big"), data);
  const auto file = b.open("big", OpenFlags{false, true, false, false});
  MUST(file);
  MUST(b.write_at(*file, 5, "end", true));  // the offset is a stale idea of the end
  MUST(b.close(*file));
  EXPECT_EQ(b.fs.take_stale(), std::vector<std::uint64_t>{file->node});
  everywhere("big", data + "end");
}

TEST_F(Files, Directories) {
  MUST(a.mkdir("d"));
  MUST(a.mkdir("d/e"));
  MUST(a.write("d/e/f", "deep"));
  later();
  REFUSED(b.mkdir("d"), Errc::kExists);
  REFUSED(b.rmdir("d"), Errc::kNotEmpty);
  REFUSED(b.rm("d"), Errc::kIsDirectory);
  REFUSED(b.rmdir("d/e/f"), Errc::kNotDirectory);
  REFUSED(b.rmdir("none"), Errc::kNotFound);
  REFUSED(b.rm("none"), Errc::kNotFound);
  REFUSED(b.lookup("d/e/f/g"), Errc::kNotDirectory);
  EXPECT_EQ(b.stat("d")->type, FileType::kDirectory);
  EXPECT_EQ(b.stat("d")->links, 3U);
  MUST(b.remove_all("d"));
  agree({});
  MUST(c.mkdir("d"));
  EXPECT_TRUE(c.ls("d").empty());
  EXPECT_FALSE(c.exists("d/e"));
}

TEST_F(Files, AnUnpublishedFileKeepsItsDirectory) {
  MUST(a.mkdir("d"));
  const auto file = a.create("d/f");
  MUST(file);
  REFUSED(a.rmdir("d"), Errc::kNotEmpty);
  MUST(a.rm("d/f"));
  MUST(a.rmdir("d"));
  MUST(a.close(*file));
  agree({});
}

TEST_F(Files, OtherTypes) {
  MUST(cluster.wait(a.fs.symlink(kRootNode, "link", "over/there", a.caller)));
  MUST(cluster.wait(a.fs.mknod(kRootNode, "fifo", FileType::kFifo, 0600, a.caller)));
  later();
  EXPECT_EQ(cluster.wait(b.fs.readlink(*b.node_of("link"))).value(), "over/there");
  EXPECT_EQ(b.stat("link")->size, 10u);
  EXPECT_EQ(b.stat("fifo")->type, FileType::kFifo);
  REFUSED(cluster.wait(b.fs.readlink(*b.node_of("fifo"))), Errc::kInvalid);
}

TEST_F(Files, GroupOfTheDirectory) {
  MUST(a.mkdir("d"));
  Change change;
  change.mode = 02775;
  change.gid = 55;
  MUST(cluster.wait(a.fs.setattr(*a.node_of("d"), change, 0, a.caller)));
  MUST(a.write("d/f", ""));
  MUST(a.mkdir("d/e"));
  EXPECT_EQ(a.stat("d/f")->gid, 55u);
  EXPECT_EQ(a.stat("d/e")->gid, 55u);
  EXPECT_EQ(a.stat("d/e")->mode, 02755u);
}

TEST_F(Files, Renames) {
  MUST(a.write("x", "1"));
  MUST(a.mkdir("d"));
  const auto node = *a.node_of("x");
  MUST(a.mv("x", "y"));
  EXPECT_EQ(*a.node_of("y"), node);
  EXPECT_FALSE(a.exists("x"));
  MUST(a.mv("y", "d/z"));
  everywhere("d/z", "1");
  agree({"d"});
  MUST(b.write("w", "2"));
  MUST(b.mv("w", "d/z"));
  everywhere("d/z", "2");
  agree({"z"}, "d");
  REFUSED(a.mv("none", "n"), Errc::kNotFound);
  REFUSED(a.mv("d", "d/e/f"), Errc::kNotFound);
  MUST(a.mkdir("d/e"));
  REFUSED(a.mv("d", "d/e/f"), Errc::kInvalid);
  REFUSED(a.mv("d", "d/z"), Errc::kInvalid);
  MUST(a.write("file", "3"));
  REFUSED(a.mv("d", "file"), Errc::kNotDirectory);
  REFUSED(a.mv("file", "d"), Errc::kIsDirectory);
  MUST(a.mkdir("full"));
  MUST(a.write("full/f", "4"));
  REFUSED(a.mv("d/e", "full"), Errc::kNotEmpty);
  REFUSED(a.mv("file", "d/z", RenameFlags{true, false}), Errc::kExists);
  MUST(a.mv("full", "d/e"));
  everywhere("d/e/f", "4");
  agree({"d", "file"});
}

TEST_F(Files, MovedDirectoriesKeepWhatIsBelow) {
  MUST(a.mkdir("p"));
  MUST(a.mkdir("p/q"));
  MUST(a.write("p/q/f", "1"));
  MUST(a.mkdir("r"));
  MUST(a.mv("p/q", "r/s"));
  everywhere("r/s/f", "1");
  MUST(b.mkdir("p/q"));
  EXPECT_TRUE(b.ls("p/q").empty()) << "a new directory, not the one that was moved away";
}

TEST_F(Files, OpenFilesAreFollowed) {
  const auto file = a.create("tmp");
  MUST(file);
  MUST(a.write_at(*file, 0, "one"));
  MUST(a.write("f", "old"));
  const auto old = a.open("f", OpenFlags{true, true, false, false});
  MUST(old);
  MUST(a.mv("tmp", "f"));
  everywhere("f", "one");
  MUST(a.write_at(*file, 3, " two"));
  EXPECT_EQ(a.read_at(*old), "old");
  MUST(a.write_at(*old, 0, "gone"));
  EXPECT_EQ(cluster.wait(a.fs.getattr(old->node))->links, 0u);
  MUST(a.close(*old));
  MUST(a.close(*file));
  everywhere("f", "one two");
  agree({"f"});
}

TEST_F(Files, UnlinkedFilesLiveUntilTheyAreClosed) {
  MUST(a.write("f", "data"));
  const auto file = a.open("f", OpenFlags{true, true, false, false});
  MUST(file);
  MUST(a.write_at(*file, 4, "+more"));
  MUST(a.rm("f"));
  EXPECT_EQ(a.read_at(*file), "data+more");
  MUST(a.write("f", "another"));
  EXPECT_NE(*a.node_of("f"), file->node);
  MUST(a.close(*file));
  everywhere("f", "another");
}

TEST_F(Files, ExclusiveCreate) {
  MUST(a.create("lock", true));
  const auto mine = a.create("lock", true);
  REFUSED(mine, Errc::kExists);
  MUST(a.write("done", ""));
  cluster.advance_ms(200);
  REFUSED(b.create("done", true), Errc::kExists);
}

TEST_F(Files, CreateOpensWhatIsThereByNowForItsOwnerAlone) {
  MUST(a.write("f", "private"));
  b.caller.uid = a.caller.uid + 1;
  REFUSED(b.create("f"), Errc::kNotFound);  // the kernel looks again, and checks the mode
  for (const auto uid : {a.caller.uid, 0u}) {
    b.caller.uid = uid;
    const auto file = b.create("f");
    MUST(file);
    EXPECT_EQ(b.read_at(*file), "private");
    MUST(b.close(*file));
  }
}

TEST_F(Files, NamesAtTheLimits) {
  const std::string longest(255, '\xff');
  MUST(a.write(longest, "x"));
  everywhere(longest, "x");
  REFUSED(a.create(std::string(256, 'x')), Errc::kNameTooLong);
  REFUSED(a.mkdir(std::string(256, 'x')), Errc::kNameTooLong);
  REFUSED(a.lookup(std::string(256, 'x')), Errc::kNameTooLong);
  MUST(a.write("report.+host1-abcd.txt", "only looks like a sibling"));
  everywhere("report.+host1-abcd.txt", "only looks like a sibling");
}

TEST_F(Files, ForgottenNodesAreGone) {
  MUST(a.write("f", "1"));
  a.fs.forget(*a.node_of("f"), 1000);
  const auto node = *a.node_of("f");
  a.fs.forget(node, 1);
  REFUSED(cluster.wait(a.fs.getattr(node)), Errc::kNotFound);
  EXPECT_EQ(a.read("f"), "1");
}

TEST_F(Files, NothingIsAbsentThatCannotBeAskedFor) {
  MUST(a.write("f", "1"));
  later();
  cluster.fail_reads(Errc::kUnavailable, 3);
  REFUSED(b.lookup("f"), Errc::kUnavailable);
  REFUSED(b.create("g"), Errc::kUnavailable);
  const auto handle = b.fs.opendir(kRootNode);
  MUST(handle);
  const auto page = cluster.wait(b.fs.readdir(*handle, 2, 4096, false));
  REFUSED(page, Errc::kUnavailable);
  EXPECT_EQ(b.read("f"), "1");
}

TEST_F(Files, AbsenceIsNotKept) {
  (void)b.ls();
  const auto found = b.lookup("f");
  MUST(found);
  EXPECT_EQ(found->attr.node, 0u);
  EXPECT_EQ(found->valid_ms, 0u);
  cluster.advance_ms(2);
  MUST(a.write("f", "made elsewhere"));
  EXPECT_EQ(b.read("f"), "made elsewhere");
  // Neither does a look at the name make an open of a while later, or of another process, any older.
  EXPECT_TRUE(b.exists("f"));
  later();
  EXPECT_TRUE(b.exists("f"));
  MUST(a.write("f", "written since"));
  cluster.advance_ms(2);
  EXPECT_EQ(b.read("f"), "written since");
  later();
  EXPECT_TRUE(b.exists("f"));
  MUST(a.write("f", "and again"));
  b.caller.thread = 99;
  EXPECT_EQ(b.read("f"), "and again");
  b.caller.thread = 10;
  MUST(a.write("f.tmp", "replaced elsewhere"));
  MUST(a.mv("f.tmp", "f"));
  EXPECT_EQ(b.read("f"), "replaced elsewhere");
}

TEST_F(Files, RefusedPutsKeepTheData) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  cluster.fail_puts(Errc::kNoSpace, 1);
  REFUSED(a.flush(*file), Errc::kNoSpace);
  EXPECT_EQ(a.read_at(*file), "abc");
  MUST(a.close(*file));
  everywhere("f", "abc");
}

TEST_F(Files, LostAnswersMakeNoSiblings) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  cluster.lose_put_answers(1);
  REFUSED(a.flush(*file), Errc::kTimeout);
  MUST(a.write_at(*file, 3, "def"));
  MUST(a.close(*file));
  everywhere("f", "abcdef");
  agree({"f"});
}

TEST_F(Files, DeferredErrorsAreToldOnce) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  cluster.fail_puts(Errc::kNoSpace, 2);
  later(4500);
  REFUSED(a.flush(*file), Errc::kNoSpace);
  MUST(a.flush(*file));
  MUST(a.close(*file));
  everywhere("f", "abc");
}

TEST_F(Files, ReleasedFilesGoOnTrying) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  cluster.fail_puts(Errc::kUnavailable, 2);
  EXPECT_FALSE(a.close(*file));
  EXPECT_EQ(a.fs.unpublished(), std::vector<std::string>{"f"});
  later(6000);
  EXPECT_TRUE(a.fs.unpublished().empty());
  everywhere("f", "abc");
}

TEST_F(Files, PublishAll) {
  for (int i = 0; i < 10; ++i) MUST(a.create("f" + std::to_string(i)));
  EXPECT_EQ(a.fs.unpublished().size(), 10u);
  MUST(cluster.wait(a.fs.publish_all()));
  EXPECT_EQ(b.ls().size(), 10u);
}

TEST_F(Files, TwoCallsAtOnce) {
  MUST(a.write("x", "1"));
  const auto file = a.open("x", OpenFlags{true, true, false, false});
  MUST(file);
  MUST(a.write_at(*file, 0, "2"));
  int done = 0;
  spawn(a.fs.flush(file->handle), [&](Result<Unit>&& r) { done += r ? 1 : 0; });
  spawn(a.fs.rename(kRootNode, "x", kRootNode, "y", RenameFlags{}, a.caller),
        [&](Result<Unit>&& r) { done += r ? 1 : 0; });
  spawn(a.fs.fsync(file->handle), [&](Result<Unit>&& r) { done += r ? 1 : 0; });
  cluster.run();
  EXPECT_EQ(done, 3);
  MUST(a.close(*file));
  everywhere("y", "2");
  agree({"y"});
}

// --- what it costs ---

TEST_F(Costs, CreateWriteChmodUtimensClose) {
  MUST(a.write("first", "the first write of each second asks for the room"));
  MUST(a.mkdir("d"));
  (void)a.stat("d");
  cluster.calls = {};
  const auto file = a.create("d/f", true);
  MUST(file);
  MUST(a.write_at(*file, 0, std::string(1024, 'x')));
  Change change;
  change.mode = 0600;
  MUST(cluster.wait(a.fs.setattr(file->node, change, file->handle, a.caller)));
  MUST(cluster.wait(a.fs.setattr(file->node, {.mtime_ns = 5}, 0, a.caller)));
  MUST(a.close(*file));
  EXPECT_EQ(cluster.calls.puts, 2u) << "the name, since another host must not make it too, and the content";
  EXPECT_EQ(cluster.calls.put_rows, 2u);
  EXPECT_EQ(cluster.calls.round_trips(), 2u);
  EXPECT_EQ(a.stat("d")->mode, 0755u);
  EXPECT_EQ(cluster.calls.round_trips(), 2u) << "the directory's times after an own change are known";
  MUST(a.stat("d/f"));
  EXPECT_EQ(cluster.calls.round_trips(), 2u);
}

TEST_F(Costs, FillingANewDirectoryIsOneTripAFile) {
  for (int round = 0; round < 2; ++round) {
    MUST(a.mkdir("d"));
    MUST(a.write("d/first", "1"));
    cluster.calls = {};
    for (int i = 0; i < 10; ++i) {
      const auto file = a.create("d/f" + std::to_string(i), true);
      MUST(file);
      MUST(a.write_at(*file, 0, "text"));
      MUST(a.close(*file));
    }
    EXPECT_EQ(cluster.calls.round_trips(), 10u) << "round " << round;
    for (const auto& name : a.ls("d")) MUST(a.rm("d/" + name));
    MUST(a.rmdir("d"));
  }
}

TEST_F(Costs, ACreateInADirectoryOfOthersIsOneLookMore) {
  MUST(a.mkdir("d"));
  later();
  for (const auto* folder : {"", "d"}) (void)b.stat(folder);  // the kernel checks the rights along the path
  cluster.calls = {};
  EXPECT_FALSE(b.exists("d/f"));
  MUST(b.create("d/f"));
  EXPECT_EQ(cluster.calls.round_trips(), 1u);
  EXPECT_FALSE(b.exists("d/g"));
  MUST(b.create("d/g", true));
  EXPECT_EQ(cluster.calls.round_trips(), 3u) << "the name is put at once";
}

// The kernel does not look above a working directory, but from level 4 on a rule for own files may lie there.
TEST_F(Costs, AFolderAboveThatNobodyHasLookedAtIsOneLookForAllCreates) {
  MUST(a.mkdir("d"));
  later();
  (void)b.stat("d");
  cluster.calls = {};
  for (const auto* path : {"d/f", "d/g", "d/h"}) {
    EXPECT_FALSE(b.exists(path));
    MUST(b.create(path, true));
  }
  EXPECT_EQ(cluster.calls.round_trips(), 3U * 2 + 1);
}

// As git does for each object. Another host may make the name right after that.
TEST_F(Costs, AskingTwiceInARowForAnAbsentNameIsOneTrip) {
  MUST(a.mkdir("d"));
  later();
  (void)b.stat("d");
  cluster.calls = {};
  EXPECT_FALSE(b.exists("d/f"));
  EXPECT_FALSE(b.exists("d/f"));
  EXPECT_EQ(cluster.calls.round_trips(), 1u);
  MUST(a.write("d/f", "text"));
  later();
  EXPECT_TRUE(b.exists("d/f"));
}

TEST_F(Costs, Renames) {
  MUST(a.write("x", "1"));
  MUST(a.write("y", "2"));
  MUST(a.mkdir("d"));
  (void)a.exists("z");
  cluster.calls = {};
  MUST(a.mv("x", "z"));
  EXPECT_EQ(cluster.calls.puts, 1u);
  EXPECT_EQ(cluster.calls.put_rows, 2u);
  EXPECT_EQ(cluster.calls.round_trips(), 1u);
  MUST(a.mv("y", "z"));
  EXPECT_EQ(cluster.calls.puts, 2u);
  EXPECT_EQ(cluster.calls.round_trips(), 2u);
  MUST(a.mv("z", "d/z"));
  EXPECT_EQ(cluster.calls.puts, 4u);
  EXPECT_EQ(cluster.calls.round_trips(), 4u);
}

TEST_F(Costs, ListingThenReading) {
  MUST(a.mkdir("d"));
  for (int i = 0; i < 50; ++i) MUST(a.write("d/f" + std::to_string(i), "small"));
  MUST(a.mkdir("d/e"));
  later();
  (void)b.lookup("d");
  cluster.calls = {};
  (void)b.stat("d");
  const auto names = b.listing("d", 1 << 20, true);
  EXPECT_EQ(names.size(), 51u);
  EXPECT_EQ(cluster.calls.scans, 1u);
  EXPECT_EQ(cluster.calls.gets, 1u) << "the subdirectory's own row";
  for (const auto& name : names) MUST(b.stat("d/" + name.name));
  EXPECT_EQ(cluster.calls.round_trips(), 3U) << "the subdirectory's names, for st_nlink";
  for (const auto& name : names) {
    if (name.type == FileType::kRegular) {
      EXPECT_EQ(b.read("d/" + name.name), "small");
    }
  }
  EXPECT_EQ(cluster.calls.round_trips(), 53U) << "open(2) asks once, as long as nobody tells of changes";
  EXPECT_EQ(cluster.calls.puts, 0u);
}

TEST_F(Costs, NamesOfOneDirectoryThatAreLookedUpInARowAreFetchedByThePage) {
  MUST(a.mkdir("d"));
  for (int i = 0; i < 50; ++i) MUST(a.write("d/f" + std::to_string(i), "small"));
  later();
  (void)b.lookup("d");
  cluster.calls = {};
  for (int i = 0; i < 50; ++i) MUST(b.stat("d/f" + std::to_string(i)));
  EXPECT_EQ(cluster.calls.scans, 1u);
  EXPECT_EQ(cluster.calls.gets, 3u);
}

TEST_F(Costs, NamesThatAreNotThereAreAskedForOneByOne) {
  MUST(a.mkdir("d"));
  for (int i = 0; i < 50; ++i) MUST(a.write("d/f" + std::to_string(i), "small"));
  later();
  (void)b.lookup("d");
  cluster.calls = {};
  for (int i = 0; i < 50; ++i) EXPECT_FALSE(b.exists("d/g" + std::to_string(i)));
  EXPECT_EQ(cluster.calls.scans, 1u) << "what is there is known after it, and that is no answer for a new name";
  EXPECT_EQ(cluster.calls.gets, 50u);
  MUST(a.write("d/g7", "new"));
  EXPECT_TRUE(b.exists("d/g7"));
}

TEST_F(Costs, OpenAfterALookupIsOneTripForBoth) {
  MUST(a.write("f", "1"));
  later();
  cluster.calls = {};
  EXPECT_EQ(b.read("f"), "1");
  EXPECT_EQ(cluster.calls.round_trips(), 1u);
  EXPECT_EQ(b.read("f"), "1");
  EXPECT_EQ(cluster.calls.round_trips(), 2u);
}

TEST_F(Costs, FlushOfWhatIsPublishedIsFree) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "1"));
  MUST(a.flush(*file));
  cluster.calls = {};
  MUST(a.flush(*file));
  MUST(a.close(*file));
  EXPECT_EQ(cluster.calls.round_trips(), 0u);
}

TEST_F(Costs, FsyncIsOneSyncedPut) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "1"));
  cluster.calls = {};
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  EXPECT_EQ(cluster.calls.sync_puts, 1u);
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  EXPECT_EQ(cluster.calls.puts, 1u);
  MUST(a.close(*file));
  MUST(a.write("g", "2"));
  const auto again = a.open("g", OpenFlags{true, true, false, false});
  MUST(again);
  cluster.calls = {};
  MUST(cluster.wait(a.fs.fsync(again->handle)));
  EXPECT_EQ(cluster.calls.sync_puts, 1u) << "what was published without it is synced";
  MUST(a.close(*again));
  everywhere("g", "2");
  agree({"f", "g"});
}

TEST_F(Costs, NothingLastsLongerThanASecond) {
  MUST(a.write("f", "1"));
  (void)b.stat("f");
  cluster.calls = {};
  cluster.advance_ms(900);
  MUST(b.stat("f"));
  EXPECT_EQ(cluster.calls.round_trips(), 0u);
  cluster.advance_ms(100);
  MUST(b.stat("f"));
  EXPECT_GE(cluster.calls.round_trips(), 1u);
  const auto found = b.lookup("f");
  MUST(found);
  EXPECT_LE(found->valid_ms, 900u);
  cluster.advance_ms(600);
  EXPECT_LE(b.lookup("f")->valid_ms, 350u);
}

TEST_F(Costs, PagesAreKeptWhereTheVersionIsTheSame) {
  MUST(a.write("f", "1"));
  const OpenFlags reading{true, false, false, false};
  const auto node = *a.node_of("f");
  const auto first = cluster.wait(a.fs.open(node, reading, a.caller));
  MUST(first);
  EXPECT_TRUE(first->keep_cache) << "written here";
  a.fs.release(first->handle);
  MUST(b.write("f", "2"));
  later();
  const auto second = cluster.wait(a.fs.open(node, reading, a.caller));
  MUST(second);
  EXPECT_FALSE(second->keep_cache);
  const auto at_once = cluster.wait(a.fs.open(node, reading, a.caller));
  MUST(at_once);
  EXPECT_FALSE(at_once->keep_cache) << "the kernel may not have dropped the pages yet";
  MUST(cluster.wait(a.fs.read(second->handle, 0, 1)));
  const auto third = cluster.wait(a.fs.open(node, reading, a.caller));
  MUST(third);
  EXPECT_TRUE(third->keep_cache);
}

TEST_F(Costs, AnFsyncOfADirectoryIsCheapAgainAfterTooManyToRemember) {
  constexpr int kDirectories = 20'001, kFiles = 50;
  MUST(a.mkdir("d"));
  for (int i = 0; i < kFiles; ++i) MUST(a.write("d/f" + std::to_string(i), "1"));
  for (int i = 0; i < kDirectories; ++i) MUST(a.mkdir(std::to_string(i)));
  const auto node = *a.node_of("d");
  MUST(a.write("d/f0", "2"));
  cluster.calls = {};
  MUST(cluster.wait(a.fs.fsync_directory(node)));
  EXPECT_GE(cluster.calls.put_rows, static_cast<std::uint64_t>(kFiles)) << "any of them may be unsynced";
  MUST(a.write("d/f1", "2"));
  cluster.calls = {};
  MUST(cluster.wait(a.fs.fsync_directory(node)));
  EXPECT_LE(cluster.calls.put_rows, 2u);
  EXPECT_GE(cluster.calls.put_rows, 1u);
}

}  // namespace
}  // namespace kinfs::fs::test
