// Simulated hosts: a laptop works while it reaches no other host. Its status names that work, and says since when.
#include "daemon/host/status/unsent.h"

#include <gtest/gtest.h>

#include "daemon/base/status.h"
#include "daemon/host/host.h"
#include "fs/settle/finder.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

class WorkOnALoneLaptop : public testing::Test {
 protected:
  using Paths = std::set<std::string>;
  static constexpr std::size_t kLaptop = 2;
  static constexpr fs::Caller kRoot{};
  static constexpr std::uint64_t kTop = fs::kRootNode;
  static constexpr std::int64_t kDayS = 86'400;

  void SetUp() override {
    wait(5);
    did(own.save(kTop, "sent", "text", kRoot));
    wait(5);
    world.isolate(kLaptop);
    wait(8);
  }
  void TearDown() override {
    own.unmount();
    wait(2);
  }
  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  template <class T>
  T did(Task<Result<T>> call) {
    return run_to_end(world, std::move(call)).value();
  }
  std::uint64_t make_folder(std::uint64_t parent, const std::string& name, std::uint32_t mode) {
    did(own.files().mkdir(parent, name, mode, kRoot));
    return did(own.find(parent, name, kRoot));
  }
  settle::UnsentFiles unsent_for(std::uint32_t uid) {
    wait(2);
    settle::UnsentCall call;
    call.set_directory(fs::partition_key(fs::root_directory()));
    *call.mutable_user() = user_with(uid);
    settle::UnsentFiles out;
    EXPECT_TRUE(out.ParseFromString(did(ask_daemon(world, kLaptop, fs::kUnsentCommand, {call.SerializeAsString()}))));
    return out;
  }
  Paths named_to(std::uint32_t uid) {
    const auto found = unsent_for(uid);
    EXPECT_EQ(found.count(), static_cast<std::uint64_t>(found.paths_size()));
    return {found.paths().begin(), found.paths().end()};
  }
  std::int64_t waited_days() {
    wait(10);
    return static_cast<std::int64_t>(world.daemon_of(kLaptop).status().unsent.age_s) / kDayS;
  }

  World world{{.seed = 4,
               .compare_interval_ms = 2000,
               .rule = kLatestRule,
               .roaming = 1,
               .has_files = true,
               .keeps_history = true}};
  const MountClient::Shows ignored = [](const RowKey&, const Row&) {};
  SimMount own{world, kLaptop, ignored};
};

TEST_F(WorkOnALoneLaptop, AUserLearnsOnlyNamesThatAListingShows) {
  did(own.save(make_folder(kTop, "open", 0755), "letter", "text", kRoot));
  did(own.save(make_folder(make_folder(kTop, "closed", 0700), "below", 0755), "secret", "text", kRoot));
  did(own.save(make_folder(kTop, "unlisted", 0711), "hidden", "text", kRoot));
  did(own.save(kTop, "draft", "text", kRoot));
  did(own.files().rename(kTop, "draft", kTop, "final", {}, kRoot));
  EXPECT_EQ(named_to(1001), (Paths{"/final", "/open/letter"}));
  EXPECT_EQ(named_to(0), (Paths{"/closed/below/secret", "/final", "/open/letter", "/unlisted/hidden"}));
}

TEST_F(WorkOnALoneLaptop, OnlyTheBeginningOfALongJournalIsRead) {
  for (std::size_t i = 0; i <= daemon::UnsentWork::kMostRows; ++i)
    did(own.save(kTop, std::to_string(i), "text", kRoot));
  const auto found = unsent_for(0);
  EXPECT_TRUE(found.has_more());
  EXPECT_LE(found.count(), daemon::UnsentWork::kMostRows);
  EXPECT_EQ(static_cast<std::size_t>(found.paths_size()), daemon::Status::Unsent::kMostNamed);
}

TEST_F(WorkOnALoneLaptop, TheWaitOutlastsFurtherSavesAndRestartsAndEndsWithTheExchange) {
  did(own.save(kTop, "thesis", "first", kRoot));
  EXPECT_EQ(waited_days(), 0);
  world.set_clock(kLaptop, 3 * kDayS * 1000);
  did(own.save(kTop, "thesis", "second", kRoot));
  EXPECT_EQ(waited_days(), 3);
  world.crash(kLaptop, /*power_cut=*/false);
  world.restart(kLaptop);
  EXPECT_EQ(waited_days(), 3);
  for (std::size_t host = 0; host < kLaptop; ++host) world.set_clock(host, 3 * kDayS * 1000);
  world.heal();
  wait(30);
  EXPECT_FALSE(world.daemon_of(kLaptop).status().unsent.since);
  EXPECT_TRUE(world.store(kLaptop).past("cu", {}, {}).value().empty());
}

TEST_F(WorkOnALoneLaptop, AClockThatWasAheadDoesNotStopTheCount) {
  world.set_clock(kLaptop, 300 * kDayS * 1000);
  did(own.save(kTop, "thesis", "first", kRoot));
  EXPECT_EQ(waited_days(), 0);
  world.set_clock(kLaptop, 0);
  EXPECT_EQ(waited_days(), 0);
  world.set_clock(kLaptop, 3 * kDayS * 1000);
  EXPECT_EQ(waited_days(), 3);
}

}  // namespace
}  // namespace kinfs::sim
