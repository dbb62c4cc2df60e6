// Merges the versions of one file, with the rights of this user. The file changes only if its whole merge succeeds.
#pragma once

#include "daemon/cli/conflicts/merge.h"
#include "fs/settle/settle.pb.h"
#include "fs/settle/text_versions.h"

namespace kinfs::daemon {

/// `asks`: whether an editor or tool may be run. Prints only notes for the user of such a program, such as where her
/// text is kept. Fails with kFormat if the file cannot be merged, and with kCancelled if a person has to decide.
Result<void> merge_file(const settle::Conflict& conflict, const MergeOptions& options, bool asks);
/// Does the same, prints the outcome with the way out, and returns the exit code.
int merge_file_and_report(const settle::Conflict& conflict, const MergeOptions& options);

// The steps of that, for the page.

/// Fails with kFormat unless the conflict is one of regular files, and with kRefused if this user cannot replace them.
Result<void> check_merge(const settle::Conflict& conflict);
/// Fails with kFormat if a version is no text, or too large. An ancestor that cannot be read is left out.
Result<fs::TextVersions> read_versions(const settle::File& file);
/// Returns fs::join_additions(), except in a working tree of git, where two additions to code need a decision.
std::optional<Bytes> joined_additions(const settle::File& file, const fs::TextVersions& versions);
/// Whether all versions are KeePass databases, by their first bytes.
bool is_keepass(const settle::File& file);

}  // namespace kinfs::daemon
