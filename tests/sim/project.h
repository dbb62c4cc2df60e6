// A project with local caches, which hosts build, remove and make again while others have files in it. It must hold
// that:
//  - a host reaches each file that it has synced in a cache, until a program of that host removes the file;
//  - all hosts show the same shared files;
//  - after `rm -r`, a host shows only the folders that lead to its own files, and can make the others again.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "sim/reach.h"

namespace kinfs::sim {

class Project {
 public:
  /// With `has_power_cuts`, programs sync the folders that they make.
  Project(World& world, fs::Caller owner, bool has_power_cuts)
      : world_(world), owner_(owner), has_power_cuts_(has_power_cuts) {}

  Result<Unit> set_up(SimMount& mount);
  /// Does one piece of work, and gives up at an error.
  Task<Unit> work(SimMount& mount);
  /// Call it when all is calm, with a mount of each host that has worked. `settle` runs the world until it rests.
  void judge(const std::vector<SimMount*>& mounts, const std::function<void()>& settle);

 private:
  struct Built {
    Bytes line;
    std::size_t host = 0;
  };
  /// mkdir -p below the top folder. Returns the node of the last one.
  Task<Result<std::uint64_t>> make_folders(SimMount& mount, std::vector<std::string> names, std::uint32_t mode);
  Task<Unit> build(SimMount& mount, std::uint64_t cache);
  /// Removes all that `folder` shows, or its name `only`.
  Task<Result<Unit>> remove_below(SimMount& mount, std::uint64_t folder, std::string only = {});
  /// Returns what each mount shows.
  std::vector<Texts> judge_files(const std::vector<SimMount*>& mounts);
  void judge_folders(const Texts& shown);

  World& world_;
  const fs::Caller owner_;
  const bool has_power_cuts_;
  std::map<std::string, Built> built_;  // by the name of the file
  std::uint64_t files_ = 0;
};

}  // namespace kinfs::sim
