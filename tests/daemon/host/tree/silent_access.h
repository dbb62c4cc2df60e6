// The surroundings of a node that answers no request, unless a test sets an answer.
#pragma once

#include "daemon/host/tree/tree_care.h"

namespace kinfs::daemon {

struct SilentAccess : NodeAccess {
  const cluster::Node* of = nullptr;
  const Reader* disk = nullptr;
  std::optional<cluster::Answer> answer;  // to each request
  const cluster::Node* node() override { return of; }
  const Reader& store() override { return *disk; }
  void request(cluster::Request, std::uint32_t, std::function<void(std::optional<cluster::Answer>)> answered) override {
    answered(answer);
  }
};

}  // namespace kinfs::daemon
