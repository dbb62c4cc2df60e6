// The bytes of one open file: inline while small, a hash tree of blocks when larger, streamed both ways.
//
// Invariants:
//  - blocks are immutable, and put before anything that names them, or together with it;
//  - at most kBlocksInFlight blocks of a file, and kAllBlocksInFlight of all files, are sent and not answered, so
//    that a file of any size goes through in bounded memory;
//  - a hole takes no space, and an all-zero block becomes a hole.
//
// Threading: coroutines of the owner's strand. Reads may be awaited while writes go on. The caller (OpenFile)
// serializes write, truncate, punch, seek and seal with an AsyncMutex.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "client/client.h"
#include "fs/content/block_cache.h"
#include "fs/format/entry.h"

namespace kinfs::fs {

inline constexpr std::size_t kBlocksInFlight = 16;  // of one file

/// Which blocks are fsynced at W when a content is sealed.
enum class SyncedBlocks : std::uint8_t {
  kNone,
  kWritten,  // those that this FileContent has sent
  kAll,      // also those that another host wrote, unless the entry says that they are synced
  kWithRow,  // as kAll, but a small change is left to the put of the row: see blocks_for_row()
};

class FileContent {
 public:
  /// The content that `entry` describes.
  FileContent(Client& client, BlockCache& cache, VolumeId volume, const Entry& entry);
  ~FileContent();

  std::uint64_t size() const;
  bool dirty() const;  // differs from the entry that it was made from, or that was sealed last
  /// Returns `length` bytes, or fewer at the end of the file. For sequential readers, fetches the next blocks
  /// ahead.
  Task<Result<Bytes>> read(std::uint64_t offset, std::size_t length);
  /// Waits only while kBlocksInFlight blocks are on their way. Fails with kTooLarge beyond kMaxFileBytes. Errors of
  /// blocks sent earlier come from seal(). Only when kBlocksInFlight blocks have failed, and fail again, does
  /// write() return their error and take no more data. A write that fails has changed no byte.
  Task<Result<Unit>> write(std::uint64_t offset, Bytes data);
  /// Cuts the file, or extends it with a hole.
  Task<Result<Unit>> truncate(std::uint64_t size);
  /// Makes zeros of the bytes from `from` up to `to` or the end of the file, and holes of the whole blocks among them.
  Task<Result<Unit>> punch(std::uint64_t from, std::uint64_t to);
  /// Returns the first offset from `from` on that lies in data, or else in a hole; size() if there is none.
  Task<Result<std::uint64_t>> seek(std::uint64_t from, bool data);
  /// Counts the blocks that take no space. The count may be too low while the content is dirty.
  std::uint64_t holes() const;
  /// Sends all dirty blocks, waits until every block is confirmed, and fills in size, content or root, holes and
  /// blocks_synced. After an error all content is still here and dirty: call seal() again.
  Task<Result<Unit>> seal(Entry& entry, SyncedBlocks synced);
  Task<Result<Unit>> seal(Entry& entry, bool sync) {
    return seal(entry, sync ? SyncedBlocks::kAll : SyncedBlocks::kNone);
  }
  /// Returns the blocks that the last seal has left for RowPut::blocks. The next seal sends them, unless they are
  /// confirmed by then.
  std::vector<NewBlock> blocks_for_row() const;
  /// A put has stored and synced these blocks.
  void confirm_blocks(const std::vector<NewBlock>& blocks);
  /// Returns the root of the last seal whose blocks are all confirmed; nullopt if that content has none.
  std::optional<TreeRoot> stored_root() const;
  /// Whether the content is dirty, or has blocks that wait to be sent.
  bool needs_seal() const;
  /// Puts all blocks once more, fsynced at W, as they were sealed last. Needed when no row has named them for long.
  /// Skips those that `live` has at the same place: a version of this file whose blocks are kept, or null.
  Task<Result<Unit>> put_again(const Entry* live = nullptr);
  /// The same, but sends only the blocks that W owners do not confirm. Fails if one can be read nowhere.
  Task<Result<Unit>> put_missing(const Entry* live);
  /// Sends the data written to blocks that are not full yet. A later write reads such a block again. Content that
  /// fits into the row stays here. Errors as for write().
  Task<Result<Unit>> send_written();
  /// Bytes written and not sent: part of the bound on all files together.
  std::size_t written_bytes() const;
  /// Bytes held in memory: part of the bound on memory.
  std::size_t held_bytes() const;
  /// Returns the blocks that are confirmed and not fsynced. A seal that syncs may have to send them again, and then
  /// only the cache may have them.
  std::vector<Digest256> unsynced_blocks() const;

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;  // reads ahead and sends may outlive a closed handle
};

}  // namespace kinfs::fs
