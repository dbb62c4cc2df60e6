// Programs on all hosts link, rename and unlink the names of a few files, append to them and set extended
// attributes, while the enemy cuts lines and kills daemons. Afterwards all hosts must show the same, and:
//  - each name can be read, and each link that nobody has taken is there;
//  - a line or an attribute is gone only if a host that knew it may have removed its file's last name;
//  - st_nlink is never below the number of names, and is that number unless a call has ended without an answer.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

/// The same options give the same run.
RunResult run_links(const RunOptions& options);

}  // namespace kinfs::sim
