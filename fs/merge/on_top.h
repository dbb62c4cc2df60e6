// Builds the parts of a put from the view of a row. Pure functions.
#pragma once

#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "fs/format/entry.h"
#include "fs/merge/siblings.h"

namespace kinfs::fs {

inline constexpr std::size_t kMostTrails = 16;  // of other files, that stay in one row

/// Returns the markers that say that `file` went elsewhere, the latest first. It is a late edit then, and is to go
/// there.
std::vector<Dot> leading_away(const View& view, const Facts& file);
/// Returns View::hidden without the trails that stay for the late edits of other files than `file`, which may be null.
/// `takes_name`: a program brings `file` to the name now.
std::vector<Dot> spent_markers(const View& view, const Facts* file, bool takes_name);

/// Returns the versions that a write to `shown` supersedes: those behind its name. If the row has no siblings, the
/// write also supersedes the spent markers, but for those that lead away; otherwise siblings that stayed on purpose may
/// depend on the markers. A null `shown` means that the name is new.
std::vector<Dot> superseded_by_write(const View& view, const Shown* shown);

/// Returns `entry` prepared for a put on top of `shown` in `view`: it keeps the branch if there are siblings, and
/// carries the row's greatest directory generation on. A file goes into the layer of the view. `view` and `shown` may
/// be null.
Entry entry_on_top(Entry entry, const View* view, const Shown* shown);

/// Returns the marker for the removal of `removed`. It lists the siblings that stay.
Marker marker_for(const View& view, const Shown* removed);

/// Returns a marker that gives each version of `view` its present name. `put_anew` maps the event of a version to that
/// of a copy which takes its place.
Marker marker_of_names(const View& view, const std::map<EventId, EventId>& put_anew);

/// Returns the highest rank that `branch` has, or that a marker of `row` has given to an earlier version of it. A
/// marker names versions, so it misses a file that is saved without pause.
Hlc marked_rank(const Row& row, const Branch& branch);

/// Returns the dots of the markers in `row` that only keep names. A new such marker takes their place.
std::vector<Dot> markers_of_names(const Row& row, const View& view);

/// A name may depend on the row's other versions, and change when these go. Returns a marker that prevents this when
/// the row of `view` becomes `after`, in the place of earlier such markers. Returns nullopt if all names stay without
/// it, or if it would not help.
std::optional<Marker> marker_to_keep_names(const View& view, Row after, std::string_view plain_name);

}  // namespace kinfs::fs
