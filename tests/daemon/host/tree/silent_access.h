// The surroundings of a node that answers no request, unless a test sets an answer.
#pragma once

#include "daemon/host/service.h"
#include "fs/mount/system_env.h"

namespace kinfs::daemon {

struct SilentAccess : NodeAccess, fs::SystemEnv {
  const cluster::Node* of = nullptr;
  const Reader* disk = nullptr;
  cluster::Answer answer = Error{Errc::kTimeout, "no answer in time"};  // to each request
  std::int64_t now_ms = 0;
  const cluster::Node& node() const override { return *of; }
  const Reader& store() const override { return *disk; }
  void request(cluster::Request, std::uint32_t, Reply reply) override { reply(answer); }
  std::int64_t mono_us() override { return now_ms * 1000; }
};

}  // namespace kinfs::daemon
