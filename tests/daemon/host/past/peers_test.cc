// Tests the questions between daemons on a network that loses, delays and repeats messages, and the rule for the room.
#include "daemon/host/past/peers.h"

#include <gtest/gtest.h>

#include <array>
#include <random>

namespace kinfs::daemon {
namespace {

/// Two hosts that ask each other, and whose rooms keep changing. The network gets well after a minute.
class PastNetwork {
 public:
  enum class Bug : std::uint8_t { kNone, kAnswerTakesLatestId, kOldRoomCounts };
  PastNetwork(unsigned seed, Bug bug) : random_(seed), bug_(bug) {}

  /// Returns whether each question ended once, in time and with its own answer, and both hosts know the other's room.
  bool run() {
    for (; now_ms_ < kBadMs + 30'000; now_ms_ += 100) {
      while (!wire_.empty() && wire_.begin()->first <= now_ms_) wire_.extract(wire_.begin()).mapped()();
      for (const unsigned host : {0U, 1U}) step(host);
    }
    for (const unsigned host : {0U, 1U})
      is_right_ &= calls_[host].idle() && hosts_[host].near_hosts().at(0).room.bytes == rooms_[1 - host].bytes;
    return is_right_ && answers_ > 0 && answers_ < ends_.size() && std::ranges::count(ends_, 1) == std::ssize(ends_);
  }

 private:
  static constexpr std::int64_t kBadMs = 60'000;

  void step(unsigned host) {
    hosts_[host].set({{NodeId{1 - host}, "other", true, true, false, now_ms_}}, true);
    calls_[host].tick();
    if (now_ms_ < kBadMs && random_() % 10 == 0) rooms_[host].bytes = 1ULL << random_() % 40;
    hosts_[host].tell_room(rooms_[host], now_ms_);
    if (now_ms_ >= kBadMs) return;
    const fs::PastQuestion question{.host = "other", .stamp = ends_.size()};
    ends_.push_back(0);
    hosts_[host].ask(question, now_ms_, [this, question, asked_ms = now_ms_](const Result<Bytes>& answer) {
      ++ends_[question.stamp];
      answers_ += answer.has_value();
      is_right_ &= now_ms_ <= asked_ms + PastPeers::kAnswerMs;
      is_right_ &= answer ? *answer == fs::pack(question) : answer.error().code == Errc::kTimeout;
    });
  }
  void post(const std::function<void()>& arrive) {
    const bool is_bad = now_ms_ < kBadMs;
    for (auto copies = is_bad ? random_() % 4 : 1; copies > 0; --copies)
      wire_.emplace(now_ms_ + (is_bad ? random_() % 8000 : 1), arrive);
  }
  void send(NodeId to, std::uint64_t id, std::uint32_t /*ttl_ms*/, const cluster::AdminRequest& command) {
    const auto bytes = command.arguments.front();
    const auto host = static_cast<unsigned>(to);
    latest_ids_[host] = id;
    post([=, this] {
      const auto question = fs::unpack<fs::PastQuestion>(bytes).value();
      auto answer = bytes;
      if (question.verb == fs::PastQuestion::Verb::kRoom) {
        answer = fs::pack(hosts_[host].swap_rooms(NodeId{1 - host}, bug_ == Bug::kOldRoomCounts ? now_ms_ : id,
                                                  question.room, rooms_[host]));
      }
      post([=, this] {
        calls_[1 - host].answered(to, bug_ == Bug::kAnswerTakesLatestId ? latest_ids_[host] : id,
                                  cluster::AdminAnswer{answer});
      });
    });
  }

  std::mt19937 random_;
  const Bug bug_;
  std::int64_t now_ms_ = 0;
  std::multimap<std::int64_t, std::function<void()>> wire_;
  const PeerCalls::Send send_ = std::bind_front(&PastNetwork::send, this);
  const std::function<std::int64_t()> clock_ = [this] { return now_ms_; };
  std::array<PeerCalls, 2> calls_{PeerCalls(0, clock_, send_), PeerCalls(0, clock_, send_)};
  std::array<PastPeers, 2> hosts_{PastPeers(calls_[0]), PastPeers(calls_[1])};
  std::array<PastRoom, 2> rooms_;
  std::array<std::uint64_t, 2> latest_ids_{};
  std::vector<int> ends_;
  std::size_t answers_ = 0;
  bool is_right_ = true;
};

constexpr unsigned kPastSeeds = 40;

TEST(PastQuestions, SurviveLostLateAndRepeatedMessages) {
  for (unsigned seed = 0; seed < kPastSeeds; ++seed)
    EXPECT_TRUE(PastNetwork(seed, PastNetwork::Bug::kNone).run()) << seed;
}

TEST(PastQuestions, PlantedBugsAreFound) {
  for (const auto bug : {PastNetwork::Bug::kAnswerTakesLatestId, PastNetwork::Bug::kOldRoomCounts}) {
    unsigned seed = 0;
    while (seed < kPastSeeds && PastNetwork(seed, bug).run()) ++seed;
    EXPECT_LT(seed, kPastSeeds);
  }
}

TEST(PastQuestions, AHostThatHasJustAnsweredIsAskedAgain) {
  std::uint64_t sent = 0;
  const auto clock = [] { return 0; };
  PeerCalls calls(0, clock, [&](auto&&...) { ++sent; });
  PastPeers peers(calls);
  const auto see = [&](bool is_up) { peers.set({{NodeId{1}, "other", is_up, true}}, true); };
  const auto ask = [&] { peers.ask({.host = "other"}, 0, [](const auto&) {}); };
  see(true);
  ask();
  see(false);
  ASSERT_TRUE(calls.answered(NodeId{1}, 1, cluster::AdminAnswer{}));
  see(false);
  ask();
  EXPECT_EQ(sent, 2U);
  see(true);
  see(false);
  ask();
  EXPECT_EQ(sent, 2U);
}

TEST(PastRooms, AShortDiskTakesOnlyWhatLiveFilesNeed) {
  Shortage shortage;
  std::uint64_t past_mib = 1000;
  const auto left_mib = [&](PastRoom room, std::uint64_t new_mib, bool is_full, std::int64_t second) {
    shortage.measure(room, past_mib << 20, new_mib << 20, is_full, second * fs::kSecondNs);
    for (; shortage.must_shrink(past_mib << 20); --past_mib) shortage.freed(1 << 20);
    return past_mib;
  };
  EXPECT_EQ(left_mib({0}, 0, false, 0), 1000U);
  EXPECT_EQ(left_mib({0}, 100, false, 1), 900U);
  EXPECT_EQ(left_mib({0}, 0, true, 2), 900U);
  EXPECT_EQ(left_mib({0}, 0, true, 31), 900U);
  EXPECT_EQ(left_mib({0}, 0, true, 32), 644U);
  EXPECT_EQ(left_mib({}, 4000, false, 99), 644U);
  EXPECT_EQ(left_mib({0}, 90'000, false, 100), 16U);
  EXPECT_EQ(left_mib({0, 1 << 20}, 0, false, 101), 1U);
}

}  // namespace
}  // namespace kinfs::daemon
