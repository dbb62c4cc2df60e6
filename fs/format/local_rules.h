// The rules by which new folders become local ones. They are attributes of a shared directory, from
// FormatLevel::kComplete on. Pure functions.
#pragma once

#include <compare>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/model/version.h"

namespace kinfs::format {
class DirectoryAttributes;
}

namespace kinfs::fs {

/// Commands make a copy under a name that begins like this, and rename it. No rule applies to either step.
inline constexpr std::string_view kUnfinishedPrefix = ".kinfs-copy.";

struct LocalRule {
  std::string name;
  bool at_any_depth = false;  // else the rule holds for the directory's own entry of that name
  bool is_pattern = false;    // from FormatLevel::kWriters on: `name` is a line of gitignore(5), and sets its depth
  auto operator<=>(const LocalRule&) const = default;
};

/// Each rule has its own clock, so changes of different rules on two hosts merge.
class LocalRules {
 public:
  /// A directory can have so many rules of each kind, and remembers as many withdrawn ones. A host that was away for
  /// longer may bring an older one back.
  static constexpr std::size_t kMostNames = 32, kMostPatterns = 512;

  /// Whether a new folder at `path` below the directory is local; nullopt if no rule speaks of it. Rules have no order,
  /// so a name wins over all patterns, and a pattern with "!" over the others. Patterns leave .git alone, unless
  /// they are just that name.
  std::optional<bool> verdict(std::string_view path) const;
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
