// A client that passes each call on to another one. Derived classes override the calls that they change.
//
// Threading: see Client.
#pragma once

#include <utility>

#include "client/client.h"

namespace kinfs::fs {

class ForwardingClient : public Client {
 public:
  /// `inner` must live for as long as calls are made.
  explicit ForwardingClient(Client& inner) : inner_(inner) {}

  bool may_put_ahead() override { return inner_.may_put_ahead(); }
  Task<Result<Unit>> flush() override { return inner_.flush(); }
  Task<Result<Unit>> put_block(BlockKey key, SharedBytes bytes, PutOptions options) override {
    return inner_.put_block(std::move(key), std::move(bytes), options);
  }
  Task<Result<bool>> sync_blocks(BlockSet blocks) override { return inner_.sync_blocks(std::move(blocks)); }
  Task<Result<SharedBytes>> get_block(BlockKey key) override { return inner_.get_block(std::move(key)); }
  Task<Result<BlockPart>> get_range(BlockKey key, BlockRange range) override {
    return inner_.get_range(std::move(key), range);
  }
  Task<Result<std::uint32_t>> hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) override {
    return inner_.hold_trees(volume, std::move(trees), why);
  }
  Task<Result<StoreUsage>> usage() override { return inner_.usage(); }
  void note_uses(const Bytes& notes) override { inner_.note_uses(notes); }
  bool roams() const override { return inner_.roams(); }
  NodeId host_id() const override { return inner_.host_id(); }
  std::uint64_t detours() const override { return inner_.detours(); }
  std::uint64_t connections() const override { return inner_.connections(); }
  EventId next_event() override { return inner_.next_event(); }
  Hlc next_hlc() override { return inner_.next_hlc(); }
  const std::string& host() const override { return inner_.host(); }

 protected:
  Client& inner_;
};

}  // namespace kinfs::fs
