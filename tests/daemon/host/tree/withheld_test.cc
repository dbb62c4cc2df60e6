// Simulated hosts: a server, and two laptops on a trip. One of them is stolen before the other comes home.
#include <gtest/gtest.h>

#include "daemon/base/history_handover.h"
#include "daemon/base/withheld_calls.h"
#include "daemon/host/host.h"
#include "fs/merge/forks.h"
#include "fs/past/snapshots.h"
#include "fs/settle/finder.h"
#include "sim/reach.h"
#include "storage/model/record_codec.h"

namespace kinfs::sim {
namespace {

class AfterATheft : public testing::Test {
 protected:
  using Words = std::set<std::string>;
  static constexpr std::size_t kServer = 0, kLaptop = 1, kStolen = 2;
  static constexpr fs::Caller kRoot{};
  static constexpr std::uint32_t kStranger = 1001;
  static constexpr std::uint64_t kTop = fs::kRootNode;

  explicit AfterATheft(const WorldOptions& options = usual()) : world(options) {}
  static WorldOptions usual() {
    return {.seed = 4,
            .compare_interval_ms = 2000,
            .rule = kLatestRule,
            .roaming = 2,
            .has_files = true,
            .keeps_history = true,
            .has_replays = true};
  }
  void SetUp() override {
    wait(5);
    work = make_folder(own, kTop, "work", 0755);
    below = make_folder(own, work, "below", 0755);
    make_folder(own, kTop, "closed", 0700);
    did(own.save(kTop, "old", "old", kRoot));
    world.isolate(kServer);
    wait(8);
  }
  void TearDown() override {
    EXPECT_EQ(world.complaints, Words());
    for (auto* one : {&server, &own, &stolen}) one->unmount();
    wait(2);
  }
  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  template <class T>
  T did(Task<Result<T>> call) {
    auto out = run_to_end(world, std::move(call)).value();
    wait(2);
    return out;
  }
  std::uint64_t make_folder(SimMount& mount, std::uint64_t parent, const std::string& name, std::uint32_t mode) {
    did(mount.files().mkdir(parent, name, mode, kRoot));
    return did(mount.find(parent, name, kRoot));
  }
  void send(std::size_t host, cluster::Request request) {
    world.request(host, std::move(request), 5000, [](const std::optional<cluster::Answer>& answer) {
      EXPECT_TRUE(answer && !std::holds_alternative<Error>(*answer));
    });
    wait(6);
  }
  void report_theft() {
    send(kServer, cluster::ChangeMemberRequest{"host3", cluster::ChangeMemberRequest::Change::kBan, false, 1, ""});
  }
  void come_home() {
    report_theft();
    world.heal();
    world.isolate(kStolen);
    wait(15);
  }
  /// Returns the paths.
  Words accept_all() {
    using daemon::WithheldCall;
    const auto page = did(ask_daemon(world, kLaptop, WithheldCall::kName, WithheldCall::encode_request({})));
    const auto changes = WithheldCall::decode_response(page).value().changes;
    Words out;
    for (const auto& [row, path] : changes) {
      did(ask_daemon(world, kLaptop, daemon::kAcceptCommand, {to_hex(row_key_bytes(row))}));
      out.insert(path);
    }
    wait(10);
    EXPECT_EQ(world.node(kLaptop).withheld(), 0U);
    EXPECT_EQ(read_files(world, server, 0).value(), read_files(world, own, 0).value());
    return out;
  }
  /// Returns the contents that a user can read on the server, also in the history.
  Words readable(std::uint32_t uid) {
    Words out;
    for (const auto& texts :
         {read_files(world, server, uid), read_history(world, server, uid, {"versions", "removed"})}) {
      for (const auto& [path, text] : texts.value()) out.insert(text);
    }
    out.erase("");
    return out;
  }
  static RowKey name_in(const fs::DirectoryId& folder, const std::string& name) {
    return {kVolumeHome, fs::partition_key(folder), fs::sort_key(name)};
  }
  fs::DirectoryId folder_in_top(const std::string& name) {
    return fs::subdirectories_in(world.store(kLaptop).get(name_in(fs::root_directory(), name)).value()).at(0);
  }
  bool has_arrived(const RowKey& key) {
    return world.store(kServer).get(key).value().versions == world.store(kLaptop).get(key).value().versions;
  }

