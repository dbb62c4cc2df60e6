// The surroundings of a node that answers no request.
#pragma once

#include "daemon/tree_care.h"

namespace kinfs::daemon {

struct SilentAccess : NodeAccess {
  const cluster::Node* of = nullptr;
  const Reader* disk = nullptr;
  const cluster::Node* node() override { return of; }
  const Reader& store() override { return *disk; }
  void request(cluster::Request, std::uint32_t, std::function<void(std::optional<cluster::Answer>)> answered) override {
    answered(std::nullopt);
  }
};

}  // namespace kinfs::daemon
