// Immutable blocks in append-only segment files: each byte of a block is written once.
//
// A segment is a 16-byte header and blocks, end to end, up to 256 MiB. Only the caller's index knows where a block
// lies. The caller adds its entry after append(), and syncs its log after sync(). So after a power cut, an entry
// may point at bytes that never reached the disk. read() checks the hash, so it never returns the bytes of another
// block. Nothing reads a tail to which no entry points.
//
// Each process appends to segments of its own. Where a power cut took the end of an older segment, index entries
// still point there, and must not come to point at other blocks.
//
// A process that died may have left bytes in the kernel that no sync() covers any more. The file SYNCED names a
// segment below which all bytes are synced. The first sync() after an open syncs all other segments. SYNCED is
// written after the sync that it records, so it never claims too much. Without the file, all segments are synced
// again. Its second line says up to which byte the last sync reached; old data may lack that line.
//
// Why blocks are not in RocksDB (tests/bench/block_bench.cc, 128 MiB in blocks of 256 KiB, a sync every 8 MiB,
// ext4; bytes written for each byte of data, and speed): block files 1.00, 198 MB/s; plain values 3.00, 139; BlobDB
// with its log 2.00, 114; BlobDB without a log, flushed at each sync, 1.00, 84, but data that is not flushed dies
// with the process.
//
// Threading: append() from one thread at a time; everything else from any thread, concurrently with it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/bytes.h"
#include "storage/base/descriptor.h"
#include "storage/base/interval_set.h"
#include "storage/base/result.h"
#include "storage/model/record_codec.h"

namespace kinfs {

class BlockFiles {
 public:
  static constexpr std::uint64_t kSegmentBytes = 256ull << 20;
  using Position = std::pair<std::uint32_t, std::uint64_t>;  // segment and offset

  /// Opens the segments in `directory`, which must exist. Fails with kFormat for a segment of another version, and
  /// with kIo if a segment cannot be read.
  static Result<std::unique_ptr<BlockFiles>> open(std::string directory, std::uint64_t segment_bytes = kSegmentBytes);
  ~BlockFiles();
  /// These two serve readers that must change nothing. The second returns the first place for which may_be_lost()
  /// holds.
  static std::string path_of(const std::string& directory, std::uint32_t segment);
  static std::optional<Position> end_of_last_sync(std::string directory);

  /// Returns once the bytes are in the kernel. After kNoSpace or kIo, all earlier blocks are as they were.
  Result<BlockLocation> append(ByteView bytes);
  /// Fails with kCorrupt if the bytes at `at` are missing or do not hash to `hash`.
  Result<SharedBytes> read(const BlockLocation& at, const Digest256& hash) const;
  /// Returns what the bytes at `at` have in `range`, for the caller to check. Fails with kCorrupt if they are missing.
  Result<Bytes> read_unchecked(const BlockLocation& at, const Digest256& hash, BlockRange range) const;
  /// Returns the error for a block whose bytes are wrong.
  tl::unexpected<Error> mismatch(const BlockLocation& at, const Digest256& hash) const;
  /// Whether this object appended the block, so that sync() covers it. Reads nothing.
  bool appended(const BlockLocation& at) const;
  /// Whether a power cut before open() may have taken the block: an earlier process appended it, and SYNCED does
  /// not cover it.
  bool in_doubt(const BlockLocation& at) const;
  /// Whether the block lies behind the last sync that SYNCED records. If its bytes are wrong then, a power cut has
  /// taken them. False if SYNCED does not say where that sync ended: the block may have been freed.
  bool may_be_lost(const BlockLocation& at) const;
  /// Whether the block is sure to have outlasted each power cut so far.
  bool has_outlasted_cuts(const BlockLocation& at) const { return !in_doubt(at) || (lost_from_ && !may_be_lost(at)); }
  /// Returns the end of the newest segment.
  Position end() const;
  /// Whether the last sync before open() reached end(), as SYNCED records it.
  bool was_all_synced() const { return lost_from_ == end(); }
  /// Makes read() fetch bytes in doubt from the disk from now on. After a failed fsync, the kernel may show data
  /// that it could not write, and call the pages clean.
  void doubt_cache();
  /// Returns once all blocks appended before the call, by this process or another, are on disk. After one failure,
  /// every later call fails too: the kernel may have dropped the data that it could not write, and would report the
  /// next fdatasync as done.
  Result<void> sync();
  /// Does the same, and records nothing in SYNCED: entries of lost blocks may still stand in the caller's log.
  Result<void> write_out();
  /// Brings SYNCED itself to the disk. Call it after sync() and before free(), so that may_be_lost() is false for each
  /// freed block, also after a power cut. Returns false if it failed.
  bool sync_mark();
  /// Wipes blocks, and returns their space to the file system, as far as they fill whole blocks of the disk and holes
  /// are supported. No index entry may point to them any more, on disk neither. Nothing moves.
  void free(std::vector<BlockLocation> places);
  /// Waits until the file system shows the freed space. Only Btrfs needs that, and can be asked for it.
  void commit_freed() const;
  /// The bytes of a block. It is small, because millions of blocks may be in doubt.
  struct Extent {
    std::uint32_t segment = 0, offset = 0, length = 0;
    explicit Extent(const BlockLocation& at)
        : segment(at.segment), offset(static_cast<std::uint32_t>(at.offset)), length(at.length) {}
  };
  static_assert(kSegmentBytes <= UINT32_MAX);
  /// Frees all blocks in doubt except `used`: a power cut may take an index entry and leave its block.
  void free_all_but(std::vector<Extent> used);
  /// Wipes what is left before `end` of any block but `used`, under the same condition as free(). Fails with kIo or
  /// kNoSpace, and with kBusy once `stops` is set.
  Result<void> wipe_all_but(std::vector<Extent> used, Position end, const std::atomic<bool>& stops);
  /// Size of all segments without freed space. Blocks to which no index entry points are included.
  std::uint64_t bytes() const;

