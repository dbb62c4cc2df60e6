// A file's content as a sparse tree of blocks (see file_content.h). Private to fs/content.
//
// A block is stored without its trailing zeros, so its hash does not depend on where the file ends: growing a file
// rewrites nothing, and equal bytes have equal roots, however they were written. A node is the concatenation of its
// children's hashes without the trailing holes. Content that fits a row is held as the buffer of block 0.
//
// Invariants:
//  - everything beyond `size` is holes, in buffers, nodes and blocks alike;
//  - `height` is tree_level(size) whenever no write or truncate is under way;
//  - the newest bytes of a block are in `buffers`, else in `sending`, else in the cache or the ring, under the hash
//    in its parent. Likewise a node is in `nodes`, else under the hash in its parent. A dirty node is never
//    dropped;
//  - a block with `edits` has no buffer, and its parent names a block that a write has fetched: the edits lie over it;
//  - nothing is awaited between taking a buffer away and entering its block into `sending`.
#pragma once

#include <map>
#include <set>
#include <span>

#include "fs/content/block_edits.h"
#include "fs/content/file_content.h"
#include "storage/base/interval_set.h"

namespace kinfs::fs {

struct FileContent::Impl {
  using Self = std::shared_ptr<Impl>;

  static constexpr std::size_t kHashBytes = sizeof(Digest256);
  static constexpr std::size_t kMaxBuffers = 64;     // blocks written to and not sent
  static constexpr std::size_t kMaxNodes = 64;       // tree nodes kept, 16 KiB each
  static constexpr std::size_t kMaxDirtyNodes = 32;  // of these, not sent
  static constexpr std::size_t kMaxEditBytes = 32 << 20;            // of all blocks
  static constexpr std::size_t kMaxEditsOfBlock = kBlockBytes / 2;  // in bytes too
  static constexpr std::size_t kMaxUnsynced =
      4096;  // blocks remembered for a later fsync, which otherwise walks the tree
  static constexpr std::uint64_t kReadAheadBlocks = 8;
  static constexpr std::uint64_t kReadersAtOnce = 4;
  static constexpr std::size_t kMaxRangeBytes = 64 << 10;  // a longer read fetches whole blocks
  static constexpr std::size_t kMaxCommitBytes = 96 << 10;  // of the patches and blocks that go with a row
  static constexpr Digest256 kHole{};

  using BlockName = std::pair<std::uint64_t, Digest256>;    // span, hash: a block's key within its file
  using NodeName = std::pair<std::uint8_t, std::uint64_t>;  // level, index

  static_assert(kFanOut * kBlockBytes == kSpanBytes && kFanOut < kMaxBlocksOfSet);

  struct Node {
    std::vector<Digest256> children = std::vector<Digest256>(kFanOut);
    bool dirty = false;
    std::uint64_t used = 0;
    SharedBytes stored;  // the bytes under the hash in its parent: the base of its next patch
  };

  struct Buffer {
    Bytes bytes;  // the rest of the block is zero
    std::uint64_t used = 0;
    bool loaded = false;  // read to change a part of the block: more changes are likely
    std::uint32_t writes = 0;
    /// The bytes that differ from the stored block, as offsets plus one; nullopt: any may, or none is stored.
    std::optional<IntervalSet<bool>> changed = std::nullopt;
    void write(std::size_t offset, ByteView data);
  };

  struct Sending {
    SharedBytes bytes;
    BlockUse use = BlockUse::kKept;
    SharedBytes patch = nullptr;
    Checksum checksum = {};
    enum State : std::uint8_t { kUnderWay, kFailed, kForRow } state = kUnderWay;
  };

  using FetchWaiters = std::vector<Promise<Result<SharedBytes>>>;

  Client& client;
  BlockCache& cache;
  VolumeId volume;
  Bytes file_id;

  std::uint64_t size = 0;
  std::uint64_t stored = 0;  // leaves of the tree that are no holes; never too few
  bool dirty = false;
  std::uint8_t height = 0;
  Digest256 root = kHole;  // the hash of node (height, 0); out of date while that is a dirty node or a buffer
  std::optional<TreeRoot> sealed_root, stored_root;  // they differ while blocks for a row are not confirmed
  std::map<NodeName, Node> nodes;
  std::map<std::uint64_t, Buffer> buffers;
  BlockEdits edits;
  std::map<BlockName, Sending> sending;  // under way, or waiting for a put or the next seal
  std::map<BlockName, FetchWaiters> fetching;
  std::set<BlockName> ranged;    // a range is asked for; further readers share one fetch
  std::set<BlockName> unsynced;  // confirmed, but not fsynced
  bool unsynced_below = false;   // other blocks below the root may not be fsynced either
  bool puts_again = false;       // sends every block, also those that the ring has
  Self live;                     // but not those of this tree, if there is one
  AsyncSemaphore slots{kBlocksInFlight};
  std::optional<Error> send_error;
  bool send_synced = false;
  bool keeps_for_row = false;       // send() only notes its block
  std::uint64_t clock = 0;          // orders uses of nodes and buffers
  std::uint64_t next_read = 0;      // where a sequential reader goes on
  std::uint64_t fetched_ahead = 0;  // blocks below this were asked for ahead

