#include "daemon/cli/help/outline.h"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <utility>

namespace kinfs::daemon {
namespace {

/// Names the value of an option whose definition has no type_name(): by this table, or else by the option's last word.
std::string value_name_of(const std::string& option) {
  constexpr std::pair<std::string_view, const char*> kNames[] = {
      {"--socket", "PATH"},  {"--to", "PATH"},    {"--keep", "PATH"},
      {"--config", "FILE"},  {"--mount", "DIR"},  {"--at", "TIME"},
      {"--since", "TIME"},   {"--valid", "TIME"}, {"--exec", "CMD"},
      {"--withdraw", "ID"},  {"-o", "OPTIONS"},   {"--uidmap", "PAIR"},
      {"--gidmap", "PAIR"},  {"--for", "TIME"},   {"--send", "RATE"},
      {"--receive", "RATE"}, {"--share", "NAME"}, {"--same-person", "THERE:HERE"},
      {"--dial", "ADDRESS"}, {"--from", "FILE"}};
  for (const auto& [name, value] : kNames) {
    if (name == option) return value;
  }
  auto word = option.substr(option.rfind('-') + 1);
  for (auto& letter : word) letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  return word;
}

}  // namespace

void OptionOutline::take_type(const std::string& type) {
  const auto kind = type.substr(0, type.find(':'));
  const auto check = type.substr(std::min(type.size(), kind.size() + 1));
  const bool is_number = kind == "INT" || kind == "UINT" || kind == "FLOAT";
  if (kind == "BOOLEAN") choices = {"yes", "no"};
  if (check.starts_with('{')) {
    std::istringstream list(check.substr(1, check.find('}') - 1));
    for (std::string choice; std::getline(list, choice, ',');) choices.push_back(choice);
  }
  if (is_number && check.find(" to ") != std::string::npos) description += "; " + check;
  if (!names.empty()) value = is_number ? "N" : kind == "TEXT" || kind.empty() ? value_name_of(names.back()) : kind;
}

const CommandOutline* CommandOutline::command(std::string_view word) const {
  const auto found = std::ranges::find(commands, word, &CommandOutline::name);
  return found == commands.end() ? nullptr : &*found;
}

const OptionOutline* CommandOutline::option(std::string_view word) const {
  for (const auto& one : options) {
    if (std::ranges::count(one.names, word) != 0) return &one;
  }
  return nullptr;
}

}  // namespace kinfs::daemon
