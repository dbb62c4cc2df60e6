// The only file that includes xxHash.
#include "storage/base/checksum.h"

#include <xxhash.h>

// Gives the same result with the widest vectors of this processor. Only the shared library for amd64 has it.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" __attribute__((weak)) XXH64_hash_t XXH3_64bits_dispatch(const void* bytes, std::size_t size);

namespace kinfs {

Checksum checksum_of(ByteView bytes) {
  const auto sum = XXH3_64bits_dispatch != nullptr ? XXH3_64bits_dispatch : XXH3_64bits;
  return Checksum{sum(bytes.data(), bytes.size())};
}

Checksum checksum_of(const Digest256& hash, ByteView block) {
  return Checksum{XXH3_64bits_withSeed(hash.data(), hash.size(), static_cast<XXH64_hash_t>(checksum_of(block)))};
}

}  // namespace kinfs
