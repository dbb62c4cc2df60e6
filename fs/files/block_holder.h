// Keeps the blocks of open files that no row names any more, or not yet.
//
// The ring reclaims a block some minutes after it was put or needed last (cluster/core/upkeep/reclaimer.h). But a
// program may go on reading a file after its removal, or write on top of a version that was replaced meanwhile. So
// this class tells the ring each minute which blocks open files need. If that failed for long, for example because
// this process was stopped, the next put of such a file puts its blocks again first.
//
// A short disk cannot wait for that time (cluster/core/upkeep/tree_refs.h). So a large file is also held within two
// seconds of its opening, and the daemon hears when it is closed.
//
// A version that replaces another one must not outlive its blocks. A near host sends rows to other hosts at once, and
// these may keep a row while a power cut takes the blocks. So such a put waits until its blocks are synced. A roaming
// host needs no wait: its disk loses no block before a later row, and its journal sends blocks first, with sync.
//
// A disk may be replaced while it has the only copy of unpublished blocks, which no count of copies sees. That ends
// the connection to its daemon. So such blocks are confirmed anew unless one connection took both them and their row.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "fs/files/open_files.h"

namespace kinfs::fs {

inline constexpr std::int64_t kHoldMs = 60'000;  // the longest time between two calls of Client::hold_trees

class BlockHolder {
 public:
  BlockHolder(Shared& shared, OpenFiles& files) : shared_(shared), files_(files) {}

  /// Holds the blocks of open files, when it is time. Call it several times a second.
  void tick();
  /// Holds a tree of the history at once, and for as long as the result lives.
  std::shared_ptr<const BlockTree> hold_past(BlockTree tree);
  /// Puts the blocks of `entry` again if some may be gone. Call it before a put of `entry`, which brings
  /// `unsent` along.
  Task<Result<Unit>> keep(FilePtr file, Entry entry, std::vector<NewBlock> unsent = std::vector<NewBlock>());
  /// Whether an earlier connection may have confirmed unpublished blocks of the file.
  bool is_in_doubt(OpenFile& file) const { return file.connections().confirmed != shared_.client.connections(); }
  /// In that case, has the owners confirm the new blocks of `entry`, and puts those that they lack. Fails with kCorrupt
  /// if one is nowhere. Call it before a put, and after it too: the next daemon may have answered.
  Task<Result<Unit>> confirm_anew(FilePtr file, Entry entry, bool is_put,
                                  std::vector<NewBlock> unsent = std::vector<NewBlock>());
  /// Which blocks to sync before a put without fsync. `has_had_file`: the name has a file, or had one of late.
  SyncedBlocks synced_before_put(bool has_had_file) const {
    return has_had_file && !shared_.rows.follows() ? SyncedBlocks::kWritten : SyncedBlocks::kNone;
  }
  /// Syncs the blocks of `moving`, which is about to be moved to a name that has a file, or had one of late.
  Task<Result<Unit>> sync_before_move(Shown moving);
  /// Returns `entry` as a new file with id `id`. Blocks are stored under their file's id, so they are copied, which
  /// may take hours. Meanwhile the blocks of both files are held.
  Task<Result<Entry>> copy(Entry entry, FileId id);
  /// Call it after the put of `made`, which copy() has returned for `from`. `since`: Client::connections() before that
  /// call. Copies the blocks again if they have gone with a disk.
  Task<Result<Unit>> confirm_copy(Entry from, Entry made, std::uint64_t since);

 private:
  Task<Result<Entry>> copy_blocks(Entry entry, FileId id);
  std::int64_t hold_every_ms() const;
  Task<Result<Unit>> hold_open();
  Task<Result<Unit>> tell_news();

  Shared& shared_;
  OpenFiles& files_;
  std::optional<std::uint32_t> held_for_ms_;  // the last answer of Client::hold_trees; nullopt: none yet
  std::int64_t next_hold_ms_ = 0, next_news_ms_ = 0;
  std::set<Bytes> seen_open_, held_open_;  // ids of files: at the last tell_news(), and as the daemon knows them
  std::vector<std::weak_ptr<const BlockTree>> past_;
  bool holding_ = false, is_telling_ = false;  // each by itself: a full disk may hold up hold_open() for long
};

}  // namespace kinfs::fs
