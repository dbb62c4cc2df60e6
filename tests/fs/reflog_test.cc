#include "fs/git/reflog.h"

#include <gtest/gtest.h>

#include "fs/format/exclude_lines.h"

namespace kinfs::fs {
namespace {

std::string hash_for(char letter) { return std::string(40, letter); }

/// Each letter is a value of the ref. The entry's time follows from the letter, unless all have one second.
Bytes log_for(std::string_view letters, bool in_one_second = false) {
  Bytes out;
  char before = '0';
  for (const char letter : letters) {
    out += hash_for(std::exchange(before, letter)) + ' ' + hash_for(letter) + " a <a> " +
           std::to_string(in_one_second ? 1 : letter) + " +0000\tmoved\n";
  }
  return out;
}

std::string values_in(ByteView log) {
  std::string out;
  for (const auto& entry : reflog_entries(log)) {
    EXPECT_EQ(entry.from.front(), out.empty() ? '0' : out.back()) << "git counts entries by their old values";
    out += entry.to.front();
  }
  return out;
}

TEST(Reflogs, KeepAllEntriesAndEndInTheFirstVersion) {
  const auto merged = merge_reflogs({{log_for("abc")}, {log_for("ade"), log_for("a")}});
  EXPECT_EQ(values_in(merged), "adeabc");
  EXPECT_EQ(merge_reflogs({{merged}, {merged}}), merged);
  EXPECT_TRUE(has_moved_on(merged, hash_for('d')));
  EXPECT_FALSE(has_moved_on(merged, hash_for('e')));
  EXPECT_FALSE(has_moved_on(merged, hash_for('c')));
}

TEST(Reflogs, AValueThatCameBackIsNotOutdated) {
  EXPECT_FALSE(has_moved_on(log_for("abcb", true), hash_for('b')));
  EXPECT_TRUE(has_moved_on(log_for("abcb", true), hash_for('c')));
}

TEST(Reflogs, LinesOfAnotherFormStay) {
  EXPECT_EQ(merge_reflogs({{"one\n"}, {"two> \t\n" + hash_for('a')}}), "two> \t\n" + hash_for('a') + "\none\n");
}

TEST(Stashes, ComeInTheOrderOfTimeAndDroppedOnesStayAway) {
  const std::vector<ReflogVersion> versions{{log_for("bce")}, {log_for("abd"), log_for("ab")}};
  const auto merged = merge_stashes(versions, {hash_for('d'), hash_for('e')}).value();
  EXPECT_EQ(values_in(merged.log), "bcde");
  EXPECT_EQ(merged.top, 1U);
  EXPECT_EQ(values_in(merge_stashes(versions, {hash_for('d')}).value().log), "bced");
  EXPECT_EQ(values_in(merge_stashes(versions, {hash_for('a')}).value().log), "bcdea");
  EXPECT_FALSE(merge_stashes(versions, {hash_for('f')}));
}

TEST(ExcludeText, MovesItsExceptionsBehindTheUsersLines) {
  ExcludeText text(exclude_lines());
  text.shown = {"/a.+host-abcd"};
  const ExcludeText edited(text.whole() + "!own\n*.log");
  EXPECT_EQ(edited.rest, exclude_lines() + "!own\n*.log");
  EXPECT_TRUE(edited.whole().ends_with("*.log\n" + std::string(ExcludeText::kHeading) + "!/a.+host-abcd\n"));
}

}  // namespace
}  // namespace kinfs::fs
