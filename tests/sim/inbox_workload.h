// On each host a scanner writes files line by line, another program removes, replaces and moves the files of other
// hosts, and an editor saves one document while it reads more than its mount can remember. The enemy cuts lines, kills
// daemons and sets clocks. It must hold that:
//  - each line that fsync has confirmed is in a version that some host has stored, and so in a file or a history;
//  - no version of an unfinished scan says that it is closed, and each whole scan that has kept its name has had a
//    version that does;
//  - in the end no row of orphans has a version left;
//  - each line that an editor has saved is in the document or in a sibling.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

/// The same options give the same run.
RunResult run_inbox(const RunOptions& options);

}  // namespace kinfs::sim
