// A client that puts ahead (Client::put_ahead) through the queue that its daemon offers (put_queue.h).
//
// The *tail* is the puts in the queue that are not done. All other puts wait for it, so they keep their order. A read
// tells the daemon whether it must take the tail first. If another daemon answers in its place, or one that has not
// found the queue, this client sends the tail itself. Its events make that harmless.
//
// Threading: see Client.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "cluster/core/requests/request_client.h"
#include "cluster/queue/put_queue.h"

namespace kinfs::cluster {

class QueueClient : public RequestClient {
 public:
  /// No put is added while the oldest one of the tail has waited for so long.
  static constexpr std::int64_t kMostTailMs = 250;
  /// The rows of one put may have so many bytes afterwards.
  static constexpr std::size_t kMostQueuedBytes = 128 << 10;

  using RequestClient::RequestClient;
  /// Asks the daemon for a queue from now on.
  void want_queue() { wants_queue_ = true; }

  Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                              PutOptions options) override;
  bool may_put_ahead() override;
  std::optional<PutResult> put_ahead(VolumeId volume, const Bytes& partition_key, std::vector<RowPut>& rows,
                                     const std::vector<const Row*>& known) override;
  Task<Result<Unit>> flush() override;
  Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) override;

 protected:
  /// Returns the daemon's present queue, whoever owns it; null if there is none.
  virtual std::shared_ptr<PutQueue> find_queue() = 0;
  /// Whether the own daemon runs, as far as this client knows.
  virtual bool has_daemon() const = 0;
  /// The tail has had a degraded put, or was sent by this client.
  virtual void tail_was_unsure() {}
  /// Forgets the tail, as a power cut does.
  void drop_tail() { tail_.clear(); }

 private:
  struct Queued {
    std::uint64_t number = 0;  // counts all puts ahead
    PutQueue::Position end = 0;
    std::int64_t added_ms = 0;  // by the wall clock
    PutRequest put;
  };
  Task<Answer> read(Request request) override;
  /// Drops the puts that are done, and returns whether any is left.
  bool has_tail();
  bool meets_tail(const Request& read) const;
  std::uint64_t way() const { return connections() + detours(); }
  Task<Result<Unit>> finish_tail(bool is_urgent);
  Task<Unit> watch_tail();
  void begin_to_watch();

  bool wants_queue_ = false;
  std::shared_ptr<PutQueue> queue_;  // null only if the tail is empty
  std::deque<Queued> tail_;
  std::uint64_t added_ = 0;
  std::uint64_t tail_way_ = 0;  // way() when the tail began
  std::uint32_t epoch_ = 0;     // of the last put
  std::uint64_t next_dot_ = 0;  // in that epoch
  bool is_watching_ = false, is_hurrying_ = false;
  AsyncMutex sending_;
};

}  // namespace kinfs::cluster
