// Chooses the host whose versions get the plain names in a unit (fs/merge/units.h), and makes the marker that gives
// them these names. The marker only changes the rank of a branch. It discards nothing.
//
// The choice follows from one version, the *anchor*: for git, the tip of the branch that is checked out. Rows arrive
// one by one, so an anchor that comes late may overturn a choice. But an anchor that was written after a choice is work
// on top of it, and never brings back a version that has lost.
//
// Pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "fs/merge/units.h"
#include "fs/rows/row_state.h"

namespace kinfs::fs {

struct Anchor {
  std::string host;
  Hlc clock;
  bool may_change = false;  // the other host's version of the database may be on its way
};

/// Returns the names of the row at a path of the form that the unit's has; none if there is no such row.
using ViewAt = std::function<View(const std::string& path)>;

/// `contested`: the paths of the unit's rows that have siblings, in an order that is the same on all hosts. Returns
/// nullopt if none of them has a plain name.
std::optional<Anchor> find_anchor(const FileUnit& unit, const std::vector<std::string>& contested,
                                  const ViewAt& view_at);

/// Returns the marker that gives the plain name of `state` to the anchor's host, or that records that the choice is
/// made. Returns nullopt if nothing is left to do.
std::optional<Marker> marker_for_choice(const RowState& state, const Anchor& anchor);

}  // namespace kinfs::fs
