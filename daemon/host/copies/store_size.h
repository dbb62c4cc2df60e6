// Adds up the files of one store, for the status of local folders. It reads only the partitions that have changed.
//
// Threading: the thread of the host.
#pragma once

#include "daemon/base/copy_count.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class StoreSize {
 public:
  /// Begins a pass, unless one is under way.
  void refresh() { next_ %= kPartitions; }
  /// Reads some hundred rows of the pass. Rows that cannot be read are left out.
  void step(const Reader& store);
  bool idle() const { return next_ == kPartitions; }
  CopyAmount amount() const;

 private:
  struct Counted {
    ItemSum sum;
    CopyAmount amount;
  };
  std::map<std::uint16_t, Counted> partitions_;
  std::uint16_t next_ = kPartitions;
  Counted so_far_;  // of that partition
  Bytes after_;
};

}  // namespace kinfs::daemon
