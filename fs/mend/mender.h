// Corrects what hosts leave behind that changed a tree without knowing of each other: names that lead to a directory
// which is elsewhere by now, directories that are in themselves, files in a directory that another host has removed,
// edits under the old name of a file (late_files.h), and units whose plain names mix two hosts (unit_mender.h).
// It also hands what was written to files without a name on to the history (fs/format/orphans.h), and gives new
// numbers to versions that share theirs (fs/merge/forks.h). It shares the own files whose rules have ended.
//
// The owners of a row look at it soon after it has changed, or the names that lead to its directory. The first owner
// that answers does so at once. The others do some seconds later, and find nothing left to do. It does no harm if
// two of them correct the same thing, or one that has not heard of everything: what it puts follows from the rows, and
// a later row makes it look again.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <unordered_set>
#include <utility>
#include <vector>

#include "fs/format/audience.h"
#include "fs/mend/late_files.h"
#include "fs/mend/schedule.h"
#include "fs/mend/unit_mender.h"
#include "fs/rows/row_client.h"
#include "storage/disk/store.h"

namespace kinfs::fs {

/// The host that a mender works for.
class MenderHost {
 public:
  virtual ~MenderHost() = default;
  virtual const Reader& store() = 0;
  /// Returns the rows of the store that lead to `directory`; the one that has changed last comes last.
  virtual std::vector<RowId> names_of(const DirectoryId& directory) = 0;
  /// Returns how many owners of the partition that answer come before this host; nullopt if it is no owner.
  virtual std::optional<std::size_t> turn(std::uint16_t partition) = 0;
  /// Returns all hosts of the cluster; none if they are not known yet.
  virtual std::vector<ReadingHost> members() = 0;
  /// While this is on, rows are asked for at other hosts too, although this one owns them.
  virtual void ask_others(bool on) = 0;
  /// Whether this host may put a version that collides (fs/merge/forks.h) anew, as a write of its own.
  virtual bool may_renumber(const Version& /*version*/) { return true; }
  virtual bool has_made(const Version& /*version*/) { return false; }
  /// The batch of Mender::changing() takes a name from a directory, and no row tells where that was. The host stores
  /// this in the same batch, and gives it to Mender::found_lost_name() after each start, until it may forget it.
  virtual void remember_lost_name(const DirectoryId& /*id*/, const RowId& /*at*/) {}
  virtual void forget_lost_name(const DirectoryId& /*id*/) {}
};

/// A rule that a test leaves out, to see that it is missed.
enum class LeftOut : std::uint8_t { kNothing, kBringBack, kLoops, kNames, kLateFiles, kCollisions, kOwnFiles };

class Mender {
 public:
  Mender(Client& client, Env& env, VolumeId volume, MenderHost& host, LeftOut left_out = LeftOut::kNothing)
      : host_(host), env_(env), volume_(volume), left_out_(left_out), client_(client), rows_(client, env, volume) {}

  /// The store is about to replace a row.
  void changing(const RowKey& key, const Row& before, const Row& after);
  /// The store has taken `batch`.
  void saved(const Batch& batch);
  /// Whether found() may have to correct something for the row. False for nearly all rows.
  static bool may_concern(const RowKey& key, const Row& row);
  /// The store has `row` from earlier. After a start, call it for the rows of UnitMender::may_concern(), and for those
  /// of may_concern() unless the last mender ended idle().
  void found(const RowKey& key, const Row& row);
  /// See MenderHost::remember_lost_name().
  void found_lost_name(const DirectoryId& id, const RowId& at);
  /// Looks at the directories whose time has come. Call it several times a second.
  void tick();
  /// Whether nothing waits to be looked at.
  bool idle() const { return directories_.idle() && files_.idle() && orphans_.idle() && units_.idle(); }

 private:
  using Names = std::map<RowId, RowPtr>;
  /// A version that leads to a directory.
  struct Named {
    DirectoryId id{};
    Save save;
    bool was_moved = false;  // from another name
  };

  /// `turn`: see MenderHost::turn(); nullopt: others look at it.
  void look_at(const DirectoryId& id, std::optional<std::size_t> turn);
  static std::vector<Named> directories_in(const Row& row);
  void look_at_name(const DirectoryId& id, const RowId& at);
  void tell_units(const RowId& at, const Row& row, const std::vector<Named>& names);
  void look_at_file(const RowId& at, std::optional<std::size_t> turn);
  void look_at_orphans(const RowKey& key);
  Task<bool> retire(RowKey key);
  Task<bool> mend_file(RowId at);
  Task<bool> share_own_files(RowId at);
  bool is_of_interest(const DirectoryId& id);
  /// The latest move of a loop.
  struct Loop {
    Move latest;
    DirectoryId moved{};
    PlaceState state;  // of `moved`, if that is another directory
  };
  struct Directory {
    PlaceState known;
    DirectoryPlace place;      // what is to be said of it
    Names names;               // that lead or led to it
    std::optional<Loop> loop;  // that ends if another directory goes back
    NodeId own_host = kAllHosts;  // `names` are as this host shows them
    Audience audience;            // that its name is to have
    Names spent;                  // in it, if it was removed: rows of own files that each member has removed
    bool has_shared_names = false;  // known only if it has come back, or a name of it has an audience

    bool is_right(const RowId& at) const;
    /// Whether the row must get, lose or renew the directory's name.
    bool is_wrong_at(const RowId& at, const DirectoryId& id) const;
    bool is_wrong(const DirectoryId& id) const;
    /// Whether it returns to a name that a program has left: from its removal, or from the name of a void move.
    bool comes_back(const DirectoryId& id) const;
  };
  /// `names` led to the directory when they were saved. Returns false if it is to be looked at again.
  Task<bool> mend(DirectoryId id, std::set<RowId> names);
  Task<Result<Directory>> look(DirectoryId id, std::set<RowId> names);
  Task<Result<Unit>> read_names(const DirectoryId& id, Directory* directory);
  Task<Result<Unit>> look_inside(DirectoryId id, Directory* directory);
  Task<bool> renew_name(DirectoryId id, const Directory* directory);
  Task<bool> correct(DirectoryId id, Directory directory);
  Task<Result<std::optional<Loop>>> find_loop(DirectoryId id, Move now);
  bool is_being_made(const Directory& directory, const DirectoryId& id);
  /// Returns the entry for the directory's present place.
  RowChange new_name(const DirectoryId& id, const Directory& directory);

  MenderHost& host_;
  Env& env_;
  const VolumeId volume_;
  const LeftOut left_out_;
  Client& client_;
  RowClient rows_;
  LateFiles late_files_{rows_};
  UnitMender units_{rows_, env_, volume_, host_};
  Schedule<DirectoryId> directories_;
  std::map<DirectoryId, std::set<RowId>> names_;                // that led to a directory when they were saved
  std::map<DirectoryId, std::pair<Hlc, std::int64_t>> making_;  // directories that programs may be making, since when
  Schedule<RowId> files_;
  Schedule<RowKey> orphans_;
  std::unordered_set<DirectoryId, DirectoryHash> settled_;  // that are not of interest; not all of them
};

}  // namespace kinfs::fs
