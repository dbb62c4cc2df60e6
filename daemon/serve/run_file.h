// Tells a start of the daemon whether everything that the run before it wrote is still in the store.
//
// A process that is killed loses nothing: its writes are in the kernel. A power cut or a failed sync loses the
// latest writes that were not synced, and a data directory restored from a copy is an older one. A node that does
// not notice claims to have writes of its own that are gone, and other hosts would drop their copies. So each run
// keeps a file beside its socket, outside the data directory, with its name and how much it has written. The next
// run trusts its store only if the store names the same run and has at least as much. A snapshot of a virtual machine
// holds that file too, so the machine must not have missed any time either (cluster/net/pause_watch.h).
//
// Threading: one thread at a time.
#pragma once

#include <cstdint>
#include <string>

#include "storage/disk/store.h"

namespace kinfs::daemon {

class RunFile {
 public:
  /// `machine_boot` identifies this boot of the machine. When it is empty (unknown), the store is never trusted.
  RunFile(std::string path, Bytes machine_boot);
  /// The name of this run; no other run has it.
  const Bytes& name() const { return name_; }
  /// Returns the name of the last run if `store` has everything that the run is known to have written, else an
  /// empty name.
  Bytes believed(const Store& store) const;
  /// Notes how much this run has written. If the file cannot be written, the next start may not notice a loss of
  /// the latest writes.
  void note(std::uint64_t written);
  /// The next start must not trust the store. Later calls of note() do nothing.
  void forget();

 private:
  const std::string path_;
  const Bytes machine_boot_;
  const Bytes name_;
  const std::int64_t lead_ms_;  // hypervisor_lead_ms() at the start; 0 without one
  std::uint64_t noted_ = 0;
  bool forgotten_ = false;
};

}  // namespace kinfs::daemon
