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

#include "daemon/base/context_token.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/kv/writes.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::daemon {

struct KvOptions {
  std::string socket;
  std::string key;
  std::optional<std::string> value;  // put only; none: standard input
  std::string volume = "kv";
  std::optional<std::uint32_t> r;
  std::optional<std::uint32_t> w;
  std::optional<std::string> context;  // get: unused
  bool all = false;
  bool if_unchanged = false;  // put only
  bool json = false;          // get only
};

int kv_get(const KvOptions& options);
int kv_put(const KvOptions& options);
int kv_del(const KvOptions& options);

/// Returns the values that a put with --context replaces.
ShownValues shown_by(const ContextToken& token);
/// Whether the row is as it was when the token was made.
bool is_unchanged(const Row& row, const ContextToken& token);

}  // namespace kinfs::daemon
