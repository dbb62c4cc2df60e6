// Remembers the files in which this host has met the proof of a fork (fs/merge/forks.h), and reports them until an
// admin dismisses them.
//
// Threading: the thread of the node.
#pragma once

#include <string>
#include <vector>

#include "daemon/host/copies/file_paths.h"
#include "daemon/host/service.h"
#include "fs/past/records.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// Takes no arguments. Fails if the disk refuses the change.
inline constexpr const char* kDismissForksCommand = "dismiss-forks";
/// The key of the list in Store::past().
inline constexpr const char* kForksKey = "forks";

class ForkLog : public Service {
 public:
  ForkLog(Store& store, const cluster::Node& node, FilePaths paths);

  std::vector<Command> commands() override;
  void report(Status& status) const override;
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void saved(const Batch& batch) override;

 private:
  struct Fork {
    std::string host;
    fs::NamePlace place;
    bool operator==(const Fork&) const = default;
    static auto fields(auto& v) { return std::tie(v.host, v.place.first, v.place.second); }
  };

  Result<Bytes> dismiss();

  Store& store_;
  const cluster::Node& node_;
  const FilePaths paths_;
  std::vector<Fork> forks_;
  bool is_unsaved_ = false;
  std::uint64_t dismissed_clashes_ = 0;  // of Counters::dot_clashes, which a fork raises too
};

}  // namespace kinfs::daemon
