#include "fs/settle/text_form.h"

#include <iconv.h>

#include <algorithm>
#include <array>

namespace kinfs::fs {
namespace {

// Both by TextForm::Mark.
constexpr std::array<ByteView, 4> kMarks{"", "\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"};
constexpr std::array kEncodings{"UTF-8", "UTF-8", "UTF-16LE", "UTF-16BE"};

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
    form.encoding = converted(bytes, "UTF-8", "UTF-8") ? TextForm::Encoding::kUtf8 : TextForm::Encoding::kOther;
  for (auto at = bytes.find('\n'); at != Bytes::npos; at = bytes.find('\n', at + 1)) {
    const auto end = at > 0 && bytes[at - 1] == '\r' ? TextForm::Ends::kCrLf : TextForm::Ends::kLf;
    form.ends = form.ends == TextForm::Ends::kNone || form.ends == end ? end : TextForm::Ends::kMixed;
  }
  return out;
}

std::optional<Bytes> with_mark(ByteView bytes, TextForm::Mark mark) {
  const auto number = static_cast<std::size_t>(mark);
  auto out = mark < TextForm::Mark::kUtf16Little ? Bytes(bytes) : converted(Bytes(bytes), "UTF-8", kEncodings[number]);
  if (out) out->insert(0, kMarks[number]);
  return out;
}

Bytes with_line_ends(ByteView bytes, ByteView from, ByteView to) {
  Bytes out;
  for (auto at = bytes.find(from); at != ByteView::npos; at = bytes.find(from)) {
    out.append(bytes.substr(0, at)).append(to);
    bytes.remove_prefix(at + from.size());
  }
  return out.append(bytes);
}

}  // namespace kinfs::fs
