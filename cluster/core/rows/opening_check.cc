#include "cluster/core/rows/opening_check.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "cluster/core/leases/lease_rules.h"

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kLeastCheckPauseMs = 50, kMostCheckPauseMs = 1000, kCheckAtRestMs = 60'000;
constexpr std::int64_t kBeforePassMs = 2000;  // hints go first, and may be all that there is
constexpr std::int64_t kOpeningsPerMs = 100;  // of the pause, since each question goes through the whole list
}  // namespace

std::vector<NodeId> OpeningCheck::near_peers() const {
  std::vector<NodeId> out;
  for (const auto node : ring_.placement.hosts()) {
    if (node != run_.config.self && !ring_.placement.head().roams(node)) out.push_back(node);
  }
  return out;
}

void OpeningCheck::tick() {
  const auto& all = guards_.openings.all();
  if (all.empty()) {
    anti_entropy_.take_rows_of({});
    return peers_.clear();
  }
  const auto now_ms = run_.now.mono_ms;
  const bool has_new = listed_ != guards_.openings.listed();
  if (has_new) pause_ms_ = kLeastCheckPauseMs;
  const auto pause_ms = has_new || run_.rest.works(now_ms) ? pause_ms_ : kCheckAtRestMs;
  const bool is_due = now_ms - asked_ms_ >= pause_ms + std::ssize(all) / kOpeningsPerMs;
  if (compare_sums() || is_due) drop_checked();
  if (!is_due || all.empty()) return;
  listed_ = guards_.openings.listed();
  asked_ms_ = now_ms;
  pause_ms_ = std::min(2 * pause_ms_, kMostCheckPauseMs);
  ask_all();
  if (now_ms >= next_pass_ms_) compare_by_pass();
}

/// A team has many laptops, and only one that has sent an opening can tell more than the near hosts.
void OpeningCheck::ask_all() {
  std::set<NodeId> sources;
  for (const auto& [opening, entry] : guards_.openings.all()) sources.insert(entry.source);
  const bool asks_laptops = sources.contains(NodeId{}) || ring_.needs_carriers();
  for (const auto node : ring_.peers.ids()) {
    const bool may_help = asks_laptops || sources.contains(node) || !ring_.placement.head().roams(node);
    if (may_help && ring_.peers.healthy(node) && peers_[node].call.empty()) ask(node, {}, run_.now.mono_ms);
  }
}

void OpeningCheck::ask(NodeId node, const OpeningId& after, std::int64_t began_ms) {
  const auto& all = guards_.openings.all();
  std::vector<OpeningId> page;
  for (auto it = all.upper_bound(after); it != all.end() && page.size() < kMostAskedOpenings; ++it) {
    if (!it->second.witnesses.contains(node)) page.push_back(it->first);
  }
  const auto then = [this, page, began_ms, asked_ms = run_.now.mono_ms](const Response<CheckOpeningsReply>& got) {
    if (!got) return;
    for (const auto index : got->checked) {
      if (index < page.size()) guards_.openings.add_witness(page[index], got.from);
    }
    auto& peer = peers_.at(got.from);
    peer.told = State{asked_ms, run_.now.mono_ms, got->sum, got->has_checked_all};
    if (compare_sums()) drop_checked();
    if (page.size() == kMostAskedOpenings) return ask(got.from, page.back(), began_ms);
    peer.heard_until_ms = began_ms;
  };
  net_.calls.ask(peers_[node].call, node, CheckOpenings{std::move(page)}, {}, then);
}

void OpeningCheck::answer(const Message& message, const CheckOpenings& question) {
  CheckOpeningsReply reply{{}, sum_of_leased_rows(ring_, disk_), guards_.openings.all().empty()};
  for (std::uint32_t i = 0; i < question.openings.size(); ++i) {
    const auto& opening = question.openings[i];
    if (guards_.openings.all().contains(opening)) continue;
    const auto row = disk_.row({kVolumeHome, opening.partition_key, {}});
    if (row && row->context.covers(opening.event)) reply.checked.push_back(i);
  }
  net_.send(run_.new_id(), message.from, message.id, ring_.patience_ms(message.from), std::move(reply));
}

