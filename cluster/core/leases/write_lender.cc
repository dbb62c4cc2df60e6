#include "cluster/core/leases/write_lender.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kQuietMs = 2000;
constexpr std::int64_t kRecallAgainMs = 50;
}  // namespace

void WriteLender::start() {
  if (!run_.config.leases || run_.bug(PlantedBug::kForgetWriteLease) || ring_.roams()) return;
  if (!has_write_leases(ring_.placement.reading())) return;
  for (const auto node : ring_.placement.hosts()) {
    if (node != run_.config.self && !ring_.placement.reading().roams(node))
      until_ms_[node] = run_.now.real_ms() + kReadGrantMs;
  }
}

bool WriteLender::is_lent() {
  std::erase_if(until_ms_, [this](const auto& loan) { return loan.second <= run_.now.real_ms(); });
  return !until_ms_.empty();
}

bool WriteLender::lend(NodeId holder, bool is_idle) {
  const bool goes_on = is_lent() && until_ms_.contains(holder);
  if (run_.now.real_ms() < quiet_from_ms_ || !waiting_.empty() || (!goes_on && !is_idle)) return false;
  until_ms_[holder] = run_.now.real_ms() + kReadGrantMs;
  return true;
}

bool WriteLender::recalls() {
  quiet_from_ms_ = run_.now.real_ms() + kQuietMs;
  if (run_.bug(PlantedBug::kSkipRecall) || (!is_lent() && waiting_.empty())) return false;
  const auto asked = recalls_.peers();
  for (const auto& [holder, until_ms] : until_ms_) {
    if (contains(asked, holder)) continue;
    const CallTerms terms{
        .wait_ms = kReadGrantMs, .outlasts_suspicion = true, .again_ms = kRecallAgainMs, .backoff = 2};
    net_.calls.ask(recalls_, holder, AskLease{.recalls = true}, terms, [this](const Outcome& got) {
      if (got) until_ms_.erase(got.from);
    });
  }
  run_.tick_soon();
  return true;
}

void WriteLender::tick() {
  if (!waiting_.empty()) run_.tick_soon();
}

std::function<void()> WriteLender::next() {
  if (waiting_.empty() || is_lent()) return nullptr;
  recalls_.cancel();
  auto then = std::move(waiting_.front());
  waiting_.pop_front();
  return then;
}

}  // namespace kinfs::cluster
