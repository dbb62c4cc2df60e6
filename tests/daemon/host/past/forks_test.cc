// Simulated hosts with their histories. Host1 is put back to a snapshot with its memory, and does not notice.
#include "fs/merge/forks.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "daemon/base/status.h"
#include "daemon/host/host.h"
#include "daemon/host/past/fork_log.h"
#include "fs/restore/restore.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

using Contents = std::set<Bytes>;

/// The numbers of a save: its dot, counted from the snapshot, and its event.
struct Numbers {
  std::uint64_t dot = 0, event = 0;
};

class ReplayedCluster {
 public:
  static constexpr fs::Caller kUser{};
  static constexpr ClientId kWriter{77};

  explicit ReplayedCluster(PlantedBug bug = PlantedBug::kNone)
      : world({.bug = bug,
               .compare_interval_ms = 2000,
               .rule = kLatestRule,
               .has_files = true,
               .keeps_history = true,
               .has_replays = true}) {
    wait(5);
  }
  ~ReplayedCluster() {
    EXPECT_EQ(world.complaints, Contents());
    for (auto* one : {&own, &other}) one->unmount();
    wait(2);
  }

  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  Row row_on(std::size_t host, const std::string& name = "f") const {
    return world.store(host).get({kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key(name)}).value();
  }

  /// Returns a save on host1 as a mount makes it that remembers the last one. A real mount cannot be copied.
  RowPut save_of(const EventId& event, const Bytes& text, const std::string& name = "f") {
    const auto row = row_on(0, name);
    const auto view = fs::view_of(row, name);
    const auto* old = view.plain();
    auto entry = old != nullptr ? old->entry : fs::Entry{.mode = 0644, .file_id = fs::file_id(event)};
    entry.content = text;
    entry.size = text.size();
    const auto now_ms = world.wall_ms(0);
    Version version{{}, event, Hlc::from_ms(now_ms), now_ms * fs::kMillisecondNs, "host1"};
    version.value = fs::encode(entry);
    fs::Step step{.after = &entry};
    if (old != nullptr) step = {.parent = &old->version, .before = &old->entry, .past = &old->facts, .after = &entry};
    fs::FactWriter().write(step, &version);
    const bool goes_on = old != nullptr && old->version.event.client == event.client;
    auto facts = fs::facts_of(version);
    if (goes_on) facts.content.front().run = facts.self.run = old->facts.self.run;
    version.facts = fs::encode(facts);
    return {
        fs::sort_key(name), superseding(row, view.all_dots()), {version}, {goes_on ? old->version.event.sequence : 0}};
  }
  Dot put(std::size_t host, const RowPut& row, const Bytes& partition = fs::partition_key(fs::root_directory())) {
    std::optional<cluster::Answer> answer;
    world.request(host, cluster::PutRequest{kVolumeHome, partition, {row}, {.sync = true}}, 10'000,
                  [&](std::optional<cluster::Answer> given) { answer = std::move(given); });
    world.run_until([&] { return answer.has_value(); }, 20'000'000);
    return std::get<PutResult>(answer.value()).rows.at(0).added.at(0);
  }

