// One host works alone, so its mount puts ahead: a laptop, the only near host, or one with the write lease. Its program
// works as git does: it makes an object, then replaces the branch by that object's number. In the middle, the host may
// be killed, stopped, cut off or lose its power, and a new mount on any host looks at the folder and makes names too.
//
// Checked: that mount reads the last branch, and each name has one winner. Only the tail in the queue of a host in
// trouble is exempt. Nobody sees a branch before its object. In the end, only a power cut has taken closed files.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

RunResult run_alone(const RunOptions& options);

}  // namespace kinfs::sim
