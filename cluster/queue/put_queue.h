// The puts that a mount has answered before its daemon has them, in memory that both processes share and outlive
// (man/internals/write-path.md, "The queue").
//
// One mount, the *owner*, adds puts at the head while the queue is *open*. The daemon takes them in order, and frees
// their room once they are *done*: W owners have them. Adding and closing change one atomic word. So a put is either
// found by a daemon that has closed the queue, or its mount learns that it was not added.
//
// The daemon lends its next dots with an open queue, so the mount knows the state that each put will leave.
//
// Threading: one thread of the mount, and one of the daemon. Neither trusts the positions that the other has written.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cluster/core/message.h"

namespace kinfs::cluster {

class PutQueue {
 public:
  static constexpr std::uint32_t kBytes = 1 << 20;
  /// Counts all bytes that were ever added, and wraps around.
  using Position = std::uint32_t;
  struct State {
    Position head = 0;
    std::uint32_t epoch = 0;  // grows when the queue opens or closes
    bool is_open() const { return epoch % 2 == 1; }
  };

  /// The queue begins closed.
  explicit PutQueue(ClientId owner) : owner_(owner) {}
  ClientId owner() const { return owner_; }
  State state() const { return state_; }
  Position done() const { return done_; }
  /// Whether the put that ends at `end` is done.
  bool is_done(Position end) const { return end - done() - 1 >= kBytes; }
  /// Whether no daemon will open this queue again.
  bool is_retired() const { return is_retired_; }
  void close();

  // --- for the mount ---
  /// They belong to the epoch of an earlier state() if add() succeeds with that.
  QueueTerms terms() const;
  /// Returns the new head; nullopt if the queue has no room, or its state is not `seen` any more.
  std::optional<Position> add(State seen, const PutRequest& put);

  // --- for the daemon ---
  /// Call it on a closed queue, all of whose puts are taken.
  void open(const QueueTerms& terms);
  /// Sets all terms but the first dot.
  void renew(const QueueTerms& terms);
  /// Returns the put at `at`, which lies before the head, and moves `at` behind it. If it cannot be read, fails with
  /// kCorrupt. If even its length is wrong, `at` moves to the head.
  Result<PutRequest> read(Position* at) const;
  /// Wipes the puts before `end`, and frees their room.
  void finish(Position end);
  void retire();

  /// Makes an empty queue in a new file at `path`, which the users of the daemon's socket can open. Fails with kIo.
  static Result<std::shared_ptr<PutQueue>> make_file(const std::string& path, ClientId owner);
  /// Returns the queue in the file at `path`; null if there is none that this process can use.
  static std::shared_ptr<PutQueue> open_file(const std::string& path);
  static std::string path_beside(const std::string& socket) { return socket + ".queue"; }

 private:
  static constexpr std::uint64_t kLayout = 0x3171'7366'6e69'6b00;  // a change of the members below needs another one

  void write_bytes(Position at, ByteView bytes);
  Bytes read_bytes(Position at, std::size_t size) const;

  const std::uint64_t layout_ = kLayout;
  const ClientId owner_;
  std::atomic<State> state_{};
  std::atomic<Position> done_ = 0, wiped_ = 0;
  std::atomic<bool> is_retired_ = false;
  std::atomic<NodeId> node_{};
  std::atomic<std::uint64_t> first_ = 0, end_ = 0, vouches_from_ = 0, clock_limit_ = 0;
  std::array<char, kBytes> ring_{};  // each put is a length of four bytes, and an encoded ClientFrame

  static_assert(std::atomic<State>::is_always_lock_free && std::atomic<std::uint64_t>::is_always_lock_free);
};

}  // namespace kinfs::cluster
