// A mount in the simulated cluster: the real file layer, whose requests go to simulated hosts.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/queue/queue_client.h"
#include "fs/files/filesystem.h"
#include "fs/local/routing_client.h"
#include "fs/rows/env.h"
#include "sim/mount_bugs.h"
#include "sim/world.h"

namespace kinfs::sim {

class LocalHost;

inline constexpr std::int64_t kReconnectUs = 3'000'000;  // at most, until a mount follows its restarted daemon again

/// Ends after `delay_us` of simulated time.
Task<Unit> rest(World& world, std::int64_t delay_us);

/// Runs the world until `task` ends, or for two minutes.
template <class T>
Result<T> run_to_end(World& world, Task<Result<T>> task) {
  const auto out = std::make_shared<std::optional<Result<T>>>();
  spawn(std::move(task), [out](Result<T> done) { *out = std::move(done); });
  world.run_until([&] { return out->has_value(); }, 120'000'000);
  return out->has_value() ? std::move(**out) : fail(Errc::kTimeout, "the call has no end");
}

/// Sends requests as the socket client of a mount does: to the own host and, while that gives no answer, to another
/// near host that it reaches. The mount of a roaming host turns to no other.
class MountClient : public cluster::QueueClient {
 public:
  /// Called with each row that an answer shows, and with what this mount puts into one.
  using Shows = std::function<void(const RowKey& key, const Row& row)>;
  MountClient(World& world, std::size_t host, ClientId id, Shows shows)
      : QueueClient(id, "host" + std::to_string(host + 1)), world_(world), host_(host), shows_(std::move(shows)) {
    if (world.has_queues()) want_queue();
  }

  Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                              PutOptions options) override;
  std::optional<PutResult> put_ahead(VolumeId volume, const Bytes& partition_key, std::vector<RowPut>& rows,
                                     const std::vector<const Row*>& known) override;
  Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) override;
  Task<Result<LockResult>> lock(Bytes partition_key, LockCall call) override;
  bool roams() const override { return world_.roams(host_); }
  NodeId host_id() const override;
  std::uint64_t detours() const override { return detours_; }
  std::size_t home() const { return host_; }
  /// Call it before a program uses a local folder.
  void use(LocalHost& local) { local_ = &local; }
  /// Asks for no more changes.
  void unmount() { is_unmounted_ = true; }
  /// Sends nothing any more: all calls fail.
  void die() { is_unmounted_ = is_dead_ = true; }
  bool is_dead() const { return is_dead_; }
  /// Counts the puts that reached too few owners, or had no answer.
  std::uint64_t unsure_puts() const { return unsure_puts_; }
  /// Counts the puts that were answered before the daemon had them.
  std::uint64_t puts_ahead() const { return puts_ahead_; }
  /// Counts the reads that too few owners answered.
  std::uint64_t unsure_reads() const { return unsure_reads_; }
  /// Until then, what the daemon tells of changes stays on its way.
  void delay_changes(std::int64_t until_us) { hears_from_us_ = until_us; }
  /// Counts the lock calls that reached too few owners, or had no answer for half a lease.
  std::uint64_t unsure_locks() const { return unsure_locks_; }
  /// Until then the mount of a laptop may grant locks without a call, because it has learnt that it is offline.
  std::int64_t offline_until_us() const { return offline_until_us_; }

 private:
  /// Fails with kTimeout if no host answers within the time that a system call waits.
  Task<cluster::Answer> ask(cluster::Request request) override;
  std::int64_t wall_ms() override { return world_.wall_ms(host_); }
  void saw(VolumeId volume, const Bytes& partition_key, const Bytes& sort_key, const Row& row) override {
    RequestClient::saw(volume, partition_key, sort_key, row);
    bugs_.saw(sort_key, row);
    shows_({volume, partition_key, sort_key}, row);
  }
  std::shared_ptr<cluster::PutQueue> find_queue() override { return world_.queue_of(host_); }
  bool has_daemon() const override { return !is_dead_ && world_.up(host_); }
  void tail_was_unsure() override { ++unsure_puts_; }
  void show_put(VolumeId volume, const Bytes& partition_key, const std::vector<RowPut>& rows, const PutResult& done);
  std::size_t host_to_ask(std::size_t attempt) const;

  World& world_;
  std::size_t host_;
  Shows shows_;
  LocalHost* local_ = nullptr;
  MountBugs bugs_{world_.bug()};
  std::uint64_t unsure_puts_ = 0, unsure_locks_ = 0, unsure_reads_ = 0, detours_ = 0, puts_ahead_ = 0;
  std::int64_t hears_from_us_ = 0, offline_until_us_ = -1;
  std::uint64_t losses_ = 0;  // World::losses() at the last put ahead
  bool is_unmounted_ = false;
  bool is_dead_ = false;
};

