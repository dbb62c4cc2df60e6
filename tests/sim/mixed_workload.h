// Runs a random half of the features against a random half of the faults ("swarm testing", Groce et al. 2012). The
// programs are those of mixed_programs.h. The judge reads files and history as users do (reach.h). It must hold that:
//  - each confirmed line is in a file, a sibling or the history;
//  - each line that an editor has saved is in the document or in a sibling, unless a person has resolved a conflict;
//  - another user reads no line in the history that was never open to that user, or whose folder is closed now;
//  - another user reads no line behind a closed mode, whatever a host that has not seen the closing does to the mode;
//  - two hosts with a majority, or laptops that reach such hosts, never hold one lock; a line written under the lock
//    is overwritten by no other, and its file gets no sibling unless a host was offline;
//  - a log lies beside the version of its database on which it was begun;
//  - a line in a local folder is on its own host, and reaches no other;
//  - a removed folder comes back only on the hosts that have local files in it (project.h);
//  - each host keeps its own files, which are siblings once their rule has ended (settings.h);
//  - no save destroys a version that its program has not read, and each chosen version stays (office.h);
//  - no watcher hears of the close of a scan that its program still writes, and each whole scan that has kept its name
//    has had a version that says that it is closed;
//  - a line that `kinfs forget` has taken is in no history;
//  - a snapshot is a state that a writer has passed through (accounts.h);
//  - the count of copies and the status agree with the disks (copy_checker.h).
//
// A third of the runs have unequal disks (crowding.h). Each seed draws from all features and faults.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

/// The same options give the same run.
RunResult run_mixed(RunOptions options);

}  // namespace kinfs::sim
