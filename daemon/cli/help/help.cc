#include "daemon/cli/help/help.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <sstream>
#include <utility>

#include "daemon/base/config.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/terminal.h"

namespace kinfs::daemon {
namespace {

// A command that is not named here is listed under "Other commands".
constexpr std::pair<const char*, const char*> kSubjects[] = {
    {"Set up hosts", "init invite join nodes leave remove-host upgrade replace-disk new-key reset"},
    {"Shared directories", "share people mount umount eject volume local per-host"},
    {"See what goes on", "status copies web notify watch ring scrub"},
    {"Laptops and slow lines", "sync pin evict unpin not-here pause resume limit accept"},
    {"Conflicts", "conflicts diff merge resolve"},
    {"Get files back", "log restore snapshot history forget backup export"},
    {"Keys and values", "get put del keys counter set token"}};

using HelpRows = std::vector<std::pair<std::string, std::string>>;

void print_wrapped(const std::string& text, std::size_t indent = 0) {
  const auto columns = std::clamp<std::size_t>(terminal_at(STDOUT_FILENO).value_or(TerminalSize{}).columns, 40, 120);
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);)
    fmt::print("{}\n", fmt::join(wrapped(line, columns, indent), "\n"));
}

void print_section(const char* title, const HelpRows& rows) {
  if (rows.empty()) return;
  std::size_t width = 10;
  for (const auto& [name, words] : rows) width = std::max(width, name.size());
  fmt::print("\n{}:\n", title);
  for (const auto& [name, words] : rows) print_wrapped(fmt::format("  {:<{}}  {}", name, width, words), width + 4);
}

/// Returns the commands that it has listed.
std::set<std::string> print_subjects(const CommandOutline& root) {
  std::set<std::string> listed;
  for (const auto& [title, commands] : kSubjects) {
    HelpRows rows;
    std::istringstream names(commands);
    for (std::string name; names >> name;) {
      if (const auto* command = root.command(name)) rows.emplace_back(name, command->summary());
      listed.insert(name);
    }
    print_section(title, rows);
  }
  return listed;
}

std::string spelling_of(const OptionOutline& option) {
  const auto value = option.choices.empty() ? option.value : fmt::format("{}", fmt::join(option.choices, "|"));
  return fmt::format("{}{}{}", fmt::join(option.names, ", "), option.names.empty() || value.empty() ? "" : " ", value);
}

HelpRows help_rows_of(const std::vector<OptionOutline>& options) {
  HelpRows rows;
  for (const auto& option : options) {
    auto words = option.description;
    if (!option.needs.empty()) words += fmt::format("; needs {}", fmt::join(option.needs, ", "));
    if (!option.excludes.empty()) words += fmt::format("; not with {}", fmt::join(option.excludes, ", "));
    rows.emplace_back(spelling_of(option), std::move(words));
  }
  return rows;
}

std::string usage_of(const CommandOutline& command) {
  std::string out = command.options.size() > 1 ? " [OPTIONS]" : "";  // all have --help
  for (const auto& option : command.options) {
    if (option.is_required) out += " " + spelling_of(option);
  }
  for (const auto& argument : command.arguments) {
    const auto word = spelling_of(argument) + (argument.repeats ? "..." : "");
    out += argument.is_required ? " " + word : " [" + word + "]";
  }
  return command.commands.empty() ? out : out + " COMMAND";
}

/// `path`: the words that lead to `parent`, each after a space.
int refuse_topic(const CommandOutline& parent, const std::string& path, const std::string& word) {
  std::vector<std::string> names(parent.commands.size());
  std::ranges::transform(parent.commands, names.begin(), &CommandOutline::name);
  const auto near = nearest_name(word, names);
  return wrong_usage(fmt::format("there is no command{0} {1}{2}; see `kinfs help{0}`", path, printable(word),
                                 near.empty() ? "" : " (did you mean " + near + "?)"));
}

}  // namespace

int help(const CommandOutline& root, const std::vector<std::string>& path) {
  const auto* command = &root;
  std::string words;
  for (const auto& word : path) {
    const auto* next = command->command(word);
    if (next == nullptr) return refuse_topic(*command, words, word);
    command = next;
    words += " " + word;
  }
  print_wrapped(path.empty() ? root.description : fmt::format("kinfs{}: {}", words, command->description));
  fmt::print("\nUsage: kinfs{}{}\n", words, usage_of(*command));
  const auto listed = path.empty() ? print_subjects(root) : std::set<std::string>();
  HelpRows others;
  for (const auto& one : command->commands) {
    if (!listed.contains(one.name)) others.emplace_back(one.name, one.summary());
  }
  print_section(path.empty() ? "Other commands" : "Commands", others);
  print_section("Arguments", help_rows_of(command->arguments));
  print_section("Options", help_rows_of(command->options));
  print_wrapped("\n" + command->footer);
  const auto more = command->commands.empty() ? "" : fmt::format("`kinfs help{} COMMAND` explains a command. ", words);
  print_wrapped(more + "`man kinfs` has the details; for keys, see `man kinfs-keys`.");
  return kExitDone;
}

}  // namespace kinfs::daemon
