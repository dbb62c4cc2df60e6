// The hints of a RocksStore. Each lies in its column family twice: by order, and by key.
//
// Threading: gather_hints() and note_hints() from the store's writer; the others from any thread.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/model/record_codec.h"

namespace kinfs {

class RocksHints {
 public:
  /// The changes that one batch makes to the hints.
  struct Changes {
    std::map<Bytes, std::uint64_t> sequences;  // by index key; 0: none
    std::map<NodeId, std::int64_t> counts;     // change of the number of hints of each target
  };

  /// Counts the stored hints. `path` is the data directory, for errors and notes of damage.
  RocksHints(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::string path)
      : db_(db), family_(family), path_(std::move(path)) {
    count_hints();
  }

  /// See Reader for these six.
  Result<std::uint64_t> hint_sequence(HintKind kind, NodeId target, ByteView key) const;
  Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const;
  Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const;
  std::uint64_t hint_count(NodeId target) const;
  std::vector<NodeId> hint_targets() const;
  Result<std::uint64_t> last_hint_sequence() const;

  /// Adds the hints that `batch` adds and drops to `out`.
  Result<void> gather_hints(rocksdb::WriteBatch& out, const Batch& batch, Changes& changes) const;
  /// Call it once the batch is written.
  void note_hints(const Batch& batch, const Changes& changes);

 private:
  Result<std::uint64_t> sequence_of(const Bytes& index_key, Changes& changes) const;
  Result<void> add_hint(rocksdb::WriteBatch& out, HintKind kind, NodeId target, std::uint64_t sequence,
                        const Bytes& key, Changes& changes) const;
  Result<void> drop_hint(rocksdb::WriteBatch& out, HintKind kind, NodeId target, std::uint64_t sequence,
                         const Bytes& key, Changes& changes) const;
  void count_hints();
  template <class AnyHint, class Key>
  Result<std::vector<AnyHint>> list(HintKind kind, Result<Key> (*parse)(ByteView), NodeId target, std::uint64_t after,
                                    std::size_t limit) const;

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const std::string path_;
  mutable std::mutex mutex_;
  // No hint of (kind, target) is left below this sequence: a search need not step over dropped ones.
  mutable std::map<std::pair<HintKind, NodeId>, std::uint64_t> floors_;
  std::uint64_t floors_lowered_ = 0;
  std::map<NodeId, std::int64_t> counts_;  // under the same mutex
};

}  // namespace kinfs
