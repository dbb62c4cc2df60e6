// The way of a change from the daemon to its replay, without a kernel.
#include <gtest/gtest.h>
#include <sys/sysmacros.h>

#include <sstream>

#include "fs/watch/change_queue.h"
#include "fs/watch/watched_nodes.h"

namespace kinfs::fs::test {
namespace {

using Kind = NameChange::Kind;
using Told = std::vector<NameChange>;

NameChange named(Kind kind, const std::string& name, const char* to = nullptr) {
  return {kind, {{}, name}, name, {}, to != nullptr ? std::optional(RowId{{}, to}) : std::nullopt};
}

TEST(Feed, JoinsTheHalvesOfAMoveInAnyOrder) {
  const auto gone = named(Kind::kRemoved, "a", "b"), come = named(Kind::kMade, "b");
  EXPECT_EQ(join_moves({gone, come}), Told{named(Kind::kMoved, "a", "b")});
  EXPECT_EQ(join_moves({come, gone}), Told{named(Kind::kMoved, "a", "b")});
  EXPECT_EQ(join_moves({gone}), Told{gone});
}

TEST(Feed, TakesOnlyNamesThatAreOneComponent) {
  Told sent{named(Kind::kRemoved, "a", "b")};
  for (const auto* name : {"", "..", "a/b"}) sent.push_back(named(Kind::kRemoved, name));
  EXPECT_EQ(decode_name_changes(encode(sent)), Told{sent.front()});
  EXPECT_TRUE(decode_name_changes("\xff\xff").empty());
}

TEST(Feed, JoinsSavesAndNamesOnlyTheDirectoryWhenFull) {
  ChangeQueue queue(2);
  for (const auto* name : {"a", "a", "b", "c", "d"}) queue.push(named(Kind::kWritten, name));
  Told taken;
  while (!queue.empty()) taken.push_back(queue.pop());
  EXPECT_EQ(taken, (Told{named(Kind::kWritten, "a"), named(Kind::kWritten, "b"), named(Kind::kAttributes, "")}));
  EXPECT_FALSE(queue.has({}, "a"));
}

TEST(Feed, JoinsNoCloseWithAnEarlierWrite) {
  auto open = named(Kind::kWritten, "a");
  open.is_open = true;
  ChangeQueue queue;
  for (const auto& change : decode_name_changes(encode(Told{open, open, named(Kind::kWritten, "a")})))
    queue.push(change);
  EXPECT_EQ(queue.pop(), open);
  ASSERT_FALSE(queue.empty());
  EXPECT_FALSE(queue.pop().is_open);
}

TEST(Feed, FindsTheWatchesOfOneDevice) {
  std::istringstream info("ino:\t9\ninotify wd:2 ino:1f sdev:2a mask:2\ninotify wd:1 ino:7 sdev:80002a mask:2\n");
  WatchedNodes watched;
  add_watched_nodes(info, makedev(0, 42), &watched);
  EXPECT_EQ(watched.nodes, std::unordered_set<std::uint64_t>{0x1f});
}

}  // namespace
}  // namespace kinfs::fs::test
