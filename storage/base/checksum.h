// Fast checksums. They find damage and mistakes, and are no defence against somebody who chooses the bytes.
#pragma once

#include <cstdint>

#include "storage/base/bytes.h"

namespace kinfs {

/// XXH3 with 64 bits. It is sent between hosts, and never stored. 0 stands for none.
enum class Checksum : std::uint64_t {};

Checksum checksum_of(ByteView bytes);

/// The writer of a block computes this together with `hash`, the SHA-256 of `block`. A host that finds the same sum has
/// the bytes that were hashed, and need not hash them again.
Checksum checksum_of(const Digest256& hash, ByteView block);

/// Whether `block` has the SHA-256 `hash`. Goes by the writer's `checksum`, if there is one.
bool has_hash(ByteView block, const Digest256& hash, Checksum checksum);

}  // namespace kinfs
