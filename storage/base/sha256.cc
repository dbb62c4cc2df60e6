// The SHA-256 of bytes.h. On a processor without SHA extensions, OpenSSL takes two thirds of the time of Crypto++.
// libkinfs leaves this file out, so that its users need not link OpenSSL.
#define OPENSSL_API_COMPAT 10101  // the newer calls allocate memory, and can fail
#include <openssl/sha.h>

#include <algorithm>

#include "storage/base/bytes.h"
#include "storage/base/hashed_bytes.h"

namespace kinfs {

Digest256 sha256(ByteView bytes) {
  hashed_bytes.fetch_add(bytes.size(), std::memory_order_relaxed);
  Digest256 digest;
  SHA256_CTX state;
  SHA256_Init(&state);
  SHA256_Update(&state, bytes.data(), bytes.size());
  SHA256_Final(digest.data(), &state);
  return digest;
}

Digest128 short_sha256(ByteView bytes) {
  const Digest256 full = sha256(bytes);
  Digest128 out;
  std::copy_n(full.begin(), out.size(), out.begin());
  return out;
}

}  // namespace kinfs
