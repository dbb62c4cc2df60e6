// Programs that save, append to, chmod, move and remove files and directories through mounts of simulated hosts, while
// an enemy does harm and a mount dies. One run is one seed.
//
// Each write brings a line of its own. Promises held:
//  - a line stays, once close(2) has succeeded and the file had a name then, unless a program replaced or removed the
//    file through a mount that had been shown that line under that name. So no save or removal takes a sibling along,
//    nor a file that was moved away before;
//  - a call changes nothing unless it succeeds, or fails for lack of hosts, time or space;
//  - when all is healed, all mounts show the same files with the same contents;
//  - a file is at one place then, whoever has moved it;
//  - of the programs that want to make one name and reach W owners, one succeeds.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

RunResult run_files(const RunOptions& options);

}  // namespace kinfs::sim
