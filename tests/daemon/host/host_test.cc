// Tests who may ask a host for what, and that each request and each computation has an end.
#include "daemon/host/host.h"

#include <gtest/gtest.h>

#include "daemon/base/key_calls.h"
#include "daemon/base/status.h"
#include "sim/mem_store.h"
#include "still_platform.h"
#include "storage/model/page_sums.h"

namespace kinfs::daemon {
namespace {

struct Greeter : Service {
  std::vector<Command> commands() override {
    const auto greet = answer_with([](const Arguments&) { return Bytes("hello"); });
    constexpr auto kAtOnce = Command::When::kAtOnce;
    return {{"admins", Access::kAdmins, greet, kAtOnce},
            {"users", Access::kUsers, greet, kAtOnce},
            {"peers", Access::kUsersAndPeers, greet, kAtOnce}};
  }
};

class HostTest : public testing::Test {
 protected:
  static HostConfig config() {
    HostConfig out{.services = HostConfig::Services::kNone, .name = "a", .socket = "/run/a"};
    out.node.self = NodeId{1};
    out.node.cluster_id = Bytes(16, 'c');
    out.node.members = {{NodeId{1}, "a", "a:1", Bytes(32, 'a')}, {NodeId{2}, "b", "b:1", Bytes(32, 'b')}};
    return out;
  }
  void SetUp() override {
    ASSERT_TRUE(host.start());
    host.add<Greeter>();
  }
  std::string said(Caller caller, cluster::Request request) {
    answers.clear();
    host.serve(caller, std::move(request), 1000, [this](const cluster::Answer& answer) { answers.push_back(answer); });
    if (answers.empty()) return "nothing yet";
    const auto result = to_result(answers.front());
    return result ? *result : result.error().text;
  }
  bool greets_peer(NodeId from, const std::string& command) {
    platform.sent.clear();
    auto message = host.node().message_to(NodeId{1}, ++last_id, 1000, cluster::Forward{cluster::AdminRequest{command}});
    message.from = from;
    host.receive(std::move(message));
    return std::ranges::any_of(platform.sent, [](const cluster::Message& one) {
      const auto* reply = std::get_if<cluster::ForwardReply>(&one.body);
      return reply != nullptr && to_result(reply->answer) == "hello";
    });
  }

  MemStore disk;
  StillPlatform platform;
  std::vector<cluster::Answer> answers;
  std::uint64_t last_id = 0;
  Host host{config(), disk, platform};
};

TEST_F(HostTest, TheTableDecidesWhoMayCallACommand) {
  using cluster::AdminRequest;
  EXPECT_EQ(said(Caller::kAdmin, AdminRequest{"admins"}), "hello");
  EXPECT_TRUE(said(Caller::kUser, AdminRequest{"admins"}).starts_with("only root"));
  EXPECT_EQ(said(Caller::kUser, AdminRequest{"users"}), "hello");
  for (const auto* name : {"admins", "users", "peers", "unknown"})
    EXPECT_EQ(said(Caller::kRemoteClient, AdminRequest{name}), "a takes commands on its own socket only, /run/a");
  EXPECT_TRUE(said(Caller::kUser, AdminRequest{"unknown"}).starts_with("this kinfsd knows no command"));
}

TEST_F(HostTest, OnlyMembersCallTheCommandsForPeers) {
  EXPECT_TRUE(greets_peer(NodeId{2}, "peers"));
  EXPECT_FALSE(greets_peer(NodeId{2}, "users"));
  EXPECT_FALSE(greets_peer(NodeId{3}, "peers"));
}

TEST_F(HostTest, RequestsForTheNodeNeedRightsToo) {
  const cluster::ChangeMemberRequest ban{"b", cluster::ChangeMemberRequest::Change::kBan};
  EXPECT_TRUE(said(Caller::kUser, ban).starts_with("only root"));
  EXPECT_TRUE(said(Caller::kRemoteClient, ban).starts_with("a accepts changes of members on its own socket"));
  EXPECT_TRUE(said(Caller::kAdmin, cluster::AdmitRequest{}).starts_with("a host joins by an invitation"));
  EXPECT_TRUE(said(Caller::kGuest, cluster::GetRequest{kVolumeKv, "key"}).starts_with("a takes requests on its own"));
}

TEST_F(HostTest, ARequestThatTheNodeDropsGetsOneAnswer) {
  cluster::PutRequest put{kVolumeKv, "key", {}, {.sync = true}};
  put.rows.push_back({"", {}, {{.event = {ClientId{9}, 1, 1}, .hlc = Hlc::from_ms(platform.time.wall_ms)}}});
  ASSERT_EQ(said(Caller::kUser, put), "nothing yet");
  for (int second = 0; second < 5; ++second) {
    platform.time.mono_ms += 1001;
    host.tick();
  }
  ASSERT_EQ(answers.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<Error>(answers.front()));
  EXPECT_FALSE(host.has_requests());
}

TEST_F(HostTest, TheProblemsOfAServiceStandAmongThoseOfTheNode) {
  struct Counting : Service {
    void report(Status& out) const override { out.add_own(Problem::Kind::kCannotTell, "still counts", "wait"); }
  };
  host.add<Counting>();
  const auto problems = host.status().problems;
  ASSERT_EQ(problems.size(), 3U);
  EXPECT_EQ(problems[0].words, "b has not answered yet");
  EXPECT_EQ(problems[1], (Problem{Problem::Kind::kCannotTell, "a", "a still counts", "wait"}));
  EXPECT_EQ(problems[2].words, "a is incomplete");
}

TEST_F(HostTest, ClosingEndsComputationsAndCalls) {
  int ended = 0;
  const auto note = [&ended](const Result<Bytes>& result) { ended += result ? 0 : 1; };
  spawn(host.compute([] { return Bytes(); }), note);
  spawn(ask_peer<HttpUrlCall>(host.peers(), host.node(), NodeId{2}, {}, 1000), note);
  EXPECT_EQ(ended, 0);
  host.close();
  EXPECT_EQ(ended, 2);
}

TEST_F(HostTest, AChecksumCountsOnlyFromTheOwnMountsAndNearHosts) {
  auto with_laptop = config();
  with_laptop.node.members.push_back({NodeId{3}, "c", "c:1", Bytes(32, 'c')});
  with_laptop.node.rule = kLatestRule;
  with_laptop.node.roaming = {NodeId{3}};
  MemStore store;
  Host near(with_laptop, store, platform);
  ASSERT_TRUE(near.start());
  const auto hash = sha256("right");
  const auto forged = PageSums::of("wrong").checksum(hash);
  for (const auto caller : {Caller::kRemoteClient, Caller::kUser}) {
    const BlockKey key{kVolumeHome, "of a client", 0, hash};
    near.serve(caller, cluster::PutBlockRequest{key, share("wrong"), {}, nullptr, forged}, 1000, [](const auto&) {});
    EXPECT_EQ(store.has_block(key).value(), caller == Caller::kUser);
  }
  for (const auto from : {NodeId{3}, NodeId{2}}) {
    const cluster::WriteBlock write{
        .key = {kVolumeHome, "of a host", 0, hash}, .bytes = share("wrong"), .checksum = forged};
    auto message = near.node().message_to(NodeId{1}, ++last_id, 1000, write);
    message.from = from;
    near.receive(std::move(message));
    EXPECT_EQ(store.has_block(write.key).value(), from == NodeId{2});
  }
  near.close();
}

}  // namespace
}  // namespace kinfs::daemon
