#include "daemon/host/past/audit.h"

#include "daemon/host/copies/holdings.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kAuditDelayMs = 20'000;  // the first comparisons bring most of the missing blocks
constexpr std::int64_t kAuditStepMs = 500, kAuditRestMs = fs::kDayNs / fs::kMillisecondNs;
constexpr std::uint32_t kAuditTimeoutMs = 10'000;

}  // namespace

std::optional<std::vector<NodeId>> HistoryAudit::witnesses() const {
  const auto& node = host_.node();
  if (!node.knows_members() || node.layouts().changing() || !node.layouts().is_member(node.self())) return std::nullopt;
  std::vector<NodeId> out;
  for (const auto& peer : node.peers()) {
    const auto id = peer.member.node;
    if (id == node.self() || !node.layouts().is_member(id) || node.is_banned(id)) continue;
    if (peer.suspected || peer.last_heard_ms < 0) return std::nullopt;
    out.insert(node.roams(id) ? out.end() : out.begin(), id);
  }
  return out;
}

void HistoryAudit::tick() {
  if (is_stepping_) return;
  if (const auto epoch = host_.history().epoch(); std::exchange(epoch_, epoch) != epoch) {
    next_stamp_ = 0;
    due_ms_ = env_.mono_ms() + kAuditDelayMs;
  }
  if (env_.mono_ms() < due_ms_) return;
  due_ms_ = env_.mono_ms() + kAuditDelayMs;
  auto hosts = witnesses();
  if (!hosts) return;
  is_stepping_ = true;
  spawn(step(std::move(*hosts)), [this](std::int64_t pause_ms) {
    is_stepping_ = false;
    due_ms_ = env_.mono_ms() + pause_ms;
  });
}

Task<std::int64_t> HistoryAudit::step(std::vector<NodeId> hosts) {
  const auto layout = host_.node().layout();
  auto next = next_stamp_;
  auto missing = host_.history().without_roots(&next);
  if (!missing) co_return kAuditDelayMs;
  // A block may move from a host that has not been asked yet to one that has, so all are asked twice.
  for (std::size_t turn = 0; turn < 2 * hosts.size() && !missing->empty(); ++turn) {
    std::vector<Wanted> roots;
    for (const auto& [stamp, tree] : *missing) roots.emplace_back().part = {.file_id = tree.file_id, .hash = tree.root};
    auto asking = ask_peer<HoldingsCall>(host_.peers(), host_.node(), hosts[turn % hosts.size()], std::move(roots),
                                         kAuditTimeoutMs);
    const auto held = co_await asking;
    if (!held || held->size() != missing->size() || layout != host_.node().layout()) co_return kAuditDelayMs;
    auto it = missing->begin();
    for (const auto& one : *held) it = one.extent == Holding::Extent::kNothing ? std::next(it) : missing->erase(it);
  }
  for (const auto& [stamp, tree] : *missing) {
    if (!host_.history().drop_lost(stamp)) co_return kAuditDelayMs;
    has_found_ = true;
  }
  next_stamp_ = next;
  // An earlier version with the same blocks counts them only now.
  co_return next != 0 || std::exchange(has_found_, false) ? kAuditStepMs : kAuditRestMs;
}

}  // namespace kinfs::daemon
