// The changes that wait for their replay, in order. A file that is saved again while it waits is replayed once.
//
// Threading: one thread.
#pragma once

#include <deque>
#include <map>

#include "fs/watch/name_change.h"

namespace kinfs::fs {

class ChangeQueue {
 public:
  /// Beyond `limit` changes, a change is kept only as one of the attributes of its directory.
  explicit ChangeQueue(std::size_t limit = 100'000) : limit_(limit) {}

  void push(NameChange change);
  /// The queue must not be empty.
  NameChange pop();
  bool empty() const { return changes_.empty(); }
  /// Whether a change of this name waits.
  bool has(const DirectoryId& directory, const std::string& name) const { return names_.contains({directory, name}); }

 private:
  struct Waiting {
    std::size_t count = 0;
    NameChange::Kind last{};
    bool is_open = false;  // after the last change
  };
  void add(NameChange change);

  std::size_t limit_;
  std::deque<NameChange> changes_;
  std::map<RowId, Waiting> names_;
};

}  // namespace kinfs::fs
