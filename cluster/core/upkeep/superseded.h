// Finds the blocks that need not travel: only replaced versions of their file have had them.
//
// A block is *superseded* on a host if a version of its file has ended there, the block is older than the present ones,
// and no row or open file needs it. Between two near hosts, the history must not need it either, and it must be
// young: the reclaimer has kept an old one for some other host. A laptop keeps no history of what it has not seen.
//
// That is an opinion, on which nothing is erased. A comparison does not give such a block, and the other side fetches
// it if a version that it has had itself leads to it. A journal spares it (rows/spared_blocks.h).
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

class SupersededBlocks : Uses<const Run, const Ring, const OwnDisk> {
 public:
  explicit SupersededBlocks(Uses shared) : Uses(shared) {}
  /// `put_at`: see OwnDisk::put_at(). False in doubt. For a file with many versions, the answer may be some seconds
  /// old. `peer_roams`: the host that would get the block.
  bool has(const BlockKey& key, std::uint64_t put_at, bool peer_roams = false);
  /// Whether this host fetches a block that is superseded on another one. True in doubt.
  bool wants(const BlockKey& key);

  /// A comparison has left that block out, and will not look at it again until take_outdated() says so.
  void leave_out(const BlockKey& key);
  bool has_left_out(const Bytes& file_id) const { return left_out_.contains(file_id); }
  /// Returns the partitions with such blocks that may be needed by now, and forgets these blocks. A file is due when
  /// its versions change, or when its pause ends. Each pause is twice as long as the last, up to a day.
  std::set<std::uint16_t> take_outdated();

 private:
  struct Trees {
    std::set<BlockTree> live, kept, ended;
  };
  struct Verdict {
    std::uint64_t until_at = 0;  // the blocks that were put up to this age are superseded, but for
    std::set<Digest256> needed;
    std::uint64_t saves = 0;  // ChangeLog::tree_saves()
    std::int64_t holds_until_ms = 0;
  };
  struct LeftOut {
    Digest128 trees{};
    std::set<std::uint16_t> partitions;
    std::int64_t since_ms = 0;  // when the file was first found with these trees
    std::int64_t until_ms = 0;  // the end of the current pause
  };
  /// Returns nullopt if the references are too many, or cannot be read. Those for other members only keep blocks from
  /// being erased, and are left out.
  std::optional<Trees> trees_of(const Bytes& file_id, bool ignores_history) const;
  Digest128 digest_of_needs(const Bytes& file_id) const;
  Verdict judge(const BlockKey& span, bool ignores_history) const;

  std::map<std::pair<BlockKey, bool>, Verdict> verdicts_;  // by the arguments of judge()
  struct {
    std::uint64_t round = 0;
    BlockKey span;
    std::optional<std::set<Digest256>> hashes;
  } referenced_;                       // as found last
  std::map<Bytes, LeftOut> left_out_;  // by file id
  std::uint64_t saves_ = 0;            // ChangeLog::tree_saves() at the last take_outdated()
};

}  // namespace kinfs::cluster