bool OpeningCheck::compare_sums() {
  const auto own = sum_of_leased_rows(ring_, disk_);
  bool has_reached = false;
  for (auto& [node, peer] : peers_) {
    if (!peer.told || peer.told->sum != own) continue;
    peer.reached = *std::exchange(peer.told, std::nullopt);
    has_reached = true;
  }
  return has_reached;
}

bool OpeningCheck::is_checked(const Entry& entry, const std::vector<NodeId>& near) {
  const auto had_same_rows = [&](NodeId node) { return peers_[node].reached.asked_ms > entry.listed_ms; };
  for (const auto& [node, peer] : peers_) {
    if (peer.reached.has_checked_all && had_same_rows(node)) return true;
  }
  for (const auto& [node, said_ms] : entry.witnesses) {
    if (peers_[node].reached.answered_ms >= said_ms || anti_entropy_.has_rows_of(node, said_ms)) return true;
  }
  return std::ranges::all_of(near, [&](NodeId node) {
    return (entry.is_own && !ring_.peers.healthy(node)) || had_same_rows(node) ||
           anti_entropy_.has_rows_of(node, entry.listed_ms + 1);
  });
}

void OpeningCheck::drop_checked() {
  const auto near = near_peers();
  const bool is_current = leases_.current_for_ms() > 0;
  std::vector<OpeningId> checked;
  for (const auto& [opening, entry] : guards_.openings.all()) {
    if ((is_current && !entry.is_early) || is_checked(entry, near)) checked.push_back(opening);
  }
  if (checked.empty()) return;
  effects_.save(run_.new_id(), guards_.openings.drop(checked));
  pass_pause_ms_ = 0;
  next_pass_ms_ = std::min(next_pass_ms_, run_.now.mono_ms + kBeforePassMs);
}

void OpeningCheck::compare_by_pass() {
  const auto near = near_peers();
  const auto is_healthy = [this](NodeId node) { return ring_.peers.healthy(node); };
  const bool reaches_all = std::ranges::all_of(near, is_healthy);
  std::set<NodeId> with;
  for (const auto& [opening, entry] : guards_.openings.all()) {
    if (run_.now.mono_ms - entry.listed_ms < kBeforePassMs) continue;
    const auto witness =
        std::ranges::find_if(near, [&](NodeId node) { return is_healthy(node) && entry.witnesses.contains(node); });
    if (witness != near.end()) {
      with.insert(*witness);
    } else if (reaches_all || entry.is_own) {
      with.insert(near.begin(), near.end());
    } else {
      for (const auto& [node, said_ms] : entry.witnesses) with.insert(node);
    }
  }
  std::erase_if(with, std::not_fn(is_healthy));
  if (with.empty()) return;
  anti_entropy_.take_rows_of(std::move(with));
  // A full disk may never take everything.
  pass_pause_ms_ = std::min<std::int64_t>(2 * pass_pause_ms_ + kBeforePassMs, run_.config.compare_interval_ms);
  next_pass_ms_ = run_.now.mono_ms + pass_pause_ms_;
}

void OpeningCheck::add_to(CatchUp& state, std::int64_t since_ms) {
  constexpr std::size_t kMostWaiters = 64;
  if (!state.left.empty() || guards_.openings.all().empty()) return;
  if (compared_ms_.size() >= kMostWaiters) compared_ms_.erase(compared_ms_.begin());
  // Later openings do not count, or a busy cluster would never let the wait end.
  const auto [compared, is_new] = compared_ms_.try_emplace(since_ms, run_.now.mono_ms);
  if (is_new) {
    next_pass_ms_ = pass_pause_ms_ = 0;
    pause_ms_ = kLeastCheckPauseMs;
  }
  for (const auto node : near_peers()) {
    const auto awaits_node = [&, until_ms = compared->second](const auto& listed) {
      const Entry& entry = listed.second;
      return entry.listed_ms <= until_ms &&
             (entry.is_own || entry.witnesses.contains(node) || peers_[node].heard_until_ms < until_ms);
    };
    if (ring_.peers.healthy(node) && std::ranges::any_of(guards_.openings.all(), awaits_node))
      state.left.push_back(node);
  }
  if (!state.left.empty()) run_.rest.work(run_.now.mono_ms);
}

}  // namespace kinfs::cluster
