// Tests the table of calls: how a call ends, and when its question goes out again.
#include "cluster/core/node_parts.h"
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

/// The tests play a part of node 1.
class CallsTest : public CoreTest {
 protected:
  using Log = std::vector<std::string>;

  void SetUp() override {
    config.compare_interval_ms = config.scrub_interval_ms = config.reclaim_after_ms = 0;
    config.roaming = {NodeId{3}};
    start();
  }
  Calls& calls() { return parts_of(*node).net.calls; }
  void ask(std::uint64_t peer, CallTerms terms) {
    calls().ask(open, NodeId{peer}, SyncStore{"short"}, std::move(terms), [this](const Response<SyncStoreReply>& got) {
      const auto what = got ? got->run : got.is_silent ? "silence" : got.error->text;
      ends.push_back(std::to_string(static_cast<std::uint64_t>(got.from)) + (got.is_late ? " late " : " ") + what);
    });
    run();
  }
  void reply(std::uint64_t peer, std::uint64_t id) { receive(NodeId{peer}, id, SyncStoreReply{"reply"}); }
  void refuse(std::uint64_t peer, std::uint64_t id, Errc code = Errc::kBusy) {
    receive(NodeId{peer}, id, Refusal{{code, "refusal"}});
  }
  void pass_ms(int ms) {
    for (; ms > 0; ms -= 10) {
      hear_peers();
      tick();
    }
  }
  /// The questions since the last call.
  Log questions() {
    Log out;
    while (const auto message = next<SyncStore>(0))
      out.push_back(std::to_string(message->id) + " " + std::get<SyncStore>(message->body).run);
    return out;
  }
  static std::optional<Body> whole() { return SyncStore{"whole"}; }

  OpenCalls open;
  Log ends;
};

TEST_F(CallsTest, OneIdGoesToSeveralPeersAndEachCallEndsOnce) {
  ask(2, {.id = 7});
  ask(3, {.id = 7});
  reply(3, 7);
  reply(3, 7);
  refuse(3, 7);
  EXPECT_EQ(open.peers(), std::vector{NodeId{2}});
  refuse(2, 7);
  reply(2, 7);
  pass_ms(3000);
  EXPECT_EQ(ends, (Log{"3 reply", "2 refusal"}));
  EXPECT_TRUE(open.empty());
}

TEST_F(CallsTest, AnAnswerOfAnotherPeerOrKindDoesNotCount) {
  ask(2, {.id = 7});
  reply(3, 7);
  reply(2, 8);
  receive(NodeId{2}, 7, WriteRowsReply{});
  EXPECT_EQ(ends, Log{});
  EXPECT_EQ(open.size(), 1u);
}

TEST_F(CallsTest, ASilentPeerIsAskedOnceUntilTheDeadline) {
  ask(2, {.id = 7, .wait_ms = 500});
  pass_ms(490);
  EXPECT_EQ(ends, Log{});
  pass_ms(10);
  reply(2, 7);
  EXPECT_EQ(ends, Log{"2 silence"});
  EXPECT_EQ(questions(), Log{"7 short"});
}

