// A node that has to give all that it has to another one, which the test plays.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "core_fixture.h"

namespace kinfs::cluster {

/// Two hosts, or more, of which one takes another share: node 1 has to give all that it has to the others.
class GivingTest : public CoreTest {
 protected:
  explicit GivingTest(std::size_t hosts = 2) { config.members.resize(hosts); }
  void SetUp() override {
    config.members_grow = true;
    config.quorum = {static_cast<std::uint32_t>(config.members.size()), 0, 0};
    hint_row("damaged", 1);
    hint_row("whole", 2);
    Batch batch;
    auto& meta = batch.meta.emplace();
    meta.node = config.self;
    meta.cluster_id = config.cluster_id;
    meta.floors.assign(kPartitions, Hlc{1});
    ASSERT_TRUE(disk.apply(batch));
    start();
    node->request(1, ChangeMemberRequest{"host2", ChangeMemberRequest::Change::kShare, false, 2, ""}, 4000, now);
    run();
    auto theirs = node->layouts();
    for (std::uint64_t n = 2; n <= config.members.size(); ++n) theirs.say(NodeId{n}, LayoutHistory::Step::kAcked);
    receive(NodeId{2}, 5, Gossip{{}, true, theirs.layouts()});
  }
  /// Answers what the passes ask, for some time: the peer has nothing, and refuses what `refuses`. All others are away.
  void play(const std::optional<Error>& refuses = std::nullopt, NodeId peer = NodeId{2}, int turns = 200) {
    for (int turn = 0; turn < turns; ++turn) {
      receive(peer, 0, Pong{});
      tick();
      for (auto out = std::exchange(sent, {}); !out.empty(); out.pop_front()) {
        const auto& m = out.front();
        if (m.to != peer) continue;
        if (const auto* sync = std::get_if<SyncStore>(&m.body)) {
          ++syncs;
          floors += sync->floors.size();
          receive(peer, m.id, SyncStoreReply{"its run"});
        }
        if (const auto* sums = std::get_if<ComparePartitions>(&m.body)) {
          ComparePartitionsReply reply;
          for (std::uint32_t i = 0; i < sums->sums.size(); ++i) {
            if (sums->sums[i].items != 0) reply.differing.push_back(i);
          }
          receive(peer, m.id, reply);
        }
        if (const auto* items = std::get_if<CompareItems>(&m.body); items != nullptr && cannot_list) {
          receive(peer, m.id, Refusal{*cannot_list});
        } else if (items != nullptr) {
          CompareItemsReply reply;
          for (std::uint32_t i = 0; i < items->leaves.size(); ++i) reply.differing.push_back(i);
          receive(peer, m.id, reply);
        }
        if (const auto* write = std::get_if<WriteRows>(&m.body)) {
          for (const auto& [key, row] : write->rows) given.insert(key);
          if (refuses) {
            receive(peer, m.id, Refusal{*refuses});
          } else {
            receive(peer, m.id, WriteRowsReply{});
          }
        }
      }
    }
  }
  bool is_synced() const { return node->layouts().has(config.self, LayoutHistory::Step::kSynced); }
  std::optional<Error> cannot_list;  // the peer's answer when it is asked for its items
  std::set<Bytes> given;
  std::size_t syncs = 0;   // that were asked of the peer
  std::size_t floors = 0;  // that it was told with them
};

}  // namespace kinfs::cluster
