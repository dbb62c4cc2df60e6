#include "fs/settle/text_versions.h"

#include <algorithm>
#include <array>
#include <numeric>

#include "fs/settle/text_form.h"

namespace kinfs::fs {
namespace {

Result<TextForm> common_form(const TextVersions& versions) {
  Result<TextForm> out = plain_text(versions.front().text.bytes).form;
  for (std::size_t i = 1; out && i < versions.size(); ++i) {
    const auto& bytes = versions[i].text.bytes;
    out = merged_form(plain_text(versions[i].ancestor.value_or(bytes)).form, *out, plain_text(bytes).form);
  }
  return out;
}

Bytes lines_of(ByteView saved, TextForm form) { return whole_lines(with_plain_ends(plain_text(saved).bytes, form)); }

bool has_last_line_end(ByteView saved) {
  const auto text = plain_text(saved).bytes;
  return text.empty() || text.ends_with('\n');
}

/// Returns whole `lines` without the last one.
ByteView before_last_line(ByteView lines) { return lines.substr(0, lines.substr(0, lines.size() - 1).rfind('\n') + 1); }

/// Whether no line is empty or indented.
bool is_plain_list(ByteView lines) {
  const auto text = '\n' + Bytes(lines);
  return std::ranges::none_of(std::array{"\n\n", "\n\r", "\n ", "\n\t"},
                              [&](const char* start) { return text.find(start) != Bytes::npos; });
}

/// Returns how many bytes at the beginning of the addition `later` only repeat `earlier`.
std::size_t repeated_bytes(ByteView earlier, ByteView later) {
  const auto same = later.substr(0, std::ranges::mismatch(earlier, later).in2 - later.begin());
  if (same == earlier || same == later) return same.size();
  // Two records may begin with the same line, such as BEGIN:VCARD, and each needs its own.
  const bool end_alike =
      earlier.substr(before_last_line(earlier).size()) == later.substr(before_last_line(later).size());
  return !end_alike && is_plain_list(earlier) && is_plain_list(later) ? same.rfind('\n') + 1 : 0;
}

/// Begins each line with a space, so that none looks like a marker.
Bytes indented(const Bytes& lines) {
  auto out = ' ' + with_line_ends(lines, "\n", "\n ");
  out.pop_back();
  return out;
}

std::vector<Overlaps::Part> parts_between_markers(ByteView marked) {
  std::vector<Overlaps::Part> parts(1);
  while (!marked.empty()) {
    const auto line = marked.substr(0, marked.find('\n')).size() + 1;
    auto& [ours, theirs] = parts.back();
    if (marked.front() == ' ') {
      (theirs ? *theirs : ours) += marked.substr(1, line - 1);
    } else if (marked.front() == '=') {
      theirs.emplace();
    } else {
      parts.emplace_back();
    }
    marked.remove_prefix(std::min(line, marked.size()));
  }
  std::erase_if(parts, [](const auto& part) { return part.ours.empty() && !part.theirs; });
  return parts;
}

}  // namespace

std::optional<Bytes> join_additions(const TextVersions& versions) {
  const auto form = common_form(versions);
  if (!form) return std::nullopt;
  const auto count = versions.size();
  std::vector<Bytes> texts;
  for (const auto& version : versions) texts.push_back(lines_of(version.text.bytes, *form));
  // The bytes that each two versions have from their ancestor.
  std::vector inherited(count, std::vector(count, Bytes::npos));
  for (std::size_t i = 1; i < count; ++i) {
    if (!versions[i].ancestor) return std::nullopt;
    const auto ancestor = lines_of(*versions[i].ancestor, *form);
    const auto nearest = versions[i].nearest;
    if (!texts[i].starts_with(ancestor) || !texts[nearest].starts_with(ancestor)) return std::nullopt;
    for (std::size_t j = 0; j < i; ++j)
      inherited[i][j] = inherited[j][i] = std::min(ancestor.size(), inherited[nearest][j]);
  }
  std::vector<std::size_t> order(count);
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [&](std::size_t i) { return versions[i].time_ns; });
  Bytes out;
  bool has_end = true;
  for (auto next = order.begin(); next != order.end(); ++next) {
    const ByteView text = texts[*next];
    std::size_t known = 0;
    for (auto earlier = order.begin(); earlier != next; ++earlier) {
      const auto from = inherited[*earlier][*next];
      known = std::max(known, from + repeated_bytes(ByteView(texts[*earlier]).substr(from), text.substr(from)));
    }
    out += text.substr(known);
    if (known < text.size()) has_end = has_last_line_end(versions[*next].text.bytes);
  }
  if (!has_end) out.pop_back();
  auto saved = in_form(out, *form);
  return saved ? std::optional(std::move(*saved)) : std::nullopt;
}

Result<PartialMerge> merge_until_overlap(const TextVersions& versions, Bytes so_far, std::size_t count) {
  for (;; ++count) {
    Text ours{count == 1 ? versions.front().text.label : "the versions merged so far", std::move(so_far)};
    if (count == versions.size()) return PartialMerge{std::move(ours), count};
    auto merged = merge_texts(versions[count].ancestor, ours, versions[count].text);
    if (!merged) return pass(std::move(merged));
    if (!merged->is_clean) return PartialMerge{std::move(ours), count, std::move(merged->bytes)};
    so_far = std::move(merged->bytes);
  }
}

Result<Overlaps> overlaps_of(const TextVersions& versions, const PartialMerge& merge) {
  const auto form = common_form(versions);
  if (!form) return tl::unexpected(form.error());
  const auto& ancestor = versions[merge.count].ancestor;
  const auto &ours = merge.text.bytes, &theirs = versions[merge.count].text.bytes;
  const auto prepared = [&](ByteView saved) {
    const auto lines = indented(lines_of(saved, *form));
    return form->encoding == TextForm::Encoding::kOther ? from_latin1(lines) : lines;
  };
  // The ancestor may have another encoding, but none of its bytes gets into the result.
  auto merged = merge_texts(ancestor ? std::optional(prepared(*ancestor)) : std::nullopt, {"ours", prepared(ours)},
                            {"theirs", prepared(theirs)});
  if (!merged) return pass(std::move(merged));
  const bool is_end_unchanged = has_last_line_end(ours) == has_last_line_end(ancestor.value_or(theirs));
  return Overlaps{parts_between_markers(merged->bytes), has_last_line_end(is_end_unchanged ? theirs : ours)};
}

Result<Bytes> in_form_of(const TextVersions& versions, ByteView edited) {
  const auto form = common_form(versions);
  if (!form) return tl::unexpected(form.error());
  if (!is_utf8(edited) || edited.find('\0') != ByteView::npos) return fail(Errc::kFormat, "the result is not text");
  if (form->encoding != TextForm::Encoding::kOther) return in_form(edited, *form);
  if (const auto narrow = to_latin1(edited)) return in_form(*narrow, *form);
  return fail(Errc::kFormat, "the file is not in UTF-8, and the result has a character that Latin-1 lacks; remove it");
}

}  // namespace kinfs::fs
