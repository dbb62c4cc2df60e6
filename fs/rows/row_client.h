// How a mount gets and puts the rows of directories: from memory where that is fresh enough, else from the ring.
//
// Invariant: the base of a put is only ever a state that shows every live version that its context covers.
//
// Threading: inside the strand (client/task.h).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "fs/format/step.h"
#include "fs/rows/page_guess.h"
#include "fs/rows/read_history.h"
#include "fs/rows/row_cache.h"
#include "fs/rows/row_locks.h"
#include "fs/rows/subdirectories.h"
#include "fs/rows/undoer.h"
#include "fs/rows/unsynced_rows.h"

namespace kinfs::fs {

class RowClient {
 public:
  RowClient(Client& client, Env& env, VolumeId volume)
      : client_(client),
        env_(env),
        volume_(volume),
        cache_(client, env, trust_),
        history_(env),
        pages_(env),
        fresh_(env) {}

  // --- reading ---
  /// An absent row is an empty state. `thread`: the one that asks, for Freshness::kOwnPut and kAtOpen: right after a
  /// lookup for the same thread, what that lookup fetched is fresh enough.
  Task<Result<RowPtr>> row(RowId id, Freshness fresh, std::uint32_t thread = 0);
  /// Attributes and times of a directory: its own row and the stat of its partition, by one get. kRecent or kNow.
  Task<Result<DirectoryState>> directory(DirectoryId id, Freshness fresh);
  /// One page of rows from sort key `from`, always asked for; the cache keeps it. `began`: when the pass that this page
  /// belongs to began. A pass that reaches the end makes absent names known. Moment{}: the page belongs to none.
  Task<Result<DirectoryPage>> scan(DirectoryId id, Bytes from, Moment began);
  /// Does the same, but from memory if the rows are followed. The page may lack the place.
  Task<Result<DirectoryPage>> list(DirectoryId id, Bytes from, Moment began);
  /// Reads the first page for subdirectories(). The kernel asks for a directory's attributes when a program opens it,
  /// so a listing that follows at once takes this page. After an error nothing is counted.
  Task<Unit> count_subdirectories(DirectoryId id);
  /// Where a directory is: always asked for.
  Task<Result<PlaceState>> place(DirectoryId id);
  /// Whether there are names in a directory: asked for, unless its rows are followed.
  struct Inside {
    bool has_names = false;
    std::vector<DirectoryId> only_directories;  // empty unless all names are directories
    std::vector<std::pair<std::string, Entry>> unseen;  // see View::unseen, with their rows; whole only without files
    PlaceState place;
  };
  Task<Result<Inside>> look_inside(DirectoryId id);
  /// Returns what is in memory, of any age; null when nothing is.
  RowPtr known(const RowId& id) const { return cache_.find(id); }
  const DirectoryState* known(const DirectoryId& id) const { return cache_.find(id); }
  bool is_filling(const DirectoryId& id, std::uint32_t thread) const { return cache_.is_filling(id, thread); }
  const FreshnessRules& fresh() const { return fresh_; }
  Trust& trust() { return trust_; }
  /// Whether `state` is fresh enough for every call.
  bool is_current(const Known& state) const { return state.is_followed && trust_.holds(); }
  /// Whether no quorum had a later state when `state` was asked for. A roaming host never knows that.
  bool is_confirmed(const RowState& state) const { return !client_.roams() && (state.by_quorum || is_current(state)); }
  /// Whether it is good for Freshness::kRecent.
  bool is_recent(const Known& state) const { return is_current(state) || fresh_.is_recent(state.as_of); }
  /// Whether it is sure that no row of the directory has changed since then, through this mount or another.
  bool is_unchanged(const DirectoryId& id, Moment since) const {
    return trust_.holds() && cache_.can_follow(id, since) && since > put_into_[DirectoryHash()(id) % put_into_.size()];
  }
  bool follows() const { return trust_.is_sole(); }
  /// See RowCache for these three.
  void follow(bool on) {
    cache_.follow(on);
    subdirectories_ = {};
  }
  bool hears() const { return cache_.follows(); }
  void heard_of(const RowId& id) {
    cache_.heard_of(id);
    subdirectories_.outdate(id.directory);
  }
  const Subdirectories& subdirectories() const { return subdirectories_; }

