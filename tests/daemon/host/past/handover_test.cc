// Simulated hosts. Only host1 keeps a history at first, as if the others had joined later, and then hands it over.
#include "daemon/host/past/handover.h"

#include <gtest/gtest.h>

#include "daemon/base/copy_count.h"
#include "daemon/base/status.h"
#include "daemon/serve/seal.h"
#include "fs/format/keys.h"
#include "fs/past/calls.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

class HandingOver : public testing::Test {
 protected:
  using Names = std::set<std::string>;
  static constexpr fs::Caller kRoot{};
  static constexpr std::uint32_t kStranger = 1001;

  void SetUp() override {
    wait(5);
    for (const std::size_t host : {1, 2}) limit(host, {.days = 0});
  }
  void TearDown() override {
    EXPECT_EQ(world.complaints, Names());
    for (auto* one : {&writer, &reader}) one->unmount();
    wait(2);
  }
  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  daemon::History& history(std::size_t host) { return world.daemon_of(host).history(); }
  void limit(std::size_t host, fs::HistoryLimits limits) {
    ASSERT_TRUE(history(host).set_limits(limits));
    wait(2);
  }
  template <class T>
  T did(Task<Result<T>> call) {
    auto out = run_to_end(world, std::move(call)).value();
    wait(2);
    return out;
  }
  void save_and_remove(const std::string& name, const Bytes& text, std::uint64_t folder = fs::kRootNode) {
    did(writer.save(folder, name, text, kRoot));
    did(writer.files().unlink(folder, name, kRoot));
  }
  template <class E>
  typename E::Response ask(std::size_t host, const typename E::Request& request) {
    const auto answer = run_to_end(world, ask_daemon(world, host, E::kName, E::encode_request(request)));
    return answer.and_then(E::decode_response).value();
  }
  /// Returns the paths that stay behind.
  Names hand_over(std::size_t host = 0, NodeId giver = {}) {
    Names out;
    daemon::HandoverRequest request{.giver = giver};
    do {
      const auto report = ask<daemon::HandoverCall>(host, request);
      for (const auto& one : report.left_behind) out.insert(one.path);
      request = report.rest;
    } while (request.next != 0);
    return out;
  }
  /// Returns the first words of the versions that a user can read on host3.
  Names found(std::uint32_t uid = 0) {
    Names out;
    const auto texts = read_history(world, reader, uid, {"versions", "removed"}).value();
    for (const auto& [path, text] : texts) out.insert(text.substr(0, text.find(' ')));
    return out;
  }
  static Bytes padded(const std::string& word, std::size_t bytes) { return word + Bytes(bytes, ' '); }
  void age_by_hours(int hours) {
    for (int i = 0; i < hours; i += 6) {
      ahead_ms += 6 * fs::kHourNs / fs::kMillisecondNs;
      for (std::size_t host = 0; host < world.hosts(); ++host) world.set_clock(host, ahead_ms);
      wait(2);
    }
  }

  World world{{.seed = 4,
               .spares_tails = false,
               .compare_interval_ms = 2000,
               .reclaim_after_ms = 5000,
               .rule = kLatestRule,
               .has_files = true,
               .keeps_history = true}};
  SimMount writer{world, 0, [](const RowKey&, const Row&) {}}, reader{world, 2, [](const RowKey&, const Row&) {}};
  std::int64_t ahead_ms = 0;
};

