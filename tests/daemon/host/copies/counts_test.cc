// Simulated hosts. A count of many folders takes several calls, between which the daemon keeps it.
#include <gtest/gtest.h>

#include "daemon/base/copy_count.h"
#include "fs/settle/finder.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

TEST(CountsUnderWay, ThoseOfUsersDoNotEndTheAdministrators) {
  using daemon::CountCall;
  World world({.rule = kLatestRule, .has_files = true});
  const auto wait = [&] { world.run_until(world.now_us() + 5'000'000); };
  SimMount mount(world, 0, [](const RowKey&, const Row&) {});
  wait();
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(run_to_end(world, mount.mkdir(fs::kRootNode, std::to_string(i), {})));
  wait();
  const auto ask = [&](const char* command, const std::vector<Bytes>& request) {
    return run_to_end(world, ask_daemon(world, 0, command, request)).and_then(CountCall::decode_response);
  };
  const auto id = ask(CountCall::kName, CountCall::encode_request(daemon::CountRequest())).value().id;
  ASSERT_NE(id, 0U);

  settle::UserCount of_user;
  of_user.set_directory(fs::partition_key(fs::root_directory()));
  const auto oldest = ask(fs::kUserCountCommand, {of_user.SerializeAsString()}).value().id;
  for (int i = 0; i < 20; ++i) ASSERT_NE(ask(fs::kUserCountCommand, {of_user.SerializeAsString()}).value().id, 0U);
  EXPECT_TRUE(ask(CountCall::kName, CountCall::encode_request(daemon::CountRequest{.id = id})));
  of_user.set_id(oldest);
  EXPECT_FALSE(ask(fs::kUserCountCommand, {of_user.SerializeAsString()}));
  mount.unmount();
  wait();
}

}  // namespace
}  // namespace kinfs::sim
