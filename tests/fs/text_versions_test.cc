#include "fs/settle/text_versions.h"

#include <gtest/gtest.h>

#include <random>

#include "fs/settle/text_form.h"

namespace kinfs::fs {
namespace {

/// Returns versions of one ancestor. The first is the oldest.
TextVersions versions_of(const std::optional<Bytes>& ancestor, const std::vector<Bytes>& texts) {
  TextVersions out;
  for (const auto& text : texts)
    out.push_back({{"label", text}, std::ssize(out), 0, out.empty() ? std::nullopt : ancestor});
  return out;
}

Bytes joined(const std::optional<Bytes>& ancestor, const std::vector<Bytes>& texts) {
  return join_additions(versions_of(ancestor, texts)).value_or("not joined");
}

TEST(Additions, StandInTheOrderOfTheirTimes) {
  auto versions = versions_of("0\n", {"0\na\n", "0\nb\n", "0\nc\n"});
  EXPECT_EQ(join_additions(versions), "0\na\nb\nc\n");
  versions[0].time_ns = 9;
  versions[2].time_ns = -1;
  EXPECT_EQ(join_additions(versions), "0\nc\nb\na\n");
  EXPECT_EQ(joined("", {"a\n", "b\n"}), "a\nb\n");
}

TEST(Additions, EqualOnesStandOnce) {
  EXPECT_EQ(joined("0\n", {"0\na\n", "0\nb\n", "0\na\n"}), "0\na\nb\n");
  EXPECT_EQ(joined("0\n", {"0\n\na\n", "0\n\na\nb\n"}), "0\n\na\nb\n");
  EXPECT_EQ(joined("0\n", {"0\n\na\nb\n", "0\n\na\n"}), "0\n\na\nb\n");
  EXPECT_EQ(joined("0\n", {"0\nmilk\ntea\n", "0\nmilk\nteabags\n"}), "0\nmilk\ntea\nteabags\n");
}

TEST(Additions, KeepTheLinesThatRecordsShare) {
  for (const auto& [one, other] : {std::pair<Bytes, Bytes>{"BEGIN\na\nEND\n", "BEGIN\nb\nEND\n"},
                                   {"\n[[item]]\na\n", "\n[[item]]\nb\n"},
                                   {"- task:\n  a\n", "- task:\n  b\n"},
                                   {"a\nok\n0\n", "b\nok\n0\n"}}) {
    EXPECT_EQ(joined("0\n", {"0\n" + one, "0\n" + other}), ("0\n" + one).append(other));
  }
}

TEST(Additions, OfALaterAncestorStandOnce) {
  auto versions = versions_of("0\n", {"0\n\nw\n", "0\n\nx\n\ny\n", "0\n\nx\n\nz\n"});
  versions[2] = {versions[2].text, -1, 1, "0\n\nx\n"};
  EXPECT_EQ(join_additions(versions), "0\n\nx\n\nz\n\nw\n\ny\n");
}

TEST(Additions, AreNoOtherChanges) {
  EXPECT_EQ(joined(std::nullopt, {"0\na\n", "0\nb\n"}), "not joined");
  EXPECT_EQ(joined("0\n", {"1\na\n", "0\nb\n"}), "not joined");
  EXPECT_EQ(joined("0\n", {"0\na\n", "b\n0\n"}), "not joined");
  EXPECT_EQ(joined("0", {"0a\n", "0\nb\n"}), "not joined");
  EXPECT_EQ(joined("0\n", {"0\n\xe4\n", "0\n\xc3\xa4\n"}), "not joined");
}

TEST(Additions, KeepTheFormOfTheText) {
  EXPECT_EQ(joined("0", {"0\r\na", "0\r\nb"}), "0\r\na\r\nb");
  EXPECT_EQ(joined("0\n", {"0\na", "0\nb\n"}), "0\na\nb\n");
  EXPECT_EQ(joined("0\r\n", {"0\r\na\n", "0\r\nb\r\n"}), "0\r\na\nb\r\n");
  const auto wide = [](ByteView text) { return in_form(text, {.mark = TextForm::Mark::kUtf16Little}).value(); };
  EXPECT_EQ(joined(wide("0\n"), {wide("0\na\n"), wide("0\nb\n")}), wide("0\na\nb\n"));
}

/// Does what the page does if its user takes one side in each overlap.
Result<Bytes> with_side(const TextVersions& versions, bool takes_theirs) {
  const auto overlaps = overlaps_of(versions, {versions[0].text, 1}).value();
  Bytes text;
  for (const auto& part : overlaps.parts) text += takes_theirs ? part.theirs.value_or(part.ours) : part.ours;
  if (!overlaps.has_last_line_end && !text.empty()) text.pop_back();
  return in_form_of(versions, text);
}

TEST(Overlaps, OneSideOfEachGivesThatVersionInAnyForm) {
  const std::vector<Bytes> lines{"=======", "<<<<<<< ours", ">>>>>>> theirs", "", " a", "b", "\xc3\xa4"};
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    const TextForm form{.mark = static_cast<TextForm::Mark>(random() % 4),
                        .ends = random() % 2 == 0 ? TextForm::Ends::kLf : TextForm::Ends::kCrLf};
    const bool is_latin1 = form.mark == TextForm::Mark::kNone && random() % 2 == 0, has_end = random() % 2 == 0;
    const auto draw = [&] {
      Bytes text;
      for (auto left = 1 + random() % 12; left > 0; --left) text += lines[random() % lines.size()] + '\n';
      text += has_end ? "" : lines[4 + random() % 3];
      return in_form(is_latin1 ? to_latin1(text).value() : text, form).value();
    };
    const auto versions = versions_of(std::nullopt, {draw(), draw()});
    ASSERT_EQ(with_side(versions, false).value(), versions[0].text.bytes) << seed;
    ASSERT_EQ(with_side(versions, true).value(), versions[1].text.bytes) << seed;
  }
}

TEST(Overlaps, LeaveOutWhatMergesCleanly) {
  const auto versions = versions_of("a\n\nb\n\nc\n", {"A\n\nours\n\nc\n", "a\r\n\r\n\r\nC\r\n"});
  EXPECT_EQ(with_side(versions, false).value(), "A\r\n\r\nours\r\n\r\nC\r\n");
  EXPECT_EQ(with_side(versions, true).value(), "A\r\n\r\n\r\nC\r\n");
}

TEST(Overlaps, AResultMustFitTheEncoding) {
  const auto versions = versions_of("0\n", {"\xe4\n", "b\n"});
  EXPECT_EQ(in_form_of(versions, "\xc3\xb6\n").value(), "\xf6\n");
  for (const auto& edited : {Bytes("\xe2\x82\xac\n"), Bytes("\xe4\n"), Bytes(1, '\0')})
    EXPECT_EQ(in_form_of(versions, edited).error().code, Errc::kFormat);
}

}  // namespace
}  // namespace kinfs::fs
