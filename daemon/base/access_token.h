// The bearer tokens with which programs open volumes over HTTP.
//
// Each token is a row in a volume that no command and no URL can name. So tokens and their revocations reach all hosts
// as any write does. The row holds only a hash of the token.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/model/volumes.h"

namespace kinfs::daemon {

struct AccessToken {
  std::string name;  // for people; may be empty
  std::vector<std::string> volumes;
  bool is_read_only = false;
  std::string issuer;    // the id of the host that made it, in 16 hexadecimal digits
  std::string hash;      // see token_hash()
  std::string seal_key;  // random, and known to the hosts alone
};

/// Returns a new token as programs present it: kinfs_ID_SECRET. Fails with kIo if the system gives no random bytes.
Result<std::string> new_token_text();
/// Returns the id in a token; nullopt if `text` has not the form of one.
std::optional<std::string> token_id_in(std::string_view text);
std::string token_hash(std::string_view text);
/// The rows of all tokens have one partition key, and their ids as sort keys.
RowKey token_row(const std::string& id);

Bytes encode_access(const AccessToken& token);
/// Returns nullopt if the row is absent or cannot be read, or if the token was revoked.
std::optional<AccessToken> access_in(const Row& row);

}  // namespace kinfs::daemon
