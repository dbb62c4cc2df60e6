// A delta describes a block by blocks of any file, its *bases*, which are named by their hashes alone.
//
// A delta only travels: its receiver stores the whole block. The sender cannot know that the receiver has the bases. It
// takes blocks that it has stored earlier itself, since these have mostly gone the same way before.
//
// The bytes of a delta: the number of bases, in one byte; their hashes; then the block, compressed with the bases end
// to end as known bytes (base/compression.h). Nothing follows the hashes if the block is its base.
#pragma once

#include <cstdint>
#include <functional>

#include "storage/disk/store.h"

namespace kinfs {

/// Returns the bytes of `like`, or of an equal block under another key; null if none can be read.
SharedBytes read_any_twin(const Reader& store, const BlockKey& like);

using BlockFilter = std::function<bool(const BlockKey&)>;

/// Where make_delta() looks for bases.
struct DeltaSearch {
  std::uint64_t put_at = 0;    // of the block, see Store::put_block; the bases were first put before that
  bool finds_shifted = false;  // this reads the whole block; else only bytes that have hardly moved are found
  bool may_repeat = false;     // the receiver may have the block under that very key, if it was put before
  BlockFilter is_unsent = {};  // such blocks are no bases
};

/// Returns the delta of the block `key`, which has `bytes`; null if `store` has nothing like it. Takes some
/// milliseconds if it has a similar block but no equal one.
SharedBytes make_delta(const Reader& store, const BlockKey& key, ByteView bytes, const DeltaSearch& search);
/// Whether `delta` only names an equal block.
bool is_plain_reference(ByteView delta);
/// Returns the bytes of the block `key`, which the caller must check against its hash. Fails with kNotFound if a base
/// is not in `store` or is damaged, and with kInvalid if `delta` is malformed.
Result<SharedBytes> apply_delta(const Reader& store, const BlockKey& key, ByteView delta);

}  // namespace kinfs
