// The table of this host's history. Its keys:
//
//   'v' directory name 0 stamp   a PastVersion
//   'a' stamp                    its PastAge; so the oldest come first
//   's'                          the PastSums
//
// A stamp is the time at which this host took the version in, made unique. Changes go into a batch together with the
// sums and with the references to blocks, so a crash leaves all three in step. Reads fail as those of Store do.
//
// Threading: the thread of the node.
#pragma once

#include "fs/past/records.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

struct PastAge {
  fs::NamePlace place;
  std::uint64_t stamp = 0;
  std::int64_t came_ns = 0, went_ns = 0;
  std::uint64_t record_bytes = 0;
  std::uint64_t block_bytes = 0;  // that no later version of the file has
  bool may_be_thinned = false;
  static auto fields(auto& v) {
    return std::tie(v.place.first, v.place.second, v.stamp, v.came_ns, v.went_ns, v.record_bytes, v.block_bytes,
                    v.may_be_thinned);
  }
};

struct PastSums {
  fs::HistoryLimits limits{30, fs::HistoryLimits::kTenthOfDisk};
  std::uint64_t versions = 0, record_bytes = 0, block_bytes = 0;
  std::uint64_t last_stamp = 0;
  std::uint64_t hourly_until = 0, daily_until = 0;  // thinning has looked at all lower stamps
  std::uint64_t bytes() const { return record_bytes + block_bytes; }
  static auto fields(auto& v) {
    return std::tie(v.limits, v.versions, v.record_bytes, v.block_bytes, v.last_stamp, v.hourly_until, v.daily_until);
  }
};

class PastTable {
 public:
  explicit PastTable(Store& store);

  /// With the changes that are not committed yet.
  PastSums& sums() { return sums_; }
  const PastSums& sums() const { return sums_; }
  /// Returns up to `most` versions of the directory, from (place, stamp) on.
  Result<std::vector<fs::PastVersion>> versions(const fs::NamePlace& place, std::uint64_t stamp,
                                                std::size_t most) const;
  /// Fails with kNotFound.
  Result<fs::PastVersion> version(const fs::NamePlace& place, std::uint64_t stamp) const;
  /// Returns the first entry from `stamp` on; nullopt if there is none, or it cannot be read.
  std::optional<PastAge> age_from(std::uint64_t stamp) const;
  /// Reads all entries from `stamp` on, and returns their size.
  Result<std::uint64_t> bytes_from(std::uint64_t stamp) const;

  /// Takes the place, the blocks and the flag from `age`, and fills in the rest.
  void add(PastAge age, fs::PastVersion record, std::int64_t now_ns, Batch* batch);
  /// `tree`: that of the version.
  void drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch* batch);
  void set_block_bytes(PastAge age, std::uint64_t bytes, Batch* batch);
  /// Applies the batch with the sums. After an error the sums are those of the last commit.
  Result<void> commit(Batch& batch);

 private:
  Store& store_;
  PastSums sums_, stored_;
};

}  // namespace kinfs::daemon
