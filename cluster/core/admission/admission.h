// Decides what this node serves now. It answers nobody: its callers send the refusals.
//
// A message is judged by the layout under which its sender chose this node (membership.h). A client's request is
// judged by whether this host is a member, and by how much is under way already.
//
// Threading: none.
#pragma once

#include <cstddef>
#include <optional>

#include "cluster/core/disk/own_disk.h"
#include "cluster/core/members/membership.h"
#include "cluster/core/rows/blocks.h"
#include "cluster/core/rows/forward.h"
#include "cluster/core/rows/read.h"
#include "cluster/core/rows/replication.h"

namespace kinfs::cluster {

class Admission : Uses<Run, const Ring, const OwnDisk> {
 public:
  Admission(Uses shared, const Membership& membership, const Replication& writes, const ReadCoordinator& reads,
            const BlockCoordinator& blocks, const Forwarder& forwards)
      : Uses(shared), membership_(membership), writes_(writes), reads_(reads), blocks_(blocks), forwards_(forwards) {}

  /// Whether the node serves this message now, later or never.
  Membership::Serving serving(const Message& message) const;
  /// Returns why the node refuses this client's request, and counts the refusal; nullopt when it serves the request.
  std::optional<Error> refusal(const Request& request);
  /// Does the same for a put that another node forwarded. The error is one after which that node tries another owner.
  std::optional<Error> refusal_of_forwarded();
  /// Returns why the node refuses this message: it is sealed (Node::set_sealed), or its store needs a pause.
  std::optional<Error> refusal(const Message& message) const;
  void set_sealed(bool is_sealed) { is_sealed_ = is_sealed; }
  bool is_sealed() const { return is_sealed_; }

  /// Requests under way, also those that are answered and still wait for a replica.
  std::size_t under_way() const;
  /// See Node::crowded.
  bool is_crowded() const;

 private:
  std::optional<Error> refusal_when_full();

  const Membership& membership_;
  const Replication& writes_;
  const ReadCoordinator& reads_;
  const BlockCoordinator& blocks_;
  const Forwarder& forwards_;
  bool is_sealed_ = false;
};

}  // namespace kinfs::cluster
