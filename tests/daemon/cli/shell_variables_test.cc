// A file of variables means what it means to sh and to bash, or is refused.
#include "daemon/cli/backup/shell_variables.h"

#include <gtest/gtest.h>

#include "daemon/cli/common/process.h"

namespace kinfs::daemon {
namespace {

Result<Environment> variables_in(const std::string& text) {
  return with_shell_variables({{"HOME", "/home/a b"}, {"A", "old"}}, text, "env");
}

std::string value_in_shell(const std::string& shell, const std::string& text) {
  std::string out;
  const auto code = run_program({shell, "-c", text + "\nprintf %s \"$A\""},
                                {.output = [&out](std::string_view piece) { out += piece; },
                                 .environment = std::vector<std::string>{"HOME=/home/a b", "A=old"}});
  EXPECT_EQ(code.value_or(-1), 0) << text;
  return out;
}

TEST(ShellVariables, ValuesAreThoseOfAShell) {
  for (const std::string text : {"A=plain",
                                 "  export\t A=x  # comment's end",
                                 "A=a#b",
                                 "A=#b",
                                 "A= # nothing",
                                 "# A=1 \\\nA=2\n\n",
                                 R"(A='it'\''s $x "y" \n')",
                                 R"(A="a\"b\\c\$d\e 'f'")",
                                 R"(A=a\ b\c\$)",
                                 R"(A="a"b"c")",
                                 "A='two\nlines'",
                                 "A=con\\\ntinued",
                                 "A=\"con\\\ntinued\"",
                                 "A=$A:${HOME}x\"$HOME\"",
                                 "A=~/x:~:a~",
                                 "A='~'/x",
                                 "B=1 A=$B",
                                 "A=1\nexport A=2 B=$A\nA=$A$B",
                                 "A=x\nexport A",
                                 "A=*?[a]=+/!caf\xc3\xa9"}) {
    const auto read = variables_in(text);
    ASSERT_TRUE(read) << text << ": " << read.error().text;
    for (const char* shell : {"/bin/sh", "/bin/bash"}) EXPECT_EQ(read->at("A"), value_in_shell(shell, text)) << text;
  }
}

TEST(ShellVariables, ARefusalNamesTheLineAndTheCauseButNoSecret) {
  for (const auto& [line, cause] : std::map<std::string, std::string>{{"A=my secret", "a space"},
                                                                      {"export A=my secret", "a space"},
                                                                      {"A= secret", "a space"},
                                                                      {"A = secret", "NAME=VALUE"},
                                                                      {"1A=secret", "NAME=VALUE"},
                                                                      {"secret", "NAME=VALUE"},
                                                                      {"A=my$secret", "no variable"},
                                                                      {"A=\"$(secret)\"", "neither $NAME"},
                                                                      {"A=${HOME:-secret}", "neither $NAME"},
                                                                      {"A=$$secret", "neither $NAME"},
                                                                      {"A=\"`secret`\"", "runs a command"},
                                                                      {"A=my&secret", "for a command"},
                                                                      {"A=~secret", "a user"},
                                                                      {"export A={my,secret}", "different ways"},
                                                                      {"A='secret\n\n", "never closed"},
                                                                      {"A=secret\r", "CR"},
                                                                      {std::string("A\0=\0", 4), "no text"}}) {
    const auto read = variables_in("B=1\n" + line + "\nC=1\n");
    ASSERT_FALSE(read) << line;
    const auto& words = read.error().text;
    EXPECT_TRUE(words.starts_with("line 2 of env ")) << words;
    EXPECT_NE(words.find(cause), std::string::npos) << words;
    EXPECT_EQ(words.find("secret"), std::string::npos) << words;
  }
  EXPECT_NE(variables_in("\uFEFFA=1").error().text.find("byte order mark"), std::string::npos);
}

}  // namespace
}  // namespace kinfs::daemon
