// Programs on several hosts count up the records of one file under locks: kinfs-sim --locks. The seeds take turns
// between no faults, crashes of daemons and mounts, cuts with restarts, and changes of members.
//
// The checkers require that
//  - no two programs hold ranges that exclude each other, unless the mount of one has missed a majority meanwhile;
//  - each holder reads all earlier increments, until some call in the run misses a majority;
//  - without faults, no call misses a majority, and no other program passes a waiter again and again;
//  - each program ends once the faults are over.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

/// RunResult::lines counts the reads of a counter that were checked.
RunResult run_locks(const RunOptions& options);

}  // namespace kinfs::sim
