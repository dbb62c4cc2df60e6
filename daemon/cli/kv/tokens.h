// kinfs token create, list, revoke: the bearer tokens of the HTTP interface. Each command returns the exit code.
#pragma once

#include <string>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct TokenOptions {
  std::string name;  // revoke: an id, a name or a whole token
  std::vector<std::string> volumes;
  bool read_only = false;
  bool json = false;
};

int token_create(const std::string& socket, const TokenOptions& options);
int token_list(const std::string& socket, const TokenOptions& options);
int token_revoke(const std::string& socket, const TokenOptions& options);

/// Revokes the tokens for a volume that is about to be removed: they would open a later volume of that name. Fails with
/// kRefused, and revokes none, if one of them also opens another volume.
Result<void> revoke_tokens_of(const std::string& socket, const std::string& volume);

}  // namespace kinfs::daemon
