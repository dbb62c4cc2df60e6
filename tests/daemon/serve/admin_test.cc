// What the daemon says of a core whose peers the test plays.
#include "daemon/serve/admin.h"

#include <filesystem>

#include "../../cluster/giving_fixture.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/base/status_json.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/state/status.h"
#include "daemon/host/status/node_status.h"
#include "storage/disk/damage.h"

namespace kinfs::daemon {
namespace {

class AdminTest : public cluster::GivingTest {
 protected:
  void SetUp() override {
    GivingTest::SetUp();
    const auto of_clients = [this]() -> const cluster::UnixServerCounters& { return clients; };
    admin.emplace(
        own, *node,
        CutSwitch{[](const std::set<NodeId>&) {}, [this]() -> const std::set<NodeId>& { return cut; },
                  [this]() -> const cluster::TransportCounters& { return transport; }, of_clients, of_clients},
        cluster::make_key_pair(), "run", [this] { return node_status(*node, "host1", {}, {}, now); },
        Reception::Invite{});
  }
  cluster::Answer call(const cluster::AdminRequest& request) {
    cluster::Answer out = Error{Errc::kUnsupported, request.command};
    for (const auto& command : admin->commands()) {
      if (command.name == request.command) command.handler({request.arguments}, [&](const auto& said) { out = said; });
    }
    return out;
  }
  Json task() { return shown().at("tasks").at(0); }
  Json shown() {
    const auto answer = call({"status", {}});
    return Json::parse(std::get<cluster::AdminAnswer>(answer).body);
  }

  Config own{};
  const std::set<NodeId> cut;
  const cluster::TransportCounters transport{};
  const cluster::UnixServerCounters clients{};
  std::optional<Admin> admin;
};

TEST_F(AdminTest, ATaskSaysWhatKeepsItFromItsEnd) {
  EXPECT_FALSE(task().contains("obstacle"));
  play(Error{Errc::kNoSpace, "the disk is full"});
  EXPECT_EQ(task().at("obstacle"), (Json{{"host", "host2"}, {"error", "the disk is full"}}));
  EXPECT_EQ(obstacle_of(status_from(shown()).value().tasks.at(0)), "host2 says: the disk is full");
}

TEST_F(AdminTest, ADamagedDatabaseAndAKeptOneAreProblems) {
  own.data_dir = testing::TempDir() + "kinfs-admin-XXXXXX";
  ASSERT_NE(::mkdtemp(own.data_dir.data()), nullptr);
  std::filesystem::create_directory(own.data_dir + "/db.damaged.1");
  note_damage(own.data_dir, "a table");
  Status reported{.node = {"host1"}};
  admin->report(reported);
  std::filesystem::remove_all(own.data_dir);
  EXPECT_EQ(json_of(reported).at("attention"),
            Json::array({"host1 has a damaged database", "host1 has a kept database"}));
}

TEST_F(AdminTest, CatchingUpNamesADamagedDisk) {
  const auto ask = [this] { return Json::parse(std::get<cluster::AdminAnswer>(call({"catch-up", {"0"}})).body); };
  EXPECT_FALSE(ask().contains("obstacle"));
  cannot_list = Error{Errc::kCorrupt, "a table is damaged"};
  play();
  EXPECT_EQ(ask().at("left"), Json::array({"host2"}));
  EXPECT_EQ(obstacle_of(ask()), "host2 says: a table is damaged");
}

TEST_F(AdminTest, OtherHostsMayOnlyAskWhetherThisOneIsReady) {
  for (const auto& command : admin->commands()) {
    EXPECT_EQ(may_call(command.access, Caller::kRemoteClient), command.name == "ready") << command.name;
    EXPECT_EQ(may_call(command.access, Caller::kUser),
              command.name != "invite" && command.name != "withdraw" && command.name != "dial-guest");
    EXPECT_FALSE(may_call(command.access, Caller::kPeer) || may_call(command.access, Caller::kGuest)) << command.name;
  }
}

TEST_F(AdminTest, ARequestWithoutItsArgumentsIsRefused) {
  for (const std::string command : {"identity", "identity-done"}) {
    const auto answer = call({command, {}});
    const auto* error = std::get_if<Error>(&answer);
    ASSERT_NE(error, nullptr) << command;
    EXPECT_EQ(error->code, Errc::kInvalid) << error->text;
  }
}

}  // namespace
}  // namespace kinfs::daemon
