// People who share documents in the folder "office". They save in all the ways that programs have: in place, by a
// rename, by a removal, by two renames, beside a backup, and by another process than the one that has read. They also
// settle conflicts with rm, mv and `kinfs resolve`, each on their own host and perhaps at the same time. It must hold
// that:
//  - each saved line is in the document or in a sibling, since nobody resolves these conflicts;
//  - each version that somebody has chosen is a file, whatever the others have chosen.
// The history is not enough for either.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/reach.h"

namespace kinfs::sim {

class Office {
 public:
  /// With `has_power_cuts`, no save and no choice counts as confirmed.
  Office(World& world, bool has_power_cuts) : world_(world), has_power_cuts_(has_power_cuts) {}

  /// Makes the documents, and the conflicts that are to be settled: each of `mounts` saves a version.
  Result<Unit> set_up(const std::vector<SimMount*>& mounts);
  /// Reads a document, adds a line after a while, and saves it. Gives up at an error.
  Task<Unit> edit(SimMount& mount);
  /// Settles a conflict, if the mount still shows all its versions.
  Task<Unit> settle(SimMount& mount);
  /// Call it when all is calm, with the files that root reads.
  void judge(const Texts& files);
  /// Whether `plain` names one of these files. No other program may resolve its conflicts.
  static bool has(const std::string& plain);

 private:
  enum class Way : std::uint8_t { kInPlace, kRename, kRemoval, kTwoRenames, kBackup };
  /// The texts that must be found of one file. A program that stops halfway voids them: it has removed the file.
  struct Promised {
    std::vector<Bytes> texts;
    bool is_void = false;
  };
  Task<bool> save(SimMount& mount, std::uint64_t folder, std::string name, Bytes text, Way way, fs::Caller caller);
  /// Returns the texts of `plain` and its siblings by name; none after an error.
  Task<Texts> versions_of(SimMount& mount, std::uint64_t folder, std::string plain);
  Task<bool> keep_by_hand(SimMount& mount, std::uint64_t folder, std::string plain, Texts versions, std::string kept);
  Task<bool> keep_by_command(SimMount& mount, std::uint64_t folder, std::string plain, std::string kept);
  /// Notes what the mount's user has put anew. Returns whether an earlier choice has reached this host and is gone.
  bool note_choice(SimMount& mount, std::uint64_t folder, const std::string& plain);

  World& world_;
  const bool has_power_cuts_;
  std::map<std::string, Promised> lines_, choices_;         // by plain name
  std::set<std::pair<std::string, std::size_t>> settlers_;  // plain name and host
  std::map<std::string, std::vector<EventId>> chosen_;      // by plain name
  std::size_t versions_ = 0;                                // of each conflict
  std::uint32_t next_thread_ = MountEnv::kFirstOfServer;
  std::uint64_t saves_ = 0;
};

}  // namespace kinfs::sim
