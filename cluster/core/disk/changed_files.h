// The ids of the files that upkeep has to look at again (reclaimer.h, tree_refs.h). At first these are all files.
#pragma once

#include <cstddef>
#include <set>
#include <utility>

#include "cluster/core/base/upkeep_state.h"

namespace kinfs::cluster {

class ChangedFiles {
 public:
  ChangedFiles() = default;
  explicit ChangedFiles(const UpkeepState::Files& saved)
      : is_all_(saved.is_all), ids_(saved.ids.begin(), saved.ids.end()) {}
  UpkeepState::Files to_save() const { return {is_all_, {ids_.begin(), ids_.end()}}; }

  void add(const Bytes& file_id) {
    if (!is_all_) ids_.insert(file_id);
    if (ids_.size() > kMost) add_all();
  }
  void add(const ChangedFiles& more) {
    if (more.is_all_) add_all();
    for (const auto& file_id : more.ids_) add(file_id);
  }
  void add_all() {
    is_all_ = true;
    ids_.clear();
  }
  bool contains(const Bytes& file_id) const { return is_all_ || ids_.contains(file_id); }
  /// Returns the least of these ids that is not less than `file_id`; null if there is none.
  const Bytes* first_from(const Bytes& file_id) const {
    if (is_all_) return &file_id;
    const auto it = ids_.lower_bound(file_id);
    return it == ids_.end() ? nullptr : &*it;
  }
  bool is_all() const { return is_all_; }
  bool has_more_than(std::size_t count) const { return is_all_ || ids_.size() > count; }
  bool empty() const { return !is_all_ && ids_.empty(); }
  /// Returns the files so far, and begins anew with none.
  ChangedFiles take() {
    ChangedFiles out;
    out.is_all_ = std::exchange(is_all_, false);
    out.ids_.swap(ids_);
    return out;
  }

 private:
  static constexpr std::size_t kMost = 20'000;
  bool is_all_ = true;
  std::set<Bytes> ids_;
};

}  // namespace kinfs::cluster
