// Carries out `kinfs restore` in a mount: finds what is wanted (wanted.h), plans (plan.h), and puts the old versions
// again (fs/files/reviver.h).
//
// The command asks for the steps a few at a time, so it can show the progress, and a restore stops when its command
// does. A database or a repository that was begun is finished first.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/filesystem.h"
#include "fs/past/tree.h"
#include "fs/restore/rights.h"

namespace kinfs::fs {

class Restores {
 public:
  Restores(Filesystem& files, PastTree* past, OwnerWords owner_words = {})
      : files_(files), past_(past), owner_words_(std::move(owner_words)) {}

  /// Fails as find_wanted() does, with kUnavailable if hosts stop answering, and with kRefused for an unknown plan.
  Task<Result<settle::Restoring>> answer(settle::RestoreCall call, Viewer user);
  /// Forgets the plans that nobody has asked for in ten minutes.
  void tick();

 private:
  class Run;
  Filesystem& files_;
  PastTree* const past_;
  const OwnerWords owner_words_;
  std::map<std::uint64_t, std::shared_ptr<Run>> runs_;
};

}  // namespace kinfs::fs
