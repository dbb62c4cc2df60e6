// Leads each answer to the machine that has asked, while two machines use the key of one peer.
//
// A transport sends all messages for a key on one connection. The machine at the other connection would hear nothing:
// it could neither hand its changes over, nor prove that it exists (cluster/core/upkeep/clones.h), nor learn of that.
//
// The sign of two machines is a message of one start (Hop::boot) after one of a later start. A late message gives the
// same sign, and does no harm: any peer takes answers on its own connection.
//
// Threading: none.
#pragma once

#include <cstdint>

#include "cluster/core/message.h"
#include "storage/base/lru_map.h"

namespace kinfs::cluster {

class AnswerRoutes {
 public:
  /// The start `boot` of the peer has sent `message`. `route` names the connection, if the peer has made that.
  void heard(std::uint64_t boot, ByteView route, const Message& message, std::int64_t now_ms) {
    if (boot != last_boot_ && routes_.find(boot) != nullptr) apart_until_ms_ = now_ms + kApartMs;
    last_boot_ = boot;
    if (routes_.use(boot) == nullptr || !route.empty()) routes_.put(boot, Bytes(route), 0);
    if (routes_.size() > kMostBoots) routes_.erase(routes_.oldest().key);
    if (now_ms >= apart_until_ms_) {
      if (!askers_.empty()) askers_ = {};
    } else if (!is_answer(message.body)) {
      askers_.put(message.id, boot, 0);
      if (askers_.size() > kMostQuestions) askers_.erase(askers_.oldest().key);
    }
  }
  /// Returns the connection that `message` must take; empty for the usual one.
  Bytes route_of(const Message& message) const {
    const auto* boot = is_answer(message.body) ? askers_.find(message.id) : nullptr;
    const auto* route = boot != nullptr ? routes_.find(*boot) : nullptr;
    return route != nullptr ? *route : Bytes();
  }

 private:
  static constexpr std::int64_t kApartMs = 300'000;  // several probes of a host at rest
  static constexpr std::size_t kMostBoots = 8, kMostQuestions = 4096;

  LruMap<std::uint64_t, Bytes> routes_;          // by boot
  LruMap<std::uint64_t, std::uint64_t> askers_;  // boots, by the ids of their questions
  std::uint64_t last_boot_ = 0;
  std::int64_t apart_until_ms_ = 0;
};

}  // namespace kinfs::cluster