  void take_snapshot(ClientId first_writer = kWriter) {
    put(0, save_of({first_writer, 1, 1}, "base"));
    wait(2);
    world.back_up(0);
  }
  /// Host1 returns to the snapshot, saves each text while it is cut off, and then meets the others.
  void live(const Numbers& first, const std::vector<Bytes>& texts) {
    world.isolate(0);
    world.replay_disk(0);
    world.restart(0);
    wait(3);
    for (std::uint64_t i = 1; i < first.dot; ++i) put(0, save_of({ClientId{++fillers_}, 1, 1}, "", "none"), "filler");
    for (std::size_t i = 0; i < texts.size(); ++i) {
      const auto start = put(0, save_of({kWriter, 1, first.event + i}, texts[i])).counter - first.dot - i;
      EXPECT_EQ(start, std::exchange(start_, start).value_or(start)) << "the dots are not replayed";
      saved_ns[texts[i]] = world.wall_ms(0) * fs::kMillisecondNs;
      wait(1);
    }
    world.heal();
    wait(8);
  }
  void fork(const Numbers& second, ClientId first_writer = kWriter) {
    take_snapshot(first_writer);
    live({10, 10}, {"lost"});
    live(second, {"new"});
  }
  /// A program has the file open. Its daemon already knows a save of the undone time, whose event is `ahead`, and
  /// `later_saves` of another mount.
  void save_beside_undone(std::uint64_t ahead, std::uint64_t later_saves) {
    ASSERT_TRUE(run_to_end(world, own.save(fs::kRootNode, "f", "old", kUser)));
    const auto file = run_to_end(world, own.open(fs::kRootNode, "f", {.write = true}, kUser)).value();
    ASSERT_TRUE(run_to_end(world, own.files().write(file.handle, 0, "new", false)));
    auto event = own.client().next_event();
    event.sequence += 1 + ahead;
    put(0, save_of(event, later_saves != 0 ? "step" : "lost"));
    for (std::uint64_t i = 1; i <= later_saves; ++i) put(0, save_of({kWriter, 1, i}, "lost"));
    ASSERT_TRUE(run_to_end(world, own.files().flush(file.handle)));
    own.files().release(file.handle);
    wait(5);
  }

  Contents files() { return contents_of(read_files(world, other, 0).value()); }
  Contents history() { return contents_of(read_history(world, other, 0, {"versions"}).value()); }
  /// Restores the file as it was just after `text` was saved.
  void restore(const Bytes& text) {
    const auto ask = [this](Bytes question) { return ask_daemon(world, 1, fs::kPastCommand, {std::move(question)}); };
    auto& shared = other.files().shared();
    fs::PastTree past(other.client(), shared.env, shared.rows, ask, 0, 0, 0);
    fs::Restores restores(other.files(), &past);
    settle::RestoreCall call;
    call.set_path("f");
    call.set_at_ns(saved_ns.at(text) + 100 * fs::kMillisecondNs);
    do {
      call.set_plan(run_to_end(world, restores.answer(call, user_with(0))).value().plan());
    } while (call.plan() != 0);
    wait(2);
  }
  /// Returns the forks that the status of any host names.
  Contents forks() {
    Contents out;
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      const auto status = world.daemon_of(host).status();
      for (const auto& one : status.forks) out.insert(one.host + " " + one.path);
      EXPECT_EQ(std::ranges::count(status.problems, daemon::Problem::Kind::kFork, &daemon::Problem::kind),
                status.forks.empty() ? 0 : 1);
    }
    return out;
  }
  void restart_all() {
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      world.crash(host, false);
      world.restart(host);
    }
    wait(3);
  }
  void dismiss_forks() {
    for (std::size_t host = 0; host < world.hosts(); ++host)
      EXPECT_TRUE(run_to_end(world, ask_daemon(world, host, daemon::kDismissForksCommand, {})));
  }

  World world;
  SimMount own{world, 0, [](const RowKey&, const Row&) {}}, other{world, 1, [](const RowKey&, const Row&) {}};
  std::map<Bytes, std::int64_t> saved_ns;

 private:
  static Contents contents_of(const Texts& texts) {
    Contents out;
    for (const auto& [path, text] : texts) out.insert(text);
    return out;
  }

  std::uint64_t fillers_ = 100;
  std::optional<std::uint64_t> start_;  // of the dots of each life
};

struct SecondLife {
  Numbers numbers;
  Contents files;
};
std::ostream& operator<<(std::ostream& out, const SecondLife& life) {
  return out << "dot" << life.numbers.dot << "_event" << life.numbers.event;
}

