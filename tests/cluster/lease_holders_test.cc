// A host or a mount with a read lease reads its own copy, so each write must wait for it.
#include "cluster/core/layout/layout.h"
#include "cluster/core/leases/lease_rules.h"
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

class LeaseHoldersTest : public CoreTest {
 protected:
  static Member member(std::uint64_t n) {
    return {NodeId{n}, "host" + std::to_string(n), "test" + std::to_string(n), Bytes(32, static_cast<char>(n))};
  }
  /// Starts the node, and waits for the end of the leases that an earlier run may have granted.
  void start_with_leases() {
    config.leases = true;
    start();
    wait(2 * kReadGrantMs);
  }
  /// Meanwhile all peers answer probes and grant leases. Other messages stay in `sent`.
  void wait(std::int64_t ms) {
    for (const auto end_ms = now.mono_ms + ms; now.mono_ms < end_ms; tick()) {
      for (std::uint64_t n = 2; n <= config.members.size(); ++n) receive(NodeId{n}, 0, Pong{.grants_leases = true});
      for (auto& message : std::exchange(sent, {})) {
        if (std::holds_alternative<AskLease>(message.body)) {
          receive(message.to, message.id, LeaseGrant{1, ItemSum().digest});
        } else {
          sent.push_back(std::move(message));
        }
      }
    }
  }
  /// A mount asks for a lease.
  Changes follow(std::uint64_t after) {
    answers.clear();
    node->request(2, ChangesRequest{ClientId{7}, after, true}, 4000, now);
    run();
    wait(50);
    return std::get<Changes>(answers.at(0));
  }
  RowsOfKey write(const Bytes& directory, const Bytes& name, NodeId writer) {
    Row row;
    const auto added = version("v");
    add_version(row, added, {writer, events});
    return {kVolumeKv, directory, {{name, row}}};
  }
  Bytes directory_not_owned_by(NodeId keeper) {
    const Layout layout(node->layouts().head());
    Bytes directory = "d";
    while (layout.owns(keeper, shard_of(kVolumeKv, directory))) directory += "d";
    return directory;
  }
};

TEST_F(LeaseHoldersTest, AMountThatIsDeniedANewLeaseKeepsItsOldOne) {
  config.members_grow = true;
  config.quorum = {3, 0, 0};
  start_with_leases();
  const auto leased = follow(follow(0).number);
  ASSERT_GT(leased.lease_ms.value_or(0), kReadLeaseMs / 2);
  // No host is current while a fourth one joins.
  node->request(1, AdmitRequest{member(4)}, 4000, now);
  run();
  ASSERT_TRUE(node->layouts().changing());
  answers.clear();
  node->request(2, ChangesRequest{ClientId{7}, leased.number, true}, 4000, now);
  run();
  const auto change = write("d", "file", NodeId{2});
  receive(NodeId{2}, 50, WriteRows{kVolumeHome, change.partition_key, change.rows});
  ASSERT_EQ(std::get<Changes>(answers.at(0)).lease_ms, 0U);
  wait(kReadLeaseMs / 4);
  ASSERT_FALSE(next<WriteRowsReply>(0)) << "the mount still shows the old file";
  wait(kReadGrantMs);
  EXPECT_TRUE(next<WriteRowsReply>(0));
}

// A laptop has made a commit of git, and has moved a branch to it. No reader may see the branch before the commit.
TEST_F(LeaseHoldersTest, ARelayWaitsUntilAHolderHasTheRowsThatItDoesNotOwn) {
  const NodeId holder{2}, laptop{5};
  config.members.insert(config.members.end(), {member(4), member(5)});
  config.roaming = {laptop};
  start_with_leases();
  const auto owned = directory_not_owned_by(NodeId{4}), kept = directory_not_owned_by(holder);
  receive(NodeId{3}, 49, HandOver{{write(owned, "branch", NodeId{3})}});
  receive(holder, 50, AskLease{{config.self, NodeId{3}, NodeId{4}}});
  ASSERT_TRUE(next<LeaseGrant>(0));
  const std::vector journal{write(owned, "tree", laptop), write(kept, "commit", laptop),
                            write(owned, "branch", laptop)};
  receive(laptop, 51, HandOver{.writes = journal, .relay = true});
  std::set<Bytes> at_holder;
  const auto deliver = [&](bool loses_commit) {
    for (int turn = 0; turn < 15; ++turn) {
      while (const auto message = next<HandOver>(0)) {
        const auto keys = keys_of(message);
        if (message->to == holder && loses_commit && std::ranges::count(keys, "commit") > 0) continue;
        if (message->to == holder) at_holder.insert(keys.begin(), keys.end());
        receive(message->to, message->id, WriteRowsReply{});
      }
      wait(20);
    }
  };
  deliver(/*loses_commit=*/true);
  ASSERT_EQ(at_holder, std::set<Bytes>{"tree"});
  deliver(/*loses_commit=*/false);
  EXPECT_EQ(at_holder, (std::set<Bytes>{"tree", "commit", "branch"}));
}

}  // namespace
}  // namespace kinfs::cluster
