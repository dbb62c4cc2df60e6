// Simulated hosts: which blocks cross the line of a laptop, and how often.
#include <gtest/gtest.h>

#include "daemon/base/history_handover.h"
#include "five_hosts.h"

namespace kinfs::sim {
namespace {

class CountedLines : public FiveHosts {
 public:
  explicit CountedLines(PlantedBug bug = PlantedBug::kNone, std::uint32_t reclaim_after_ms = 3'600'000)
      : FiveHosts(bug, 2, reclaim_after_ms) {
    world.on_send = [this](const cluster::Message& message) {
      const auto from = world.host_of(message.from), to = world.host_of(message.to);
      if (world.is_cut(from, to) || (from >= kLaptop) == (to >= kLaptop)) return;
      const auto* write = std::get_if<cluster::WriteBlock>(&message.body);
      const auto* read = std::get_if<cluster::ReadBlockReply>(&message.body);
      const auto payload = write != nullptr ? write->payload() : read != nullptr ? read->bytes : nullptr;
      (from >= kLaptop ? up : down) += payload ? payload->size() : 0;
      const auto* list = std::get_if<cluster::CompareItems>(&message.body);
      listings += list != nullptr ? 1 : 0;
      block_listings += list != nullptr && list->kind == ItemKind::kBlock ? 1 : 0;
    };
  }
  Bytes noise(std::size_t bytes) {
    Bytes out(bytes, '\0');
    for (auto& byte : out) byte = static_cast<char>(world.random()());
    return out;
  }
  void save(std::size_t host, const std::string& name, const Bytes& text) {
    did(mounts[host].save(kTop, name, text, kRoot));
  }
  bool reads(std::size_t host, const std::string& name, const Bytes& text) {
    return run_to_end(world, mounts[host].read(kTop, name, kRoot)).value_or("") == text;
  }
  void await_journals() {
    const auto are_empty = [this] {
      return world.node(kLaptop).only_here() + world.node(kOtherLaptop).only_here() == 0;
    };
    EXPECT_TRUE(world.run_until(are_empty, 300'000'000));
  }
  /// The laptop saves a picture ten times while it is away, and comes home. Returns the row of the first save.
  Row save_offline() {
    world.isolate(kLaptop);
    wait(8);
    Row first;
    for (int i = 0; i < 10; ++i) {
      save(kLaptop, "picture", pictures.emplace_back(noise(kPictureBytes)));
      if (i == 0) first = picture_on(kLaptop);
      wait(5);
    }
    world.heal();
    await_journals();
    wait(20);
    return first;
  }
  Row picture_on(std::size_t host) const {
    return world.store(host)
        .get({kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key("picture")})
        .value();
  }
  /// Puts the version again, and none of its blocks.
  void restore(std::size_t host, const Row& old) {
    std::vector<fs::Revival> all(1);
    all[0].at = {fs::root_directory(), "picture"};
    all[0].expected = picture_on(host).versions.front().event;
    all[0].old = old.versions.front();
    all[0].entry = fs::decode_entry(old.versions.front().value).value();
    did(mounts[host].files().reviver().put(std::move(all)));
  }
  /// Damages the only copy of a block of the first picture.
  void damage_a_spared_block() {
    for (const auto& key : world.store(kLaptop).block_keys()) {
      if (key.hash == sha256(pictures.front().substr(0, kPictureBytes / 2))) world.damage_block(kLaptop, key);
    }
    ASSERT_EQ(world.faults.bit_flips, 1U);
  }
  void take_laptop_away() {
    world.isolate(kLaptop);
    wait(15);
  }
  /// Both laptops are in one LAN, 30 ms and 2 Mbit/s away from the near hosts. One of them saves 6 MiB.
  void save_in_the_lan() {
    for (const auto laptop : {kLaptop, kOtherLaptop}) {
      for (std::size_t near = 0; near < kLaptop; ++near)
        world.link(laptop, near) = world.link(near, laptop) = {.delay_us = 15'000, .kbit_per_s = 2000};
    }
    for (int i = 0; i < kFilms; ++i) save(kLaptop, film(i), pictures.emplace_back(noise(kPictureBytes)));
    wait(6);
  }
  static std::string film(int i) { return "film" + std::to_string(i); }
  bool reads_films(std::size_t host) {
    bool reads_all = true;
    for (int i = 0; i < kFilms; ++i) reads_all &= reads(host, film(i), pictures[i]);
    return reads_all;
  }

  static constexpr std::size_t kPictureBytes = 512 << 10;
  static constexpr int kFilms = 12;
  std::size_t up = 0, down = 0, listings = 0, block_listings = 0;
  std::vector<Bytes> pictures;
};

class FarLine : public testing::Test, protected CountedLines {
 protected:
  void TearDown() override { EXPECT_EQ(world.complaints, std::set<std::string>()); }
};

TEST_F(FarLine, OnlyTheLastOfflineSaveTravelsAndComparisonsComeToRest) {
  save_offline();
  wait(1500);
  listings = 0;
  wait(1500);
  EXPECT_EQ(listings, 0U);
  EXPECT_LT(up, kPictureBytes * 11 / 10);
  std::set<Bytes> versions;
  const auto history = read_history(world, mounts[kLaptop], 0, {"versions"}).value();
  for (const auto& [path, text] : history) versions.insert(text);
  EXPECT_EQ(versions.size(), pictures.size());
  take_laptop_away();
  EXPECT_TRUE(reads(kServer, "picture", pictures.back()));
}

TEST(OldVersions, AreNotListedAgainInEachComparison) {
  constexpr std::int64_t kHour = 3600;
  CountedLines all(PlantedBug::kNone, /*reclaim_after_ms=*/300'000);
  all.save_offline();
  all.wait(kHour);
  std::size_t quiet_hours = 0;
  for (int hour = 0; hour < 7; ++hour) {
    all.block_listings = 0;
    all.save(FiveHosts::kServer, "notes", std::to_string(hour));
    all.wait(kHour);
    quiet_hours += all.block_listings == 0 ? 1 : 0;
  }
  EXPECT_GE(quiet_hours, 2U);
}

TEST(ANewHost, GetsNoBlocksOfReplacedVersions) {
  World world({.hosts = 2,
               .compare_interval_ms = 600'000,
               .reclaim_after_ms = 3'600'000,
               .joins = true,
               .rule = kLatestRule,
               .has_files = true});
  const auto wait = [&](std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); };
  SimMount mount(world, 0, [](const RowKey&, const Row&) {});
  wait(5);
  for (char letter = 'a'; letter <= 'j'; ++letter) {
    ASSERT_TRUE(run_to_end(world, mount.save(fs::kRootNode, "file", Bytes(100'000, letter), {})));
    wait(2);
  }
  std::optional<cluster::Answer> answer;
  world.request(0, cluster::AdmitRequest{world.member(1)}, 5000, [&](auto given) { answer = std::move(given); });
  wait(6);
  world.join(1, std::get<cluster::Admitted>(answer.value()).members);
  wait(1500);
  EXPECT_EQ(world.store(0).block_keys().size(), 10U);
  ASSERT_EQ(world.store(1).block_keys().size(), 1U);
  EXPECT_EQ(world.store(1).block_keys().front().hash, sha256(Bytes(100'000, 'j')));
  mount.unmount();
  wait(15);
}

TEST(SparedBlocks, GoBeforeARestoredVersionAlsoAfterARestart) {
  for (const auto bug : {PlantedBug::kNone, PlantedBug::kForgetSpared}) {
    CountedLines all(bug);
    const auto first = all.save_offline();
    all.world.crash(FiveHosts::kLaptop, /*power_cut=*/false);
    all.world.restart(FiveHosts::kLaptop);
    all.wait(20);
    all.restore(FiveHosts::kLaptop, first);
    const auto has_row = [&] { return all.picture_on(FiveHosts::kServer) == all.picture_on(FiveHosts::kLaptop); };
    ASSERT_TRUE(all.world.run_until(has_row, 30'000'000));
    all.take_laptop_away();
    EXPECT_EQ(all.reads(FiveHosts::kServer, "picture", all.pictures.front()), bug == PlantedBug::kNone);
  }
}

TEST_F(FarLine, SparedBlocksFollowAVersionThatTheServerRestores) {
  restore(kServer, save_offline());
  wait(10);
  take_laptop_away();
  EXPECT_TRUE(reads(kServer, "picture", pictures.front()));
}

TEST_F(FarLine, SparedBlocksGoBeforeAVersionThatAnotherLaptopRestores) {
  const auto first = save_offline();
  ASSERT_EQ(read_history(world, mounts[kOtherLaptop], 0, {"versions"}).value().size(), pictures.size());
  take_laptop_away();
  restore(kOtherLaptop, first);
  ASSERT_TRUE(world.run_until([this] { return picture_on(kServer) == picture_on(kOtherLaptop); }, 30'000'000));
  world.begin_trip();
  wait(15);
  EXPECT_TRUE(reads(kServer, "picture", pictures.front()));
}

TEST_F(FarLine, SparedBlocksGoWithTheHistory) {
  using daemon::HandoverCall;
  save_offline();
  daemon::HandoverReport report;
  do {
    const auto answer = did(ask_daemon(world, kLaptop, HandoverCall::kName, HandoverCall::encode_request(report.rest)));
    report = HandoverCall::decode_response(answer).value();
    EXPECT_TRUE(report.left_behind.empty());
    wait(1);
  } while (report.unsent_blocks != 0 || report.rest.next != 0);
  take_laptop_away();
  EXPECT_EQ(read_history(world, mounts[kServer], 0, {"versions"}).value().size(), pictures.size());
}

TEST_F(FarLine, ADamagedSparedBlockDoesNotStopTheJournal) {
  const auto first = save_offline();
  damage_a_spared_block();
  restore(kLaptop, first);
  const auto later = noise(kPictureBytes);
  save(kLaptop, "later", later);
  wait(60);
  EXPECT_EQ(world.node(kLaptop).only_here(), 0U);
  take_laptop_away();
  EXPECT_TRUE(reads(kServer, "later", later));
}

TEST_F(FarLine, ADamagedSparedBlockDoesNotStopAHandover) {
  save_offline();
  damage_a_spared_block();
  const auto unsent = [this] {
    using daemon::HandoverCall;
    const auto answer = did(ask_daemon(world, kLaptop, HandoverCall::kName, HandoverCall::encode_request({})));
    return HandoverCall::decode_response(answer).value().unsent_blocks;
  };
  ASSERT_NE(unsent(), 0U);
  wait(60);
  EXPECT_EQ(unsent(), 0U);
}

TEST_F(FarLine, ANeighbourHasTheFilesAtOnceAndEachBlockCrossesOnce) {
  save_in_the_lan();
  const auto began_us = world.now_us();
  EXPECT_TRUE(reads_films(kOtherLaptop));
  EXPECT_LT(world.now_us() - began_us, 1'000'000);
  await_journals();
  wait(60);
  EXPECT_LT(up, kFilms * kPictureBytes * 11 / 10);
  EXPECT_LT(down, kFilms * kPictureBytes / 4);
  world.begin_trip();
  EXPECT_TRUE(reads_films(kServer));
}

TEST(ANeighbourWithABug, SendsTheBlocksToo) {
  CountedLines all(PlantedBug::kSendCarriedToo);
  all.save_in_the_lan();
  all.await_journals();
  EXPECT_GT(all.up, CountedLines::kFilms * CountedLines::kPictureBytes * 3 / 2);
}

TEST_F(FarLine, ANeighbourSendsTheRestIfTheWriterLeaves) {
  save_in_the_lan();
  take_laptop_away();
  ASSERT_TRUE(world.run_until([this] { return world.node(kOtherLaptop).only_here() == 0; }, 120'000'000));
  world.begin_trip();
  EXPECT_TRUE(reads_films(kServer));
}

TEST_F(FarLine, ANeighboursOwnFilesPassButNotItsRemovalsNorItsMoveOfACarriedFile) {
  save(kServer, "old", "old");
  wait(2);
  save_in_the_lan();
  const auto own = noise(kPictureBytes);
  did(mounts[kOtherLaptop].files().unlink(kTop, "old", kRoot));
  save(kOtherLaptop, "own", own);
  did(mounts[kOtherLaptop].files().rename(kTop, film(kFilms - 1), kTop, "picture", {}, kRoot));
  wait(13);
  EXPECT_TRUE(reads(kServer, "own", own));
  EXPECT_TRUE(reads(kServer, "old", "old"));
  EXPECT_TRUE(picture_on(kServer).empty());
  ASSERT_TRUE(world.run_until([this] { return !picture_on(kServer).empty(); }, 120'000'000));
  world.begin_trip();
  wait(15);
  EXPECT_TRUE(reads(kServer, "picture", pictures.back()));
}

}  // namespace
}  // namespace kinfs::sim
