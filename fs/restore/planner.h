// Makes the plan of plan.h: plan.cc walks the directories, plan_files.cc has the files, and plan_removals.cc the later
// names. The caller of each coroutine keeps the arguments until it ends.
#pragma once

#include "fs/past/control.h"
#include "fs/restore/plan.h"
#include "fs/restore/rights.h"

namespace kinfs::fs {

class Planner : PlanInput {
 public:
  explicit Planner(const PlanInput& input) : PlanInput(input), undone_bytes_(history.recent_bytes) {}
  Task<Result<RestorePlan>> run();

 private:
  using Line = settle::RestoreLine;
  /// A directory that is there, or will be.
  struct Folder {
    DirectoryId id{};
    DirectoryAttributes attributes;
  };
  /// A name in it.
  struct Spot {
    std::shared_ptr<const Folder> folder;
    std::string name, path, unit;
    bool removes = false;  // later names go
    bool is_of_database = false;
    std::shared_ptr<const Thing> now;

    RowId at() const { return {folder->id, name}; }
    Spot below(std::shared_ptr<const Folder> inner, const std::string& child) const {
      return {std::move(inner), child, joined_path(path, child), unit, removes};
    }
  };
  using Linked = std::vector<std::pair<Spot, const Wanted*>>;

  // plan.cc
  RestoreStep& add(RestoreStep::Kind kind, const Spot& spot, const Wanted* one, std::optional<Line::Kind> line);
  /// Notes that the name stays as it is. Returns false.
  bool leave(const Spot& spot, const Wanted* one, const std::string& why, Line::Kind kind = Line::REFUSED);
  void list_for_copy();
  /// Whether --until and --host let the name change. One such name in a unit brings all of it back, unless that
  /// would take another change back.
  bool is_meant(const Spot& spot, const Wanted* one) const;
  Task<Result<bool>> is_moved_in(const Spot& spot, const Wanted& one);
  bool may_bring(const Spot& spot, const Wanted& one);
  Task<Result<std::shared_ptr<Folder>>> open(const DirectoryId& id);
  Task<Result<Unit>> bring(Spot spot, const Wanted& one);
  Task<Result<Unit>> bring_directory(Spot spot, const Wanted& one);
  void change_attributes(const Spot& spot, const Wanted& one, const Folder& folder, bool is_new);
  Task<Result<Unit>> bring_names(Spot spot, const Wanted& one, std::shared_ptr<Folder> folder);
  Task<Result<Unit>> bring_group(std::vector<Spot> spots, const Wanted& parent, const Wanted::Names& children);

  // plan_files.cc
  bool may_end(const Spot& spot, const Wanted* one);
  void describe(const Spot& spot, const Wanted& one, RestoreStep* step) const;
  Task<Result<Unit>> bring_file(Spot spot, const Wanted& one);
  Task<Result<Unit>> bring_linked(const DirectoryId& body, const Linked& names);

  // plan_removals.cc
  Task<Result<Unit>> find_movable(const Spot& spot);
  /// Returns a spot of `movable_` or `later_` with its present file, which these do not keep.
  Task<Result<Spot>> with_file(Spot spot);
  Task<Result<Unit>> move_back(Spot* spot, const Wanted& one);
  /// Returns whether the name goes.
  Task<Result<bool>> remove(const Spot& spot);
  Task<Result<Unit>> remove_later(std::size_t first);

  RestorePlan out_;
  std::vector<RestoreStep> last_steps_;
  /// The paths of wanted directories that a mender has brought back. It would remove them with their last name.
  std::map<DirectoryId, std::string> brought_back_;
  std::uint64_t undone_bytes_;  // of the history's recent bytes, those that may still come back
  std::set<Digest128> wanted_ids_, used_ids_, searched_;
  std::map<Digest128, Spot> movable_;  // by id: the present names below the path
  std::set<RowId> taken_, moved_;      // present names that the plan has dealt with, and those that it moves away
  std::vector<std::pair<Spot, EventId>> later_;  // with the version that the name had
  std::set<std::string> meant_units_, later_units_;  // with a name that is_meant(); with a present one that is not
  std::set<std::string> told_paths_;      // of WantedTree::lines
  std::map<DirectoryId, Linked> linked_;  // by body
};

}  // namespace kinfs::fs