 private:
  BlockFiles(std::string directory, std::uint64_t segment_bytes)
      : directory_(std::move(directory)), segment_bytes_(segment_bytes) {}

  std::string path_of(std::uint32_t segment) const { return path_of(directory_, segment); }
  std::string mark_path() const { return directory_ + "/SYNCED"; }
  void free_one(const BlockLocation& at);
  void read_mark();
  bool write_mark(bool with_sync);
  Result<Position> sync_segments();
  Result<void> find_segments();
  Result<std::shared_ptr<Descriptor>> file_of(std::uint32_t segment) const;
  Result<std::shared_ptr<Descriptor>> start_segment(std::uint32_t segment);
  Result<std::shared_ptr<Descriptor>> file_to_append(std::size_t bytes);
  int write_block(const Descriptor& file, ByteView bytes, std::uint64_t offset) const;
  static void begin_writing(const Descriptor& file, const BlockLocation& at);

  void keep_open(std::uint32_t segment, const std::shared_ptr<Descriptor>& file) const;

  const std::string directory_;
  const std::uint64_t segment_bytes_;
  bool is_btrfs_ = false;
  std::mutex sync_mutex_;     // held during a sync, so that a second one waits for the files of the first
  mutable std::mutex mutex_;  // guards all below; taken after sync_mutex_; never held during I/O on blocks
  std::map<std::uint32_t, std::uint64_t> sizes_;
  mutable std::map<std::uint32_t, std::shared_ptr<Descriptor>> files_;  // a bounded cache of open files
  std::map<std::uint32_t, std::shared_ptr<Descriptor>> dirty_;          // not synced; null: of an earlier process
  IntervalSet<std::uint32_t> freed_;                              // freed by this object: (offset, end] of each segment
  std::uint64_t freed_bytes_ = 0;                                 // includes the holes of earlier processes
  std::uint32_t doubt_from_ = 0;                                  // the segment that SYNCED named at the open
  std::uint32_t current_ = 0;                                     // the newest segment; 0: none yet
  std::uint32_t first_own_ = 1;                                   // the first segment of this object
  std::optional<Error> sync_failure_;
  std::optional<Position> lost_from_;  // the second line of SYNCED at the open
  // Guarded by sync_mutex_ alone: where the last sync() ended, and what SYNCED says of that.
  std::optional<Position> synced_, marked_;
};

}  // namespace kinfs
