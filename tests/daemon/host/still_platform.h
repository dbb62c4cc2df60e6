// A platform for a host whose test moves the time.
#pragma once

#include <gtest/gtest.h>

#include "daemon/host/platform.h"
#include "fs/mount/system_env.h"

namespace kinfs::daemon {

/// Leaves syncs to the test, and never ends a computation.
struct StillPlatform : Platform {
  cluster::Time time{1000, 1'700'000'000'000};
  fs::SystemEnv system;
  std::vector<cluster::Message> sent;
  std::vector<std::uint64_t> syncs;
  cluster::Time now() override { return time; }
  fs::Env& env() override { return system; }
  void send(const cluster::Message& message) override { sent.push_back(message); }
  void set_members(const std::vector<Member>&) override {}
  void sync(std::uint64_t token) override { syncs.push_back(token); }
  void fail(const Error& error) override { ADD_FAILURE() << error.text; }
  void post(std::function<void()>) override {}
  void compute(Work, std::function<void(Result<Bytes>)>) override {}
};

}  // namespace kinfs::daemon
