// Keeps the seal of `kinfs replace-disk` (kSealCommand) for as long as the connection that has asked for it.
//
// Threading: the thread of the host.
#pragma once

#include <fmt/format.h>

#include <functional>
#include <optional>
#include <utility>

#include "cluster/core/node.h"
#include "daemon/base/history_handover.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

class SealKeeper : public Service {
 public:
  /// `node` must outlive it.
  SealKeeper(const cluster::Node& node, std::function<void(bool)> set_sealed,
             std::function<bool(std::uint64_t connection)> is_open)
      : node_(node), set_sealed_(std::move(set_sealed)), is_open_(std::move(is_open)) {}
  std::vector<Command> commands() override {
    const auto seal = [this](const Call& call, const Reply& reply) {
      const bool was_sealed = std::exchange(holder_, call.connection) == call.connection;
      if (!was_sealed) set_sealed_(true);
      reply(cluster::AdminAnswer{fmt::format(R"({{"was_sealed": {}, "is_idle": {}}})", was_sealed, node_.idle())});
    };
    return {{kSealCommand, Access::kAdmins, seal, Command::When::kAtOnce}};
  }
  void tick() override {
    if (!holder_ || is_open_(*holder_)) return;
    holder_.reset();
    set_sealed_(false);
  }
  bool idle() const override { return !holder_; }

 private:
  const cluster::Node& node_;
  const std::function<void(bool)> set_sealed_;
  const std::function<bool(std::uint64_t)> is_open_;
  std::optional<std::uint64_t> holder_;
};

}  // namespace kinfs::daemon
