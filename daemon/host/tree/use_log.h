// Remembers when each large file was used on this host, and tells a person's work from a pass over many files.
//
// A *burst* is a series of reads, or of writes, without a pause: those of one process, or of many short ones, as in a
// shell's loop. A burst of many files is a *pass*, and counts least. A pass that reads more than the host can keep is a
// *scan*, and does not count. Each note counts at once, and is judged again while its burst grows.
//
// Times are of the log's own clock. That goes on from the last use after a start, and no wall clock can set it.
//
// Threading: the thread of the node.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "fs/format/use_note.h"
#include "fs/rows/env.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// The last use of each kind; 0: never.
struct LastUse {
  std::int64_t written = 0, read = 0;
  std::int64_t brought = 0;  // imported, or written in a pass
  std::int64_t passed = 0;   // read in a pass
  std::int64_t latest() const { return std::max({written, read, brought, passed}); }
  void merge(const LastUse& other);
  bool operator==(const LastUse&) const = default;
  static auto fields(auto& s) { return std::tie(s.written, s.read, s.brought, s.passed); }
};

class UseLog {
 public:
  /// Reads the uses from the table of the past. Those that cannot be read are forgotten.
  UseLog(Store& store, fs::Env& env);
  std::int64_t now() const { return env_.mono_ms() + offset_ms_; }
  void add(const fs::UseNote& note, std::uint64_t room_bytes);
  /// Gives `to` the uses of `from` too. Returns whether any of them is new there.
  bool copy(const fs::RowTag& from, const fs::RowTag& to);
  void forget(const fs::RowTag& row);
  LastUse of(const fs::RowTag& row) const;
  bool has(const fs::RowTag& row) const { return entries_.contains(row); }
  std::size_t size() const { return entries_.size(); }
  std::vector<fs::RowTag> rows() const;
  /// Grows when a use may have changed.
  std::uint64_t changes() const { return changes_; }
  /// Ends old bursts, and writes the changes if `may_store`. After a failure, a later call tries again.
  void save(bool may_store);
  /// A planted bug, for the simulator.
  void count_scans() { counts_scans_ = true; }

 private:
  enum class Size : std::uint8_t { kFew, kPass, kScan };
  struct Burst {
    Size size = Size::kFew;
    std::uint64_t files = 0, bytes = 0;
    std::uint64_t processes = 0;  // of a loop
    std::int64_t last_ms = 0;
    /// The folders of the first few small files; emptied if the burst goes on there. A person may have opened the
    /// others just before a pass began.
    std::vector<Bytes> leads;
    std::shared_ptr<Burst> loop;  // to which this process belongs
    Size size_for(std::uint64_t file) const { return file < leads.size() && !leads[file].empty() ? Size::kFew : size; }
  };
  /// A use whose burst may still grow.
  struct Touch {
    std::shared_ptr<Burst> burst;
    std::uint64_t place = 0, place_in_loop = 0;
    std::int64_t at = 0;
    bool is_write = false;
    LastUse use() const;
  };
  struct Entry {
    LastUse settled, stored;
    std::vector<Touch> touches;
  };
  std::shared_ptr<Burst> burst_for(const fs::UseNote& note);
  std::uint64_t count(Burst& burst, const fs::UseNote& note, std::uint64_t room_bytes);
  void judge(Burst& burst, std::uint64_t room_bytes);
  void keep(const fs::RowTag& row, const Touch& touch);

  Store& store_;
  fs::Env& env_;
  std::int64_t offset_ms_ = 0;
  std::map<fs::RowTag, Entry> entries_;
  std::set<fs::RowTag> unsettled_;  // have touches, or differ from the store
  std::vector<Bytes> to_drop_;
  std::map<std::pair<std::uint32_t, bool>, std::shared_ptr<Burst>> bursts_;  // by process, and whether it writes
  std::map<bool, std::shared_ptr<Burst>> loops_;
  std::uint64_t changes_ = 0;
  std::optional<std::uint64_t> saved_changes_;
  std::int64_t saved_ms_ = 0;
  bool counts_scans_ = false;
};

}  // namespace kinfs::daemon
