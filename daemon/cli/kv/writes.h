// The steps that all commands share which write a key.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "daemon/base/values.h"
#include "daemon/cli/common/session.h"
#include "daemon/serve/kv/key_change.h"  // tidy: allow part, commands and HTTP make the same puts
#include "storage/model/version.h"

namespace kinfs::daemon {

/// An event as text, and back. event_of returns nullopt for any other text.
std::string event_words(const EventId& event);
std::optional<EventId> event_of(const std::string& words);
/// Returns a version by `by` that supersedes `shown`. The caller sets its value.
Version new_version(const Session::Identity& by, const Row& shown);
/// Calls put_for() with the row and the identity of `begun`.
inline Result<RowPut> put_for(crdt::Type type, const Session::Begun& begun, const KeyChange& change) {
  const auto& [by, got] = begun;
  return put_for(type, got.row, {&change, 1}, {{by.event, by.previous}, by.host, by.time_ms});
}
/// Puts the row, as the last step of a command that writes, and warns when the put is degraded. Returns the number
/// of versions that the row has now. An exclusive put fails with kExists if others have changed the row.
Result<std::size_t> put_row(Session& session, const RowKey& row, Row base, Version version, PutOptions how = {});
/// Replaces all versions of a row by `value`, on the disks; nullopt removes them. With `only_new`, a row that has a
/// value stays as it is. Warns as put_row() does.
Result<void> put_value(Session& session, const RowKey& row, std::optional<Bytes> value, bool only_new = false);

}  // namespace kinfs::daemon
