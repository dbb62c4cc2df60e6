// Notes what this node saves and erases, for the parts that follow changes instead of reading the whole store.
#pragma once

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/base/only.h"
#include "cluster/core/disk/changed_files.h"
#include "cluster/core/disk/space_account.h"
#include "cluster/core/message.h"

namespace kinfs::cluster {

/// The lowest clocks among some rows.
struct RowClocks {
  Hlc oldest{std::numeric_limits<std::uint64_t>::max()};  // Row::oldest(); 0 when a row cannot be read
  Hlc grave{std::numeric_limits<std::uint64_t>::max()};   // Row::latest(), of graves alone
  /// `of_grave` is 0 when the row is no grave.
  void add(Hlc of_row, Hlc of_grave) {
    oldest = std::min(oldest, of_row);
    if (of_grave != Hlc{}) grave = std::min(grave, of_grave);
  }
  void add(const RowClocks& more) { add(more.oldest, more.grave); }
};

class ChangeFeed;
class Effects;
class Reclaimer;
class TreeRefs;

class ChangeLog {
 public:
  /// A save replaces the row `before` by `after`, or erases it if that is null. `writer`: the client whose put it is.
  void note_row(Only<Effects>, const RowKey& key, const Result<Row>& before, const Row* after,
                std::optional<ClientId> writer);
  /// A block is saved or erased.
  void note_block(Only<Effects>, const BlockKey& key);

  /// Counts the saves and erasures in that partition.
  std::uint64_t count(ItemKind kind, std::uint16_t partition) const {
    return (kind == ItemKind::kRow ? row_changes_ : block_changes_)[partition];
  }
  /// Counts the saves of rows that name a tree of blocks, or may have named one before.
  std::uint64_t tree_saves() const { return tree_saves_; }
  /// The lowest clocks of the rows that were saved in that partition since the last call.
  RowClocks take_saved_clocks(std::uint16_t partition) { return std::exchange(saved_clocks_[partition], {}); }
  ChangedFiles& changed_files(Only<Reclaimer>) { return changed_files_; }
  void note_changed_file(const Bytes& file_id) { changed_files_.add(file_id); }
  SpaceAccount& account(Only<Effects, Reclaimer, TreeRefs>) { return account_; }
  const SpaceAccount& account() const { return account_; }
  /// The files whose references the next sweep looks at, by tree_ref_prefix().
  ChangedFiles& unswept_files(Only<Effects, TreeRefs>) { return unswept_files_; }

  struct Change {
    RowKey key;
    std::optional<ClientId> writer;
  };
  /// Changes are noted only while mounts follow them.
  void set_has_followers(Only<ChangeFeed>, bool has_some) { has_followers_ = has_some; }
  /// The followers, but for `writer`, must forget that row. note_row() calls it.
  void note_change(const RowKey& key, std::optional<ClientId> writer = std::nullopt) {
    if (has_followers_ && key.volume == kVolumeHome) changed_.push_back({key, writer});
  }
  /// The changes that were noted since the last call.
  std::vector<Change> take_changed() { return std::exchange(changed_, {}); }

 private:
  ChangedFiles changed_files_, unswept_files_;
  bool has_followers_ = false;
  std::vector<Change> changed_;
  std::vector<RowClocks> saved_clocks_ = std::vector<RowClocks>(kShards);
  std::vector<std::uint64_t> row_changes_ = std::vector<std::uint64_t>(kShards);
  std::vector<std::uint64_t> block_changes_ = std::vector<std::uint64_t>(kPartitions);
  std::uint64_t tree_saves_ = 0;
  SpaceAccount account_;
};

}  // namespace kinfs::cluster
