// A ring that keeps its promises and nothing else: the Client that tests of the file layer run on.
//
// Every host has a full copy of all rows; blocks are shared by all. Hosts that are not cut see each other's writes at
// once; a host that is cut reads and writes its own copy alone, and is told so (degraded). heal() merges all copies.
// Same calls, same order, same bytes: dots, events and clocks are counted, never drawn.
//
// Invariant: a call takes effect and is answered in one step of run(), in the order in which calls were made, so that
// a test decides what is under way when. With answer_at_once(true) there is no queue.
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"

namespace kinfs::fs::test {

/// Calls since the last reset, by kind; failed ones count too.
struct Calls {
  std::uint64_t gets = 0, scans = 0, puts = 0, put_rows = 0, sync_puts = 0;
  std::uint64_t blocks_put = 0, blocks_synced = 0, blocks_got = 0, usages = 0;
  std::uint64_t sets_synced = 0;
  std::uint64_t round_trips() const { return gets + scans + puts + blocks_put + blocks_got + usages + sets_synced; }
};

class FakeCluster {
 public:
  explicit FakeCluster(std::size_t hosts) : replicas_(hosts) {}

  // --- pumping ---
  void answer_at_once(bool on) { at_once_ = on; }
  /// Carries out the oldest call; false when there is none.
  bool step();
  /// Until no call is under way.
  void run();
  std::size_t under_way() const { return queue_.size(); }
  void post(std::function<void()> call);
  /// Starts `task`, pumps until it has ended, and ends the program when it never does.
  template <class T>
  T wait(Task<T> task) {
    std::optional<T> value;
    spawn(std::move(task), [&value](T&& v) { value.emplace(std::move(v)); });
    while (!value && step()) {
    }
    if (!value) {
      std::fputs("FakeCluster::wait: the task waits for something that is no call\n", stderr);
      std::abort();
    }
    return std::move(*value);
  }

  // --- trouble ---
  void cut(std::size_t host) { replicas_.at(host).cut = true; }
  void lose_row(const RowKey& key) {
    for (auto& replica : replicas_) replica.rows.erase(key);
  }
  /// Changes each stored version in place, as if it had been written so.
  void rewrite(const std::function<void(Version&)>& change) {
    for (auto& replica : replicas_) {
      for (auto& [key, row] : replica.rows) std::ranges::for_each(row.versions, change);
    }
  }
  /// All but the host `but`, which stays as it is.
  void heal(std::optional<std::size_t> but = std::nullopt);
  /// The next `times` puts of rows change nothing and end with `code`.
  void fail_puts(Errc code, std::size_t times) { put_failures_.assign(times, code); }
  /// The next `times` puts of rows take effect and end with kTimeout.
  void lose_put_answers(std::size_t times) { lost_answers_ = times; }
  void fail_block_puts(Errc code, std::size_t times) { block_failures_.assign(times, code); }
  /// Called once, right before the next exclusive put of a name.
  std::function<void()> before_name{};
  /// The same for the next put of any kind.
  std::function<void()> before_any_put{};
  /// The answer to the next put of rows is lost. This is called once, and then the put is repeated.
  std::function<void()> before_repeat{};
  /// From now on no set of blocks is known to be on disk.
  void forget_sync(bool on) { sync_forgotten_ = on; }
  void fail_block_gets(Errc code, std::size_t times) { block_get_failures_.assign(times, code); }
  void fail_holds(Errc code, std::size_t times) { hold_failures_.assign(times, code); }
  /// The next `times` gets and scans end with `code`.
  void fail_reads(Errc code, std::size_t times) { read_failures_.assign(times, code); }
  /// The next get is answered from the copy of this host, even if that host is cut.
  std::optional<std::size_t> next_get_from{};

  // --- the clock that all clients start from ---
  void advance_ms(std::int64_t ms) { now_ms_ += ms; }
  std::int64_t now_ms() const { return now_ms_; }

