// Restores, for mixed_workload.h. During the faults, all hosts change the folder "album" and restore it blindly. Then
// the judge reads the folder by system calls, has it changed, and restores it. It must hold that:
//  - a restore that succeeds gives the tree that was read, also if it was interrupted and run again. The versions of
//    a conflict must all be there, under any of its names;
//  - its undo gives the tree before it;
//  - it succeeds, unless the history is short or the folder has conflicts;
//  - a file that was renamed is restored under its new name;
//  - a short history has kept the small files, and a snapshot all.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include "fs/restore/restore.h"
#include "sim/reach.h"

namespace kinfs::sim {

class Album {
 public:
  Album(World& world, bool has_links) : world_(world), has_links_(has_links) {}
  Result<Unit> set_up(SimMount& mount);
  /// Makes one change, or a restore. Adds the line of a save to `confirmed`.
  Task<Unit> browse(SimMount& mount, std::vector<Bytes>* confirmed);

  /// Restores any path of that mount to a time, whatever comes of it.
  Task<Unit> restore_blindly(SimMount& mount, std::string path, std::int64_t time_ns);

  /// Returns .kinfs of that mount.
  fs::PastTree& past_of(SimMount& mount) { return commands_of(mount).past; }

  struct Trial {
    std::vector<SimMount*> mounts;
    std::int64_t clock_ms = 0;      // no clock has been further ahead; 0: all stay right
    bool is_short = false;
  };
  /// Call it when the hosts are at rest.
  void judge(const Trial& trial);

 private:
  struct Commands {
    Commands(World& world, SimMount& mount);
    fs::PastTree past;
    fs::Restores restores;
  };
  struct Outcome {
    std::string obstacles;  // empty: it has succeeded
    settle::RestoreCall undo;
  };
  Commands& commands_of(SimMount& mount);
  std::string any_name(char kind);
  Task<std::uint64_t> any_folder(SimMount& mount, std::string* path);
  Task<Result<Unit>> remove_all(SimMount& mount, std::uint64_t folder, std::string name);
  Task<Result<Unit>> change(SimMount& mount, std::vector<Bytes>* confirmed);
  /// Stops after the plan and `most_calls` more calls.
  Task<Result<Outcome>> restore(SimMount& mount, settle::RestoreCall call, std::int64_t most_calls);

  void rest_a_while();
  Texts look();
  void change_some(const Trial& trial);
  void prepare(const Trial& trial);
  /// Returns the call that undoes it, if it has succeeded.
  std::optional<settle::RestoreCall> expect(const settle::RestoreCall& call, const Texts& wanted, bool may_fail);
  void judge_rename();

  World& world_;
  const bool has_links_;
  std::map<SimMount*, Commands> commands_;
  SimMount* judge_ = nullptr;
  std::uint64_t lines_ = 0;
};

}  // namespace kinfs::sim
