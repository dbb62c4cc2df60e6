// Two machines with one key are named, and one machine never is, however its messages arrive.
#include "cluster/core/planted_bug.h"
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

constexpr NodeId kClonedHost{2};
constexpr std::uint64_t kFirstRun = 101, kSecondRun = 102, kThirdRun = 103;

class ClonesTest : public CoreTest {
 protected:
  /// A run of host 2 pings this node.
  Pong ping(std::uint64_t name, std::uint64_t echo = 0) {
    sent.clear();
    receive(kClonedHost, ++events, Ping{.run = name, .echo = echo});
    return std::get<Pong>(next<Pong>(0).value().body);
  }
  /// Returns the last pong.
  Pong run_side_by_side() {
    const auto first = ping(kFirstRun), second = ping(kSecondRun);
    ping(kSecondRun, second.mark);
    return ping(kFirstRun, ping(kFirstRun, first.mark).mark);
  }
  /// The first run has ended when the second begins, but its pings still arrive.
  void restart_behind_a_slow_line() {
    const auto early = ping(kFirstRun).mark;
    for (auto mark = ping(kSecondRun).mark; events < 10; mark = ping(kSecondRun, mark).mark) ping(kFirstRun, early);
  }
  bool is_named() { return node.value().cloned() == std::vector{kClonedHost}; }
};

TEST_F(ClonesTest, TwoRunsThatOverlapAreNamedAndTold) {
  start();
  EXPECT_EQ(run_side_by_side().clones, (CloneTurns{{kClonedHost, 1}}));
  EXPECT_TRUE(is_named());
}

TEST_F(ClonesTest, LateAndRepeatedPingsOfAnEarlierRunProveNothing) {
  start();
  restart_behind_a_slow_line();
  EXPECT_FALSE(is_named());
}

TEST_F(ClonesTest, ThePlantedBugTakesThemForAClone) {
  config.bug = PlantedBug::kCloneByOrder;
  start();
  restart_behind_a_slow_line();
  EXPECT_TRUE(is_named());
}

TEST_F(ClonesTest, AnEarlierRunMayBeHeardLastAndEchoAnotherStart) {
  start();
  const auto mark = ping(kSecondRun).mark;
  ping(kFirstRun, mark + (std::uint64_t{1} << 40));
  ping(kSecondRun, ping(kSecondRun, mark).mark);
  ping(kThirdRun, ping(kThirdRun).mark);
  EXPECT_FALSE(is_named());
}

TEST_F(ClonesTest, NeitherSilenceNorARestartEndsTheReport) {
  start();
  run_side_by_side();
  tick();
  start();
  tick(86'400'000);
  EXPECT_TRUE(is_named());
}

TEST_F(ClonesTest, ADismissalLastsUntilBothMachinesAreHeardAgain) {
  start();
  const auto old = run_side_by_side();
  node.value().dismiss_clones();
  receive(NodeId{3}, 0, old);
  ping(kSecondRun, old.mark);
  ping(kFirstRun, ping(kFirstRun, old.mark).mark);
  EXPECT_FALSE(is_named());
  EXPECT_EQ(run_side_by_side().clones, (CloneTurns{{kClonedHost, 3}}));
}

TEST_F(ClonesTest, AHostLearnsThatItsOwnKeyIsCloned) {
  start();
  receive(NodeId{3}, 0, Pong{.clones = {{config.self, 1}, {NodeId{77}, 1}}});
  EXPECT_EQ(node.value().cloned(), std::vector{config.self});
}

TEST_F(ClonesTest, TheCopyEndsTheReportOnceItsJournalHasArrivedUnderItsNewKey) {
  const NodeId original{3}, copy{1};
  config.roaming = {original, copy};
  config.self = original;
  start();
  ASSERT_TRUE(std::holds_alternative<PutResult>(put("unsent", {}, {version("work")})));
  config.self = copy;
  node.emplace(config, disk, 1);
  ASSERT_FALSE(node.value().start(now));
  config.former_self = original;
  start();
  receive(NodeId{2}, 0, Pong{.clones = {{original, 1}}});
  EXPECT_TRUE(node.value().cloned().empty());
  const auto journal = next<HandOver>().value();
  EXPECT_EQ(keys_of(journal), std::vector<Bytes>{"unsent"});
  EXPECT_EQ(ping(kFirstRun).clones, (CloneTurns{{original, 1}}));
  receive(journal.to, journal.id, WriteRowsReply{});
  hear_peers();
  EXPECT_EQ(ping(kFirstRun).clones, (CloneTurns{{original, 2}}));
  receive(NodeId{2}, 0, Pong{.clones = {{original, 3}}});  // a third machine is none of its business
  EXPECT_EQ(node.value().cloned(), std::vector{original});
}

TEST_F(ClonesTest, HintsForTheNewKeyGoToTheOwners) {
  hint_row("k", 1);
  config.self = NodeId{2};
  start();
  tick();
  const auto rows = next<HandOver>(0).value();
  ASSERT_NE(rows.to, config.self);
  receive(rows.to, rows.id, WriteRowsReply{});
  EXPECT_EQ(disk.hint_count(config.self), 0U);
}

}  // namespace
}  // namespace kinfs::cluster
