#include "daemon/host/tree/tree_care.h"

#include <algorithm>
#include <utility>

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kPatienceMs = 5'000;
constexpr std::int64_t kLookMs = 1'000;  // at who answers

}  // namespace

void TreeCare::tick() {
  if (access_.node() == nullptr) return;
  if (const auto now_ms = env_.mono_ms(); now_ms - looked_ms_ >= kLookMs) {
    looked_ms_ = now_ms;
    silent_.clear();
    for (const auto& peer : access_.node()->peers()) {
      if (peer.suspected) silent_.insert(peer.member.node);
    }
  }
  mender_.tick();
}

std::optional<std::size_t> TreeCare::turn(std::uint16_t partition) {
  const auto* node = access_.node();
  if (node == nullptr) return std::nullopt;
  const auto owners = node->owners(partition);
  const auto self = std::find(owners.begin(), owners.end(), node->self());
  if (self == owners.end()) return std::nullopt;
  return static_cast<std::size_t>(
      std::count_if(owners.begin(), self, [this](NodeId owner) { return !silent_.contains(owner); }));
}

bool TreeCare::has(std::uint16_t partition) {
  return asking_others_ == 0 && turn(partition) && access_.node()->incomplete() == 0 &&
         !access_.node()->layouts().changing();
}

Task<Result<GetResult>> TreeCare::get(VolumeId volume, Bytes partition_key, Bytes sort_key) {
  if (!has(partition_of(volume, partition_key))) {
    co_return co_await RequestClient::get(volume, std::move(partition_key), std::move(sort_key));
  }
  const RowKey key{volume, std::move(partition_key), std::move(sort_key)};
  auto row = store().get(key);
  if (!row) co_return pass(std::move(row));
  saw(key, *row);
  GetResult out;
  out.row = std::move(*row);
  co_return out;
}

Task<Result<ScanResult>> TreeCare::scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) {
  // Later pages go the long way, so that a large directory does not keep the loop of the daemon busy.
  if (!from.empty() || !has(partition_of(volume, partition_key))) {
    co_return co_await RequestClient::scan(volume, std::move(partition_key), std::move(from), limit);
  }
  auto page = store().scan(volume, partition_key, from, limit);
  if (!page) co_return pass(std::move(page));
  ScanResult out;
  out.rows = std::move(page->rows);
  out.complete = page->complete;
  co_return out;
}

Task<Result<cluster::Answer>> TreeCare::ask(cluster::Request request) {
  const Promise<std::optional<cluster::Answer>> answered;
  access_.request(std::move(request), kPatienceMs,
                  [answered](std::optional<cluster::Answer> answer) { answered.set(std::move(answer)); });
  auto answer = co_await answered;
  if (!answer) co_return fail(Errc::kTimeout, "no answer in time");
  co_return std::move(*answer);
}

}  // namespace kinfs::daemon
