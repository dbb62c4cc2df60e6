// Files that each host has for itself. The folder "steady" has its rule from the start. In "changing", all hosts set
// and withdraw the rule, also while they are apart. Editors save both files in several ways, and people remove and
// restore them. It must hold that:
//  - no host ever reads a line that another one has saved in "steady";
//  - in the end, each host shows there what it has saved last, or what it has tried to put there since;
//  - that holds in the folder "steady/drawer" too, which other hosts remove and make again;
//  - once the rule of "changing" is withdrawn, all hosts show the same files, with each text that any has shown before.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/album.h"

namespace kinfs::sim {

class Settings {
 public:
  /// `album` lends its restores. With `has_power_cuts`, no save counts as confirmed.
  Settings(World& world, Album& album, bool has_power_cuts)
      : world_(world), album_(album), has_power_cuts_(has_power_cuts) {}

  Result<Unit> set_up(SimMount& mount);
  /// Does one piece of work, and gives up at an error. Adds the line of a save to `confirmed`.
  Task<Unit> work(SimMount& mount, std::vector<Bytes>* confirmed);
  /// Call it when all is calm, with a mount of each host that has worked. `settle` runs the world until it rests.
  void judge(const std::vector<SimMount*>& mounts, const std::function<void()>& settle);
  /// Whether a program on `host` has saved `text` as its settings.
  static bool is_set_on(const std::string& host, const Bytes& text);

 private:
  /// Returns whether `line` has the name afterwards.
  Task<bool> save(SimMount& mount, std::uint64_t folder, Bytes line);
  Task<Result<Unit>> set_rule(SimMount& mount, std::string folder, bool holds);
  Task<Unit> use_drawer(SimMount& mount, std::uint64_t steady, std::vector<Bytes>* confirmed);
  void check_shows_last(SimMount& mount, const std::string& folder, const std::map<std::size_t, Bytes>& saves);
  void check_is_own(SimMount& mount, const Bytes& text);
  /// Returns the versions of the file that the mount shows in `folder`, under its name with that ending.
  Texts shown_by(SimMount& mount, const std::string& folder, std::string_view ending = {});
  /// A mender may have shared an own version that its host had already saved over. The later one will replace it,
  /// and so the copies of it that other hosts have taken and not changed.
  void drop_outdated_copies(SimMount& mount, Texts& shown);

  World& world_;
  Album& album_;
  const bool has_power_cuts_;
  std::map<std::size_t, Bytes> last_saves_;  // by host, in "steady"; none after anything but a confirmed save
  std::map<std::size_t, Bytes> last_in_drawer_;
  std::uint64_t lines_ = 0;
};

}  // namespace kinfs::sim
