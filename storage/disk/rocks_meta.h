// Reads and writes the node's record, whose newer parts have keys of their own in the family kMeta.
//
// Threading: that of `read`.
#pragma once

#include <rocksdb/write_batch.h>

#include <functional>

#include "storage/model/record_codec.h"

namespace kinfs {

/// The key of NodeMeta::dates.
inline constexpr ByteView kDatesKey = "dates";

/// Returns the value of a key in that family; nullopt if there is none.
using ReadMetaKey = std::function<Result<std::optional<Bytes>>(ByteView key)>;

/// See Reader::meta().
Result<std::optional<NodeMeta>> read_meta(const ReadMetaKey& read);
void write_meta(const NodeMeta& meta, const ReadMetaKey& read, rocksdb::ColumnFamilyHandle* family,
                rocksdb::WriteBatch& out);

}  // namespace kinfs