  // --- writing ---
  EventId next_event() { return client_.next_event(); }
  /// The client of the versions that version() makes; zero before the first one.
  ClientId own_client() const { return own_client_; }
  /// `add` on top of `shown`, superseding `dots` of it.
  RowChange row_put(const RowPtr& shown, const std::string& name, const std::vector<Dot>& dots,
                    std::optional<Version> add) const;
  /// Returns `change`, with a marker as its last version if siblings would get other names without one.
  RowChange keeping_names(RowChange change);
  /// A version with a new event and a clock beyond all of `dots` of `shown`. `parent`: what it was made from; may be
  /// null. The pointers of `step` are filled in here, but for Step::merged. A marker stays in the layer of own files
  /// that `shown` shows.
  Version version(const RowPtr& shown, const std::vector<Dot>& dots, const Shown* parent, Bytes value, bool tombstone,
                  Step step = {});
  Version version(const RowPtr& shown, const std::vector<Dot>& dots, const Shown* parent, const Entry& entry,
                  Step step = {});
  /// One batch. The states that the rows have now, in the order of `rows`; null for one that must be fetched anew,
  /// because versions live there that are not known here.
  Task<Result<std::vector<RowPtr>>> put(DirectoryId id, std::vector<RowChange> rows, bool sync);
  /// Does the same, but only if this mount knows all that the rows have. If not, returns no states: others have changed
  /// the rows, and what they are now is in memory.
  struct Exclusive {
    bool sync = false;
    bool tried_before = false;  // and some host may have done it
  };
  Task<Result<std::vector<RowPtr>>> put_over_known(DirectoryId id, std::vector<RowChange> rows, Exclusive how);
  Task<Result<std::vector<RowPtr>>> put_over_known(DirectoryId id, std::vector<RowChange> rows) {
    return put_over_known(id, std::move(rows), Exclusive{});
  }
  struct Attempt {
    std::vector<RowPtr> states;  // none: refused
    bool perhaps_put = false;    // all the same
  };
  /// One put, and nothing after it.
  Task<Result<Attempt>> attempt(DirectoryId id, const std::vector<RowChange>& rows, PutOptions options);
  /// One row, when nobody asks for its state.
  Task<Result<Unit>> put_row(DirectoryId id, RowChange row);
  /// Changes a directory's own row. `made_by`: this mount has just made the directory for that thread, and so knows
  /// that there are no names in it. Fails with kExists if it is to be a new row, and another host has just put it.
  Task<Result<Unit>> put_directory(DirectoryId id, Row base, DirectoryAttributes attributes, Version version,
                                   std::optional<std::uint32_t> made_by);
  /// Says where a directory is, on top of what `before` says.
  Task<Result<Unit>> put_place(DirectoryId id, PlaceState before, DirectoryPlace place);
  /// Does the same, but returns false and does nothing if others have said more.
  Task<Result<bool>> put_place_over_known(DirectoryId id, PlaceState before, DirectoryPlace place);
  /// Removes `what`, which `shown` shows, from its row. `to`: the row to which it moves; nullopt: it is gone.
  /// `step` says more about a move. `chosen`, a sibling that stays, is put anew: see fs/merge/choice.h.
  RowChange removal(const RowPtr& shown, const std::string& name, const Shown& what, const std::optional<RowId>& to,
                    Step step = {}, const Shown* chosen = nullptr);
  /// As put_checked(): notes nothing in memory. For rows that no name shows, and for puts that change nothing.
  Task<Result<PutResult>> send(Bytes partition, const std::vector<RowChange>& rows, PutOptions options,
                               std::vector<const Row*> known = {});
  /// With `always`, every put returns once it is on disk at W.
  void sync_always(bool always) { syncs_always_ = always; }

  /// A call that puts a row holds its lock.
  Task<RowLocks::Lock> lock(RowId id) { return locks_.lock(std::move(id)); }
  Client& client() { return client_; }
  ReadHistory& history() { return history_; }
  UnsyncedRows& unsynced() { return unsynced_; }
  Undoer& undoer() { return undoer_; }
  void forget_directory(const DirectoryId& id) { cache_.forget(id); }
  void shrink_cache() { cache_.shrink(); }
  /// Forgets what is too old.
  void tick();

 private:
  Task<Result<bool>> put_place(DirectoryId id, PlaceState before, DirectoryPlace place, PutOptions options);
  Task<RowPtr> row_by_page(RowId id);
  /// Returns the states of the rows; none unless all of them are current.
  std::vector<const Row*> current_rows(const DirectoryId& id, const std::vector<RowChange>& rows) const;
  RowChange with_chosen(RowChange removal, const Shown& what, bool is_moved, const Shown* chosen);
  RowPtr after_put(const DirectoryId& id, const RowPut& put, const PutRowResult& result,
                   const RowCache::Source& source);

  Client& client_;
  Env& env_;
  VolumeId volume_;
  Trust trust_{client_, env_};
  RowCache cache_;
  FactWriter facts_;
  ClientId own_client_{};
  RowLocks locks_;
  ReadHistory history_;
  PageGuess pages_;
  Subdirectories subdirectories_;
  struct Counted {
    DirectoryId id{};
    DirectoryPage page;
    std::uint64_t puts = 0;  // puts_ when it was asked for
    std::int64_t answered_us = 0;
  };
  std::optional<Counted> counted_;  // by the last count_subdirectories()
  std::uint64_t puts_ = 0;          // of names, that have ended
  std::uint64_t place_puts_ = 0;    // that have ended
  std::array<Moment, 1024> put_into_{};  // by the hash of a directory: when the last of these ended
  UnsyncedRows unsynced_;
  Undoer undoer_{client_, *this};
  bool syncs_always_ = false;
  FreshnessRules fresh_;
};

}  // namespace kinfs::fs
