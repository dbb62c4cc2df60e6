#include "cluster/net/dialler.h"

#include <spdlog/spdlog.h>
#include <sys/epoll.h>

#include <algorithm>
#include <set>
#include <utility>

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kSpareMs = 3000;  // a spare connection stays for the answers that are on their way
constexpr int kUnread = 32;              // messages of the peer
constexpr std::int64_t kHeadStartMs = 300;
constexpr std::int64_t kLeastSearchPauseMs = 4000, kMostSearchPauseMs = 16'000;
constexpr std::size_t kMostTrials = 32;  // about; each takes three of ZeroMQ's 1023 sockets

}  // namespace

Dialler::Dialler(Shared& shared, Member member, std::function<void()> ready)
    : shared_(shared),
      member_(std::move(member)),
      ready_(std::move(ready)),
      announced_(member_.address),
      best_(member_.address),
      next_search_ms_(EventLoop::mono_ms() + kHeadStartMs) {}

void Dialler::set_announced(const std::string& address) {
  if (address == announced_ && line_.is_open()) return;
  if (address != announced_) {
    best_ = announced_ = address;
    next_search_ms_ = EventLoop::mono_ms() + kHeadStartMs;
  }
  close(spare_);
  dial(line_);
}

void Dialler::set_learned(std::vector<std::string> addresses) {
  learned_ = std::move(addresses);
  next_search_ms_ = std::min(next_search_ms_, EventLoop::mono_ms() + kHeadStartMs);
  search_pause_ms_ = 0;
}

void Dialler::want() {
  is_wanted_ = true;
  if (!line_.is_open()) reopen_if_lost();
}

void Dialler::shut() {
  is_shut_ = true;
  std::erase(shared_.waiting, this);
  close(line_);
  close(spare_);
  while (!trials_.empty()) end_trial(trials_.begin()->first);
}

bool Dialler::can_receive() {
  const auto has_one = [](ZmqLine& line) { return line.is_open() && line.socket().can_receive(); };
  const bool spare_has_one = has_one(spare_);  // both must process their commands
  return has_one(line_) || spare_has_one;
}

bool Dialler::receive(ZmqMessage& message) {
  const auto from = [&](ZmqLine& line) { return line.is_open() && line.socket().receive(message, /*routed=*/false); };
  return from(line_) || from(spare_);
}

void Dialler::tick(bool has_messages, bool is_in_doubt) {
  is_wanted_ |= has_messages;
  look_at_trials();
  keep_spare(is_in_doubt);
  reopen_if_lost();
  search();
}

// --- The line and its spare ---

/// While a name is being looked up, or is unknown, the line stays closed.
Result<void> Dialler::open(ZmqLine& line) {
  dialled_ms_ = EventLoop::mono_ms();
  const auto found = shared_.names.look_up(best_);
  if (found.state != Names::State::kFound) return {};
  auto opened = line.open(shared_.context, member_.name, found.address, member_.public_key, shared_.keys, kUnread);
  if (!opened) return opened;
  if (&line == &line_) ++shared_.dialled;
  return watch(line);
}

/// The callbacks look at both lines, since these may change places.
Result<void> Dialler::watch(ZmqLine& line) {
  auto& loop = shared_.loop;
  auto watched = loop.add(line.descriptor(), EPOLLIN, [this](std::uint32_t) { ready_(); });
  if (watched) watched = loop.add(line.monitor_descriptor(), EPOLLIN, [this](std::uint32_t) { look_at_monitors(); });
  if (!watched) return watched;
  look_at_monitors();
  if (line.socket().can_send()) ready_();
  return {};
}

void Dialler::close(ZmqLine& line) {
  if (!line.is_open()) return;
  shared_.loop.remove(line.descriptor());
  shared_.loop.remove(line.monitor_descriptor());
  line.close();
}

void Dialler::dial(ZmqLine& line) {
  close(line);
  const auto opened = is_shut_ ? Result<void>() : open(line);
  if (opened) return;
  spdlog::warn("{}; trying again", opened.error().text);
  close(line);
}

void Dialler::look_at_monitors() {
  for (auto* line : {&line_, &spare_}) {
    const bool stood = line->stands();
    if (line->is_open() && line->look() != ZmqEvent::kNone && (stood || line->stands())) shared_.lines_change();
    is_refused_ = (is_refused_ || line->is_refused()) && !line->stands();
  }
}

