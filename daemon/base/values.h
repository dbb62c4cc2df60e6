// The values that the row of a key shows, to the command line and over HTTP alike.
#pragma once

#include <string>
#include <vector>

#include "storage/model/crdt.h"

namespace kinfs::daemon {

/// Returns the live versions of a row, in groups of equal bytes. The first group is the value that `get` prints.
/// The order is by hybrid clock, host name and dot, each the greatest first, so that every host prints the same.
std::vector<std::vector<const Version*>> shown_versions(const Row& row);
/// The dots that a write without --context supersedes. These always include deletion markers, which have no value
/// to lose.
std::vector<Dot> dots_to_supersede(const Row& row, bool all);
/// Returns the versions that a reader gets, in the groups of shown_versions(); none if the key is absent. If the last
/// writer wins, that is one version at most.
std::vector<std::vector<const Version*>> values_in(crdt::Type type, const Row& row);
/// Returns the dots of values_in(), ascending.
std::vector<Dot> dots_of_values(crdt::Type type, const Row& row);
/// Returns a time in UTC, as RFC 3339 writes it.
std::string iso_time(std::int64_t time_ns);

}  // namespace kinfs::daemon