/// The clocks of a simulated host. Each thread is a process.
class MountEnv : public fs::Env {
 public:
  /// Each thread is a process with an executable of its own, but those from this one on all run one file server.
  static constexpr std::uint32_t kFirstOfServer = 1'000'000;
  MountEnv(World& world, std::size_t host) : world_(world), host_(host) {}
  std::int64_t mono_us() override { return world_.clock_us(host_); }
  std::int64_t wall_ns() override { return world_.wall_ms(host_) * 1'000'000; }
  std::optional<fs::ProcessId> process_of(std::uint32_t thread) override { return fs::ProcessId{thread}; }
  std::string executable_of(std::uint32_t thread) override {
    if (world_.bug() == PlantedBug::kForgetReads) return std::to_string(++lookups_);
    return std::to_string(world_.bug() == kForgetPrograms ? thread : std::min(thread, kFirstOfServer));
  }
  bool has_ended(const fs::ProcessId& /*process*/) override { return world_.bug() == PlantedBug::kForgetReads; }
  void report(const std::string& words) override { world_.complaints.insert(words); }

 private:
  World& world_;
  std::size_t host_;
  std::uint64_t lookups_ = 0;
};

/// A mounted directory, with names where the kernel has node ids. Directories are named by their node.
class SimMount {
 public:
  struct Open {
    std::uint64_t node = 0;
    std::uint64_t handle = 0;
  };
  /// `number`: tells the mounts of one host apart.
  SimMount(World& world, std::size_t host, MountClient::Shows shows, std::size_t number = 0);

  /// Returns 0 if there is no such name.
  Task<Result<std::uint64_t>> find(std::uint64_t directory, std::string name, fs::Caller caller);
  Task<Result<Unit>> mkdir(std::uint64_t directory, std::string name, fs::Caller caller);
  /// echo TEXT > NAME. Returns whether the file still had a name when it was closed.
  Task<Result<bool>> save(std::uint64_t directory, std::string name, Bytes text, fs::Caller caller,
                          std::uint32_t mode = 0644);
  /// Makes and syncs a file in the top directory, with `pieces` short and different texts that lie `stride` bytes
  /// apart.
  Task<Result<Unit>> save_sparse(std::string name, std::uint64_t pieces, std::uint64_t stride);
  /// echo TEXT >> NAME, for a file that is there. Returns the same.
  Task<Result<bool>> append(std::uint64_t directory, std::string name, Bytes text, fs::Caller caller);
  Task<Result<Unit>> chmod(std::uint64_t directory, std::string name, std::uint32_t mode, fs::Caller caller);
  Task<Result<Bytes>> read(std::uint64_t directory, std::string name, fs::Caller caller);
  Task<Result<std::vector<fs::Listed>>> list(std::uint64_t directory);

  /// open(2) of a new file with O_EXCL, and close(2).
  Task<Result<Unit>> make(std::uint64_t directory, std::string name, fs::Caller caller);
  /// Opens a file as the kernel does: it looks a name up anew, once, if its node is gone.
  Task<Result<Open>> open(std::uint64_t directory, std::string name, fs::OpenFlags flags, fs::Caller caller);

  /// As in a power cut: what the mount has not sent is never sent.
  void die() { client_.die(); }
  /// Its last request ends within about a second.
  void unmount() { client_.unmount(); }
  MountClient& client() { return client_; }
  fs::Filesystem& files() { return files_; }
  std::uint64_t unsure_puts() const { return client_.unsure_puts(); }

 private:
  /// write(2), fstat(2) and close(2). Returns whether the file has a name.
  Task<Result<bool>> write_and_close(Open file, Bytes text, bool append);
  void tick();

  World& world_;
  MountClient client_;
  fs::RoutingClient routes_{client_, [] { return false; }};
  MountEnv env_;
  fs::Filesystem files_;
};

/// Whether all calls so far have reached a majority, and no laptop has been offline for a lock.
bool had_majorities(World& world, const std::vector<std::unique_ptr<SimMount>>& mounts);

}  // namespace kinfs::sim
