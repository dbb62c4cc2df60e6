// Reads and changes the rules for local folders and own files (fs/format/local_rules.h).
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "fs/files/lookup.h"

namespace kinfs::fs {

/// Gets the rules of a directory, and the path from there. Returns whether the walk is to go on.
using RulesVisit = std::function<bool(const LocalRules& rules, const std::string& path)>;
/// Visits the directories above `at` that the kernel or a restore knows, the nearest first. If the hosts of one do not
/// answer, its last known rules count. If there are none, the walk goes on, and returns that error in the end.
Task<Result<Unit>> visit_rules_above(Shared& shared, RowId at, RulesVisit visit);
/// Returns the rule that makes a new directory at `at` the top of a local folder; one for all hosts if there is one.
Task<std::optional<LocalRule>> local_rule_for(Shared& shared, RowId at);
/// Whether the directory has only names that were removed, and have come back for the local files of other hosts. No
/// program here could empty it for good. False after an error.
Task<bool> has_only_returned_folders(RowClient& rows, RowClient::Inside inside, int depth = 0);
/// Fails with kNotPermitted if `entry` would end this host's cover of `target`, as all but an own folder do. Programs
/// would then write their private files into the shared folder, and remove those of other hosts. The name of an own
/// file also takes any file but a hard link.
Result<void> check_keeps_cover(const Located& target, const Entry& entry);
/// Call it before `parent` is removed. From now on, the own folders of other hosts in it last only while they have
/// files, like folders that have come back. Else an empty one, or that of a lost host, would bring `parent` back for
/// ever.
Task<Unit> release_own_folders(RowClient& rows, DirectoryId parent, RowClient::Inside inside);

class LocalFolders {
 public:
  enum class Kind : std::uint8_t { kShared = 0, kTop = 1, kInside = 2 };
  struct Description {
    Kind kind = Kind::kShared;
    std::vector<LocalRule> rules;      // of a shared directory, with its file rules
    std::vector<std::string> holders;  // of a top: the hosts that have something in it
    bool is_own = false;               // of a top: no other host shows it
    bool hides_owners = false;         // the mount shows all files as one user's or one group's
    NodeId own_host = kAllHosts;       // this host, if patterns can hold for it alone
  };
  /// Whether the caller may act as the owner with this stored number.
  using ActsFor = std::function<bool(std::uint32_t uid)>;

  LocalFolders(Shared& shared, Lookup& lookup, Attributes& attributes)
      : shared_(shared), lookup_(lookup), attributes_(attributes) {}

  /// Whether exactly one of two nodes, files or directories, has its contents in a local folder. A file can be neither
  /// moved nor linked across that border.
  bool has_border_between(std::uint64_t a, std::uint64_t b) const;
  void hide_owners() { hides_owners_ = true; }
  /// Fails with kNotDirectory for a file.
  Task<Result<Description>> describe(std::uint64_t node);
  /// The names of a directory that matter for own folders and own files.
  struct Layered {
    std::vector<std::string> covered;  // shared names behind own folders (View::covered())
    std::vector<std::pair<std::string, RowPtr>> own_files;
    std::vector<std::string> linked;  // pointers (fs/format/links.h), which stay shared
  };
  /// Lists the directory for that.
  Task<Result<Layered>> layered_names(std::uint64_t node);
  /// Sets or withdraws rules of a shared directory: all or none. Fails with kAccess unless the caller owns the
  /// directory, or the one folder that a rule is about; with kRefused below a rule's level; with kInvalid or kTooLarge.
  /// A pattern of another host can only be withdrawn. Withdrawing the rule for one folder also lifts this host's
  /// cover from its name, whether the rule was set or not. While the own folder is still there, it only checks
  /// that the shared one could take its files, and else fails with kRefused. A file rule can be withdrawn although it
  /// was never set here: own files may have been moved away from theirs.
  Task<Result<Unit>> set_rules(std::uint64_t node, std::vector<LocalRule> rules, bool holds, ActsFor acts_for);

 private:
  Task<bool> owns_folder(RowId at, ActsFor acts_for);
  Task<Result<Unit>> uncover(RowId at);

  Shared& shared_;
  Lookup& lookup_;
  Attributes& attributes_;
  bool hides_owners_ = false;
};

}  // namespace kinfs::fs
