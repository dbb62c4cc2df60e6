// One count of copies for a command: it takes a census (census.h) of the files that a walk lists (name_walk.h).
//
// Threading: the thread of the host.
#pragma once

#include "daemon/host/copies/name_walk.h"

namespace kinfs::daemon {

class CopyCount {
 public:
  /// `witnesses`: this host, and then all other members.
  CopyCount(const NameWalk::Parts& parts, CountRequest request, std::vector<Witness> witnesses);
  CopyCount(const CopyCount&) = delete;
  CopyCount& operator=(const CopyCount&) = delete;

  /// Works for some milliseconds, and returns the report without its id. Fails with kNotFound for an unknown host or
  /// path. Call nothing else until it has ended.
  Task<Result<CountReport>> step();
  bool is_done() const { return walk_.is_done() && !has_files(); }
  const std::set<fs::DirectoryId>& local_tops() const { return walk_.local_tops(); }

 private:
  /// The files of one store that are being counted.
  struct Lot {
    std::optional<Census> census;
    std::vector<CountedFile> files;
  };
  bool has_files() const { return !shared_.files.empty() || !local_.files.empty() || !judged_.empty(); }
  Task<Result<Unit>> begin();
  Task<Unit> ask_for_sums(Witness* witness);
  Task<Unit> walk_some();
  void judge(CountedFile file, const Copies& copies, const std::vector<Witness>& witnesses);

  const NameWalk::Parts parts_;
  const CountRequest request_;
  std::vector<Witness> witnesses_;  // until begin() has ended
  CountReport report_;
  Lot shared_, local_;
  std::deque<CountedFile> judged_;  // and still to be named
  NameWalk walk_;
};

}  // namespace kinfs::daemon
