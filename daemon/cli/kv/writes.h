// The steps that all commands share which write a key.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "daemon/cli/common/session.h"
#include "storage/model/version.h"

namespace kinfs::daemon {

/// An event as text, and back. event_of returns nullopt for any other text.
std::string event_words(const EventId& event);
std::optional<EventId> event_of(const std::string& words);
/// Returns the live versions of a row, in groups of equal bytes. The first group is the value that `get` prints.
/// The order is by hybrid clock, host name and dot, each the greatest first, so that every host prints the same.
std::vector<std::vector<const Version*>> shown_versions(const Row& row);
/// The dots that a write without --context supersedes. These always include deletion markers, which have no value
/// to lose.
std::vector<Dot> dots_to_supersede(const Row& row, bool all);
/// Returns a version by `by` that supersedes `shown`. The caller sets its value.
Version new_version(const Session::Identity& by, const Row& shown);
/// Puts the row, as the last step of a command that writes, and warns when the put is degraded. Returns the number
/// of versions that the row has now. An exclusive put fails with kExists if others have changed the row.
Result<std::size_t> put_row(Session& session, const RowKey& row, Row base, Version version, PutOptions how = {});

}  // namespace kinfs::daemon