  Impl(Client& c, BlockCache& k, VolumeId v) : client(c), cache(k), volume(v) {}

  BlockKey key_of(const BlockName& name) const { return {volume, file_id, name.first, name.second}; }
  static std::uint64_t span_of(std::uint8_t level, std::uint64_t index) {
    for (std::uint8_t l = 0; l < level; ++l) index *= kFanOut;
    return index * kBlockBytes / kSpanBytes;
  }
  static std::uint64_t blocks_in(std::uint64_t bytes) { return (bytes + kBlockBytes - 1) / kBlockBytes; }

  static Bytes encode_node(const Node& node);
  static Result<Node> decode_node(const Bytes& bytes);

  // Reading
  static Task<Result<SharedBytes>> fetch(Self self, BlockName name, BlockUse use = BlockUse::kKept);
  static Task<Result<Unit>> ensure_node(Self self, NodeName name);
  static Task<Result<Digest256>> hash_of(Self self, NodeName name);
  SharedBytes in_memory(const BlockName& name);
  static Task<Result<Unit>> read_stored(Self self, BlockName name, std::size_t from, std::span<char> out,
                                        bool as_range);
  static Task<Result<Unit>> read_piece(Self self, std::uint64_t offset, std::span<char> out, bool as_range);
  static Task<Result<Bytes>> read(Self self, std::uint64_t offset, std::size_t length);
  static Task<Unit> read_ahead(Self self, std::uint64_t from, std::uint64_t to);
  bool start_read_ahead(const Self& self, std::uint64_t offset, std::uint64_t end);
  void drop_clean_nodes(const NodeName& keep);

  // Writing
  static Task<Result<Unit>> write(Self self, std::uint64_t offset, Bytes data);
  static Task<Result<Unit>> prepare_write(Self self, std::uint64_t offset, std::uint64_t end);
  static Task<Unit> write_piece(Self self, std::uint64_t offset, ByteView data);
  static Task<Result<Unit>> load_buffer(Self self, std::uint64_t block);
  bool shrink_to_edits(std::uint64_t block);
  static Task<Result<Unit>> relieve(Self self);
  static Task<Result<Unit>> truncate(Self self, std::uint64_t to);
  static Task<Result<Unit>> ensure_path(Self self, std::uint64_t last_block);
  void cut_tree(std::uint64_t to);
  void grow_tree(std::uint64_t to);

  // Holes
  bool has_dirty_node_below(const NodeName& top) const;
  static Task<Result<std::uint64_t>> next_leaf(Self self, std::uint64_t from, std::uint64_t to, bool data);
  static Task<std::uint64_t> stored_before(Self self, std::uint64_t block);

  // Sending
  static Task<Unit> send(Self self, BlockName name, Sending block);
  static Task<Unit> put_one(Self self, NewBlock block, bool sync);
  void confirm(const NewBlock& block, bool is_synced);
  static Task<Result<Unit>> send_buffer(Self self, std::uint64_t block);
  static Task<Result<Unit>> send_buffers(Self self);
  bool has_many_dirty_nodes() const;
  static Task<Result<Unit>> send_nodes(Self self);
  static Task<Unit> send_waiting(Self self);
  static Task<Result<Unit>> send_changes(Self self, bool may_keep_for_row);
  static Task<Result<Unit>> sync_set(Self self, BlockSet blocks);
  static Task<Result<Unit>> sync_blocks(Self self);
  static Task<Result<Unit>> sync_tree(Self self, NodeName at, Digest256 hash);
  static Task<Result<Unit>> put_again(Self self);
  static Task<Result<Unit>> seal(Self self, Entry* entry, SyncedBlocks synced);
  static Task<Result<Unit>> seal_inline(Self self, Entry* entry);
  static Task<Result<Unit>> seal_tree(Self self, Entry* entry, SyncedBlocks wanted);
  std::size_t count(Sending::State state) const;
  std::size_t failed() const { return count(Sending::kFailed); }
  void note_unsynced(const BlockName& name);
};

}  // namespace kinfs::fs
