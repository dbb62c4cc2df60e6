// Merges the versions of one file, with the rights of this user. The file changes only if its whole merge succeeds.
#pragma once

#include "daemon/cli/conflicts/merge.h"
#include "fs/settle/settle.pb.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// `asks`: whether an editor or tool may be run. Prints nothing but where the user's text is kept. Fails with kFormat
/// if the file cannot be merged, and with kCancelled if a person has to decide.
Result<void> merge_file(const settle::Conflict& conflict, const MergeOptions& options, bool asks);
/// Does the same, prints the outcome with the way out, and returns the exit code.
int merge_file_and_report(const settle::Conflict& conflict, const MergeOptions& options);

}  // namespace kinfs::daemon
