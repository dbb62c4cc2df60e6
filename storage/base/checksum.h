// Fast checksums. They find damage and mistakes, and are no defence against somebody who chooses the bytes.
#pragma once

#include <cstdint>

#include "storage/base/bytes.h"

namespace kinfs {

/// XXH3 with 64 bits. 0 stands for none.
enum class Checksum : std::uint64_t {};

Checksum checksum_of(ByteView bytes);

/// The writer of a block computes this together with `hash`, the SHA-256 of `block`. A host that finds the same sum has
/// the bytes that were hashed, and need not hash them again. See also model/page_sums.h.
Checksum checksum_of(const Digest256& hash, ByteView block);

}  // namespace kinfs
