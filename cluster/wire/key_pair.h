// Key pairs of hosts, and of their clients.
#pragma once

#include "storage/base/bytes.h"

namespace kinfs::cluster {

inline constexpr std::size_t kKeyBytes = 32;

/// CURVE, each kKeyBytes.
struct KeyPair {
  Bytes public_key;
  Bytes secret_key;
};
KeyPair make_key_pair();
/// Returns the pair with this secret key, of kKeyBytes.
KeyPair key_pair_of(ByteView secret_key);
/// Returns the key pair with which clients of `host` show other hosts where they belong. It is derived from the host's
/// own pair, so that there is no second secret to keep. The host's pair cannot be derived from it, so a mount can never
/// speak as its host.
KeyPair client_keys_of(const KeyPair& host);

}  // namespace kinfs::cluster
