// One node by itself: the bans that it makes and hears of.
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

class BansTest : public CoreTest {
 protected:
  static constexpr NodeId kSelf{1}, kHonest{2}, kStolen{3};

  BansTest() {
    config.members_grow = true;
    config.quorum = {3, 0, 0};
  }
  Answer ban(const std::string& host) {
    answers.clear();
    node->request(1, ChangeMemberRequest{host, ChangeMemberRequest::Change::kBan, false, 1, ""}, 4000, now);
    run();
    return answers.at(0);
  }
  /// Returns the answer to a ping of the honest host that has this sum and these bans.
  Message ping(std::uint64_t sum, Bans bans) {
    sent.clear();
    node->receive(Message{kHonest, kSelf, 7, node->layout(), 1000, {}, Ping{}, sum, std::move(bans)}, now);
    run();
    return next<Pong>(0).value();
  }
  Role::Part part_of(NodeId host) const { return node->layouts().head().roles.at(host).part; }
};

TEST_F(BansTest, BansMergeInAnyOrderAndOutliveTheirEncoding) {
  const Bans a{{kStolen, {{kSelf, kHonest}, {kSelf}}}};
  const Bans b{{kStolen, {{kHonest, NodeId{9}}, {kHonest}}}, {NodeId{4}, {}}};
  const Bans both{{kStolen, {{kHonest}, {kSelf, kHonest}}}, {NodeId{4}, {}}};
  EXPECT_EQ(kinfs::merge(a, b), both);
  EXPECT_EQ(kinfs::merge(b, a), both);
  EXPECT_EQ(kinfs::merge(both, a), both);
  EXPECT_EQ(decode_bans(encode_bans(b)).value(), b);
  EXPECT_EQ(encode_bans({}), "");  // so an older release opens the record of a cluster without a theft
  EXPECT_FALSE(decode_bans(encode_bans(b).substr(0, 5)));
}

TEST_F(BansTest, ATheftReplacesARemovalAndMustBeHeardAnew) {
  const Bans removal{{kStolen, {{kSelf}, {kSelf, kHonest}, false}}}, theft{{kStolen, {{kSelf}, {kSelf}}}};
  EXPECT_EQ(kinfs::merge(removal, theft), theft);
  EXPECT_EQ(kinfs::merge(theft, removal), theft);
  EXPECT_EQ(decode_bans(encode_bans(removal)).value(), removal);
}

TEST_F(BansTest, ANearHostThatAnswersIsRemovedOnlyByForce) {
  start();
  hear_peers();
  for (const bool force : {false, true}) {
    node->request(1, ChangeMemberRequest{"host3", ChangeMemberRequest::Change::kRemove, force, 1, ""}, 4000, now);
    run();
    EXPECT_EQ(node->is_banned(kStolen), force);
  }
  EXPECT_FALSE(node->is_stolen(kStolen));
  EXPECT_FALSE(node->bans().at(0).ends_tokens);
  EXPECT_EQ(part_of(kStolen), Role::Part::kExcused);
  ban("host3");
  EXPECT_TRUE(node->is_stolen(kStolen));
  EXPECT_TRUE(node->bans().at(0).ends_tokens);
}

TEST_F(BansTest, AHostThatWasRemovedAsLostBansNobody) {
  start();
  node->request(1, ChangeMemberRequest{"host3", ChangeMemberRequest::Change::kExcuse, true, 1, ""}, 4000, now);
  run();
  ASSERT_FALSE(node->shows_to(kStolen));
  node->receive(Message{kStolen, kSelf, 7, node->layout(), 1000, {}, Ping{}, 1, Bans{{kHonest, {}}}}, now);
  run();
  EXPECT_FALSE(node->is_banned(kHonest));
}

TEST_F(BansTest, AWrongNameBansNobody) {
  config.members[1].name = "host3";
  start();
  EXPECT_EQ(code_of(ban("host1")), Errc::kRefused);
  EXPECT_EQ(code_of(ban("nobody")), Errc::kNotFound);
  EXPECT_NE(std::get<Error>(ban("host3")).text.find("0000000000000002 is a member"), std::string::npos);
  EXPECT_TRUE(node->bans().empty());
  EXPECT_TRUE(std::holds_alternative<Admitted>(ban("0000000000000003")));
  EXPECT_TRUE(node->is_banned(kStolen));
}

TEST_F(BansTest, ABanHoldsWhileTheDiskIsFullAndIsSavedLater) {
  start();
  disk.full = true;
  EXPECT_EQ(code_of(ban("host3")), Errc::kTimeout);
  EXPECT_FALSE(node->shows_to(kStolen));
  EXPECT_TRUE(ping(0, {}).bans.at(kStolen).heard.empty());
  disk.full = false;
  for (int turn = 0; turn < 30; ++turn) tick(100);
  start();
  EXPECT_TRUE(node->is_banned(kStolen));
  EXPECT_EQ(part_of(kStolen), Role::Part::kExcused);
}

TEST_F(BansTest, MessagesCarryABanUntilTheReceiverHasItOnDisk) {
  start();
  (void)ban("host3");
  auto told = ping(0, {});
  EXPECT_FALSE(ping(told.ban_sum, {}).bans.empty());
  EXPECT_EQ(node->bans().at(0).not_heard, std::vector{kHonest});
  told.bans.at(kStolen).heard.insert(kHonest);
  const auto sum = ping(0, told.bans).ban_sum;
  EXPECT_TRUE(node->bans().at(0).not_heard.empty());
  EXPECT_TRUE(ping(sum, {}).bans.empty());
  EXPECT_FALSE(ping(0, {}).bans.empty());  // its disk was emptied
}

TEST_F(BansTest, AHostOfAnotherFormatCannotHearOfThem) {
  start();
  (void)ban("host3");
  node->receive({.from = kHonest, .to = kSelf, .ttl_ms = 1000, .format = 4}, now);
  EXPECT_EQ(node->bans().at(0).unable, std::vector{kHonest});
}

TEST_F(BansTest, AStolenHostThatAMergeOfLayoutsLetsStayIsExcusedAgain) {
  start();
  const auto excuse = [](LayoutHistory& history, NodeId host, NodeId by) {
    auto role = history.head().roles.at(host);
    role.part = Role::Part::kExcused;
    role.part_said = {Hlc{5}, by};
    history.change({{host, role}});
  };
  auto honest = node->layouts(), thief = node->layouts();
  excuse(honest, kStolen, kHonest);
  thief.change({});  // the later record counts
  excuse(thief, kHonest, kStolen);
  (void)ping(0, {{kStolen, {{kSelf, kHonest, kStolen}, {}}}});
  receive(kHonest, 8, Gossip{node->members(), true, honest.layouts()});
  ASSERT_EQ(part_of(kStolen), Role::Part::kExcused);
  receive(kHonest, 9, Gossip{node->members(), true, thief.layouts()});
  ASSERT_EQ(part_of(kStolen), Role::Part::kMember);
  EXPECT_FALSE(node->shows_to(kStolen));
  for (int turn = 0; turn < 50; ++turn) tick(100);
  EXPECT_EQ(part_of(kStolen), Role::Part::kExcused);
}

}  // namespace
}  // namespace kinfs::cluster
