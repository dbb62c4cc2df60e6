// Runs the index of conflicts and the automatic merges beside the node of a host.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/tree/auto_merger.h"
#include "daemon/host/tree/conflict_index.h"
#include "daemon/host/tree/tree_care.h"

namespace kinfs::daemon {

class ConflictCare {
 public:
  ConflictCare(NodeAccess& access, Client& client, fs::Env& env, AutoMerger::FindAncestor ancestor)
      : access_(access), env_(env), index_(access.store()), merger_(client, env, std::move(ancestor)) {}

  /// The store has taken `batch`.
  void saved(const Batch& batch) { index_.saved(batch); }
  /// Call it several times a second unless idle(), and else now and then.
  void tick();
  bool idle() const { return index_.is_built() && !due_ms_ && !has_news() && merger_.idle(); }
  const ConflictIndex& index() const { return index_; }
  /// Answers fs::kConflictsCommand. Fails with kUnsupported if the asker must read the tree instead.
  cluster::Answer answer(const cluster::AdminRequest& request);
  /// Counts the conflicts of all volumes; nullopt if this host cannot tell. Very many are only estimated.
  std::optional<std::size_t> count() const;

 private:
  bool has_news() const { return index_.may_have_merges() && index_.changes() != seen_changes_; }
  void build_for(std::int64_t duration_ms);
  bool has_all_rows() const;
  Result<settle::Findings> find_all() const;
  void merge();

  NodeAccess& access_;
  fs::Env& env_;
  ConflictIndex index_;
  AutoMerger merger_;
  std::uint64_t seen_changes_ = 0;
  std::optional<std::int64_t> due_ms_;    // of the next merges
  std::optional<std::int64_t> again_ms_;  // after merges have failed; the daemon does not wake for it
  std::int64_t search_ms_ = 0;            // that the last search took
  bool is_merging_ = false;
};

}  // namespace kinfs::daemon