TEST_F(CallsTest, SuspicionEndsACallUnlessItsTermsSayOtherwise) {
  ask(2, {.id = 7, .wait_ms = 60'000});
  ask(2, {.id = 8, .wait_ms = 60'000, .outlasts_suspicion = true});
  for (int i = 0; i < 500; ++i) tick();
  EXPECT_EQ(ends, Log{"2 silence"});
  reply(2, 8);
  EXPECT_EQ(ends, (Log{"2 silence", "2 reply"}));
}

TEST_F(CallsTest, ALateReplyCountsOnRequestAndALateRefusalNever) {
  ask(2, {.id = 7, .wait_ms = 100, .hears_late = true});
  pass_ms(500);
  refuse(2, 7);
  reply(2, 7);
  EXPECT_EQ(ends, (Log{"2 silence", "2 late reply"}));
  EXPECT_TRUE(open.empty());
}

TEST_F(CallsTest, CallsMoveAndEndWithTheirOperation) {
  ask(2, {.id = 7, .hears_late = true});
  ask(3, {.id = 7});
  {
    const auto moved = std::exchange(open, {});
    reply(2, 7);
    EXPECT_EQ(moved.peers(), std::vector{NodeId{3}});
  }
  reply(2, 7);
  pass_ms(3000);
  EXPECT_EQ(ends, Log{"2 reply"});
}

TEST_F(CallsTest, AReceiverMayCancelCallsThatAreDueInTheSameTick) {
  calls().ask(open, NodeId{2}, SyncStore{}, {.id = 7, .wait_ms = 100}, [this](const Outcome&) { open.cancel(); });
  ask(2, {.id = 8, .wait_ms = 100});
  pass_ms(200);
  EXPECT_EQ(ends, Log{});
  EXPECT_TRUE(open.empty());
}

TEST_F(CallsTest, AQuestionIsRepeatedWithBackoffUntilItsReply) {
  ask(2, {.id = 7, .wait_ms = 5000, .again_ms = 100, .backoff = 2});
  refuse(2, 7);
  pass_ms(690);
  EXPECT_EQ(questions().size(), 3u);
  pass_ms(10);
  EXPECT_EQ(questions().size(), 1u);
  reply(2, 7);
  pass_ms(3000);
  EXPECT_EQ(questions(), Log{});
  EXPECT_EQ(ends, Log{"2 reply"});
}

TEST_F(CallsTest, AQuestionGoesWholeOnceAndWithANewDeadline) {
  ask(2, {.id = 7, .wait_ms = 500, .whole = whole});
  pass_ms(400);
  refuse(2, 7, Errc::kNotFound);
  refuse(2, 7, Errc::kNotFound);
  pass_ms(400);
  reply(2, 7);
  EXPECT_EQ(questions(), (Log{"7 short", "7 whole"}));
  EXPECT_EQ(ends, Log{"2 reply"});
}

TEST_F(CallsTest, ARefusalStandsIfTheWholeQuestionCannotHelp) {
  ask(2, {.id = 7, .whole = whole});
  ask(2, {.id = 8, .whole = [] { return std::nullopt; }});
  refuse(2, 7, Errc::kNoSpace);
  refuse(2, 8, Errc::kNotFound);
  EXPECT_EQ(questions(), (Log{"7 short", "8 short"}));
  EXPECT_EQ(ends, (Log{"2 refusal", "2 refusal"}));
}

TEST_F(CallsTest, AFarPeerGetsOneWholeBlockAtATimeAndRowsDoNotWait) {
  const auto block = [] { return WriteBlock{{}, share("whole")}; };
  for (const auto id : {7u, 8u}) ask(3, {.id = id, .whole = block});
  for (const auto id : {7u, 8u}) refuse(3, id, Errc::kNotFound);
  EXPECT_EQ(next<WriteBlock>(0).value().id, 7u);
  EXPECT_FALSE(next<WriteBlock>(10));
  reply(3, 7);
  EXPECT_EQ(next<WriteBlock>(0).value().id, 8u);
  ask(3, {.id = 9, .whole = whole});
  refuse(3, 9, Errc::kNotFound);
  EXPECT_EQ(questions(), (Log{"9 short", "9 whole"}));
}

TEST_F(CallsTest, ADiskThatDoesNotSyncIsSilent) {
  const auto note = [this](const Outcome& got) { ends.emplace_back(got ? "synced" : "silence"); };
  calls().sync_here(open, 100, note);
  run();
  syncs = false;
  calls().sync_here(open, 100, note);
  pass_ms(100);
  for (const auto token : unsynced) node->synced(token, now);
  EXPECT_EQ(ends, (Log{"synced", "silence"}));
}

}  // namespace
}  // namespace kinfs::cluster
