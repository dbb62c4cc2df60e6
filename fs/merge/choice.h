// The version that a person keeps in a conflict stays, although another person has chosen otherwise on another host.
//
// To remove a sibling says nothing of the versions that stay, so two such removals would take both versions. Therefore
// the chosen version is put anew, and lists the saves of the discarded ones in Facts::undone. No version or marker that
// descends from these saves then replaces it (has_seen_content). An edit of the chosen version still does, so a laptop
// that has gone on with that version makes no second conflict.
//
// A chosen pointer (fs/format/links.h) needs no list, since no marker hides a pointer. It needs a new link, since the
// other host drops the old one. Pure functions.
#pragma once

#include <string_view>
#include <vector>

#include "fs/merge/siblings.h"

namespace kinfs::fs {

/// Returns the version that is to be put anew when a program takes `leaving` out of `view`; null if there is none. One
/// is enough, since it passes its list on when it leaves too. So a pointer comes last. `name` is that of the row.
const Shown* chosen_beside(const View& view, const Shown& leaving, std::string_view name);

/// Returns Step::undone for a version that continues `chosen`, in a put that supersedes `dots` of `view`. `row` has
/// the markers that will stand beside it.
std::vector<Save> saves_discarded(const Row& row, const View& view, const Shown& chosen, const std::vector<Dot>& dots);

}  // namespace kinfs::fs
