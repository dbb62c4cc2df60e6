// Ties a decision to the versions that a person has looked at.
#pragma once

#include <string>

#include "fs/settle/settle.pb.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns a word that changes whenever a version of the conflict comes, goes or is saved.
std::string conflict_stamp(const settle::Conflict& conflict);
/// Leaves only the conflicts with these stamps, separated by commas, in `found`; an empty text leaves all. Fails with
/// kNotFound if no conflict has one of them.
Result<settle::Findings> with_stamp(Result<settle::Findings> found, const std::string& stamp);

}  // namespace kinfs::daemon
