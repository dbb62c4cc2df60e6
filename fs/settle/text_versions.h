// Merges all versions of a text for a person, who decides where they overlap. Pure functions, for any thread. They fail
// as those of text.h do.
#pragma once

#include <vector>

#include "fs/settle/text.h"

namespace kinfs::fs {

struct TextVersion {
  Text text;
  std::int64_t time_ns = 0;
  std::size_t nearest = 0;        // an earlier version in the list
  std::optional<Bytes> ancestor;  // of this version and that one; the first version has none
  std::string no_ancestor;        // the reason if it is missing, for the user
};
/// At least two.
using TextVersions = std::vector<TextVersion>;

/// If each version has only added lines at the end, returns the text with all additions, the oldest first. An addition
/// that another one begins with stands once. So do equal first lines of two plain lists.
std::optional<Bytes> join_additions(const TextVersions& versions);

struct PartialMerge {
  Text text;          // has the changes of the first `count` versions
  std::size_t count;  // if a version is left, it overlaps with `text`
  Bytes marked = {};  // then: both, with markers
};
/// Merges the versions from number `count` on into `so_far`, and stops before the first one that overlaps.
Result<PartialMerge> merge_until_overlap(const TextVersions& versions, Bytes so_far, std::size_t count);

/// An unfinished merge for editing. All of it is whole lines in UTF-8, which end in LF unless the versions mix line
/// ends. An encoding other than UTF-8 and UTF-16 is read as Latin-1, which keeps each byte.
struct Overlaps {
  struct Part {
    std::string ours;                   // or the merged lines, if this part is no overlap
    std::optional<std::string> theirs;  // set in an overlap
  };
  std::vector<Part> parts;
  bool has_last_line_end = true;  // else the result should lose it
};
/// `merge` must have a version left.
Result<Overlaps> overlaps_of(const TextVersions& versions, const PartialMerge& merge);
/// Gives a text that was made of Overlaps the encoding, byte order mark and line ends of the versions. Fails with
/// kFormat if it is no text in UTF-8, or has a character that their encoding lacks.
Result<Bytes> in_form_of(const TextVersions& versions, ByteView edited);

}  // namespace kinfs::fs