TEST_F(HandingOver, VersionsAndTheirBlocksOutlastTheOldHistoryAndAPowerCut) {
  Names all{"large"};
  save_and_remove("large", padded("large", 300'000));
  for (int i = 0; i < 20; ++i) {  // more than one call takes
    const auto& name = *all.insert(std::to_string(i)).first;
    save_and_remove(name, padded(name, 16'000));
  }
  limit(1, {.days = 30});
  EXPECT_EQ(hand_over(), Names());
  world.crash(1, /*power_cut=*/true);
  world.restart(1);
  wait(3);
  EXPECT_EQ(history(1).state().complete_ns, history(0).state().complete_ns);
  limit(0, {.days = 0});
  wait(30);
  EXPECT_EQ(found(), all);
}

TEST_F(HandingOver, AHostWithAllRowsNamesNoOthersToAskForRows) {
  EXPECT_EQ(ask<fs::PastHostsCall>(0, {}).size(), 2U);
  EXPECT_TRUE(ask<fs::PastHostsCall>(0, {.is_for_rows = true}).empty());
}

TEST_F(HandingOver, AHostCanAskForTheHistoryOfAnother) {
  save_and_remove("large", padded("large", 300'000));
  limit(1, {.days = 30});
  EXPECT_EQ(hand_over(1, world.id_of(0)), Names());
  limit(0, {.days = 0});
  wait(30);
  EXPECT_EQ(found(), Names{"large"});
}

TEST_F(HandingOver, NoRecordIsKeptTwice) {
  save_and_remove("before", padded("before", 1000));
  limit(1, {.days = 30});
  for (int i = 0; i < 12; ++i) save_and_remove("after", padded("after", 1000));
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(hand_over(), Names());
    EXPECT_EQ(history(1).state().versions, history(0).state().versions);
  }
}

TEST_F(HandingOver, VersionsKeepTheirAgesAndThoseBeyondTheLimitsAreNamed) {
  save_and_remove("old", "old");
  age_by_hours(24);
  save_and_remove("large", padded("large", 1'200'000));
  save_and_remove("young", "young");
  age_by_hours(12);
  EXPECT_EQ(hand_over(), (Names{"/old", "/large", "/young"}));
  limit(1, {.days = 1});
  EXPECT_EQ(hand_over(), Names{"/old"});
  EXPECT_GT(history(1).state().complete_ns, history(0).state().complete_ns);
  limit(0, {.days = 0});
  EXPECT_EQ(found(), (Names{"large", "young"}));
  age_by_hours(18);
  EXPECT_EQ(found(), Names());
}

TEST_F(HandingOver, BlocksThatNoHeirHasAreNamed) {
  limit(1, {.days = 30});
  world.isolate(0);
  wait(3);
  save_and_remove("large", padded("large", 300'000));
  world.heal();
  for (const std::size_t host : {1, 2}) world.link(0, host).block_delay_us = 600'000'000;
  wait(3);
  EXPECT_EQ(hand_over(), Names{"/large"});
  EXPECT_GT(history(1).state().versions, 0U);
}

TEST_F(HandingOver, TwoHostsDoNotRelyOnEachOther) {
  save_and_remove("f", "text");
  limit(1, {.days = 30});
  EXPECT_EQ(hand_over(0), Names());
  EXPECT_EQ(hand_over(1), Names{"/f"});
  ask<daemon::CountCall>(0, {.intent = daemon::CountRequest::Intent::kStay});
  EXPECT_EQ(hand_over(1), Names());
}

TEST_F(HandingOver, OrdersToForgetHoldBeforeAndAfter) {
  for (const auto* name : {"before", "after", "kept"}) save_and_remove(name, padded(name, 1000));
  const auto forget = [&](const char* name) {
    history(1).learn_order(fs::pack(fs::Forgetting{{fs::root_directory(), name}, 0, fs::kNeverNs, true}));
    wait(2);
  };
  limit(1, {.days = 30});
  forget("before");
  EXPECT_EQ(hand_over(), Names());
  limit(0, {.days = 0});
  EXPECT_EQ(found(), (Names{"after", "kept"}));
  forget("after");
  EXPECT_EQ(found(), Names{"kept"});
}

/// By the clocks, each secret came after its folder was opened. Only stamps tell that its writer saw a closed one.
TEST_F(HandingOver, AClosedFolderKeepsItsSecretsThroughTwoHandovers) {
  save_and_remove("public", "public");
  for (const auto* name : {"early", "late"}) {
    world.heal();
    wait(4);
    did(writer.mkdir(fs::kRootNode, name, kRoot));
    did(writer.chmod(fs::kRootNode, name, 0700, kRoot));
    world.isolate(2);
    wait(3);
    did(reader.chmod(fs::kRootNode, name, 0755, kRoot));
    save_and_remove("secret", name, did(writer.find(fs::kRootNode, name, kRoot)));
  }
  limit(1, {.days = 30});
  EXPECT_EQ(hand_over(0), Names());
  limit(0, {.days = 0});
  world.heal();
  wait(6);
  EXPECT_EQ(found(kStranger), Names{"public"});
  limit(2, {.days = 30});
  EXPECT_EQ(hand_over(1), Names());
  limit(1, {.days = 0});
  EXPECT_EQ(found(kStranger), Names{"public"});
  EXPECT_EQ(found(), (Names{"public", "early", "late"}));
}

TEST(AHostThatHadAShare, PromisesNoEarlierRecordsOfOtherDirectories) {
  World world({.hosts = 5, .compare_interval_ms = 2000, .has_files = true, .keeps_history = true});
  const auto wait = [&] { world.run_until(world.now_us() + 15'000'000); };
  const auto bound_ms = [&](std::size_t host) {
    using Call = fs::PastListCall;
    const auto question = Call::encode_request({.place = {fs::root_directory(), ""}});
    const auto answer = run_to_end(world, ask_daemon(world, host, Call::kName, question));
    const auto page = answer.and_then(Call::decode_response).value();
    return page.empty() ? 0 : page.front().went_ns / fs::kMillisecondNs;
  };
  const auto keepers = world.keepers(ItemKind::kRow, kVolumeHome, fs::partition_key(fs::root_directory()));
  const auto owner = keepers.front(), other = keepers.back();
  wait();
  const auto first_ms = bound_ms(owner), upgraded_ms = world.wall_ms(other);
  ASSERT_NE(first_ms, 0);
  for (const auto host : {owner, other}) {
    world.outdate_disk(host);
    world.restart(host);
  }
  EXPECT_EQ(bound_ms(other), 0);
  wait();
  EXPECT_GT(bound_ms(other), upgraded_ms);
  EXPECT_EQ(bound_ms(owner), first_ms);
}

TEST(ASealedServer, TakesNoWritesOfItsClientsOrOfALaptop) {
  World world({.hosts = 2, .rule = kLatestRule, .roaming = 1, .has_files = true});
  const auto wait = [&] { world.run_until(world.now_us() + 5'000'000); };
  const MountClient::Shows ignored = [](const RowKey&, const Row&) {};
  SimMount server(world, 0, ignored), laptop(world, 1, ignored);
  wait();
  auto& host = world.daemon_of(0);
  bool is_connected = true;
  host.add<daemon::SealKeeper>(host.node(), std::bind_front(&cluster::Node::set_sealed, &host.node()),
                               [&](std::uint64_t) { return is_connected; });
  const auto says_so = [&] {
    return std::ranges::any_of(host.status().problems,
                               [](const auto& one) { return one.words.ends_with("takes no writes"); });
  };
  for (const auto* answer : {R"({"was_sealed": false, "is_idle": true})", R"({"was_sealed": true, "is_idle": true})"})
    EXPECT_EQ(run_to_end(world, ask_daemon(world, 0, daemon::kSealCommand, {})).value(), answer);
  EXPECT_TRUE(says_so());
  EXPECT_FALSE(run_to_end(world, server.save(fs::kRootNode, "own", "own", {})));
  EXPECT_TRUE(run_to_end(world, laptop.save(fs::kRootNode, "far", Bytes(300'000, 'x'), {})));
  wait();
  EXPECT_EQ(world.store(0).usage().block_bytes, 0U);
  EXPECT_NE(world.node(1).only_here(), 0U);
  is_connected = false;
  wait();
  EXPECT_FALSE(says_so());
  EXPECT_EQ(world.node(1).only_here(), 0U);
  for (auto* one : {&server, &laptop}) one->unmount();
  wait();
}

TEST(ASealedServer, IsNotIdleWhileRowsWaitForTheLaptop) {
  World world({.hosts = 2, .rule = kLatestRule, .roaming = 1, .has_files = true});
  const auto wait = [&] { world.run_until(world.now_us() + 5'000'000); };
  SimMount server(world, 0, [](const RowKey&, const Row&) {});
  wait();
  auto& host = world.daemon_of(0);
  host.add<daemon::SealKeeper>(host.node(), std::bind_front(&cluster::Node::set_sealed, &host.node()),
                               [](std::uint64_t) { return true; });
  const auto seal = [&] { return run_to_end(world, ask_daemon(world, 0, daemon::kSealCommand, {})).value(); };
  ASSERT_TRUE(run_to_end(world, server.save(fs::kRootNode, "own", "own", {})));
  EXPECT_EQ(seal(), R"({"was_sealed": false, "is_idle": false})");
  wait();
  EXPECT_EQ(seal(), R"({"was_sealed": true, "is_idle": true})");
  server.unmount();
  wait();
}

}  // namespace
}  // namespace kinfs::sim
