// The call by which a command has its daemon hand the history over to the hosts that stay (host/past/handover.h).
//
// Each call does a short part. The daemon keeps nothing between two calls, and the whole may be repeated.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "daemon/base/packed_call.h"

namespace kinfs::daemon {

/// The first request sets only `moves_blocks`, `giver` and `is_to_roam`. Each later one is HandoverReport::rest.
struct HandoverRequest {
  struct Heir {
    NodeId node{};
    std::int64_t known_since_ns = 0;  // it has each offered record that went later
    static auto fields(auto& v) { return std::tie(v.node, v.known_since_ns); }
  };
  bool moves_blocks = false;  // a change of members follows, which gives all blocks of this host to their owners
  std::uint64_t next = 0;     // a stamp; in a report, 0 means that all is done
  std::vector<Heir> heirs;
  NodeId giver{};  // if set, that host hands its history to this one instead, and keeps its disk
  /// The giver, or else this host, hands its history to the near hosts. It keeps the records, but will evict blocks.
  bool is_to_roam = false;
  static auto fields(auto& v) { return std::tie(v.moves_blocks, v.next, v.heirs, v.giver, v.is_to_roam); }
};

/// A version of a file that no heir has.
struct VersionLeftBehind {
  std::string path;  // as in fs/format/tops.h
  std::uint64_t size = 0;
  std::int64_t went_ns = 0;
  static auto fields(auto& v) { return std::tie(v.path, v.size, v.went_ns); }
};

struct HandoverReport {
  HandoverRequest rest;
  std::uint64_t offered = 0, total = 0;  // versions of this part, and of the whole history
  std::vector<std::string> heirs;        // their names
  std::vector<VersionLeftBehind> left_behind;
  std::uint64_t unsent_blocks = 0;  // unless this is 0, blocks are on their way: repeat the request in a moment
  static auto fields(auto& v) { return std::tie(v.rest, v.offered, v.total, v.heirs, v.left_behind, v.unsent_blocks); }
};

/// Only for admins. For a host that gives up its disk, it also means CountRequest::Intent::kGiveUp. Fails
/// as the store does if the history cannot be read.
struct HandoverCall : PackedCall<HandoverRequest, HandoverReport> {
  static constexpr const char* kName = "hand-history-over";
};

/// Only for admins. Seals the node (Node::set_sealed) and the local folders until the caller's connection ends. The
/// answer is {"was_sealed": BOOL, "is_idle": BOOL}: whether this connection had sealed them already, and Node::idle().
inline constexpr const char* kSealCommand = "seal";

}  // namespace kinfs::daemon