  // --- what tests look at ---
  Calls calls;
  StoreUsage usage{100ull << 30, 60ull << 30, 0, 0};
  std::size_t max_blocks_under_way = 0;  // puts of blocks, called and not answered
  std::map<BlockKey, SharedBytes> blocks;
  std::uint32_t hold_for_ms = 0;               // what is said to whoever holds trees
  std::vector<std::vector<BlockTree>> held{};  // each time that somebody did
  std::vector<BlockTree> closed{};             // see Hold::kClosed
  const std::map<RowKey, Row>& rows(std::size_t host) const { return replicas_.at(host).rows; }
  static constexpr std::uint64_t kFirstNode = 100;  // in the dots of host 0
  std::size_t hosts() const { return replicas_.size(); }

 private:
  friend class FakeClient;
  using PartitionKey = std::pair<VolumeId, Bytes>;
  struct Replica {
    std::map<RowKey, Row> rows;
    std::map<PartitionKey, PartitionStat> stats;
    std::uint64_t counter = 0;  // of the dots given here
    bool cut = false;
  };

  bool degraded(std::size_t host) const;
  void apply(Replica& replica, const RowKey& key, const Row& row);
  PartitionStat stat(std::size_t host, VolumeId volume, const Bytes& partition_key) const;
  static std::optional<Errc> next_of(std::deque<Errc>& failures);

  Result<GetResult> get(std::size_t host, const RowKey& key);
  Result<ScanResult> scan(std::size_t host, const RowKey& from, ScanLimit limit);
  Result<PutResult> put(std::size_t host, VolumeId volume, const Bytes& partition_key, const std::vector<RowPut>& rows,
                        PutOptions options);
  PutRowResult put_row(std::size_t host, const RowKey& key, const RowPut& put);
  Result<Unit> put_block(const BlockKey& key, const SharedBytes& bytes, bool sync);
  Result<bool> sync_blocks(const BlockSet& blocks);
  Result<SharedBytes> get_block(const BlockKey& key);
  Result<std::uint32_t> hold_trees(const std::vector<BlockTree>& trees);

  std::vector<Replica> replicas_;
  std::deque<std::function<void()>> queue_;
  bool at_once_ = false;
  bool sync_forgotten_ = false;
  std::int64_t now_ms_ = 1'700'000'000'000;
  std::deque<Errc> put_failures_, block_failures_, block_get_failures_, read_failures_, hold_failures_;
  std::size_t lost_answers_ = 0;
  std::size_t blocks_under_way_ = 0;
};

class FakeClient : public Client {
 public:
  FakeClient(FakeCluster& cluster, std::size_t host_index, std::string host, ClientId client, std::uint64_t boot = 1)
      : cluster_(cluster), host_index_(host_index), host_(std::move(host)), client_(client), boot_(boot) {}

  Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) override;
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) override;
  Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                              PutOptions options) override;
  Task<Result<Unit>> put_block(BlockKey key, SharedBytes bytes, PutOptions options) override;
  Task<Result<bool>> sync_blocks(BlockSet blocks) override;
  Task<Result<SharedBytes>> get_block(BlockKey key) override;
  Task<Result<std::uint32_t>> hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) override;
  Task<Result<StoreUsage>> usage() override;
  Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) override;
  Task<Result<LockResult>> lock(Bytes partition_key, LockCall call) override;

  EventId next_event() override { return {client_, boot_, ++sequence_}; }
  Hlc next_hlc() override;
  const std::string& host() const override { return host_; }

  /// The file of the last lock that this host took. Locks of two hosts exclude each other only on the same file.
  Bytes locked_file_id;
  /// This host's wall clock is off by so much.
  std::int64_t skew_ms = 0;
  /// With this, changes() waits for tell(); else the client cannot follow.
  bool is_roaming = false;
  bool roams() const override { return is_roaming; }
  std::uint64_t connection = 0;
  std::uint64_t connections() const override { return connection; }
  NodeId host_id() const override { return NodeId{host_index_ + 1}; }
  /// Answers the call of changes() that waits.
  void tell(Result<Changes> changes) { std::exchange(told_, {}).set(std::move(changes)); }

 private:
  void observe(const Row& row);

  FakeCluster& cluster_;
  std::size_t host_index_;
  std::string host_;
  ClientId client_;
  std::uint64_t boot_;
  std::uint64_t sequence_ = 0;
  Hlc last_;
  Promise<Result<Changes>> told_;
};

}  // namespace kinfs::fs::test
