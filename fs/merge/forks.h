// Forks: a machine that is put back to a snapshot with its memory, and does not notice, uses its dots and events a
// second time. These functions find the versions that prove it. They never take a retry, a late message or a wrong
// clock for a fork. See man/internals/replication.md. Pure functions.
#pragma once

#include <vector>

#include "storage/model/version.h"

namespace kinfs::fs {

/// Returns the versions in the row of a name that need new numbers, the oldest first; none for nearly all rows. These
/// share their dot or event with a different version, or a live one passes over them (Facts::passes_over).
std::vector<const Version*> collisions_in(const Row& row);

/// Returns a version that proves a fork when the row of a name changes like this; null if there is none. Only
/// one with Facts::has_strict_run can: other writers have passed over their own versions.
const Version* proof_of_fork(const Row& before, const Row& after);

/// Returns `version` under a new event and clock, as an edit that no other version has seen. `tells_fork` sets
/// Facts::is_renumbered, if the version can prove a fork.
Version renumbered(Version version, const EventId& event, Hlc hlc, bool tells_fork);

}  // namespace kinfs::fs
