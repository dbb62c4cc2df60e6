// Encodes and decodes the values of the store and the keys under which a node keeps them. Only storage/model
// knows record.proto. The keys are in record_keys.cc.
//
// Decoding trusts no bytes. A decoded value satisfies the invariants of version.h and the limits of key.h. Decoding
// fails with kFormat if a newer program wrote fields that this one does not know, and otherwise with kCorrupt; the
// text says what was wrong. Encoding expects values that keep these invariants.
//
// Threading: pure functions.
#pragma once

#include <cstdint>

#include "storage/base/result.h"
#include "storage/model/block_marks.h"
#include "storage/model/key.h"
#include "storage/model/records.h"
#include "storage/model/version.h"

namespace kinfs {

inline constexpr std::size_t kMaxHostBytes = 255;
inline constexpr std::size_t kMaxRootBytes = 64;
inline constexpr std::size_t kMaxFileIdBytes = 255;

/// Where a block lies in the segment files of block_files.h.
struct BlockLocation {
  std::uint32_t segment = 0;
  std::uint64_t offset = 0;
  std::uint32_t length = 0;
  std::uint64_t put_at = 0;  // see Store::put_block
  /// Not 0: the block is what the patches up to this number make of the bytes at this place (disk/rocks_patches.h).
  std::uint32_t patch = 0;
  std::uint32_t patch_bytes = 0;  // of the last of these
  /// Not 0: the block can be found by its hash and by `anchors` (disk/rocks_marks.h).
  std::uint64_t first_put_at = 0;
  std::vector<BlockMark> anchors = {};
  bool is_borrowed = false;  // an equal block under another key was at this place first
  bool has_place_of(const BlockLocation& other) const { return segment == other.segment && offset == other.offset; }
  bool operator==(const BlockLocation&) const = default;
};

Bytes encode_row(const Row& row);
Result<Row> decode_row(ByteView bytes);
/// Encodes a row as a store keeps it, with its item_digest, which the next change takes out of the sums. decode_row
/// reads this form too.
Bytes encode_stored_row(const Row& row, const Digest128& digest);
/// Returns the digest in a stored row; nullopt if it has none, as rows of format 2.
std::optional<Digest128> stored_digest(ByteView stored_row);

/// Accepts a version without a dot (counter 0, node 0): requests carry such versions.
Bytes encode_version(const Version& version);
Result<Version> decode_version(ByteView bytes);

/// Encodes the context as a row without versions.
Bytes encode_context(const CausalContext& context);
Result<CausalContext> decode_context(ByteView bytes);

/// Without NodeMeta::contacts (model/contact.h).
Bytes encode_meta(const NodeMeta& meta);
Result<NodeMeta> decode_meta(ByteView bytes);

Bytes encode_layouts(const Layouts& layouts);
Result<Layouts> decode_layouts(ByteView bytes);

/// Without TreeRef::born.
Bytes encode_tree_ref(const TreeRef& ref);
/// `volume` comes from the key.
Result<TreeRef> decode_tree_ref(VolumeId volume, ByteView bytes);

Bytes encode_location(const BlockLocation& location);
Result<BlockLocation> decode_location(ByteView bytes);

/// 16 bytes.
Bytes encode_stat(const PartitionStat& stat);
Result<PartitionStat> decode_stat(ByteView bytes);
/// Returns Version::name_made, also for a version with a lineage. Such a version changes a name if it removes the
/// file, has no ancestor, or came from another name: then its newest ancestor has an empty root.
std::optional<Hlc> name_made_of(const Version& version);
/// Returns the latest change of a name that `version` tells of: the version itself, or the making of its name.
PartitionStat stat_of(const Version& version);
/// Returns the latest stat of the row's versions.
PartitionStat stat_of(const Row& row);

/// Returns how much a row counts for in ScanLimit::bytes: about its size on the wire, the same in every store.
std::size_t scan_weight(ByteView sort_key, const Row& row);

/// Check that a store can keep the value and read it back. Fail with kNameTooLong, kTooLarge or kInvalid; the text
/// names the limit.
Result<void> check_row_key(const RowKey& key);
Result<void> check_block_key(const BlockKey& key);
Result<void> check_batch(const Batch& batch);

// --- Keys. Bytes compare as the things they name: partition, volume, partition key, sort key. ---

/// be16 partition | be32 volume | escaped partition key: 0 becomes 0 255, and 0 1 ends it.
Bytes row_key_prefix(VolumeId volume, ByteView partition_key);
/// The bytes with which the keys of all rows in `partition` begin whose partition key begins with `start`.
Bytes row_keys_from(std::uint16_t partition, VolumeId volume, ByteView start);
/// row_key_prefix() and the unchanged sort key.
Bytes row_key_bytes(const RowKey& key);
Result<RowKey> parse_row_key(ByteView bytes);

/// be16 partition (of the block) | be32 volume | escaped file id | be64 span | hash.
Bytes block_key_bytes(const BlockKey& key);
/// Returns the beginning that the keys of a file's blocks have in that partition.
Bytes block_key_prefix(std::uint16_t partition, VolumeId volume, ByteView file_id);
Result<BlockKey> parse_block_key(ByteView bytes);

/// be32 volume | escaped file id | 16 bytes of a hash over all fields but `unused_since`, which tell the refs of
/// one file apart.
Bytes tree_ref_prefix(VolumeId volume, ByteView file_id);
Bytes tree_ref_key(const TreeRef& ref);
Result<VolumeId> volume_of_tree_ref(ByteView key);

/// The first bytes of all keys of a partition, of rows and of blocks: be16 partition.
Bytes partition_prefix(std::uint16_t partition);

/// The digests of store.h's Item: the first 16 bytes of SHA-256 over the canonical encoding of the key and the
/// row's fingerprint.
Digest128 item_digest(ByteView row_key, const Row& row);
Digest128 item_digest(ByteView block_key);
inline constexpr std::size_t kItemPageBytes = 256 << 10;  // of keys, in one page of items
inline constexpr std::size_t kLooksPerItem = 16;          // keys of other leaves to look at, for each item of the limit

/// Hints for rows and for blocks, each kept twice: in append order, with the key as value, and by key, with the
/// sequence as value.
enum class HintKind : char { kRow = 'r', kBlock = 'b' };
/// kind | be64 target | be64 sequence.
Bytes hint_order_key(HintKind kind, NodeId target, std::uint64_t sequence);
/// Upper-case kind | be64 target | row_key_bytes or block_key_bytes.
Bytes hint_index_key(HintKind kind, NodeId target, ByteView key_bytes);

struct HintOrder {
  NodeId target{};
  std::uint64_t sequence = 0;
};
Result<HintOrder> parse_hint_order_key(HintKind kind, ByteView bytes);

}  // namespace kinfs
