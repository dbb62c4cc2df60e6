// The forms in which editors save one text: encodings, byte order marks and line ends. Pure functions.
#pragma once

#include <optional>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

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
/// Returns the form of a merge: each change of a side holds. Fails with kFormat for two encodings.
Result<TextForm> merged_form(TextForm base, TextForm one, TextForm other);
/// Returns PlainText::bytes with LF in place of CRLF, unless the merge has the `form` of mixed line ends.
Bytes with_plain_ends(ByteView bytes, TextForm form);
/// Undoes with_plain_ends() and plain_text(). Fails with kFormat if UTF-16 is wanted, and `bytes` are no UTF-8.
Result<Bytes> in_form(ByteView bytes, TextForm form);
/// Adds a line end if the last line lacks one.
Bytes whole_lines(const Bytes& text);

bool is_utf8(ByteView bytes);
/// These two convert to and from UTF-8. The second returns nullopt if Latin-1 lacks a character.
Bytes from_latin1(ByteView bytes);
std::optional<Bytes> to_latin1(ByteView bytes);
/// Replaces one kind of line ends by another.
Bytes with_line_ends(ByteView bytes, ByteView from, ByteView to);

}  // namespace kinfs::fs
