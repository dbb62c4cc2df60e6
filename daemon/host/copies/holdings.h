// Says which rows and blocks this disk has. It reads the index of blocks and the nodes of trees, but no contents.
//
// Threading: the thread of the host.
#pragma once

#include "cluster/core/node.h"
#include "daemon/base/packed_call.h"
#include "daemon/host/copies/damage_log.h"

namespace kinfs::daemon {

/// A block of a file, with all that lies below it; see cluster::Subtree.
struct FilePart {
  Bytes file_id;
  std::uint8_t level = 0;
  std::uint64_t index = 0;
  Digest256 hash{};
  static FilePart of(const BlockTree& tree) { return {tree.file_id, tree.level, 0, tree.root}; }
  BlockKey key() const;
  /// `node` is the part's own block.
  std::vector<FilePart> children(const Bytes& node) const;
  auto operator<=>(const FilePart&) const = default;
  static auto fields(auto& v) { return std::tie(v.file_id, v.level, v.index, v.hash); }
};

/// A version of a row or, without `row`, a part of a file.
struct Wanted {
  Bytes row;  // row_key_bytes()
  Dot dot;    // none if it proves nothing: see CausalContext::has_seen()
  EventId event;
  FilePart part;
  bool wants_node = false;  // the asker cannot read the part's own block
  static Wanted of(const RowKey& row, const Version& version) {
    return {row_key_bytes(row), version.facts.empty() ? version.dot : Dot{}, version.event};
  }
  static auto fields(auto& v) {
    return std::tie(v.row, v.dot.node, v.dot.counter, v.part, v.wants_node, v.event.client, v.event.boot,
                    v.event.sequence);
  }
};

struct Holding {
  /// The numbers are sent. A part of several spans is never kWhole or kNothing, since only its own block is looked up.
  enum class Extent : std::uint8_t {
    kNothing = 0,
    kWhole = 1,       // of a row: it has the version, or one that has replaced it
    kTop = 2,         // the part's own block; ask for those below it
    kBelow = 3,       // not that block; ask for those below it
    kUnreadable = 4,  // of a single block: it is no copy now, but a repair may find it
  };
  Extent extent = Extent::kNothing;
  Bytes node;  // the part's own block, if it is wanted and here
  static auto fields(auto& v) { return std::tie(v.extent, v.node); }
};

/// The response has one Holding for each Wanted.
struct HoldingsCall : PackedCall<std::vector<Wanted>, std::vector<Holding>> {
  static constexpr const char* kName = "holdings";
  static constexpr std::size_t kMostWanted = 1024;
};

/// Whether the index has any block of that file in that span. Fails if the index cannot be read.
Result<bool> has_any_block(const Reader& store, const BlockKey& span);

class Holdings {
 public:
  /// The node and the log must outlive it.
  Holdings(const cluster::Node& node, const DamageLog& store, cluster::PlantedBug bug)
      : node_(node), store_(store), bug_(bug) {}

  /// Anything that cannot be read counts as absent.
  Holding of(const Wanted& wanted) const;

  static constexpr std::uint64_t kNoSum = 0, kEmptySum = 1;
  /// Returns a sum of the rows of a shard of files or keys, or of the blocks of a whole partition. Hosts with equal
  /// sums hold the same there. Returns kNoSum if damage is known.
  std::uint64_t sum(Shard shard) const;
  /// Returns them for all kShards.
  std::vector<std::uint64_t> sums() const;

 private:
  bool has_all(BlockKey span, const std::set<Digest256>& hashes) const;
  bool has_span(const FilePart& part, const Bytes& node) const;

  const cluster::Node& node_;
  const DamageLog& store_;
  const cluster::PlantedBug bug_;
  /// Later spans that were whole, with the sum of their partition then. Most spans of a large file outlast a save.
  mutable std::map<FilePart, std::uint64_t> whole_spans_;
};

}  // namespace kinfs::daemon
