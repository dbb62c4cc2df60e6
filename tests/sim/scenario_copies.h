// The steps of a scenario that damage files and count their copies. The world must have files, and a HOST is a number.
//
//   rot PATH BLOCK on HOST ... | rot PATH BLOCK on all | rot PATH BLOCK on all but one
//                                       flips a bit; BLOCK is an index of TrueFile::blocks, so 0 is the root
//   scrub                               each running host reads its disk
//   count                               each running host counts without itself, and copy_checker.h judges
//   counted N of PATH on HOST           copies, with those of hosts that are away
//   disks have N of PATH [split]        copies; split: no host has a whole one
//   give-up HOST ... risks N            these say at once that they give up their disks; each finds N files at stake
//   keep-disk HOST                      takes that back
//   checkpoint HOST yes|no              whether its next start would find one
//
// Threading: none; these run the World until they are done.
#pragma once

#include "sim/world.h"

namespace kinfs::sim {

/// Plays a line. Returns nullopt if it is none of these steps.
std::optional<Result<void>> step_of_copies(World& world, const std::vector<std::string>& words);

}  // namespace kinfs::sim
