#include "fs/settle/text_form.h"

#include <iconv.h>

#include <algorithm>
#include <array>

namespace kinfs::fs {
namespace {

// Both by TextForm::Mark.
constexpr std::array<ByteView, 4> kMarks{"", "\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"};
constexpr std::array kEncodings{"UTF-8", "UTF-8", "UTF-16LE", "UTF-16BE"};
constexpr const char* kTwoEncodings = "the versions have different encodings; save both in the same one";

std::optional<Bytes> converted(Bytes bytes, const char* from, const char* to) {
  auto* const converter = ::iconv_open(to, from);
  if (reinterpret_cast<std::intptr_t>(converter) == -1) return std::nullopt;
  Bytes out(2 * bytes.size(), '\0');
  char *read = bytes.data(), *written = out.data();
  auto unread = bytes.size(), room = out.size();
  const auto failures = ::iconv(converter, &read, &unread, &written, &room);
  ::iconv_close(converter);
  out.resize(out.size() - room);
  return failures == 0 ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace

PlainText plain_text(ByteView saved) {
  PlainText out{Bytes(saved)};
  auto& [bytes, form] = out;
  for (std::size_t mark = 1; mark < kMarks.size(); ++mark) {
    if (!saved.starts_with(kMarks[mark])) continue;
    if (auto read = converted(Bytes(saved.substr(kMarks[mark].size())), kEncodings[mark], "UTF-8"))
      out = {std::move(*read), {TextForm::Encoding::kUtf8, static_cast<TextForm::Mark>(mark)}};
  }
  if (std::ranges::any_of(bytes, [](unsigned char c) { return c >= 0x80; }))
    form.encoding = is_utf8(bytes) ? TextForm::Encoding::kUtf8 : TextForm::Encoding::kOther;
  for (auto at = bytes.find('\n'); at != Bytes::npos; at = bytes.find('\n', at + 1)) {
    const auto end = at > 0 && bytes[at - 1] == '\r' ? TextForm::Ends::kCrLf : TextForm::Ends::kLf;
    form.ends = form.ends == TextForm::Ends::kNone || form.ends == end ? end : TextForm::Ends::kMixed;
  }
  return out;
}

Result<TextForm> merged_form(TextForm base, TextForm one, TextForm other) {
  using Ends = TextForm::Ends;
  if (one.encoding != other.encoding && std::min(one.encoding, other.encoding) != TextForm::Encoding::kAscii)
    return fail(Errc::kFormat, kTwoEncodings);
  auto ends = one.ends == Ends::kNone || (one.ends == base.ends && other.ends != Ends::kNone) ? other.ends : one.ends;
  if (std::max({base.ends, one.ends, other.ends}) == Ends::kMixed) ends = Ends::kMixed;
  return TextForm{std::max(one.encoding, other.encoding), one.mark == base.mark ? other.mark : one.mark, ends};
}

Bytes with_plain_ends(ByteView bytes, TextForm form) {
  return form.ends == TextForm::Ends::kMixed ? Bytes(bytes) : with_line_ends(bytes, "\r\n", "\n");
}

Result<Bytes> in_form(ByteView bytes, TextForm form) {
  const auto mark = static_cast<std::size_t>(form.mark);
  std::optional out = form.ends == TextForm::Ends::kCrLf ? with_line_ends(bytes, "\n", "\r\n") : Bytes(bytes);
  if (form.mark >= TextForm::Mark::kUtf16Little) out = converted(std::move(*out), "UTF-8", kEncodings[mark]);
  if (!out) return fail(Errc::kFormat, kTwoEncodings);
  return std::move(out->insert(0, kMarks[mark]));
}

Bytes whole_lines(const Bytes& text) { return text.empty() || text.ends_with('\n') ? text : text + '\n'; }

bool is_utf8(ByteView bytes) { return converted(Bytes(bytes), "UTF-8", "UTF-8").has_value(); }

Bytes from_latin1(ByteView bytes) { return converted(Bytes(bytes), "ISO-8859-1", "UTF-8").value_or(Bytes(bytes)); }

std::optional<Bytes> to_latin1(ByteView bytes) { return converted(Bytes(bytes), "UTF-8", "ISO-8859-1"); }

Bytes with_line_ends(ByteView bytes, ByteView from, ByteView to) {
  Bytes out;
  for (auto at = bytes.find(from); at != ByteView::npos; at = bytes.find(from)) {
    out.append(bytes.substr(0, at)).append(to);
    bytes.remove_prefix(at + from.size());
  }
  return out.append(bytes);
}

}  // namespace kinfs::fs
