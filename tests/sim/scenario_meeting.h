// The step of a scenario in which a member takes a new invitation code. A HOST is a number.
//
//   meet HOST via HOST [is refused for WORD]    as `kinfs join` on the first host, with a code of the second one;
//                                               WORD is a part of the refusal
//
// Threading: none; it runs the World until it is done.
#pragma once

#include "sim/world.h"

namespace kinfs::sim {

/// Has `host` meet `inviter` (Node::meet). Fails with the node's refusal, and with kTimeout after 20 seconds.
Result<void> meet(World& world, std::size_t host, std::size_t inviter);
/// Plays a line. Returns nullopt if it is not this step.
std::optional<Result<void>> step_of_meeting(World& world, const std::vector<std::string>& words);

}  // namespace kinfs::sim
