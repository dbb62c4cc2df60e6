// Gives each contested ref of a repository one value, and keeps all other values reachable.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/conflicts/repository.h"

namespace kinfs::daemon {

/// A user's way to settle a repository.
struct RepositoryChoice {
  bool merges = false;
  std::string host = {};  // whose versions stay, unless it merges; empty: those with the plain names
};

/// The report for the user.
struct RepositoryNotes {
  std::vector<std::string> done, left;  // sentences; the user has to act on those in `left`
};

struct RefPlan {
  std::string hash;  // the ref's new value; empty: it is deleted, or stays absent
  std::string note = {};
  /// A tip that cannot be merged by itself into a branch that is checked out. Tip::second is its new branch.
  std::optional<Tip> overlapping = {};
};
using RefPlans = std::map<std::string, RefPlan>;

/// Makes the merge commits, and an ordinary ref such as `main-laptop` for each value that the plan does not contain.
/// It only adds to the repository. Fails as Git does.
Result<RefPlans> plan_refs(const Repository& repository, const RepositoryChoice& choice, RepositoryNotes& notes);
/// Moves the refs, and deletes their siblings. Fails likewise, also if a ref has moved meanwhile.
Result<void> move_refs(const Repository& repository, const RefPlans& plans, RepositoryNotes& notes);
/// git can only finish a rebase whose branch has not moved, and an abort moves it back. If another host has committed
/// to that branch, this makes its tip a second branch, for a later merge.
Result<void> free_rebased_branch(const Checkout& checkout, RepositoryNotes& notes);
/// Makes a branch of each commit that a host had checked out, and that no ref leads to. Call it after move_refs().
Result<void> keep_detached_commits(const Repository& repository, RepositoryNotes& notes);
/// Puts the stashes of all hosts into the list, also those that their unfinished commands have made. Fails as Git and
/// decide() do.
Result<void> merge_stash_lists(const Repository& repository, RepositoryNotes& notes);
/// Adds a stash that changes `files` on top of `commit`. `what` names it, as in "staged changes". Fails as Git does.
Result<void> stash_files(const Checkout& checkout, const std::string& commit, const GitFiles& files,
                         const std::string& what, RepositoryNotes& notes);
/// Merges the versions of a reflog, so that it ends with those of the version `first`. Fails as decide() does.
Result<void> merge_reflog(const settle::File& file, int first);

}  // namespace kinfs::daemon
