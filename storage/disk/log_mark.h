// Tells damage to RocksDB's log from the traces of a power cut. These lie only behind the last sync, and the writes
// after them must go (rocks_order.h). Synced writes behind damage must stay.
//
// The file db/SYNCED has the sequence of a write up to which the log is synced. It is written later, and never synced,
// so it may only claim too little. It lies in the database, because a salvage begins the sequences anew.
//
// Threading: synced() on any thread, save() on one at a time.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

namespace kinfs {

class LogMark {
 public:
  void synced(std::uint64_t sequence) { synced_ = sequence; }
  /// Writes the file in the data directory `path`, unless this object has written the same before.
  void save(const std::string& path);

 private:
  std::atomic<std::uint64_t> synced_ = 0;
  std::uint64_t saved_ = UINT64_MAX;
};

/// Returns the sequence in the file of the data directory `path`; 0 if the file is missing or damaged.
std::uint64_t read_log_mark(const std::string& path);
/// Reads all logs of the data directory `path`.
bool has_synced_writes_behind_damage(const std::string& path);

}  // namespace kinfs
