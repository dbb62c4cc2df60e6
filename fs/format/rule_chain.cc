#include "fs/format/rule_chain.h"

namespace kinfs::fs {

RuleChain RuleChain::with(std::string folder, LocalRules rules) const {
  auto out = *this;
  if (rules != LocalRules())
    out.levels_.insert(out.levels_.begin(), std::make_shared<Level>(Level{std::move(folder), std::move(rules)}));
  return out;
}

std::optional<RuleChain::Cause> RuleChain::cause_of(std::string_view path, NodeId host) const {
  for (const auto& level : levels_) {
    const auto* rule = level->rules.deciding(path.substr(level->folder.size()), host);
    if (rule == nullptr) continue;
    if (rule->is_exception()) break;
    return Cause{level->folder, *rule};
  }
  if (host != kAllHosts) return cause_of(path, kAllHosts);
  return std::nullopt;
}

}  // namespace kinfs::fs
