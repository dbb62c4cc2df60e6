// The fact that tells whether an end of a file was its last one.
//
// A file can outlive an end: by a restore, by a change that knew of no removal, or as a sibling. Records of ends may be
// lost, so the absence of a later one proves nothing. A *return* names a version with which the file went on, and stays
// for good. The known ends of a file count only if they account for each of its returns (present.h).
//
// Daemons note the returns (daemon/host/past/return_log.h). Pure functions.
#pragma once

#include "fs/past/records.h"

namespace kinfs::fs {

/// A sort key below this partition key of volume home is a Return::file. Its values are packed Returns.
inline constexpr const char* kReturnsPartition = "returns";

struct Return {
  FileId file{};  // the file_id() of an event of Facts::identity, or else `entry_id`
  NamePlace place;
  Version version;    // without its value; a marker tells of the version that it has taken away
  FileId entry_id{};  // Entry::file_id
  /// The latest clock in the row. A version exceeds those that it replaces, whatever the time of its host is.
  Hlc row_clock;
  bool is_untraceable = false;  // no end can account for it
  static auto fields(auto& v) {
    return std::tie(v.file, v.place.first, v.place.second, v.version, v.entry_id, v.row_clock.value, v.is_untraceable);
  }
};
using Returns = std::vector<Return>;

/// Returns those that the change of a file's row shows. It decodes nothing for a plain save or removal.
/// `before` may have forgotten the markers up to the clock `reaped`.
Returns returns_by(const NamePlace& place, const Row& before, const Row& after, Hlc reaped);
/// Reads a row of kReturnsPartition. A value that cannot be read counts as untraceable.
Returns returns_in(const Row& row);
/// Adds `one` to the returns of its file, and drops those that it implies. Returns false if it tells nothing new.
bool add_return(const Return& one, Returns* all);

/// Whether both have their mode, owner and group from the same changes.
bool has_same_rights(const Facts& a, const Facts& b);

}  // namespace kinfs::fs
