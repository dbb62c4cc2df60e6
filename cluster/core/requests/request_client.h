// The Client interface over the requests that a node takes. Derived classes say how a request gets to a node: mounts
// and commands use a socket, simulated mounts the simulator, and the daemon hands its own to the node in its process.
//
// Threading: see Client.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "cluster/core/base/hlc_clock.h"
#include "cluster/core/message.h"
#include "cluster/core/requests/own_events.h"

namespace kinfs::cluster {

/// Names the row in `put`. The same row has the same name in other puts.
Bytes row_name(const PutRequest& put, const RowPut& row);

/// Whether `row` has seen `event`, or a later one of that boot. For an event that is not put yet, this shows that the
/// machine was put back to a snapshot with its memory. Its put would count as a retry, and be dropped.
bool is_used_up(const EventId& event, const Row& row);

class RequestClient : public Client {
 public:
  /// No other client has `id`. `boot` is greater at each start of this one.
  RequestClient(ClientId id, std::string host, std::uint64_t boot = 1) : id_(id), host_(std::move(host)), boot_(boot) {}

  Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) override;
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) override;
  Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                              PutOptions options) override;
  Task<Result<Unit>> put_block(BlockKey key, SharedBytes bytes, PutOptions options) override;
  Task<Result<Unit>> put_new_block(NewBlock block, PutOptions options) override;
  Task<Result<bool>> sync_blocks(BlockSet blocks) override;
  Task<Result<SharedBytes>> get_block(BlockKey key) override;
  Task<Result<BlockPart>> get_range(BlockKey key, BlockRange range) override;
  Task<Result<std::uint32_t>> hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) override;
  Task<Result<StoreUsage>> usage() override;
  void note_uses(const Bytes& notes) override;
  Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) override;
  Task<Result<LockResult>> lock(Bytes partition_key, LockCall call) override;

  /// For a client whose identity was lent: call it before the first put. `previous` is the last event of that client of
  /// which nothing is known; later ones were on other rows.
  void vouch_from(std::uint64_t previous) { own_events_ = OwnEvents(previous); }
  EventId next_event() override { return {id_, boot_, ++sequence_}; }
  Hlc next_hlc() override;
  const std::string& host() const override { return host_; }
  std::uint64_t connections() const override { return blocks_elsewhere_; }

 protected:
  /// Returns the answer to `request`; an Error if none comes.
  virtual Task<Answer> ask(Request request) = 0;
  /// The same for a get or a scan.
  virtual Task<Answer> read(Request request) { return ask(std::move(request)); }
  /// Fills in RowPut::previous. Returns whether it is certain that no version was put before.
  bool vouch(PutRequest& put);
  ClientId id() const { return id_; }
  /// Returns the answer as a T, or its error.
  template <class T>
  static Result<T> part_of(Answer answer) {
    if (auto* part = std::get_if<T>(&answer)) return std::move(*part);
    if (auto* error = std::get_if<Error>(&answer)) return tl::unexpected(std::move(*error));
    return fail(Errc::kInternal, "kinfsd answered with something that was not asked for");
  }
  /// Goes on under a boot that is greater by `distance`, since the next events of this one may have been used.
  void leap(std::uint64_t distance) { boot_ += distance; }
  HlcClock& clock() { return clock_; }
  virtual std::int64_t wall_ms() = 0;
  /// An answer shows `row`. The clock of this client moves past those of its versions.
  virtual void saw(VolumeId volume, const Bytes& partition_key, const Bytes& sort_key, const Row& row);

 private:
  Task<Answer> commit(PutRequest put);
  /// Whether `row` has seen events of `boot` that this client has not made. Then it goes on under a later boot.
  bool leave_used_boot(std::uint64_t boot, const Row& row);

  const ClientId id_;
  const std::string host_;
  HlcClock clock_;
  OwnEvents own_events_;
  std::uint64_t boot_;
  std::uint64_t sequence_ = 0;
  std::uint64_t blocks_elsewhere_ = 0;  // see BlockStored
  std::uint32_t commit_pause_ = 0;  // puts that send their blocks first, before the next commit is tried
};

}  // namespace kinfs::cluster
