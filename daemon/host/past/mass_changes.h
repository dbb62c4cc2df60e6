// Notices when one host removes or overwrites many files without a pause. It only suggests, so it goes by times. Does
// no I/O, and has no clock.
#pragma once

#include <map>
#include <set>
#include <unordered_set>

#include "daemon/host/past/table.h"

namespace kinfs::daemon {

class MassChanges {
 public:
  static constexpr std::uint64_t kLeastFiles = 100;
  explicit MassChanges(std::vector<fs::MassChange> saved) : all_(std::move(saved)) {}

  void add(const PastArrival& arrival);
  /// A restore has put this row.
  void restored(const fs::NamePlace& place);
  /// Returns MassChange::way for a directory; none if it is not known.
  using WayTo = std::function<std::vector<fs::DirectoryName>(const fs::DirectoryId&)>;
  /// Brings all() up to date. Returns whether it has changed.
  bool update(const WayTo& way_to, std::int64_t wall_ns);
  /// Returns those of the last three days that nobody has undone, the oldest first.
  const std::vector<fs::MassChange>& all() const { return all_; }

 private:
  struct Burst {
    fs::MassChange change;
    std::unordered_set<std::size_t> names;  // their hashes
    std::set<fs::DirectoryId> directories;  // that MassChange::way does not cover yet
    bool is_mass() const { return change.removed + change.overwritten >= kLeastFiles; }
  };
  void publish(Burst& burst, const WayTo& way_to);

  std::map<std::string, Burst> bursts_;  // by host
  std::vector<Burst> ended_;
  std::vector<fs::MassChange> all_;
  bool has_changed_ = false;
};

}  // namespace kinfs::daemon
