// Merges the text files below directories with fs::kAutoMerge, where no changes overlap.
//
// Hosts take turns, and need not agree on them: two hosts that merge the same versions put equal bytes, which are one
// version.
//
// Threading: the thread of the node. Texts are compared on a thread of their own, for which the destructor waits.
#pragma once

#include <functional>
#include <future>
#include <map>

#include "fs/settle/decision.h"

namespace kinfs::daemon {

class AutoMerger {
 public:
  /// Returns the latest version from which two siblings of a row stem. Fails with kNotFound if that is not known.
  using FindAncestor = std::function<Task<Result<fs::Entry>>(fs::RowId at, fs::Shown one, fs::Shown other)>;
  AutoMerger(Client& client, fs::Env& env, FindAncestor ancestor)
      : client_(client), env_(env), ancestor_(std::move(ancestor)), rows_(client, env, kVolumeHome) {}

  /// Merges those conflicts that allow it. Returns false if some have failed for a reason that may pass. One call at a
  /// time.
  Task<bool> merge_all(settle::Findings found);
  /// Call it several times a second unless idle().
  void tick();
  bool idle() const { return !comparing_.valid(); }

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
  /// `texts` are the first version, and then each other one after its ancestor.
  Task<Result<Bytes>> compare(std::vector<Bytes> texts);
  Task<Result<Bytes>> text_of(fs::Entry entry);

  Client& client_;
  fs::Env& env_;
  FindAncestor ancestor_;
  fs::RowClient rows_;
  fs::BlockCache blocks_{kMostBytes};
  fs::Decider decider_{client_, env_, rows_, blocks_};
  std::future<Result<Bytes>> comparing_;
  Promise<Unit> compared_;
  std::map<Bytes, Tried> tried_;  // by the events of the siblings
};

}  // namespace kinfs::daemon