class ReplayedSave : public testing::TestWithParam<SecondLife> {};
INSTANTIATE_TEST_SUITE_P(AgainstTen, ReplayedSave,
                         testing::Values(SecondLife{{5, 5}, {"lost"}}, SecondLife{{15, 15}, {"new"}},
                                         SecondLife{{10, 10}, {"lost", "new"}}, SecondLife{{12, 10}, {"lost", "new"}},
                                         SecondLife{{10, 12}, {"lost", "new"}}, SecondLife{{5, 15}, {"new"}},
                                         SecondLife{{15, 5}, {"lost"}}));

TEST_P(ReplayedSave, LeavesAFileIsNamedAndCanBeRestored) {
  ReplayedCluster hosts;
  hosts.fork(GetParam().numbers);
  EXPECT_EQ(hosts.row_on(0), hosts.row_on(1));
  EXPECT_EQ(hosts.files(), GetParam().files);
  EXPECT_EQ(hosts.history(), (Contents{"base", "lost", "new"}));
  EXPECT_EQ(hosts.forks(), Contents{"host1 /f"});
  hosts.dismiss_forks();
  for (const auto* text : {"lost", "new"}) {
    hosts.restore(text);
    EXPECT_TRUE(hosts.files().contains(text)) << text;
  }
  for (std::size_t host = 0; host < hosts.world.hosts(); ++host) {
    for (const auto& problem : hosts.world.daemon_of(host).status().problems) ADD_FAILURE() << problem.words;
  }
}

TEST_P(ReplayedSave, OverTheVersionOfAnotherMountStaysInTheHistory) {
  ReplayedCluster hosts;
  hosts.fork(GetParam().numbers, ClientId{78});
  EXPECT_EQ(hosts.files(), GetParam().files);
  EXPECT_EQ(hosts.history(), (Contents{"base", "lost", "new"}));
}

TEST(ReplayedMachine, OneOfTwoSavesWithEqualNumbersCanBeRemoved) {
  ReplayedCluster hosts;
  hosts.fork({10, 10});
  const auto sibling = fs::view_of(hosts.row_on(1), "f").names.at(1).name;
  ASSERT_TRUE(run_to_end(hosts.world, hosts.other.files().unlink(fs::kRootNode, sibling, ReplayedCluster::kUser)));
  hosts.wait(3);
  EXPECT_EQ(hosts.files(), Contents{"new"});
}

TEST(ReplayedMachine, TheHistoryListsEarlierSavesWithEqualEvents) {
  ReplayedCluster hosts;
  hosts.take_snapshot();
  hosts.live({10, 10}, {"lost"});
  hosts.live({10, 10}, {"new", "newer"});
  EXPECT_EQ(hosts.history(), (Contents{"base", "lost", "new", "newer"}));
}

TEST(ReplayedMachine, AReusedEventIsNoRetry) {
  // After twenty saves, no live version lists the undone one.
  for (const auto& [ahead, later_saves] : {std::pair(0U, 0U), {5U, 0U}, {0U, 1U}, {5U, 1U}, {0U, 20U}}) {
    SCOPED_TRACE(fmt::format("{} ahead, {} later saves", ahead, later_saves));
    ReplayedCluster hosts;
    hosts.save_beside_undone(ahead, later_saves);
    EXPECT_EQ(hosts.files(), (Contents{"lost", "new"}));
    EXPECT_FALSE(hosts.forks().empty());
  }
}

TEST(ReplayedMachine, AForkIsNamedUntilItIsDismissed) {
  ReplayedCluster hosts;
  hosts.fork({15, 15});
  hosts.restart_all();
  EXPECT_EQ(hosts.forks(), Contents{"host1 /f"});
  auto shown = hosts.world.daemon_of(1).status();
  shown.hide_paths();
  EXPECT_EQ(shown.forks.at(0).path, "(hidden)");
  hosts.dismiss_forks();
  hosts.restart_all();
  EXPECT_EQ(hosts.forks(), Contents());
}

