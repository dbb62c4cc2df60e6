// Settles the files of git repositories in which there is nothing to decide (fs/git/layout.h).
//
// Rows arrive one by one, so each step needs a fact that is there; a sibling that is missing proves nothing. The log of
// HEAD and the index tell `kinfs merge` what each host had checked out. They keep their siblings until the work of all
// hosts is part of the present HEAD.
//
// Hosts take turns, and need not agree on them: two hosts that settle the same versions put equal bytes.
//
// Threading: the thread of the node.
#pragma once

#include <set>

#include "daemon/host/tree/auto_merger.h"
#include "daemon/host/tree/git_folder.h"
#include "fs/git/reflog.h"

namespace kinfs::daemon {

class GitBookkeeper {
 public:
  /// `drops_reflogs` is a planted bug.
  GitBookkeeper(const Reader& store, const RowIndex& index, Client& client, fs::Env& env,
                AutoMerger::FindAncestor ancestor, bool drops_reflogs)
      : store_(store),
        index_(index),
        client_(client),
        env_(env),
        ancestor_(std::move(ancestor)),
        drops_reflogs_(drops_reflogs) {}

  /// Returns false if some file has failed for a reason that may pass. One call at a time.
  Task<bool> settle_all(settle::Findings found);
  void tick() { rows_.tick(); }

 private:
  /// One file with siblings. The steps below fail with kRefused if it has to wait for a person, or for other rows.
  struct Contested {
    GitFolder& repository;
    std::string path;  // inside of the repository
    fs::Contest contest;
    const std::vector<fs::Shown>& names() const { return contest.row->view.names; }
  };
  /// The commit that is checked out, and the versions of the log of HEAD. The first one ends in that commit.
  struct Head {
    std::string commit;
    std::vector<Bytes> logs;
    std::size_t first = 0;  // its number among the names of the log
  };

  std::optional<GitFolder> repository_of(const settle::Conflict& conflict);
  Task<Result<Unit>> settle(GitFolder& repository, std::string path, settle::File file);
  Task<Result<Unit>> settle_reflog(Contested& log, std::size_t first);
  Task<Result<Unit>> settle_stash_log(Contested& log);
  Task<Result<Unit>> settle_ref(Contested& ref);
  Task<Result<Unit>> settle_packed_refs(Contested& packed);
  Task<Result<Unit>> settle_index(Contested& index, Head head);
  /// Fails with kRefused unless the commits that the hosts had checked out are all part of it.
  Task<Result<Head>> common_head(GitFolder& repository);
  /// Returns the versions from the number `first` on, and then those before it.
  Task<Result<std::vector<fs::ReflogVersion>>> reflogs_of(Contested& log, std::size_t first);
  /// Returns nothing if the history lacks it.
  Task<Result<Bytes>> ancestor_of(Contested& file, std::size_t one, std::size_t other);

  const Reader& store_;
  const RowIndex& index_;
  Client& client_;
  fs::Env& env_;
  const AutoMerger::FindAncestor ancestor_;
  const bool drops_reflogs_;
  fs::RowClient rows_{client_, env_, kVolumeHome};
  fs::BlockCache blocks_{1 << 20};
  fs::Decider decider_{client_, env_, rows_, blocks_};
  std::set<Bytes> waiting_;  // the states of the repositories in which the last call has found nothing to settle
};

}  // namespace kinfs::daemon
