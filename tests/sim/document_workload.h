// Programs that save and edit files with blocks, while hosts lose power, and stay away for longer than unused blocks
// are kept. A power cut takes the mount of its host too, and the disk has written its files in any order. Roaming hosts
// may have room for only a part of the blocks. One run is one seed.
//
// With RunOptions::commits nearly all saves are synced, and the power often fails between a save and its sync. Each
// host also appends to a small log, whose synced lines must stay.
//
// Promises held:
//  - when all is healed, each version of each document can be read on each host, and has only what was written into it;
//  - a document with a single writer has its last save that was synced, or that was closed five seconds before a power
//    cut, or a later one;
//  - a new file of a roaming host is whole, or absent;
//  - while one host is away, the others erase what was written and replaced after it left;
//  - in the end no host has a block that no version needs.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

RunResult run_documents(const RunOptions& options);

}  // namespace kinfs::sim
