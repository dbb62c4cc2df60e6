// The rules by which new folders become local ones. They are attributes of a shared directory, from
// FormatLevel::kComplete on. Pure functions.
#pragma once

#include <compare>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "storage/model/version.h"

namespace kinfs::format {
class DirectoryAttributes;
}

namespace kinfs::fs {

struct LocalRule {
  std::string name;
  bool at_any_depth = false;  // else the rule holds for the directory's own entry of that name
  auto operator<=>(const LocalRule&) const = default;
};

/// Each rule has its own clock, so changes of different rules on two hosts merge.
class LocalRules {
 public:
  /// So many withdrawn rules are remembered. A host that was away for longer may bring an older one back.
  static constexpr std::size_t kMostWithdrawn = 32;

  bool has(const LocalRule& rule) const;
  /// Returns the rules that hold, ascending.
  std::vector<LocalRule> all() const;
  /// Sets or withdraws a rule, unless a later change of it is known.
  void set(const LocalRule& rule, bool holds, Hlc clock);
  void merge(const LocalRules& other);

  /// For the codec of DirectoryAttributes. read() returns false if a rule has fields of a later release.
  void write(format::DirectoryAttributes& out) const;
  bool read(const format::DirectoryAttributes& in);

  bool operator==(const LocalRules&) const = default;

 private:
  struct State {
    Hlc clock;
    bool holds = false;
    auto operator<=>(const State&) const = default;
  };
  std::map<LocalRule, State> states_;
};

}  // namespace kinfs::fs