TEST(ReplayedMachine, ARetryWithAnotherClockIsNoFork) {
  ReplayedCluster hosts;
  hosts.take_snapshot();
  auto save = hosts.save_of({ReplayedCluster::kWriter, 1, 10}, "once");
  hosts.world.isolate(1);
  const auto dot = hosts.put(0, save);
  save.add.front().hlc.value += 1000;
  EXPECT_EQ(hosts.put(0, save), dot);
  EXPECT_NE(hosts.put(1, save), dot);
  hosts.put(0, hosts.save_of({ReplayedCluster::kWriter, 1, 15}, "next"));
  hosts.world.heal();
  hosts.wait(8);
  EXPECT_EQ(hosts.files(), Contents{"next"});
  EXPECT_EQ(read_history(hosts.world, hosts.other, 0, {"versions"}).value().size(), 3U);
  EXPECT_EQ(hosts.forks(), Contents());
}

// The writers of old data went on in their run after such a join. A laptop may bring these versions in its journal.
TEST(ReplayedMachine, OnlyAStrictRunThatPassesOverItsVersionIsAFork) {
  const fs::Entry entry;
  for (const bool is_strict : {false, true}) {
    const auto save = [&](std::uint64_t sequence, const Version* parent) {
      Version out{.dot = {NodeId{1}, sequence}, .event = {ClientId{1}, 1, sequence}, .value = fs::encode(entry)};
      const auto past = parent != nullptr ? fs::facts_of(*parent) : fs::Facts{};
      fs::FactWriter().write({.parent = parent, .before = &entry, .past = &past, .after = &entry}, &out);
      auto facts = fs::facts_of(out);
      facts.self.run = 1;
      facts.has_strict_run = is_strict;
      out.facts = fs::encode(facts);
      return out;
    };
    const auto first = save(1, nullptr), passed = save(5, &first), last = save(9, &first);
    const Row before{.versions = {passed}};
    EXPECT_EQ(fs::proof_of_fork(before, {.versions = {last}}) != nullptr, is_strict);
    EXPECT_EQ(fs::proof_of_fork(before, {.versions = {passed, last}}) != nullptr, is_strict);
    EXPECT_EQ(fs::facts_of(fs::renumbered(passed, {ClientId{2}, 1, 1}, Hlc{1}, true)).is_renumbered, is_strict);
  }
}

TEST(ReplayedMachine, AVersionThatJoinsTwoOfItsOwnRunIsNoFork) {
  fs::FactWriter writer;
  const fs::Entry entry;
  Version first{.event = {ClientId{1}, 1, 1}}, second{.event = {ClientId{1}, 1, 5}}, both{.event = {ClientId{1}, 1, 9}};
  writer.write({.after = &entry}, &first);
  const auto past = fs::facts_of(first);
  fs::Step step{.parent = &first, .before = &entry, .past = &past, .after = &entry};
  writer.write(step, &second);
  const auto joined = fs::facts_of(second);
  step.merged = &joined;
  writer.write(step, &both);
  EXPECT_EQ(fs::proof_of_fork({.versions = {second}}, {.versions = {both}}), nullptr);
}

TEST(ReplayedMachine, AnAncestorWithoutAClockHasNoOtherOne) {
  const fs::Save made{.event = {ClientId{1}, 1, 1}, .hlc = Hlc{5}};
  fs::Facts heir;
  heir.recent = {{.event = made.event}};
  EXPECT_FALSE(heir.lists_other_clock(made));
  heir.recent.front().hlc = Hlc{6};
  EXPECT_TRUE(heir.lists_other_clock(made));
}

TEST(ReplayedMachine, ThePlantedBugReuseIsRetryLosesASave) {
  ReplayedCluster hosts(PlantedBug::kReuseIsRetry);
  hosts.save_beside_undone(0, 0);
  EXPECT_EQ(hosts.history(), (Contents{"old", "lost"}));
}

TEST(ReplayedMachine, ThePlantedBugLeaveCollisionsHidesASave) {
  ReplayedCluster hosts(PlantedBug::kLeaveCollisions);
  hosts.fork({10, 10});
  EXPECT_EQ(hosts.files(), Contents{"new"});
}

}  // namespace
}  // namespace kinfs::sim
