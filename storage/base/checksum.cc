// The only file that includes xxHash.
#include "storage/base/checksum.h"

#include <xxhash.h>

namespace kinfs {

Checksum checksum_of(ByteView bytes) { return Checksum{XXH3_64bits(bytes.data(), bytes.size())}; }

Checksum checksum_of(const Digest256& hash, ByteView block) {
  return Checksum{XXH3_64bits_withSeed(hash.data(), hash.size(), XXH3_64bits(block.data(), block.size()))};
}

bool has_hash(ByteView block, const Digest256& hash, Checksum checksum) {
  return checksum == Checksum{} ? sha256(block) == hash : checksum_of(hash, block) == checksum;
}

}  // namespace kinfs
