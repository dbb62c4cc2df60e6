// Notices when one host removes or overwrites many files without a pause (fs/past/mass_change.h). It passes over what
// compilers and version control do to their own files. Reads the own store, and has no clock.
#pragma once

#include <map>
#include <set>
#include <unordered_set>

#include "daemon/host/past/table.h"

namespace kinfs::daemon {

class MassChanges {
 public:
  /// `store` must outlive the object.
  MassChanges(const Reader& store, std::vector<fs::MassChange> saved) : store_(store), all_(std::move(saved)) {}

  void add(const PastArrival& arrival);
  /// A restore has put this row.
  void restored(const fs::NamePlace& place);
  /// The user wants no alarm for any of all().
  void dismiss(std::uint32_t uid);
  /// Returns MassChange::way for a directory; none if it is not known.
  using WayTo = std::function<std::vector<fs::DirectoryName>(const fs::DirectoryId&)>;
  /// Brings all() up to date. Returns whether it has changed.
  bool update(const WayTo& way_to, std::int64_t wall_ns);
  /// Returns those of the last three days that nobody has undone, the oldest first.
  const std::vector<fs::MassChange>& all() const { return all_; }

 private:
  enum class FolderKind : std::uint8_t { kPlain, kGuard, kRepository, kCache };  // a guard keeps further users out
  struct Place {
    fs::MassPlace files;
    std::size_t least_depth = 1;  // its way ends no higher than at the last guard
    bool is_repository = false;
  };
  using PlaceKey = std::pair<fs::DirectoryId, fs::Fate>;
  struct Burst {
    fs::MassChange change;
    std::uint64_t files = 0;                // removed or overwritten
    std::unordered_set<std::size_t> names;  // their hashes
    std::map<PlaceKey, fs::MassPlace> unplaced;
    std::map<PlaceKey, Place> places;
    std::size_t depth = SIZE_MAX;  // at which their ways end; it falls to keep the places few
    std::set<fs::DirectoryId> removed_folders;
    std::map<fs::DirectoryId, FolderKind> kinds;
    bool is_due = false;
  };
  FolderKind kind_of(const std::vector<fs::DirectoryName>& way, std::size_t step) const;
  void find_place(Burst& burst, fs::MassPlace files) const;
  static void add_place(Burst& burst, Place place);
  void publish(Burst& burst, const WayTo& way_to);

  const Reader& store_;
  std::map<std::string, Burst> bursts_;  // by host
  std::vector<Burst> ended_;
  std::vector<fs::MassChange> all_;
  bool has_changed_ = false;
};

}  // namespace kinfs::daemon
