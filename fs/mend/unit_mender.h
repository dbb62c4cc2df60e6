// Gives all contested plain names of a unit to one host's versions (unit_choice.h), and keeps the branches that git has
// packed (packed_refs.h).
//
// It looks at a row with siblings when that changes, and when a row changes that was read for it. It reads only the
// host's own store, so a conflict outside of any unit costs no message.
//
// Threading: inside the strand.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "fs/mend/packed_refs.h"
#include "fs/mend/schedule.h"
#include "fs/mend/unit_choice.h"
#include "fs/rows/row_client.h"

namespace kinfs::fs {

class MenderHost;

class UnitMender {
 public:
  UnitMender(RowClient& rows, Env& env, VolumeId volume, MenderHost& host)
      : rows_(rows), env_(env), volume_(volume), host_(host) {}

  /// Whether the row may need a choice. `directories`: the number of its versions that lead to one.
  static bool may_concern(const RowId& at, const Row& row, std::size_t directories);
  /// The store has `row`, which leads to `directories`.
  void saw(const RowId& at, const Row& row, const std::vector<DirectoryId>& directories);
  /// Looks at the rows whose time has come. Call it several times a second.
  void tick();
  bool idle() const { return schedule_.idle(); }

 private:
  struct Contested {
    std::set<RowId> read;  // for the last look at the row
    RowId unit;            // the row of its repository or database; no name: none
  };
  class Paths;
  /// The surroundings of a row in its unit.
  struct Findings {
    std::optional<Anchor> anchor;
    std::string ref;  // its path, if it is a ref of git
    View packed;      // of packed-refs, for such a ref
    /// If it is packed-refs itself: the folder that keeps each kind of its refs, by the start of their names.
    std::map<std::string, DirectoryId> folders;
  };
  void look_at(const RowId& at);
  void forget(const RowId& at);
  std::optional<Anchor> anchor_in(const FileUnit& unit, Paths& paths, const RowId& at, bool was_member);
  Findings look_around(const RowId& at, const View& view);
  std::optional<RowChange> change_for(const RowId& at, const RowPtr& row, const std::optional<Anchor>& anchor);
  Task<bool> mend(RowId at);
  RowPtr stored(const RowId& at);

  RowClient& rows_;
  Env& env_;
  const VolumeId volume_;
  MenderHost& host_;
  PackedRefs packed_refs_{rows_, volume_};
  Schedule<RowId> schedule_;
  std::map<RowId, Contested> contested_;
  std::map<RowId, std::set<RowId>> readers_;  // the reverse of Contested::read
  std::map<RowId, std::map<RowId, std::string>>
      members_;  // by unit: its contested rows, with their paths after its own
};

}  // namespace kinfs::fs
