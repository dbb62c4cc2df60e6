// Merges the text files below directories with fs::kAutoMerge, where no changes overlap.
//
// Hosts take turns, and need not agree on them: two hosts that merge the same versions put equal bytes, which are one
// version.
//
// Threading: the thread of the node. Texts are compared by Host::compute().
#pragma once

#include <functional>
#include <map>

#include "daemon/host/platform.h"
#include "fs/settle/decision.h"

namespace kinfs::daemon {

class AutoMerger {
 public:
  /// Returns the latest version from which two siblings of a row stem. Fails with kNotFound if that is not known.
  using FindAncestor = std::function<Task<Result<fs::Entry>>(fs::RowId at, fs::Shown one, fs::Shown other)>;
  using Compute = std::function<Task<Result<Bytes>>(Platform::Work)>;
  AutoMerger(Client& client, fs::Env& env, FindAncestor ancestor, Compute compute)
      : client_(client), env_(env), ancestor_(std::move(ancestor)), compute_(std::move(compute)) {}

  /// Merges those conflicts that allow it. Returns false if some have failed for a reason that may pass. One call at a
  /// time.
  Task<bool> merge_all(settle::Findings found);
  void tick() { rows_.tick(); }

 private:
  static constexpr std::size_t kMostBytes = 1 << 20;  // of a file
  static constexpr int kMostComparisons = 3;          // of the same versions, if their result cannot be saved

  struct Tried {
    std::int64_t first_ms = 0, next_ms = 0;
    int comparisons = 0;
    bool is_final = false;
  };

  /// Fails with kRefused if a person has to decide.
  Task<Result<Unit>> merge(settle::File file, Tried* tried);
  Task<Result<Bytes>> text_of(fs::Entry entry);

  Client& client_;
  fs::Env& env_;
  FindAncestor ancestor_;
  Compute compute_;
  fs::RowClient rows_{client_, env_, kVolumeHome};
  fs::BlockCache blocks_{kMostBytes};
  fs::Decider decider_{client_, env_, rows_, blocks_};
  std::map<Bytes, Tried> tried_;  // by the events of the siblings
};

}  // namespace kinfs::daemon
