// Knows which lines the programs of file_workload.h have written, and which of them may be gone.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs::sim {

using Lines = std::set<Bytes>;
Lines lines_of(const Bytes& text);

class Ledger {
 public:
  explicit Ledger(std::size_t hosts) : shown_(hosts), rows_(hosts), met_(hosts), plain_(hosts) {}

  /// The mount of `host` was given `row`, or has put it. Each version counts as shown under its own name alone.
  void shows(std::size_t host, const RowKey& key, const Row& row);
  /// Returns the moment at which a call begins.
  std::uint64_t begin() { return ++moment_; }
  /// A program of `host` is about to write the line.
  void writes(std::size_t host, const Bytes& name, const Bytes& line) { shown_[host][name][line] = kStill; }
  /// A program is about to write the line to the open file `node`, whatever name other hosts give that meanwhile.
  void writes_to(std::size_t host, std::uint64_t node, const Bytes& line) { unclosed_[line] = {host, node}; }
  void closed(const Bytes& line) { unclosed_.erase(line); }
  /// A program has opened `node` with O_TRUNC.
  void truncated(std::size_t host, std::uint64_t node);
  /// The name is about to have another file, and will not say any more where the one before it went. That file's edits
  /// from the other side of a cut may stay here.
  void takes(const Bytes& name);
  /// close(2) has succeeded, and the file had a name.
  void wrote(const Bytes& line) { written_.insert(line); }
  /// A call that began at `since` has replaced or removed what has the name, or may have. `by`: the line that it wrote.
  void replaced(std::size_t host, const Bytes& name, std::uint64_t since, const Bytes& by = {});
  /// A program is about to move a file to that name.
  void moves_to(std::size_t host, const Bytes& name) { met_[host][name].clear(); }
  /// The move has ended. Returns whether the mount has met another file than that of `from` there.
  bool has_met_file(std::size_t host, const Bytes& name, const Bytes& from);
  /// A call that began at `since` has moved a file, or may have. `leaves_copy`: the move has failed half-way, or has
  /// replaced a file. That name then keeps the moved one, even if another host has moved it elsewhere.
  void moved(std::size_t host, const Bytes& from, const Bytes& to, std::uint64_t since, bool leaves_copy);
  bool may_be_in_two_files(const Bytes& line) const { return in_two_files_.contains(line); }
  /// A program has made a name that others wanted too, and has reached enough owners.
  void won(const Bytes& name) { ++winners_[name]; }
  const std::map<Bytes, int>& winners() const { return winners_; }
  /// Returns the lines that must be there.
  Lines lines() const;

 private:
  static constexpr std::uint64_t kStill = ~0ULL;
  using Until = std::map<Bytes, std::uint64_t>;  // by line: the moment at which it left the name
  void show_names(std::size_t host, const Bytes& name, const Row& row);

  std::vector<std::map<Bytes, Until>> shown_;             // by host and name: names are used in one directory only
  std::vector<std::map<RowKey, Row>> rows_;               // by host: all that it was shown, merged
  std::vector<std::map<Bytes, std::vector<Lines>>> met_;  // files under names to which one is being moved
  std::vector<std::set<EventId>> plain_;                  // by host: versions that it has shown under a plain name
  std::set<Bytes> left_;                                  // names of files that were moved away
  std::map<Bytes, std::pair<std::size_t, std::uint64_t>> unclosed_;  // by line: its host and node
  Lines written_, may_go_, in_two_files_;
  std::map<Bytes, int> winners_;
  std::uint64_t moment_ = 0;
};

}  // namespace kinfs::sim
