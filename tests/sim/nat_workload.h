// The life of one server and of laptops that reach only that server, while one laptop is away throughout.
//
// Each run draws reboots, new disks, the loss and the planned replacement of the server, damaged rows, laptops that
// join at the same time, that close during their first copy, and that leave. One laptop may write without a pause
// meanwhile. Most runs have no comparisons by the clock. It must hold that:
//  - within a minute of each event, each change of members and each first copy has ended, and each status is good;
//  - the server then serves all files alone, and each write reaches each laptop that runs;
//  - no host ever shows a part of the files as if they were all;
//  - when the absent laptops are back, all hosts show the same files: none is lost, and none has come back.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

RunResult run_behind_nat(const RunOptions& options);

}  // namespace kinfs::sim
