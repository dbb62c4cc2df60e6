// Rows and directories as a mount has them in memory. States are immutable and shared: one that a coroutine holds stays
// as it was while others go on.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "fs/format/entry.h"
#include "fs/format/place.h"
#include "fs/merge/siblings.h"
#include "fs/rows/freshness.h"

namespace kinfs::fs {

/// A row of a directory; the empty name is the directory's own row.
struct RowId {
  DirectoryId directory{};
  std::string name;
  auto operator<=>(const RowId&) const = default;
};

struct DirectoryHash {
  std::size_t operator()(const DirectoryId& id) const;
};
struct RowHash {
  std::size_t operator()(const RowId& id) const;
};

struct RowState : Known {
  Row row;
  View view;
  std::int64_t asked_us = 0;  // when the get that told it was sent (Env::mono_us); 0 when it was no get
  /// The lookup that the kernel makes before open(2): the thread that it was for, and when it was answered. An open
  /// that uses it sets the thread to 0.
  mutable std::uint32_t looked_up_by = 0;
  mutable std::int64_t looked_up_us = 0;
  mutable bool is_used = false;  // a call has got it from memory (page_guess.h)
  bool by_quorum = false;        // the answer that told it was not degraded
  bool own_put = false;  // as a put of this mount left it
};
using RowPtr = std::shared_ptr<const RowState>;

/// The row that says where a directory is.
struct PlaceState {
  Row row;
  DirectoryPlace place;
  Moment asked = {};  // when it was asked for
};

struct DirectoryState : Known {
  Row row;
  DirectoryAttributes attributes;
  PartitionStat stat;
  std::optional<Moment> complete;  // since then all rows of the directory are in the cache
  std::uint32_t made_by = 0;       // the thread for which this mount has just made it; 0: complete for another reason
  bool is_filled = false;          // by this mount, since it has made the directory
  Moment gap;                      // when a row of it was forgotten, or a pass over it missed some
  std::shared_ptr<const PlaceState> place;  // as the last pass has found it; null after a put of this mount
  std::int64_t mtime_ns() const {
    return attributes.mtime_set >= stat.last_hlc ? attributes.mtime_ns : stat.last_time_ns;
  }
};

struct DirectoryPage {
  std::vector<std::pair<std::string, RowPtr>> rows;  // (name, state), in the order of their keys
  PlaceState place;                                  // of a page that begins with the directory's own row
  Bytes next;                                        // where the following page begins
  bool complete = true;
};

/// One row of a put, and what was known of the row when the put was made.
struct RowChange {
  RowPut put;
  RowPtr before;
};

}  // namespace kinfs::fs
