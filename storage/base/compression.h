// Compresses bytes for a line, with zstd. Nothing that is stored or hashed depends on the result.
//
// Threading: any.
#pragma once

#include <cstddef>
#include <optional>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs {

/// Returns nullopt if that would save less than an eighth. The result may refer to any part of `known`, which the
/// receiver must have too.
std::optional<Bytes> compress(ByteView bytes, ByteView known = {});
/// Fails with kCorrupt if `packed` is malformed, or stands for more than `most_bytes`. Wrong `known` bytes may give a
/// wrong result.
Result<Bytes> decompress(ByteView packed, std::size_t most_bytes, ByteView known = {});

}  // namespace kinfs
