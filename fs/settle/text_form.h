// The forms in which editors save one text: encodings, byte order marks and line ends. Pure functions.
#pragma once

#include <optional>

#include "storage/base/bytes.h"

namespace kinfs::fs {

struct TextForm {
  /// kOther has bytes that are no UTF-8. Nothing tells two such encodings apart.
  enum class Encoding : std::uint8_t { kAscii, kUtf8, kOther };
  enum class Mark : std::uint8_t { kNone, kUtf8, kUtf16Little, kUtf16Big };
  enum class Ends : std::uint8_t { kNone, kLf, kCrLf, kMixed };
  Encoding encoding = Encoding::kAscii;
  Mark mark = Mark::kNone;
  Ends ends = Ends::kNone;
};

struct PlainText {
  Bytes bytes;  // without the mark, and UTF-8 in place of UTF-16
  TextForm form;
};
/// Bytes that only begin like UTF-16 stay as they are.
PlainText plain_text(ByteView saved);
/// Does the opposite. Returns nullopt if UTF-16 is wanted, and `bytes` are no UTF-8.
std::optional<Bytes> with_mark(ByteView bytes, TextForm::Mark mark);
/// Replaces one kind of line ends by another.
Bytes with_line_ends(ByteView bytes, ByteView from, ByteView to);

}  // namespace kinfs::fs
