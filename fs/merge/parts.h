// Merges a file's content and attributes apart. A change of attributes and an edit are no conflict, and a removal wins
// over a change of attributes. Pure functions.
#pragma once

#include <map>
#include <vector>

#include "fs/merge/lineage.h"
#include "storage/model/version.h"

namespace kinfs::fs {

/// A live version of a file, decoded.
struct Part {
  const Version* version;
  Entry entry;
  Digest256 digest;  // of the content
};

/// Contents of the ancestors of one row's versions, as the versions tell them.
class KnownContents {
 public:
  explicit KnownContents(const Row& row);

  /// Whether the writer of `newer` has seen the content of `older`, and put other content into its place.
  bool is_replaced(const Part& older, const Part& newer) const;
  /// Whether the writer of `marker`, a removal, has seen the content of `part`.
  bool is_removed(const Part& part, const Version& marker) const;

 private:
  std::vector<EventId> events_of_content(const Part& part) const;
  std::map<EventId, Digest256> contents_;
};

/// Returns the entry of `parts`, whose first has the content that counts. Each attribute has the value that it was
/// given last, of those since the versions have common ancestors. Its times are of versions with that content.
Entry merge_attributes(const std::vector<const Part*>& parts);

}  // namespace kinfs::fs
