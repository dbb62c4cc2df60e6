// Reads and merges reflogs, and so the stash. A reflog has one line for each move of a ref: "OLD NEW WHO TIME ZONE",
// and a message after a tab. A merge reads no object, and gives the same bytes on each host. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs::fs {

/// Points into the text of its log. A line of another form has only `line`.
struct ReflogEntry {
  ByteView line, from, to, message;
  std::int64_t time_s = 0;

  /// git rewrites `from` when it drops the entry before, so that is left out.
  ByteView identity() const { return line.substr(from.size()); }
  /// Whether HEAD has got another branch. The message then ends in "OLD to NEW".
  bool is_switch() const {
    return message.starts_with("checkout: moving from ") || message.starts_with("Branch: renamed ");
  }
};
/// The oldest entry comes first.
std::vector<ReflogEntry> reflog_entries(ByteView log);
/// Returns the entries of `log` after the last one that `other` has too.
std::vector<ReflogEntry> entries_since(ByteView log, ByteView other);
/// Returns the last value of the ref; empty if the log has no entry.
std::string last_in_reflog(ByteView log);
/// Whether the ref has once had this value.
bool is_in_reflog(ByteView log, ByteView hash);
/// Whether a user has moved the ref on from `hash` since it last got that value. `log` may be several versions in a
/// row.
bool has_moved_on(ByteView log, ByteView hash);

struct ReflogVersion {
  Bytes text;
  Bytes ancestor = {};  // that it shares with the versions before it; empty if there is none
};
/// Returns the entries of all versions, but for those that one of them has dropped from an ancestor. The entries of the
/// first version come last, so the ref should have its value.
Bytes merge_reflogs(const std::vector<ReflogVersion>& versions);

struct MergedStash {
  Bytes log;
  std::size_t top = 0;  // the number of the value that refs/stash must get
};
/// Does the same for the stash, in the order of time. git takes the first stash from refs/stash, whose versions have
/// the `values`, so one of these comes last. Returns nullopt if none of them is in any of the logs.
std::optional<MergedStash> merge_stashes(const std::vector<ReflogVersion>& versions,
                                         const std::vector<std::string>& values);

}  // namespace kinfs::fs
