#include "fs/format/local_rules.h"

#include <algorithm>
#include <utility>

#include "fs/format/parse.h"
#include "fs/format/path_pattern.h"
#include "fs/format/program_files.h"

namespace kinfs::fs {
namespace {

bool is_unfinished_copy(std::string_view path) {
  return path.substr(path.rfind('/') + 1).starts_with(kUnfinishedPrefix);
}
bool lies_in_git(std::string_view path) { return ("/" + std::string(path) + "/").find("/.git/") != std::string::npos; }

}  // namespace

const LocalRule* LocalRules::deciding(std::string_view path, NodeId host) const {
  const auto name = path.substr(path.rfind('/') + 1);
  if (is_unfinished_copy(path)) return nullptr;
  // As in git. Else the line logs/ or build/ would take a part of a repository, such as the branch build/fix.
  const bool is_of_git = lies_in_git(path);
  const bool is_of_trash = is_trash_name(path.substr(0, path.find('/')));
  const LocalRule* out = nullptr;
  for (const auto& [rule, state] : states_) {
    if (!state.holds || rule.host != host || rule.is_of_files) continue;
    if (is_of_trash && (rule.is_pattern || rule.at_any_depth)) continue;
    if (!rule.is_pattern && rule.name == (rule.at_any_depth ? name : path)) return &rule;
    if (is_of_git && rule.name != ".git" && rule.name != ".git/") continue;
    if (rule.is_pattern && (out == nullptr || rule.is_exception()) && matches_pattern(rule.name, path)) out = &rule;
  }
  return out;
}

void LocalRules::judge_file(std::string_view path, NodeId host, FileRuling* ruling) const {
  const auto file = main_file_of(path);
  for (const auto& [rule, state] : states_) {
    if (!rule.is_of_files || (rule.host != kAllHosts && rule.host != host)) continue;
    if (!matches_pattern(rule.name, path) && (file == path || !matches_pattern(rule.name, file))) continue;
    if (is_unfinished_copy(path) || lies_in_git(path)) return;
    auto& latest = state.holds ? ruling->set : ruling->withdrawn;
    latest = std::max(latest, state.clock);
  }
}

Hlc LocalRules::last_end_of_files() const {
  Hlc out;
  for (const auto& [rule, state] : states_) {
    if (rule.is_of_files && !state.holds) out = std::max(out, state.clock);
  }
  return out;
}

bool LocalRules::has(const LocalRule& rule) const {
  const auto it = states_.find(rule);
  return it != states_.end() && it->second.holds;
}

std::vector<LocalRule> LocalRules::all(bool of_files) const {
  std::vector<LocalRule> out;
  for (const auto& [rule, state] : states_) {
    if (state.holds && rule.is_of_files == of_files) out.push_back(rule);
  }
  return out;
}

void LocalRules::set(const LocalRule& rule, bool holds, Hlc clock) {
  const State state{clock, holds};
  if (const auto known = states_.find(rule); known != states_.end() && known->second < state) states_.erase(known);
  states_.emplace(rule, state);  // the key is new too, for the fields that no comparison counts
}

void LocalRules::merge(const LocalRules& other) {
  for (const auto& [rule, state] : other.states_) set(rule, state.holds, state.clock);
}

void LocalRules::write(format::DirectoryAttributes& out) const {
  std::vector<std::pair<LocalRule, State>> latest_first(states_.begin(), states_.end());
  std::sort(latest_first.begin(), latest_first.end(), [](const auto& a, const auto& b) { return a.second > b.second; });
  std::size_t names = 0, patterns = 0;  // that are withdrawn
  for (const auto& [rule, state] : latest_first) {
    if (!state.holds && (rule.is_pattern ? ++patterns > kMostPatterns : ++names > kMostNames)) continue;
    auto& to = *out.add_local_rules();
    to.set_name(rule.name);
    to.set_at_any_depth(rule.at_any_depth);
    to.set_is_pattern(rule.is_pattern);
    to.set_host(static_cast<std::uint64_t>(rule.host));
    to.set_host_name(rule.host_name);
    to.set_is_deliberate(rule.is_deliberate);
    to.set_is_of_files(rule.is_of_files);
    to.set_holds(state.holds);
    to.set_clock(state.clock.value);
  }
}

void LocalRules::read(const format::DirectoryAttributes& in) {
  for (const auto& rule : in.local_rules()) {
    set({rule.name(), rule.at_any_depth(), rule.is_pattern(), NodeId{rule.host()}, rule.host_name(),
         rule.is_deliberate(), rule.is_of_files()},
        rule.holds(), Hlc{rule.clock()});
  }
}

}  // namespace kinfs::fs
