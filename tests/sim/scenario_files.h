// The steps of a scenario that go through mounts. Each NAME lies in the top directory; a PATH may have slashes.
//
//   on HOST save PATH TEXT | on HOST remove PATH | on HOST mkdir PATH
//   on HOST move PATH PATH [N]          with N, it gets so many other names on its way
//   on HOST list PATH NAME ...          the folder has just these names, sorted; "." is the top
//   on HOST find PATH WORD ...          the file has these words, in this order, and each of them once
//   on HOST lacks PATH WORD             the file does not have this word
//   on HOST reflog PATH LETTER ...      saves a reflog of git, whose entries have messages such as "to-a"
//   on HOST write NAME N blocks|spans   a new file with N leaves: side by side, or each in a span of its own
//   on HOST holds NAME N blocks         such a file has N leaves, and can be read
//   on HOST link NAME NAME | on HOST snapshot NAME | on HOST unmount
//   on HOST read PATH TEXT              the file has this text
//   on HOST history DAYS                sets the limit of that host's history
//   on HOST restore NAME                begins what `kinfs restore` does; the next steps come before its end
//   on HOST outcome WORDS ...           of that restore, now: "waits", or "restored N", or "failed"; then "without
//                                       HOSTNAME" for each host that it names as silent
//
// Threading: none; these run the World until they are done.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/world.h"

namespace kinfs::sim {

class ScenarioFiles {
 public:
  /// Mounts each host. The world must have files, and must not run any more once this object is gone.
  explicit ScenarioFiles(World& world);
  ~ScenarioFiles();
  /// `words` is the whole line.
  Result<void> step(std::size_t host, const std::vector<std::string>& words);

 private:
  struct Mounted;
  World& world_;
  std::vector<std::unique_ptr<Mounted>> mounts_;  // by host
};

}  // namespace kinfs::sim
