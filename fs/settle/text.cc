#include "fs/settle/text.h"

#include <git2.h>

#include <algorithm>
#include <array>

#include "fs/settle/text_form.h"

namespace kinfs::fs {
namespace {

bool start_libgit2() {
  static const bool is_started = git_libgit2_init() > 0;
  return is_started;
}

tl::unexpected<Error> libgit2_failure() {
  const auto* error = git_error_last();
  return fail(Errc::kInternal, std::string("libgit2 has failed: ") + (error != nullptr ? error->message : "no reason"));
}

git_merge_file_input input_of(ByteView bytes) {
  git_merge_file_input input = GIT_MERGE_FILE_INPUT_INIT;
  input.ptr = bytes.data();
  input.size = bytes.size();
  return input;
}

std::size_t count_markers(ByteView text) {
  std::size_t count = 0;
  for (const ByteView marker : {"<<<<<<< ", ">>>>>>> "}) {
    for (auto at = text.find(marker); at != ByteView::npos; at = text.find(marker, at + 1)) {
      if (at == 0 || text[at - 1] == '\n') ++count;
    }
  }
  return count;
}

Result<MergedText> merge_lines(const std::optional<Bytes>& ancestor, const Text& ours, const Text& theirs) {
  // libgit2 would take an empty side for unchanged.
  if (!ancestor && ours.bytes.empty() != theirs.bytes.empty()) {
    return MergedText{"<<<<<<< " + ours.label + "\n" + whole_lines(ours.bytes) + "=======\n" +
                      whole_lines(theirs.bytes) + ">>>>>>> " + theirs.label + "\n"};
  }
  const auto base = input_of(ancestor ? ByteView(*ancestor) : ""), one = input_of(ours.bytes),
             other = input_of(theirs.bytes);
  git_merge_file_options options = GIT_MERGE_FILE_OPTIONS_INIT;
  options.our_label = ours.label.c_str();
  options.their_label = theirs.label.c_str();
  git_merge_file_result result{};
  if (!start_libgit2() || git_merge_file(&result, &base, &one, &other, &options) != 0) return libgit2_failure();
  MergedText out{Bytes(ByteView(result.ptr, result.len)), result.automergeable != 0};
  git_merge_file_result_free(&result);
  return out;
}

}  // namespace

Bytes readable(ByteView bytes) {
  auto text = plain_text(bytes);
  return text.form.mark < TextForm::Mark::kUtf16Little ? Bytes(bytes) : std::move(text.bytes);
}

bool is_text(ByteView bytes) { return bytes.find('\0') == ByteView::npos || readable(bytes).find('\0') == Bytes::npos; }

Result<void> check_text_size(ByteView bytes, const std::string& name) {
  const auto too_many = [&](std::size_t most, const char* unit) {
    return fail(Errc::kFormat, name + " has over " + std::to_string(most) + unit + ", too large to compare or merge");
  };
  if (bytes.size() > kMostTextBytes) return too_many(kMostTextBytes >> 20, " MiB");
  if (static_cast<std::size_t>(std::ranges::count(bytes, '\n')) > kMostTextLines)
    return too_many(kMostTextLines, " lines");
  return {};
}

Result<MergedText> merge_texts(const std::optional<Bytes>& ancestor, const Text& ours, const Text& theirs) {
  for (const auto bytes : {ancestor ? ByteView(*ancestor) : "", ByteView(ours.bytes), ByteView(theirs.bytes)}) {
    if (auto fits = check_text_size(bytes, "a version"); !fits) return pass(std::move(fits));
  }
  std::array all{plain_text(ancestor.value_or(theirs.bytes)), plain_text(ours.bytes), plain_text(theirs.bytes)};
  auto form = merged_form(all[0].form, all[1].form, all[2].form);
  if (!form) return pass(std::move(form));
  for (auto& text : all) text.bytes = with_plain_ends(text.bytes, *form);
  auto out = merge_lines(ancestor ? std::optional(std::move(all[0].bytes)) : std::nullopt,
                         {ours.label, std::move(all[1].bytes)}, {theirs.label, std::move(all[2].bytes)});
  if (!out) return out;
  auto saved = in_form(out->bytes, *form);
  if (!saved) return pass(std::move(saved));
  out->bytes = std::move(*saved);
  return out;
}

bool has_markers(ByteView merged, const Text& ours, const Text& theirs) {
  const auto text = plain_text(merged).bytes;
  return count_markers(text) >
             count_markers(plain_text(ours.bytes).bytes) + count_markers(plain_text(theirs.bytes).bytes) ||
         text.find("<<<<<<< " + ours.label) != Bytes::npos || text.find(">>>>>>> " + theirs.label) != Bytes::npos;
}

Result<std::string> diff_texts(const Text& from, const Text& to) {
  for (const auto* text : {&from, &to}) {
    if (auto fits = check_text_size(text->bytes, "a version"); !fits) return pass(std::move(fits));
  }
  const auto on_hunk = [](const git_diff_delta*, const git_diff_hunk* hunk, void* out) {
    static_cast<std::string*>(out)->append(hunk->header, hunk->header_len);
    return 0;
  };
  const auto on_line = [](const git_diff_delta*, const git_diff_hunk*, const git_diff_line* line, void* out) {
    if (ByteView(" +-").find(line->origin) != ByteView::npos) static_cast<std::string*>(out)->push_back(line->origin);
    static_cast<std::string*>(out)->append(line->content, line->content_len);
    return 0;
  };
  git_diff_options options = GIT_DIFF_OPTIONS_INIT;
  options.flags = GIT_DIFF_FORCE_TEXT;
  const auto before = readable(from.bytes), after = readable(to.bytes);
  std::string hunks;
  if (!start_libgit2() || git_diff_buffers(before.data(), before.size(), nullptr, after.data(), after.size(), nullptr,
                                           &options, nullptr, nullptr, on_hunk, on_line, &hunks) != 0) {
    return libgit2_failure();
  }
  return hunks.empty() ? hunks : "--- " + from.label + "\n+++ " + to.label + "\n" + hunks;
}

}  // namespace kinfs::fs
