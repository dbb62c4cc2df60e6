#include "sim/theft_checker.h"

#include <fmt/format.h>

namespace kinfs::sim {

void TheftChecker::reported(NodeId host, NodeId at) {
  known_[at].insert(host);
  reported_[at].insert(host);
}

TheftChecker::Thefts TheftChecker::sends(const cluster::Message& message) {
  const auto& known = known_[message.from];
  if (known.contains(message.to)) {
    violation(fmt::format("host{} sent a message to host{}, and had heard that it was stolen",
                          static_cast<std::uint64_t>(message.from), static_cast<std::uint64_t>(message.to)));
  }
  return known;
}

void TheftChecker::took(NodeId from, NodeId to, const Thefts& known_to_sender) {
  auto& known = known_[to];
  if (known.contains(from)) {
    violation(fmt::format("host{} took a message from host{}, and had heard that it was stolen",
                          static_cast<std::uint64_t>(to), static_cast<std::uint64_t>(from)));
  }
  known.insert(known_to_sender.begin(), known_to_sender.end());
}

void TheftChecker::started(NodeId host, const Bans& on_disk) {
  std::erase_if(known_[host], [&](NodeId node) { return !on_disk.contains(node) && !reported_[host].contains(node); });
}

}  // namespace kinfs::sim
