// Merges a file's content and attributes apart. A change of attributes and an edit are no conflict, and a removal wins
// over a change of attributes. Pure functions.
#pragma once

#include <vector>

#include "fs/format/facts.h"
#include "fs/merge/siblings.h"
#include "storage/model/version.h"

namespace kinfs::fs {

/// A live version of a file, decoded.
struct Part {
  const Version* version;
  Entry entry;
  Digest256 digest;  // of the content
  Facts facts;
};

/// Whether the writer of `newer`, a version or a marker, had seen the content of `older`.
bool has_seen_content(const Facts& newer, const Facts& older);

/// Whether `now` tells of a commit to the log of a database, and `known` does not know that commit.
bool has_new_commit(const Facts& now, const Facts& known);
/// Whether `now` has other bytes than `known`, or a new commit. A reader of `known` alone must not replace it.
bool is_edited_since(const Shown& now, const Shown& known);

/// Returns the set-id bits of `giver` that may hold for `merged`, which has the same bytes: those for the same owner or
/// group.
std::uint32_t set_id_bits_for(const Entry& merged, const Entry& giver);

/// Returns a part with the bytes of the first one whose log no other part has ended or continued; null if there is
/// none.
const Part* with_log(const std::vector<const Part*>& parts);

/// Returns the one version that `parts` stand for. The first has the content that counts. Each attribute has the value
/// that it was given last, of the changes that not all have seen. The times are of versions with that content.
/// The merge grants no set-id bit that no part had with these bytes, and opens no user's bytes by another user's mode.
/// No change of the mode undoes a closing that it had not seen: see keep_closed().
Part merge_parts(const std::vector<const Part*>& parts);

}  // namespace kinfs::fs
