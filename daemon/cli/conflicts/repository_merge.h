// Ends the conflict of a git repository. Each commit, stash, tag and staged file stays reachable.
//
// The steps come in an order in which an interrupted command loses nothing, and can be run again: first those that only
// add, then the working files, the index and the refs. The siblings that tell what each host had go last.
#pragma once

#include <string>

#include "daemon/cli/conflicts/merge.h"
#include "daemon/cli/conflicts/repository.h"

namespace kinfs::daemon {

/// Merges the branches, the staged changes and the tracked files of all hosts, and prints what it has done. Returns
/// false if git waits for the user, or if a conflict stays. Fails as Git and decide() do, and with kCancelled if the
/// user has to finish a command of git first.
Result<bool> merge_repository(const Repository& repository, const MergeOptions& options);

/// Whether resolve_repository() settles this file of the conflict.
bool is_resolved_by_git(const settle::Conflict& conflict, const settle::File& file);
/// Gives the refs, HEAD and the index the versions of `host`, or else those with the plain names, and prints where the
/// work of the others is kept. The working files stay as they are. Fails as Git and decide() do.
Result<void> resolve_repository(const settle::Conflict& conflict, const std::string& host, bool dry_run);

}  // namespace kinfs::daemon
