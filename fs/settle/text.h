// Compares and merges texts line by line. Only text.cc knows libgit2. Pure functions, for any thread. They fail
// with kFormat at once for a text beyond the limits, and else with kInternal.
#pragma once

#include <optional>
#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::fs {

inline constexpr std::size_t kMostTextBytes = 32 << 20;
/// A merge takes up to 700 bytes for each line of a version, however short, and its time grows faster than the lines.
inline constexpr std::size_t kMostTextLines = 200'000;

struct Text {
  std::string label;  // one line
  Bytes bytes;
};

/// UTF-16 is text if it has a byte order mark.
bool is_text(ByteView bytes);
/// Returns UTF-16 as UTF-8, and any other text as it is.
Bytes readable(ByteView bytes);

/// Checks the limits. `name` stands for the text in the error.
Result<void> check_text_size(ByteView bytes, const std::string& name);

struct MergedText {
  Bytes bytes;
  bool is_clean = false;  // else `bytes` has both sides of each overlap, between markers with their labels
};
/// Applies the changes of both sides to their ancestor. Without an ancestor, each difference is an overlap. Other line
/// ends, or another byte order mark, count as one change. Also fails with kFormat if it would mix two encodings.
Result<MergedText> merge_texts(const std::optional<Bytes>& ancestor, const Text& ours, const Text& theirs);
/// Whether a marker of merge_texts() is left in `merged`. The sides may have other markers as a part of their text.
bool has_markers(ByteView merged, const Text& ours, const Text& theirs);
/// Returns the differences in the unified format; nothing if there are none.
Result<std::string> diff_texts(const Text& from, const Text& to);

}  // namespace kinfs::fs