  World world;
  const MountClient::Shows ignored = [](const RowKey&, const Row&) {};
  SimMount server{world, kServer, ignored}, own{world, kLaptop, ignored}, stolen{world, kStolen, ignored};
  std::uint64_t work = 0, below = 0;
};

TEST_F(AfterATheft, OwnFilesWaitForTheChmodThatClosedTheirFolder) {
  did(stolen.chmod(kTop, "work", 0700, kRoot));
  did(own.save(work, "early", "draft", kRoot));
  did(own.save(work, "early", "early", kRoot));
  did(own.save(kTop, "public", "public", kRoot));
  come_home();
  did(own.save(make_folder(own, below, "new", 0755), "late", "late", kRoot));
  did(own.files().rename(kTop, "old", below, "old", {}, kRoot));
  wait(5);
  EXPECT_EQ(readable(kStranger), Words{"old"});
  EXPECT_EQ(did(server.read(kTop, "old", kRoot)), "old");
  EXPECT_EQ(accept_all(), Words{"/work"});
  EXPECT_EQ(readable(kStranger), Words{"public"});
}

TEST_F(AfterATheft, TheBodyOfALinkedFileWaitsToo) {
  did(own.files().link(did(own.find(kTop, "old", kRoot)), below, "link", kRoot));
  did(own.files().unlink(kTop, "old", kRoot));
  world.heal();
  wait(10);
  world.isolate(kServer);
  wait(8);
  did(stolen.chmod(kTop, "work", 0700, kRoot));
  did(own.save(below, "link", "secret", kRoot));
  come_home();
  EXPECT_EQ(readable(kStranger), Words{"old"});
  accept_all();
}

TEST_F(AfterATheft, AGateTakesNothingThatLeftBeforeTheNews) {
  did(stolen.chmod(kTop, "work", 0700, kRoot));
  did(own.save(work, "secret", "secret", kRoot));
  report_theft();
  world.crash(kLaptop, /*power_cut=*/false);
  world.heal();
  world.isolate(kStolen);
  world.link(kServer, kLaptop).delay_us = 400'000;
  world.restart(kLaptop);
  wait(15);
  EXPECT_EQ(world.node(kLaptop).only_here(), 0U);
  EXPECT_EQ(readable(kStranger), Words{"old"});
}

TEST_F(AfterATheft, OwnFilesWaitForAMoveIntoAClosedFolder) {
  did(stolen.files().rename(kTop, "work", did(stolen.find(kTop, "closed", kRoot)), "work", {}, kRoot));
  did(own.save(below, "secret", "secret", kRoot));
  come_home();
  EXPECT_EQ(readable(kStranger), Words{"old"});
  accept_all();
}

TEST_F(AfterATheft, OwnFilesWaitForAnOwnMoveThatWaits) {
  did(stolen.chmod(kTop, "work", 0775, kRoot));
  come_home();
  did(own.files().rename(kTop, "work", did(own.find(kTop, "closed", kRoot)), "work", {}, kRoot));
  for (int i = 0; i < 40; ++i) did(own.save(below, std::to_string(i), "secret", kRoot));  // more than one look takes
  EXPECT_EQ(readable(kStranger), Words{"old"});
  EXPECT_EQ(accept_all(), Words{"/closed/work"});
  EXPECT_EQ(readable(kStranger), Words{"old"});
}

/// Notes the order in which rows reach a host.
struct RowArrivals : daemon::Service {
  void changing(const RowKey& key, const Row& /*before*/, const Row& /*after*/) override { keys.push_back(key); }
  std::vector<RowKey> keys;
};

TEST_F(AfterATheft, RowsLeaveInTheirOrderAndNoNewWritePassesThem) {
  const auto top = fs::root_directory(), moved = folder_in_top("work");
  make_folder(stolen, kTop, "trip", 0700);
  const auto trip = folder_in_top("trip");
  const auto trip_node = did(own.find(kTop, "trip", kRoot));
  come_home();
  std::vector written{name_in(trip, ""), name_in(top, "trip")};
  for (int i = 0; i < 1100; ++i) {  // more than return at once
    ASSERT_TRUE(run_to_end(world, own.save(trip_node, std::to_string(i), "secret", kRoot)));
    written.push_back(name_in(trip, std::to_string(i)));
  }
  did(own.files().rename(kTop, "work", trip_node, "work", {}, kRoot));
  wait(5);
  auto& arrived = world.daemon_of(kServer).add<RowArrivals>().keys;
  for (const auto& row : {written[1], written[0]})
    ASSERT_TRUE(run_to_end(world, ask_daemon(world, kLaptop, daemon::kAcceptCommand, {to_hex(row_key_bytes(row))})));
  did(own.save(work, "late", "secret", kRoot));
  wait(10);
  written.insert(written.end(), {name_in(trip, "work"), name_in(top, "work"), name_in(moved, "late")});
  std::set<RowKey> awaited(written.begin(), written.end());
  std::erase_if(arrived, [&](const RowKey& key) { return awaited.erase(key) == 0; });
  EXPECT_TRUE(arrived == written);
  EXPECT_EQ(world.node(kLaptop).withheld(), 0U);
}

TEST_F(AfterATheft, RightsThatChangeAgainStillArriveBeforeTheirFiles) {
  const auto folder = make_folder(own, kTop, "private", 0700);
  did(own.chmod(kTop, "work", 0700, kRoot));
  for (const auto parent : {folder, below}) did(own.save(parent, "secret", "secret", kRoot));
  did(own.save(kTop, "film", Bytes(300'000, 'x'), kRoot));
  for (const auto* name : {"private", "work"}) did(own.chmod(kTop, name, 0750, kRoot));
  world.heal();
  world.isolate(kStolen);
  world.link(kLaptop, kServer).block_delay_us = 8'000'000;
  const auto secret = name_in(folder_in_top("private"), "secret");
  ASSERT_TRUE(world.run_until([&] { return has_arrived(secret); }, 15'000'000));
  wait(1);
  EXPECT_TRUE(world.store(kLaptop).has_hint(kJournal, name_in(folder_in_top("work"), "")));
  EXPECT_EQ(readable(kStranger), Words{"old"});
}

TEST_F(AfterATheft, NoSmallFilePassesTheOldNameOfItsFolder) {
  const auto secret = name_in(folder_in_top("work"), "secret");
  did(own.save(kTop, "film", Bytes(300'000, 'x'), kRoot));
  did(own.save(kTop, "small", "small", kRoot));
  did(own.files().rename(kTop, "work", did(own.find(kTop, "closed", kRoot)), "work", {}, kRoot));
  did(own.save(work, "secret", "secret", kRoot));
  world.heal();
  world.isolate(kStolen);
  world.link(kLaptop, kServer).block_delay_us = 60'000'000;
  ASSERT_TRUE(world.run_until([&] { return has_arrived(name_in(fs::root_directory(), "small")); }, 30'000'000));
  wait(1);
  EXPECT_FALSE(has_arrived(secret));
}

/// The server has closed/inner/secret, which only its folders keep from others. The laptop is away.
class OpenedOnALaptop : public AfterATheft {
 protected:
  void SetUp() override {
    AfterATheft::SetUp();
    world.heal();
    closed = did(own.find(kTop, "closed", kRoot));
    inner = make_folder(own, closed, "inner", 0755);
    for (const auto* name : {"secret", "shared"}) did(own.save(inner, name, name, kRoot));
    wait(10);
    world.isolate(kLaptop);
    wait(8);
  }
  /// Puts the row of the secret behind a large file, and lets all before that file arrive.
  void send_all_but_secret() {
    did(own.save(inner, "secret", Bytes(300'000, 'x'), kRoot));
    send_small_files();
  }
  void send_small_files() {
    did(own.save(kTop, "last", "old", kRoot));
    world.heal();
    world.isolate(kStolen);
    world.link(kLaptop, kServer).block_delay_us = 60'000'000;
    ASSERT_TRUE(world.run_until([&] { return has_arrived(name_in(fs::root_directory(), "last")); }, 30'000'000));
    wait(2);
  }
  void expect_open_in_the_end() {
    EXPECT_EQ(readable(kStranger), Words{"old"});
    world.link(kLaptop, kServer).block_delay_us = 0;
    ASSERT_TRUE(world.run_until([&] { return world.store(kLaptop).hint_count(kJournal) == 0; }, 120'000'000));
    wait(2);
    EXPECT_EQ(readable(kStranger), (Words{"old", "shared"}));
  }
  std::uint64_t closed = 0, inner = 0;
};

TEST_F(OpenedOnALaptop, AFolderWaitsForARemovalBehindALargeFile) {
  did(own.save(make_folder(own, kTop, "films", 0700), "film", Bytes(300'000, 'x'), kRoot));
  did(own.files().unlink(inner, "secret", kRoot));
  did(own.chmod(kTop, "closed", 0755, kRoot));
  send_small_files();
  expect_open_in_the_end();
}

TEST_F(OpenedOnALaptop, AFolderWaitsForAFileThatChangesAgainThoughTheServerTouchesIt) {
  did(own.chmod(inner, "secret", 0600, kRoot));
  did(own.chmod(kTop, "closed", 0755, kRoot));
  send_all_but_secret();
  did(server.files().setattr(did(server.find(kTop, "closed", kRoot)), {.mtime_ns = 1}, 0, kRoot));
  expect_open_in_the_end();
}

TEST_F(OpenedOnALaptop, ANewOwnerWaitsAlsoAfterARestart) {
  did(own.chmod(inner, "secret", 0600, kRoot));
  did(own.files().setattr(closed, {.uid = kStranger}, 0, kRoot));
  send_all_but_secret();
  world.crash(kLaptop, /*power_cut=*/false);
  world.restart(kLaptop);
  wait(15);
  expect_open_in_the_end();
}

TEST_F(OpenedOnALaptop, AFolderThatLeavesAClosedOneWaits) {
  did(own.chmod(inner, "secret", 0600, kRoot));
  did(own.files().rename(closed, "inner", kTop, "inner", {}, kRoot));
  send_all_but_secret();
  expect_open_in_the_end();
}

TEST_F(OpenedOnALaptop, OtherFoldersDoNotWaitAndAChmodEndsTheWait) {
  did(own.save(make_folder(own, kTop, "other", 0700), "file", "other", kRoot));
  for (const auto* name : {"other", "closed"}) did(own.chmod(kTop, name, 0755, kRoot));
  send_all_but_secret();
  world.isolate(kLaptop);
  wait(15);
  EXPECT_EQ(readable(kStranger), (Words{"old", "other"}));
  did(server.chmod(kTop, "closed", 0755, kRoot));
  EXPECT_TRUE(readable(kStranger).contains("shared"));
}

TEST_F(OpenedOnALaptop, AChownEndsTheWaitOfTheOwner) {
  did(own.files().setattr(closed, {.uid = kStranger}, 0, kRoot));
  send_all_but_secret();
  const auto folder = did(server.find(kTop, "closed", kRoot));
  EXPECT_EQ(did(server.files().setattr(folder, {.mtime_ns = 1}, 0, kRoot)).uid, 0U);
  EXPECT_EQ(did(server.files().setattr(folder, {.uid = kStranger}, 0, kRoot)).uid, kStranger);
}

TEST_F(OpenedOnALaptop, ALaterRemovalShowsInTheHistoryAlsoWhileTheLaptopIsAway) {
  world.heal();
  did(own.files().unlink(inner, "secret", kRoot));
  did(own.chmod(kTop, "closed", 0755, kRoot));
  wait(15);
  did(own.files().unlink(inner, "shared", kRoot));
  EXPECT_EQ(readable(kStranger), (Words{"old", "shared"}));
  world.isolate(kLaptop);
  wait(60);
  EXPECT_EQ(readable(kStranger), (Words{"old", "shared"}));
}

TEST_F(OpenedOnALaptop, TheJournalEmptiesThoughTheDiskWasFullWhenTheFolderWent) {
  did(own.chmod(kTop, "closed", 0755, kRoot));
  did(own.save(inner, "shared", "later", kRoot));
  world.fill_disk(kLaptop, true);
  world.heal();
  wait(20);
  ASSERT_TRUE(readable(kStranger).contains("later"));
  world.fill_disk(kLaptop, false);
  EXPECT_TRUE(world.run_until([&] { return world.store(kLaptop).hint_count(kJournal) == 0; }, 60'000'000));
}

TEST_F(OpenedOnALaptop, AHardLinkWaitsForItsFile) {
  world.heal();
  did(own.files().link(did(own.find(inner, "secret", kRoot)), inner, "second", kRoot));
  wait(10);
  world.isolate(kLaptop);
  did(own.chmod(inner, "secret", 0600, kRoot));
  did(own.files().link(did(own.find(inner, "secret", kRoot)), kTop, "third", kRoot));
  send_all_but_secret();
  EXPECT_TRUE(run_to_end(world, server.find(kTop, "third", kRoot)));
  EXPECT_FALSE(run_to_end(world, server.find(kTop, "third", {.uid = kStranger})));
}

TEST_F(AfterATheft, OwnFilesWaitForTheOldNameOfAMovedFolder) {
  const auto moved = folder_in_top("work");
  did(stolen.files().rename(kTop, "work", did(stolen.find(kTop, "closed", kRoot)), "work", {}, kRoot));
  did(own.save(work, "secret", "secret", kRoot));
  come_home();
  const auto page =
      did(ask_daemon(world, kLaptop, daemon::WithheldCall::kName, daemon::WithheldCall::encode_request({})));
  const auto changes = daemon::WithheldCall::decode_response(page).value().changes;
  for (const auto& [row, path] : changes) {
    if (path != "/work") did(ask_daemon(world, kLaptop, daemon::kAcceptCommand, {to_hex(row_key_bytes(row))}));
  }
  EXPECT_FALSE(has_arrived(name_in(moved, "secret")));
  EXPECT_EQ(accept_all(), Words{"/work"});
}

TEST_F(AfterATheft, ASnapshotWaitsForAnyStolenRow) {
  did(stolen.save(kTop, "old", "forged", kRoot));
  come_home();
  const Bytes snapshot = Bytes(fs::kSnapshotPrefix) + "one";
  const std::vector<RowKey> rows{{kVolumeHome, snapshot, "record"}, {kVolumeHome, fs::ends_of(snapshot), "record"}};
  for (const auto& key : rows) {
    Version version{{}, {ClientId{77}, 1, 1}, Hlc::from_ms(world.wall_ms(kLaptop)), 1, "host2"};
    version.value = "forged";
    send(kLaptop, cluster::PutRequest{key.volume, key.partition_key, {{key.sort_key, {}, {version}, {0}}}, {}});
    EXPECT_FALSE(has_arrived(key));
  }
  accept_all();
  for (const auto& key : rows) EXPECT_TRUE(has_arrived(key));
}

TEST_F(AfterATheft, OwnFilesWaitForAFolderWhosePlaceIsUnknown) {
  did(stolen.chmod(kTop, "work", 0775, kRoot));
  auto version = world.store(kStolen).get(name_in(folder_in_top("work"), "")).value().versions.front();
  version.dot = {};
  const auto key = name_in(fs::directory_id(fs::root_directory(), "unnamed", 0), "");
  send(kStolen, cluster::PutRequest{key.volume, key.partition_key, {{key.sort_key, {}, {version}, {0}}}, {}});
  did(own.save(kTop, "secret", "secret", kRoot));
  come_home();
  EXPECT_EQ(readable(kStranger), Words{"old"});
  accept_all();
}

class ALaptopWithLittleRoom : public AfterATheft {
 protected:
  ALaptopWithLittleRoom() : AfterATheft(cramped()) {}
  static WorldOptions cramped() {
    auto options = usual();
    options.room_bytes = 1000;
    options.reclaim_after_ms = 3'600'000;
    return options;
  }
  bool has_blocks(std::size_t host) { return world.store(host).usage().block_bytes >= large.size(); }
  const Bytes large = Bytes(BlockTree::kLeafBytes, 'x');
};

// The server's count of last copies sees neither of these two files.
TEST_F(ALaptopWithLittleRoom, KeepsTheBlocksOfAWaitingFile) {
  did(stolen.chmod(kTop, "work", 0700, kRoot));
  come_home();
  did(own.save(work, "film", large, kRoot));
  wait(10);
  EXPECT_TRUE(has_blocks(kLaptop));
  accept_all();
  wait(10);
  EXPECT_FALSE(has_blocks(kLaptop));
}

TEST_F(ALaptopWithLittleRoom, KeepsTheBlocksOfAnOpenFile) {
  come_home();
  send(kLaptop, cluster::PutBlockRequest{{kVolumeHome, Bytes(16, 'f'), 0, sha256(large)}, share(Bytes(large)), {}});
  EXPECT_TRUE(has_blocks(kServer));
  EXPECT_TRUE(has_blocks(kLaptop));
}

TEST_F(AfterATheft, TheHistoryStaysBackUntilAllIsAccepted) {
  using daemon::HandoverCall;
  did(stolen.chmod(kTop, "work", 0700, kRoot));
  come_home();
  const auto request = HandoverCall::encode_request({.giver = world.id_of(kLaptop)});
  EXPECT_FALSE(run_to_end(world, ask_daemon(world, kServer, HandoverCall::kName, request)));
  accept_all();
  EXPECT_TRUE(run_to_end(world, ask_daemon(world, kServer, HandoverCall::kName, request)));
}

TEST_F(AfterATheft, OwnFilesInAnOpenFolderGetTheirCopies) {
  did(stolen.chmod(kTop, "work", 0777, kRoot));
  did(stolen.files().rename(kTop, "work", kTop, "job", {}, kRoot));
  did(own.save(below, "notes", "notes", kRoot));
  come_home();
  EXPECT_EQ(readable(kStranger), (Words{"old", "notes"}));
}

TEST_F(AfterATheft, ARenamedFolderWaitsForItsRights) {
  make_folder(stolen, kTop, "trip", 0700);
  did(own.save(did(own.find(kTop, "trip", kRoot)), "secret", "secret", kRoot));
  did(own.files().rename(kTop, "trip", kTop, "tour", {}, kRoot));
  come_home();
  EXPECT_EQ(did(server.find(kTop, "tour", kRoot)), 0U);
  did(own.files().rename(kTop, "tour", work, "tour", {}, kRoot));
  wait(5);
  EXPECT_EQ(readable(kStranger), Words{"old"});
  EXPECT_EQ(accept_all(), Words{"/work/tour"});
  EXPECT_EQ(readable(kStranger), Words{"old"});
}

TEST_F(AfterATheft, NoLaptopRenumbersTheVersionsOfAnother) {
  const RowKey key{kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key("forged")};
  world.back_up(kStolen);
  for (const auto* text : {"one", "two"}) {
    world.cut(kLaptop, kStolen);  // or it would mend them itself
    world.replay_disk(kStolen);
    world.restart(kStolen);
    Version version{{}, {ClientId{77}, 1, 1}, Hlc::from_ms(world.wall_ms(kStolen)), 1, "host3"};
    version.value =
        fs::encode(fs::Entry{.mode = 0644, .size = 3, .file_id = fs::file_id(version.event), .content = text});
    send(kStolen, cluster::PutRequest{key.volume, key.partition_key, {{key.sort_key, {}, {version}, {0}}}, {}});
    const cluster::HandOver part{
        .writes = {{key.volume, key.partition_key, {{key.sort_key, world.store(kStolen).get(key).value()}}}},
        .carry = true};
    const auto message = world.node(kStolen).message_to(world.id_of(kLaptop), 1, 1000, part);
    world.input(kLaptop, [message](daemon::Host& host) { host.receive(message); });
  }
  wait(10);
  come_home();
  const auto kept = world.store(kLaptop).get(key).value();
  EXPECT_EQ(fs::collisions_in(kept).size(), 2U);
  EXPECT_EQ(readable(0), Words{"old"});
}

}  // namespace
}  // namespace kinfs::sim
