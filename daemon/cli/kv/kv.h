// kinfs get, put, del: plain keys and values, on volumes of kind kv.
//
// A write supersedes exactly the versions that its user was shown: the value that `get` prints; with --all every
// version; with --context the versions which that `get` showed. All other versions stay beside the new one. On
// volumes where the last writer wins, a write supersedes every version.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/common/session.h"
#include "daemon/cli/kv/context_token.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::daemon {

struct KvOptions {
  std::string socket;
  std::string key;
  std::string volume = "kv";
  std::optional<std::uint32_t> r;
  std::optional<std::uint32_t> w;
  std::optional<std::string> context;  // get: unused
  bool all = false;
  bool if_unchanged = false;  // put only
  bool json = false;  // get only
};

int kv_get(const KvOptions& options);
int kv_put(const KvOptions& options);
int kv_del(const KvOptions& options);

/// An event as text, and back. event_of returns nullopt for any other text.
std::string event_words(const EventId& event);
std::optional<EventId> event_of(const std::string& words);
/// Returns a version by `by` that supersedes `shown`. The caller sets its value.
Version new_version(const Session::Identity& by, const Row& shown);
/// Puts the row, as the last step of a command that writes, and warns when the put is degraded. Returns the number
/// of versions that the row has now. An exclusive put fails with kExists if others have changed the row.
Result<std::size_t> put_row(Session& session, const RowKey& row, Row base, Version version, PutOptions how = {});

/// Returns the live versions of a row, in groups of equal bytes. The first group is the value that `get` prints.
/// The order is by hybrid clock, host name and dot, each the greatest first, so that every host prints the same.
std::vector<std::vector<const Version*>> shown_versions(const Row& row);
/// The dots that a write without --context supersedes. These always include deletion markers, which have no value
/// to lose.
std::vector<Dot> dots_to_supersede(const Row& row, bool all);
/// Returns the base of a put with --context: the current row without the versions that the token records.
Row base_under(const Row& row, const ContextToken& token);
/// Whether the row is as it was when the token was made.
bool is_unchanged(const Row& row, const ContextToken& token);

}  // namespace kinfs::daemon
