// The account of the blocks on this disk that can give way to a write. The reclaimer counts them, block by block, as it
// follows their trees. Free space as programs see it, and the decision to let a write wait, both go by this account.
//
// The account may be too low, since a count takes time. It must not be too high. So a save that may give a block a new
// use takes its file out of the account at once, until the file is counted again.
//
// Does no I/O, and has no clock. Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "cluster/core/disk/changed_files.h"

namespace kinfs::cluster {

struct Yield {
  std::uint64_t spare_bytes = 0;   // only laptops that are away, or the histories of other hosts, may need them
  std::uint64_t past_bytes = 0;    // the history of this host must drop their versions first
  std::uint64_t coming_bytes = 0;  // they will be one of these, or erased, once no program can have them open
};

class SpaceAccount {
 public:
  void begin_pass() { doubted_in_pass_ += std::exchange(doubted_, 0); }
  /// Returns the entry to which the present pass adds the blocks of this file.
  Yield& count(const Bytes& file_id) { return in_pass_[file_id]; }
  /// Replaces the entries of `files`. Coming bytes count until `until_ms`, or until an earlier end if they have not
  /// grown: a program may keep a removed file open for weeks.
  void end_pass(const ChangedFiles& files, std::int64_t until_ms) {
    std::erase_if(ready_, [&](const auto& one) { return files.contains(one.first) && take_out(one.second); });
    std::erase_if(coming_, [&](const auto& one) { return files.contains(one.first) && !in_pass_.contains(one.first); });
    for (const auto& [file_id, yield] : std::exchange(in_pass_, {})) {
      if (yield.spare_bytes + yield.past_bytes != 0) ready_[file_id] = yield;
      sum_.spare_bytes += yield.spare_bytes;
      sum_.past_bytes += yield.past_bytes;
      auto& coming = coming_[file_id];
      if (std::exchange(coming.bytes, yield.coming_bytes) < yield.coming_bytes) coming.until_ms = until_ms;
      if (coming.bytes == 0) coming_.erase(file_id);
    }
    doubted_in_pass_ = 0;
  }
  /// A save names a tree of this file, or erases a block of it. Returns whether the file must be counted again.
  bool doubt(const Bytes& file_id) {
    const auto counted = in_pass_.find(file_id);
    if (counted != in_pass_.end()) {
      auto& yield = counted->second;
      doubted_ += std::exchange(yield.spare_bytes, 0) + std::exchange(yield.past_bytes, 0);
    }
    const auto entry = ready_.extract(file_id);
    if (entry && take_out(entry.mapped())) doubted_ += entry.mapped().spare_bytes + entry.mapped().past_bytes;
    return counted != in_pass_.end() || !entry.empty();
  }

  /// A version of this file has ended at that age of the node, or its last program has closed it. Once the file is
  /// closed (upkeep/tree_refs.h), no version is on its way for the blocks that were put earlier.
  void note_end(const Bytes& file_id, std::uint64_t age_ms) { ends_[file_id] = std::max(end_of(file_id), age_ms); }
  /// Returns the latest such age; 0 if none is known.
  std::uint64_t end_of(const Bytes& file_id) const { return ends_.contains(file_id) ? ends_.at(file_id) : 0; }
  void forget_ends(std::uint64_t before_age_ms) {
    std::erase_if(ends_, [&](const auto& one) { return one.second < before_age_ms; });
  }

  /// Leaves the coming bytes out, and takes no time.
  const Yield& ready() const { return sum_; }
  Yield sum(std::int64_t now_ms) const {
    Yield out{sum_.spare_bytes, sum_.past_bytes, doubted_ + doubted_in_pass_};
    for (const auto& [file_id, coming] : coming_) out.coming_bytes += now_ms < coming.until_ms ? coming.bytes : 0;
    return out;
  }
  /// Returns files that have `bytes` of this kind between them, or else all that have any.
  std::set<Bytes> files_with(std::uint64_t Yield::*kind, std::uint64_t bytes = UINT64_MAX) const {
    std::set<Bytes> out;
    std::uint64_t found = 0;
    for (auto it = ready_.begin(); it != ready_.end() && found < bytes; ++it) {
      if (it->second.*kind != 0) out.insert(out.end(), it->first);
      found += it->second.*kind;
    }
    return out;
  }

 private:
  struct Coming {
    std::uint64_t bytes = 0;
    std::int64_t until_ms = 0;
  };
  bool take_out(const Yield& yield) {
    sum_.spare_bytes -= yield.spare_bytes;
    sum_.past_bytes -= yield.past_bytes;
    return true;
  }

  std::map<Bytes, Yield> ready_, in_pass_;  // by file id
  Yield sum_;                               // of `ready_`
  std::map<Bytes, Coming> coming_;
  std::map<Bytes, std::uint64_t> ends_;
  std::uint64_t doubted_ = 0, doubted_in_pass_ = 0;  // wait for the next pass, and for the present one
};

}  // namespace kinfs::cluster
