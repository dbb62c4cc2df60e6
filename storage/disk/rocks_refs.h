// The references to trees of blocks (TreeRef) in the database.
//
// TreeRef::born lies apart, in the family of the node's record.
//
// Threading: any.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <cstddef>
#include <string>

#include "storage/disk/store.h"

namespace kinfs {

struct RefFamilies {
  rocksdb::ColumnFamilyHandle* refs = nullptr;
  rocksdb::ColumnFamilyHandle* meta = nullptr;
};

/// See Reader::tree_refs. `path` is the data directory.
Result<TreeRefPage> read_refs(rocksdb::DB& db, RefFamilies families, const std::string& path, ByteView prefix,
                              ByteView after, std::size_t limit);
/// Adds Batch::put_refs and Batch::drop_refs to `out`.
void write_refs(const Batch& batch, RefFamilies families, rocksdb::WriteBatch& out);

}  // namespace kinfs