void Dialler::keep_spare(bool is_in_doubt) {
  const auto now_ms = EventLoop::mono_ms();
  if (spare_.is_open() && !line_.stands()) {
    std::swap(line_, spare_);
    close(spare_);
  }
  is_stalled_ = line_.is_stalled() || is_in_doubt;
  if (is_stalled_) {
    stalled_ms_ = now_ms;
    if (spare_.lost(now_ms) || spare_.is_stalled()) dial(spare_);
  } else if (spare_.is_open() && now_ms - stalled_ms_ > kSpareMs) {
    close(spare_);
    shared_.lines_change();  // the peer may send on the spare, until it hears from this host again
  }
}

/// ZeroMQ would dial a host that is away several times a second, for weeks.
void Dialler::reopen_if_lost() {
  if (!line_.lost(EventLoop::mono_ms())) return;
  close(spare_);
  close(line_);
  if (std::exchange(is_wanted_, false)) dial(line_);
}

// --- The other addresses ---

/// Peers take turns, but a first search, as after a new address, does not wait behind repeated ones.
bool Dialler::takes_turn(bool is_due) {
  auto& waiting = shared_.waiting;
  const bool is_next = search_pause_ms_ == 0 || waiting.empty() || waiting.front() == this;
  const bool begins = is_due && is_next && shared_.trials < (search_pause_ms_ == 0 ? 2 : 1) * kMostTrials;
  if (begins || !is_due) {
    std::erase(waiting, this);
  } else if (std::ranges::count(waiting, this) == 0) {
    waiting.push_back(this);
  }
  return begins;
}

void Dialler::search() {
  const auto now_ms = EventLoop::mono_ms();
  if (works()) {
    next_search_ms_ = now_ms + kHeadStartMs;
    search_pause_ms_ = 0;
  }
  const bool is_dialled = line_.is_open() || now_ms - dialled_ms_ < kLeastSearchPauseMs;
  if (!takes_turn(!is_shut_ && is_dialled && now_ms >= next_search_ms_)) return;
  search_pause_ms_ = std::clamp(2 * search_pause_ms_, kLeastSearchPauseMs, kMostSearchPauseMs);
  next_search_ms_ = now_ms + search_pause_ms_;
  std::set<std::string> all(learned_.begin(), learned_.end());
  for (const auto& address : {announced_, member_.address}) {
    const auto found = shared_.names.look_up(address);
    if (found.state == Names::State::kFound) all.insert(found.address);
    all.insert(found.others.begin(), found.others.end());
    if (found.state == Names::State::kLooking) next_search_ms_ = now_ms + kHeadStartMs;
  }
  all.erase(shared_.names.look_up(best_).address);
  for (const auto& address : all) begin_trial(address);
  look_at_trials();
}

void Dialler::begin_trial(const std::string& address) {
  ZmqLine line;
  if (trials_.contains(address) ||
      !line.open(shared_.context, member_.name, address, member_.public_key, shared_.keys, kUnread) ||
      !shared_.loop.add(line.monitor_descriptor(), EPOLLIN, [this](std::uint32_t) { look_at_trials(); }))
    return;
  trials_.emplace(address, std::move(line));
  ++shared_.trials;
}

ZmqLine Dialler::end_trial(const std::string& address) {
  auto trial = trials_.extract(address);
  shared_.loop.remove(trial.mapped().monitor_descriptor());
  --shared_.trials;
  return std::move(trial.mapped());
}

void Dialler::look_at_trials() {
  for (auto next = trials_.begin(); next != trials_.end();) {
    auto& [address, trial] = *next++;
    if (trial.look() == ZmqEvent::kBroke || trial.lost(EventLoop::mono_ms()) || works()) {
      is_refused_ |= trial.is_refused();
      end_trial(address);
    } else if (trial.stands()) {
      best_ = address;
      is_stalled_ &= line_.stands();
      auto& line = is_stalled_ ? spare_ : line_;
      close(line);
      line = end_trial(best_);
      if (!watch(line)) close(line);
      shared_.lines_change();
    }
  }
}

}  // namespace kinfs::cluster
