// The calls by which `kinfs join` on a member has its daemon meet the host that has printed the code (Node::meet).
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "daemon/base/packed_call.h"

namespace kinfs::daemon {

struct MeetRequest {
  std::string name, address;
  Bytes public_key;
  std::vector<std::string> numeric_addresses;  // of `address`
  static auto fields(auto& v) { return std::tie(v.name, v.address, v.public_key, v.numeric_addresses); }
};

struct MeetResponse {
  bool has_met = false;  // else repeat the call within a second
  static auto fields(auto& v) { return std::tie(v.has_met); }
};

/// Only for admins. Fails as Node::meet does, and with kInvalid for a bad name, address or key.
struct MeetCall : PackedCall<MeetRequest, MeetResponse> {
  static constexpr const char* kName = "meet";
};

struct FloorLimit {
  std::uint64_t clock = 0;
  static auto fields(auto& v) { return std::tie(v.clock); }
};

/// Returns Node::floor_limit(). Ask before the meeting, which raises it.
struct FloorLimitCall : PackedCall<FloorLimit, FloorLimit> {
  static constexpr const char* kName = "floor-limit";
};

}  // namespace kinfs::daemon
