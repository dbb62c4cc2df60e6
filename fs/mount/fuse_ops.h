// The kernel's side of a mount: reads requests, calls Filesystem and sends the replies. Only this file and its
// source know libfuse.
//
// Threading: serve_next() reads a request, takes the strand, starts the call and releases the strand. The thread that
// ends the call replies, still inside the strand. So a call that waits for the ring holds no thread and no lock.
// Two threads of their own make the kernel drop names and pages (notice_thread.h).
//
// Signals: a call ends with EINTR only if its program is being killed; see waiting_calls.h.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "fs/files/filesystem.h"
#include "fs/mount/live_ids.h"
#include "storage/base/result.h"

namespace kinfs::fs {

class ControlService;
class PastTree;

struct FuseOptions {
  std::string source = "kinfs";  // the volume, as /proc/mounts shows it
  std::string directory;
  std::string device;                       // of the mount to continue, as device() returned it
  std::vector<std::string> kernel_options;  // ro, nosuid, … as mount(8) has them
  LiveIds* ids = nullptr;                   // must be set
  PastTree* past = nullptr;  // shown as .kinfs
  bool allow_other = false;
  bool debug = false;
  /// Sees each request first, and returns whether it has answered it on the descriptor; see ReplayGate. May be empty.
  std::function<bool(std::span<char>, int)> gate;
  ControlService* control = nullptr;
};

class FuseServer {
 public:
  /// Mounts the directory. Fails with kIo if the kernel refuses; libfuse prints the reason on standard error.
  static Result<std::unique_ptr<FuseServer>> mount(Filesystem& filesystem, std::mutex& strand, FuseOptions options);
  /// Continues a mount whose process has died. `connection` is the descriptor that connection() returned there.
  static Result<std::unique_ptr<FuseServer>> resume(Filesystem& filesystem, std::mutex& strand, FuseOptions options,
                                                    int connection);
  /// Returns the descriptor of the FUSE connection. While a process has it, the kernel keeps the mount.
  int connection() const;
  /// Returns the device of the mount, as MAJOR:MINOR.
  const std::string& device() const;
  /// Unmounts if the directory is still mounted. Call it without the strand, after end().
  ~FuseServer();

  /// Call it once before serve_next(), without the strand. `ready` is called once the kernel has begun.
  void begin(std::function<void()> ready);
  /// Returns a descriptor that is readable while there is work for serve_next().
  int requests() const;
  /// Starts the call for the next request, if there is one; it never waits. Returns false once the directory is
  /// unmounted. Only one thread may call it, without the strand.
  bool serve_next();
  /// Call it after the last serve_next(), without the strand. The kernel is told of no further changes.
  void end();
  void unmount();
  /// Makes the kernel drop its pages of these nodes, and the names that lead elsewhere, soon. Call it without the
  /// strand.
  void invalidate(const std::vector<std::uint64_t>& nodes);
  /// Makes the kernel drop the owners and ACLs of all nodes, soon. Call it without the strand.
  void forget_owners();
  /// Has the kernel write what programs have changed through shared memory maps. Returns false if that takes longer
  /// than ten seconds. Call it without the strand, while another thread calls serve_next().
  bool write_back_maps();
  /// Bounds the table of inodes, which is as large as the kernel's. Call it now and then, without the strand.
  void limit_inodes();
  /// Answers the requests of programs that are being killed, and serves those that had to wait for their calls. Call it
  /// several times a second, without the strand.
  void end_dying();
  /// Returns (name, number of requests so far) for each kind of request that came. Call it inside the strand.
  std::vector<std::pair<std::string, std::uint64_t>> counters() const;

  struct Impl;  // public for the callbacks in fuse_ops.cc

 private:
  explicit FuseServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kinfs::fs
