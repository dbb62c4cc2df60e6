// The rules for local folders that a walk has met on its way down a tree. Pure functions.
#pragma once

#include <memory>
#include <optional>

#include "fs/format/local_rules.h"

namespace kinfs::fs {

/// All paths begin at the same folder. Copies are cheap.
class RuleChain {
 public:
  struct Cause {
    std::string folder;  // that has the rule, as with() has got it
    LocalRule rule;
    auto operator<=>(const Cause&) const = default;
  };

  /// Returns the chain with the rules of a folder further down. `folder` is empty, or ends with a slash.
  RuleChain with(std::string folder, LocalRules rules) const;
  /// Returns the rule by which a folder that `host` makes at `path` is local; nullopt if that folder is shared. `path`
  /// lies below all folders of the chain, and has no slash at its end.
  std::optional<Cause> cause_of(std::string_view path, NodeId host) const;

 private:
  struct Level {
    std::string folder;
    LocalRules rules;
  };
  std::vector<std::shared_ptr<const Level>> levels_;  // the nearest first
};

}  // namespace kinfs::fs
