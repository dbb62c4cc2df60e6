// The single files that an ignore file of Syncthing names.
#include "daemon/cli/ignore/ignore_file.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

using LiteralFiles = std::vector<std::string>;

LiteralFiles literal_files_in(std::string_view text, std::string_view name = ".stignore") {
  const auto path = fmt::format("{}kinfs-{}{}", testing::TempDir(), ::getpid(), name);
  EXPECT_TRUE(write_whole_file(path, text, 0600));
  const auto file = read_ignore_file(path);
  ::unlink(path.c_str());
  return file.value().literal_files();
}

TEST(IgnoreFile, LiteralFilesAreAnchoredAsInSyncthing) {
  EXPECT_EQ(literal_files_in("\xEF\xBB\xBF.env\r\n .obsidian/workspace.json \n/config.local\n(?d)**/x\n.env"),
            (LiteralFiles{"**/.obsidian/workspace.json", "**/x", ".env", "/config.local"}));
  EXPECT_EQ(literal_files_in("(?i)a.b\nwhy\\?"), (LiteralFiles{"[aA].[bB]", "why\\?"}));
}

TEST(IgnoreFile, WildcardsFoldersAndLinesOfGitNameNoLiteralFile) {
  EXPECT_EQ(literal_files_in("*.pdf\na?\n[ab]\n{a,b}\nout/\nout/**\na/**/b\n!keep\n// note\n../up"), LiteralFiles());
  EXPECT_EQ(literal_files_in(".env", ".gitignore"), LiteralFiles());
}

TEST(IgnoreFile, OnlyAnEarlierExceptionOverridesALiteralFile) {
  for (const auto* text : {"!.env\n.env", "!*.json\na/b.json", "!/a\n/a/b", "!a/\na/b", "!/a/.env\n.env", "!(?i)A\na"})
    EXPECT_EQ(literal_files_in(text), LiteralFiles()) << text;
  for (const auto* text : {".env\n!.env", "!.env.example\n.env", "!/docs\n.env\n*"})
    EXPECT_EQ(literal_files_in(text), LiteralFiles{".env"}) << text;
}

}  // namespace
}  // namespace kinfs::daemon
