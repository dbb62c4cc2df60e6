#include "cluster/core/effects/commit_barrier.h"

#include <algorithm>
#include <span>
#include <variant>

namespace kinfs::cluster {

/// Has a function for each type that contains versions.
struct CommitBarrier::Search {
  const CommitBarrier& barrier;
  std::span<const NewBlock> brought = {};

  bool in(const Version& version) const {
    const auto is_root = [&](const NewBlock& block) { return block.key.hash == version.tree->root; };
    return version.tree && barrier.unsynced_.contains(version.tree->root) && std::ranges::none_of(brought, is_root);
  }
  bool in(const Row& row) const { return in(row.versions); }
  bool in(const std::pair<Bytes, Row>& keyed) const { return in(keyed.second); }
  bool in(const RowsOfKey& part) const { return in(part.rows); }
  bool in(const RowPut& put) const { return in(put.base) || in(put.add); }
  bool in(const PutRequest& put) const { return in(put.rows); }
  bool in(const GetResult& got) const { return in(got.row); }
  bool in(const ScanResult& page) const { return in(page.rows); }
  bool in(const PutResult& put) const { return in(put.unseen); }
  bool in(const ReadRowReply& reply) const { return in(reply.row); }
  bool in(const ReadPageReply& reply) const { return in(reply.page.rows); }
  bool in(const WriteRows& write) const { return Search{barrier, write.blocks}.in(write.rows); }
  bool in(const WriteRowsReply& reply) const { return in(reply.unseen); }
  bool in(const HandOver& batch) const { return in(batch.writes); }
  bool in(const GuardRow& guard) const { return in(guard.row); }
  bool in(const Message& message) const { return in(message.body) || in(message.guards.rows); }
  bool in(const Forward& forward) const { return in(forward.request); }
  bool in(const ForwardReply& reply) const { return in(reply.answer); }
  template <class T>
  bool in(const std::vector<T>& all) const {
    return std::ranges::any_of(all, [this](const T& one) { return this->in(one); });
  }
  template <class... T>
  bool in(const std::variant<T...>& any) const {
    return std::visit([this](const auto& one) { return this->in(one); }, any);
  }
  template <class T>
  bool in(const T& /*without_versions*/) const {
    return false;
  }
};

void CommitBarrier::synced(std::uint64_t token) {
  std::erase_if(unsynced_, [token](const auto& entry) { return entry.second < token; });
}

bool CommitBarrier::holds(const Message& message) const { return !unsynced_.empty() && Search{*this}.in(message); }
bool CommitBarrier::holds(const Answer& answer) const { return !unsynced_.empty() && Search{*this}.in(answer); }

}  // namespace kinfs::cluster
