// Runs the index of conflicts and the automatic merges and the bookkeeping of git beside the node of a host.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/service.h"
#include "daemon/host/tree/auto_merger.h"
#include "daemon/host/tree/conflict_index.h"
#include "daemon/host/tree/git_bookkeeper.h"

namespace kinfs::daemon {

class ConflictCare : public Service {
 public:
  ConflictCare(NodeAccess& access, RowIndex& rows, Client& client, fs::Env& env, AutoMerger::FindAncestor ancestor,
               AutoMerger::Compute compute, bool drops_reflogs)
      : access_(access),
        env_(env),
        index_(access.store(), rows, {access.node().self(), client.host()}),
        merger_(client, env, ancestor, std::move(compute)),
        bookkeeper_(access.store(), rows, client, env, std::move(ancestor), drops_reflogs) {}

  /// fs::kConflictsCommand fails with kUnsupported if the asker must read the tree instead.
  std::vector<Command> commands() override;
  void saved(const Batch& batch) override { index_.saved(batch); }
  void tick() override;
  bool idle() const override { return index_.is_built() && !due_ms_ && !has_news() && !is_merging_; }

  /// Counts the conflicts of all volumes; nullopt if this host cannot tell. Very many are only estimated.
  std::optional<std::size_t> count() const;
  const ConflictIndex& index() const { return index_; }
  bool has_all_rows() const;

 private:
  Result<Bytes> answer(const Arguments& arguments);
  bool has_news() const { return !index_.contested().empty() && index_.changes() != seen_changes_; }
  void build_for(std::int64_t duration_ms);
  Result<settle::Findings> find_all() const;
  void merge();
  /// Returns false if something has failed for a reason that may pass.
  Task<bool> settle_all(settle::Findings found);

  NodeAccess& access_;
  fs::Env& env_;
  ConflictIndex index_;
  AutoMerger merger_;
  GitBookkeeper bookkeeper_;
  std::uint64_t seen_changes_ = 0;
  std::optional<std::int64_t> due_ms_;    // of the next merges
  std::optional<std::int64_t> again_ms_;  // after merges have failed; the daemon does not wake for it
  std::int64_t search_ms_ = 0;            // that the last search took
  bool is_merging_ = false;
};

}  // namespace kinfs::daemon
