// The rows and directories that a mount remembers.
//
// Invariant: what is known of a row only grows while it is fresh, but for old tombstones. An answer that was under way
// while an own put went out is merged into what the put left, never put over it.
//
// The mount *follows* its daemon: it hears of each change by others (Client::changes), and a state
// holds until then. An answer may be older than a change that is heard first. So a state is followed only if it was
// asked for after the last change in its directory. A followed state counts only while the mount has trust (trust.h).
//
// Threading: inside the strand.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>

#include "fs/rows/name_index.h"
#include "fs/rows/row_state.h"
#include "fs/rows/trust.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

class RowCache {
 public:
  RowCache(const Client& client, Env& env, const Trust& trust) : client_(client), fresh_(env), trust_(trust) {}

  /// Returns a state of any age; null when there is none.
  RowPtr find(const RowId& id) const;
  const DirectoryState* find(const DirectoryId& id) const;
  /// An empty state if the row is known to be absent, because all rows of its directory are here; else null.
  RowPtr absent(const RowId& id, Freshness fresh, std::uint32_t thread) const;
  /// Whether this mount has just made the directory for `thread`. What is known of its rows is then fresh enough for
  /// that program: it is about to fill the directory. Others may ask for what another host has put there since.
  bool is_just_made(const DirectoryId& id, std::uint32_t thread) const;

  /// Whether `thread` goes on putting names into a directory that it has just made, as tar and cp do.
  bool is_filling(const DirectoryId& id, std::uint32_t thread) const {
    return is_just_made(id, thread) && find(id)->is_filled;
  }

  /// How a state came to be known.
  struct Source {
    Moment as_of;
    bool own_put = false;
    std::int64_t asked_us = 0;  // of a get: when it was sent
    bool is_foreign = false;    // another owner has told it, and the own daemon may have more
    bool by_quorum = false;
  };
  RowPtr store(const RowId& id, Row row, const Source& source);
  /// `row`: the directory's own; without it only the times of a directory that is known change.
  void store_directory(const DirectoryId& id, std::optional<Row> row, const PartitionStat& stat, Moment as_of);
  /// The only version of a directory's own row is the one that this mount has put. `empty`: and it has just made the
  /// directory for thread `made_by`, so that there are no names in it.
  void store_own(const DirectoryId& id, Row row, const DirectoryAttributes& attributes, std::optional<Moment> empty,
                 std::uint32_t made_by);
  /// See DirectoryState::place. Does nothing for an unknown directory.
  void store_place(const DirectoryId& id, std::shared_ptr<const PlaceState> place);
  /// An own put changed the directory's times.
  void changed(const DirectoryId& id, const PartitionStat& stat);
  /// A pass over all rows of a directory has stored them. Absent names are known from now on, unless the pass missed a
  /// row since `began`.
  void passed(const DirectoryId& id, Moment began);
  /// A pass over the directory may have missed rows.
  void missed(const DirectoryId& id);

  void forget(const RowId& id);
  void forget(const DirectoryId& id);
  /// Forgets the oldest rows while there are too many.
  void make_room();
  /// Forgets all but the newest few megabytes of rows.
  void shrink();
  /// Forgets what is no longer recent.
  void tick();

  // --- following ---
  /// Begins anew to follow the daemon, or ends that. Nothing that is known now counts any more.
  void follow(bool on);
  bool follows() const { return follows_; }
  /// Whether the mount would have heard of a change in the directory since `sent`, and has heard of none.
  bool can_follow(const DirectoryId& id, Moment sent) const;
  /// Others have changed a row. The empty name stands for the directory's own rows. The old state stays for find():
  /// a call under way may have put it or looked at it.
  void heard_of(const RowId& id);
  /// The first page of a directory is asked for now.
  void pass_begins(const DirectoryId& id);
  /// All rows of `page`, which begins at sort key `from` and was asked for at `sent`, are stored.
  void paged(const DirectoryId& id, Moment sent, const Bytes& from, const DirectoryPage& page);
  /// Returns the rows from sort key `from` on, without the place and those of removed files; nullopt unless they are
  /// all followed.
  std::optional<DirectoryPage> page(const DirectoryId& id, const Bytes& from) const;
  /// Returns the first such page with the place; nullopt unless that is followed too.
  std::optional<DirectoryPage> first_page(const DirectoryId& id) const;

 private:
  struct Slot {
    RowPtr state;
    Moment asked;  // for the latest answer in `state`
    Moment heard;  // of the last change
    Moment ended;  // when this mount first saw the row's present tombstones
  };
  void touch(const DirectoryId& id);
  void outdate(Slot& slot);
  void doubt_absence(const DirectoryId& id);
  void evict(const RowId& id);

  const Client& client_;
  FreshnessRules fresh_;
  const Trust& trust_;
  LruMap<RowId, Slot, RowHash> rows_;  // only store() counts as a use
  std::unordered_map<DirectoryId, DirectoryState, DirectoryHash> directories_;
  bool follows_ = false;
  std::array<Moment, 1024> touched_{};  // by the hash of a directory: when a change in it was heard of last
  NameIndex names_;
};

}  // namespace kinfs::fs
