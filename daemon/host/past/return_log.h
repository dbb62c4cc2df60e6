// Notes the returns of files (fs/past/returns.h), and puts them into rows of the cluster.
//
// A note is stored in one batch with the row that shows it, whatever the limits of the history are. It stays on this
// disk until its row can be read. So a reader who asks for the waiting notes first, and then for the row, misses no
// return that this host has seen.
//
// Threading: the thread of the node.
#pragma once

#include "cluster/client/client.h"
#include "daemon/host/service.h"
#include "fs/past/returns.h"
#include "fs/rows/env.h"
#include "fs/rows/row_state.h"

namespace kinfs::daemon {

/// Returns the notes of one fs::Return::file that wait in `store`. Fails as the store does.
Result<fs::Returns> waiting_returns(const Store& store, const fs::FileId& file);

class ReturnLog : public Service {
 public:
  using ReapedUntil = std::function<Hlc(const RowKey& key, NodeId writer)>;
  /// All references must outlive it. For `reaped_until` see Node.
  ReturnLog(Store& store, Client& client, fs::Env& env, ReapedUntil reaped_until)
      : store_(store), client_(client), env_(env), reaped_until_(std::move(reaped_until)) {}

  void saving(const Batch& /*batch*/) override { unsaved_.clear(); }
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void add_to(Batch& batch) override;
  void tick() override;
  bool idle() const override { return is_working_ || (next_.empty() && env_.mono_ms() < due_ms_); }

 private:
  void look_within(std::int64_t ms) { due_ms_ = std::min(due_ms_, env_.mono_ms() + ms); }
  /// Adds the change that the row of `file` needs for `notes`. Returns whether readers find them there already.
  Task<Result<bool>> compare(const Bytes& file, const PastEntries& notes, std::vector<fs::RowChange>* changes);
  /// Puts one page of notes, and drops those that have been put.
  Task<Result<Unit>> work();

  Store& store_;
  Client& client_;
  fs::Env& env_;
  const ReapedUntil reaped_until_;
  fs::Returns unsaved_;
  Bytes next_;               // the key at which the present pass goes on; empty between passes
  std::int64_t due_ms_ = 0;  // of the next pass
  bool is_working_ = false;
};

}  // namespace kinfs::daemon
