// The oldest versions hide their facts in a lineage. That is a part of their digest, so they are never rewritten. This
// function alone knows how to read it. Private to fs/format.
//
// An ancestor's `root` has the digest of its content, and its attributes if the next version has others. The root of
// the newest ancestor is empty if a name changed: in a tombstone the file was removed, in a version it came from
// another name, and the ancestor follows once more, with its root. An ancestor with a root of "u" was undone: it had
// replaced what follows, and this version brings that back. An ancestor without an event is no version, but a
// note:
//   without a root        the file is a new one, made where the following ones had been removed
//   with a root of "p"    the file came under its name at that time, from another one
//   with a root of "w"    the file of this marker went at that time; it is the second one
//   with a root of "l"    the file is a database, and has commits in its log; it counts only as the second one
//   the last ones         these have the place where the file went, or from where the directory came
#pragma once

#include "fs/format/facts.h"

namespace kinfs::fs {

/// Returns the facts that the lineage of `version` tells. Each ancestor is a run of its own.
Facts read_lineage(const Version& version);

}  // namespace kinfs::fs
