// Finds the patterns for local folders that may cost copies which nobody meant to give up, for the status: those for
// all hosts that cover a shared folder. In old data, the ignore file of one device may have set such a pattern.
// So an old one needs attention if it lies beside such a file, until a person sets it again.
//
// After a start it goes through the folders below patterns for all hosts, by the RowIndex, and later through those that
// have changed. It lists no files, and reads nothing in a cluster without patterns. It may remember too many folders:
// a status judges those again that it names.
//
// Threading: the thread of the node.
#pragma once

#include <map>
#include <set>

#include "daemon/host/service.h"
#include "daemon/host/tree/row_index.h"
#include "fs/format/rule_chain.h"
#include "fs/rows/row_client.h"

namespace kinfs::daemon {

class PatternAudit : public Service {
 public:
  PatternAudit(const Reader& store, RowIndex& index, fs::Env& env, NodeId self)
      : store_(store), index_(index), env_(env), self_(self) {}

  void report(Status& status) const override;
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void tick() override;
  bool idle() const override;

 private:
  struct Folder {
    fs::DirectoryId id{};
    std::string path;     // as fs::split_volume() takes it, with a slash at its end
    fs::RuleChain above;  // without the folder's own rules
  };
  /// The effect of a pattern on a folder. The first one needs attention.
  enum class Effect : std::uint8_t { kCoversByMistake, kCovers, kKeeps };
  using Finding = std::pair<Effect, fs::RuleChain::Cause>;

  Row row(const fs::DirectoryId& folder, std::string_view name) const;
  bool has_name(const std::string& folder, const char* name) const;
  fs::RuleChain rules_in(const Folder& folder) const;
  std::vector<Folder> folders_at(const Folder& parent, const fs::RuleChain& rules, const std::string& name) const;
  /// These two return nullopt if no path leads to the folder.
  std::optional<Folder> locate_top(const fs::DirectoryId& id) const;
  std::optional<Folder> locate(const fs::DirectoryId& id) const;
  std::set<Finding> judge(const Folder& folder) const;
  /// Returns up to `most` paths for which the finding still holds, and forgets the others that it meets.
  std::vector<std::string> confirm(const Finding& finding, std::size_t most) const;
  void read_lists();
  void visit_next();

  const Reader& store_;
  RowIndex& index_;
  fs::Env& env_;
  const NodeId self_;
  RowIndex::Cursor ruled_{RowIndex::List::kRuled};
  bool has_patterns_ = false;
  std::set<fs::DirectoryId> due_;   // each with all folders below it
  std::vector<Folder> walk_;        // the rest of one of these trees
  std::set<fs::DirectoryId> seen_;  // by that walk; moves on two hosts may have made a loop
  mutable std::map<Finding, std::set<fs::DirectoryId>> found_;
};

}  // namespace kinfs::daemon
