// The rules by which new folders become local ones, and files become each host's own. They are attributes of a shared
// directory. Pure functions.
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

inline constexpr NodeId kAllHosts{};

struct LocalRule {
  std::string name;
  bool at_any_depth = false;  // else the rule holds for the directory's own entry of that name
  bool is_pattern = false;    // `name` is a line of gitignore(5), and sets its depth
  /// A pattern may hold only for the folders that one host makes. The id outlasts a new
  /// name and a new disk, and no later host of the same name inherits it.
  NodeId host = kAllHosts;
  std::string host_name = {};  // for people; no comparison counts it
  /// A pattern for all hosts that no ignore file of one device has set. Old patterns do not say so. No
  /// comparison counts it.
  bool is_deliberate = false;
  /// A pattern may be a *file rule*: the hosts for which it holds have their own files
  /// under the names that match (Entry::own_file). It says nothing about folders, and has no exceptions.
  bool is_of_files = false;

  bool is_exception() const { return is_pattern && name.starts_with('!'); }
  auto key() const { return std::tie(name, at_any_depth, is_pattern, host, is_of_files); }
  auto operator<=>(const LocalRule& other) const { return key() <=> other.key(); }
  bool operator==(const LocalRule& other) const { return key() == other.key(); }
};

/// The verdict on one file by the file rules of the directories above it. A clock of 0 stands for no rule.
struct FileRuling {
  Hlc set = {};        // the latest of the rules that hold
  Hlc withdrawn = {};  // the latest of the others
  bool holds() const { return set != Hlc{}; }
  /// Whether an own file with this OwnFile::since is to be shared again. The lack of a rule does not suffice, because
  /// the rule may be on its way.
  bool ends(Hlc since) const { return !holds() && withdrawn > since; }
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
  /// that name. Only a rule for just that folder holds in the desktop's trash (see is_trash_name).
  const LocalRule* deciding(std::string_view path, NodeId host) const;
  /// Adds what the file rules for `host` and for all hosts say about the file at `path` below the directory. The log of
  /// a database and a backup "NAME~" go with their file. No rule applies inside of .git.
  void judge_file(std::string_view path, NodeId host, FileRuling* ruling) const;
  /// Returns when a file rule was last withdrawn; 0 if none is.
  Hlc last_end_of_files() const;
  bool has(const LocalRule& rule) const;
  /// Returns the rules for folders that hold, or else the file rules, ascending.
  std::vector<LocalRule> all(bool of_files = false) const;
  /// Sets or withdraws a rule, unless a later change of it is known.
  void set(const LocalRule& rule, bool holds, Hlc clock);
  void merge(const LocalRules& other);

  /// For the codec of DirectoryAttributes.
  void write(format::DirectoryAttributes& out) const;
  void read(const format::DirectoryAttributes& in);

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
