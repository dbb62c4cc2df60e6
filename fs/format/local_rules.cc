#include "fs/format/local_rules.h"

#include <algorithm>
#include <utility>

#include "fs/format/parse.h"

namespace kinfs::fs {

bool LocalRules::has(const LocalRule& rule) const {
  const auto it = states_.find(rule);
  return it != states_.end() && it->second.holds;
}

std::vector<LocalRule> LocalRules::all() const {
  std::vector<LocalRule> out;
  for (const auto& [rule, state] : states_) {
    if (state.holds) out.push_back(rule);
  }
  return out;
}

void LocalRules::set(const LocalRule& rule, bool holds, Hlc clock) {
  auto& state = states_[rule];
  state = std::max(state, State{clock, holds});
}

void LocalRules::merge(const LocalRules& other) {
  for (const auto& [rule, state] : other.states_) set(rule, state.holds, state.clock);
}

void LocalRules::write(format::DirectoryAttributes& out) const {
  std::vector<std::pair<LocalRule, State>> latest_first(states_.begin(), states_.end());
  std::sort(latest_first.begin(), latest_first.end(), [](const auto& a, const auto& b) { return a.second > b.second; });
  std::size_t withdrawn = 0;
  for (const auto& [rule, state] : latest_first) {
    if (!state.holds && ++withdrawn > kMostWithdrawn) continue;
    auto& to = *out.add_local_rules();
    to.set_name(rule.name);
    to.set_at_any_depth(rule.at_any_depth);
    to.set_holds(state.holds);
    to.set_clock(state.clock.value);
  }
}

bool LocalRules::read(const format::DirectoryAttributes& in) {
  bool knows_all = true;
  for (const auto& rule : in.local_rules()) {
    set({rule.name(), rule.at_any_depth()}, rule.holds(), Hlc{rule.clock()});
    knows_all &= !has_unknown(rule);
  }
  return knows_all;
}

}  // namespace kinfs::fs
