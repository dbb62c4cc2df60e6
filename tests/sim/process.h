// One life of a simulated daemon: the real Host, on a platform and a disk that the World plays.
//
// The process may die before any effect. It then does nothing more that others can see, and the World ends it once its
// input has returned.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include "daemon/host/host.h"
#include "sim/mount.h"
#include "sim/world.h"

namespace kinfs::sim {

class World::Process : private daemon::Platform, private Store {
 public:
  Process(World& world, std::size_t index, daemon::HostConfig config);
  ~Process() override;
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  daemon::Host& host() { return host_; }
  bool is_dead() const { return is_dead_; }
  /// Call it before each effect. Returns false if the process has died by now.
  bool survives();

 private:
  /// Gives the host an input after some time, unless this life has ended by then.
  void later(std::int64_t delay_us, std::function<void()> what);
  Result<void> may_write(std::uint64_t bytes, std::uint64_t reserves);
  Result<void> may_put(const BlockKey& key, std::uint64_t bytes);

  cluster::Time now() override { return world_.time_of(world_.hosts_[index_]); }
  fs::Env& env() override { return env_; }
  void send(const cluster::Message& message) override;
  void set_members(const std::vector<Member>& /*members*/) override {}
  void sync(std::uint64_t token) override;
  void fail(const Error& error) override { world_.complaints.insert("a daemon ends: " + error.text); }
  void post(std::function<void()> next) override { later(0, std::move(next)); }
  Result<std::shared_ptr<cluster::PutQueue>> make_queue(ClientId owner) override;
  void compute(Work work, std::function<void(Result<Bytes>)> done) override;

  Result<void> apply(const Batch& batch) override;
  Result<void> put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at, Checksum sum) override;
  Result<void> put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum) override;
  Result<void> sync() override;
  StoreUsage usage() const override { return world_.usage(index_); }

  Result<Row> get(const RowKey& key) const override { return disk_.get(key); }
  Result<RowPage> scan(VolumeId volume, ByteView key, ByteView from, ScanLimit limit) const override {
    return disk_.scan(volume, key, from, limit);
  }
  Result<PartitionStat> stat(VolumeId volume, ByteView key) const override { return disk_.stat(volume, key); }
  Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const override {
    return disk_.hints(target, after, limit);
  }
  Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const override {
    return disk_.block_hints(target, after, limit);
  }
  bool has_hint(NodeId target, const RowKey& key) const override { return disk_.has_hint(target, key); }
  Result<std::uint64_t> hint_sequence(NodeId target, const BlockKey& key) const override {
    return disk_.hint_sequence(target, key);
  }
  std::uint64_t hint_count(NodeId target) const override { return disk_.hint_count(target); }
  std::vector<NodeId> hint_targets() const override { return disk_.hint_targets(); }
  Result<std::uint64_t> last_hint_sequence() const override { return disk_.last_hint_sequence(); }
  Result<std::optional<NodeMeta>> meta() const override { return disk_.meta(); }
  Result<SharedBytes> get_block(const BlockKey& key) const override { return disk_.get_block(key); }
  SharedBytes patch_of(const BlockKey& key) const override { return disk_.patch_of(key); }
  std::vector<MarkedBlock> marked(BlockMark mark, std::uint64_t before_at) const override {
    return disk_.marked(mark, before_at);
  }
  Result<bool> has_block(const BlockKey& key) const override { return disk_.has_block(key); }
  Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                         const LeafSet& leaves) const override {
    return disk_.items(kind, partition, after, limit, leaves);
  }
  ItemSum sum(ItemKind kind, std::uint16_t partition) const override { return disk_.sum(kind, partition); }
  LeafSums leaf_sums(ItemKind kind, std::uint16_t partition) const override { return disk_.leaf_sums(kind, partition); }
  Result<TreeRefPage> tree_refs(ByteView prefix, ByteView after, std::size_t limit) const override {
    return disk_.tree_refs(prefix, after, limit);
  }
  std::unique_ptr<const RowReader> freeze_rows() const override { return disk_.freeze_rows(); }
  Result<PastEntries> past(ByteView prefix, ByteView from, ScanLimit limit) const override {
    return disk_.past(prefix, from, limit);
  }

  World& world_;
  const std::size_t index_;
  MemStore& disk_;
  MountEnv env_{world_, index_};
  bool is_dead_ = false;
  daemon::Host host_;
};

}  // namespace kinfs::sim
