// The rules by which new folders become local ones. They are attributes of a shared directory, from
// FormatLevel::kComplete on. Pure functions.
#pragma once

#include <compare>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "storage/model/version.h"

namespace kinfs::format {
class DirectoryAttributes;
}

namespace kinfs::fs {

/// Commands make a copy under a name that begins like this, and rename it. No rule applies to either step.
inline constexpr std::string_view kUnfinishedPrefix = ".kinfs-copy.";

/// A folder with one of these files is a cache, which may ignore all of its contents on all hosts.
inline constexpr const char* kCacheMarks[] = {"CACHEDIR.TAG", "pyvenv.cfg"};
inline constexpr NodeId kAllHosts{};

struct LocalRule {
  std::string name;
  bool at_any_depth = false;  // else the rule holds for the directory's own entry of that name
  bool is_pattern = false;    // from FormatLevel::kWriters on: `name` is a line of gitignore(5), and sets its depth
  /// From FormatLevel::kCopies on, a pattern may hold only for the folders that one host makes. The id outlasts a new
  /// name and a new disk, and no later host of the same name inherits it.
  NodeId host = kAllHosts;
  std::string host_name = {};  // for people; no comparison counts it
  /// A pattern for all hosts that was set from FormatLevel::kCopies on, and so by no ignore file of one device. No
  /// comparison counts it.
  bool is_deliberate = false;

  bool is_exception() const { return is_pattern && name.starts_with('!'); }
  auto key() const { return std::tie(name, at_any_depth, is_pattern, host); }
  auto operator<=>(const LocalRule& other) const { return key() <=> other.key(); }
  bool operator==(const LocalRule& other) const { return key() == other.key(); }
};

/// Each rule has its own clock, so changes of different rules on two hosts merge.
class LocalRules {
 public:
  /// A directory can have so many rules of each kind, and remembers as many withdrawn ones. A host that was away for
  /// longer may bring an older one back.
  static constexpr std::size_t kMostNames = 32, kMostPatterns = 512;
  /// Each host can have kMostPatterns of its own, as long as all of them fit into a row.
  static constexpr std::size_t kMostPatternsTogether = 2048;

  /// Returns the rule that decides about a new folder at `path` below the directory; null if none speaks of it. Only
  /// the rules of exactly `host` count, so those for all hosts need a call with kAllHosts. Rules have no order, so a
  /// name wins over all patterns, and an exception over the others. Patterns leave .git alone, unless they are just
  /// that name.
  const LocalRule* deciding(std::string_view path, NodeId host) const;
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
