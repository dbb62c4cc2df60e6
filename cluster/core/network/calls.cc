#include "cluster/core/network/calls.h"

#include <algorithm>

#include "cluster/core/network/receipts.h"

namespace kinfs::cluster {
namespace {

auto is_to(NodeId peer, auto state) {
  return [peer, state](const auto& entry) { return entry.first.second == peer && entry.second.state == state; };
}

}  // namespace

OpenCalls::Group::~Group() {
  for (const auto& key : keys) table->calls_.erase(key);
}

std::vector<NodeId> OpenCalls::peers() const {
  std::vector<NodeId> out;
  if (empty()) return out;
  for (const auto& key : group_->keys) {
    if (group_->table->calls_.at(key).state != Calls::State::kEnded) out.push_back(key.second);
  }
  return out;
}

void Calls::begin(OpenCalls& open, NodeId to, Body question, Call call) {
  const Key key{call.terms.id != 0 ? call.terms.id : run_.new_id(), to};
  if (call.terms.again_ms != 0) call.again = std::make_unique<Body>(question);
  send(key, call, call.terms.origin != 0 ? call.terms.origin : key.first, std::move(question));
  enter(open, key, std::move(call));
}

void Calls::sync_here(OpenCalls& open, std::int64_t wait_ms, Receiver receiver) {
  const Key key{run_.new_id(), run_.config.self};
  const auto synced = [this, key] {
    if (calls_.contains(key)) end(key, {});
  };
  effects_.after_sync(key.first, synced, run_.now.mono_ms + wait_ms);
  enter(open, key, {{.wait_ms = wait_ms}, std::move(receiver)});
}

void Calls::enter(OpenCalls& open, Key key, Call call) {
  erase(key);
  if (!open.group_) open.group_ = std::make_unique<OpenCalls::Group>();
  call.group = open.group_.get();
  call.group->table = this;
  call.group->keys.push_back(key);
  ++call.group->open;
  call.began_ms = run_.now.mono_ms;
  start_waiting(key, call);
  calls_.emplace(key, std::move(call));
}

void Calls::send(Key key, Call& call, std::uint64_t origin, Body question) {
  const auto& terms = call.terms;
  const auto ttl_ms = terms.ttl_ms ? *terms.ttl_ms : wait_ms(key, call);
  sender_.send(origin, key.second, key.first, static_cast<std::uint32_t>(ttl_ms), std::move(question),
               terms.layout.value_or(ring_.placement.head().id()));
  call.sent_ms = run_.now.mono_ms;
}

std::int64_t Calls::wait_ms(Key key, const Call& call) const {
  if (call.terms.wait_ms) return *call.terms.wait_ms;
  return std::max<std::int64_t>(call.terms.least_wait_ms, ring_.patience_ms(key.second));
}

/// Comes after the sending, since a large message makes the patience longer.
void Calls::start_waiting(Key key, Call& call) const {
  call.waits_since_ms = run_.now.mono_ms;
  call.deadline_ms = run_.now.mono_ms + wait_ms(key, call);
}

void Calls::deliver(Message& answer) {
  const Key key{answer.id, answer.from};
  const auto it = calls_.find(key);
  if (it == calls_.end()) return;
  auto& call = it->second;
  if (call.is_reply(answer.body)) return end(key, {.message = &answer});
  if (const auto* receipt = std::get_if<Receipt>(&answer.body)) return take_receipt(key, call, *receipt);
  auto* refusal = std::get_if<Refusal>(&answer.body);
  if (refusal == nullptr || call.state == State::kEnded || call.terms.again_ms != 0) return;
  if (!goes_whole(key, call, refusal->error)) end(key, {.error = std::move(refusal->error)});
}

void Calls::take_receipt(Key key, Call& call, const Receipt& receipt) const {
  if (call.state == State::kEnded || call.terms.wait_ms) return;
  const auto now_ms = run_.now.mono_ms;
  call.deadline_ms = std::max(call.deadline_ms, now_ms + Receipts::pause_ms(receipt.waited_ms) + wait_ms(key, call));
  if (const auto tell = std::exchange(call.terms.on_receipt, nullptr))
    tell(std::max<std::int64_t>(0, now_ms - call.began_ms - receipt.waited_ms));
}

/// Returns whether the refusal concerns the patches alone. The network may deliver it twice.
bool Calls::goes_whole(Key key, Call& call, const Error& refusal) {
  if (call.state != State::kSent) return refusal.code == Errc::kNotFound;
  if (!call.terms.whole || (refusal.code != Errc::kNotFound && refusal.code != Errc::kInvalid)) return false;
  auto whole = call.terms.whole();
  if (!whole) return false;
  call.again = std::make_unique<Body>(std::move(*whole));
  call.state = State::kWantsWhole;
  send_whole(key, call);
  return true;
}

void Calls::send_whole(Key key, Call& call) {
  const auto fills_line = is_to(key.second, State::kWholeSent);
  if (is_one_of<WriteBlock>(*call.again) && ring_.is_far(key.second) && std::ranges::any_of(calls_, fills_line))
    return run_.tick_soon();
  call.state = State::kWholeSent;
  send(key, call, run_.new_id(), std::move(*std::exchange(call.again, nullptr)));
  start_waiting(key, call);
}

std::int64_t Calls::deadline_ms(Key key, const Call& call) const {
  if (!call.terms.outlasts_suspicion && !ring_.peers.healthy(key.second)) return run_.now.mono_ms;
  if (call.terms.hears_late) return call.deadline_ms;  // its asker loses nothing by going on
  return std::max(call.deadline_ms, call.waits_since_ms + wait_ms(key, call));
}

std::int64_t Calls::due_ms(Key key, const Call& call) const {
  if (call.state == State::kEnded) return INT64_MAX;
  if (call.state == State::kWantsWhole) return run_.now.mono_ms;  // the call ahead of it may have been cancelled
  return std::min(deadline_ms(key, call), call.terms.again_ms != 0 ? call.sent_ms + call.terms.again_ms : INT64_MAX);
}

void Calls::tick() {
  std::vector<Key> due;
  for (const auto& [key, call] : calls_) {
    const auto at_ms = due_ms(key, call);
    run_.rest.tick_by(at_ms);
    if (at_ms <= run_.now.mono_ms) due.push_back(key);
  }
  for (const auto& key : due) {
    const auto it = calls_.find(key);  // receivers replace and cancel calls
    if (it != calls_.end() && due_ms(key, it->second) <= run_.now.mono_ms) attend(key, it->second);
  }
}

void Calls::attend(Key key, Call& call) {
  if (deadline_ms(key, call) <= run_.now.mono_ms)
    return end(key, {.error = Error{Errc::kTimeout, "the host does not answer"}, .is_silent = true});
  if (call.state == State::kWantsWhole) return send_whole(key, call);
  send(key, call, run_.new_id(), *call.again);
  call.terms.again_ms *= call.terms.backoff;
}

void Calls::end(Key key, Outcome outcome) {
  auto& call = calls_.at(key);
  outcome.from = key.second;
  outcome.took_ms = run_.now.mono_ms - call.began_ms;
  outcome.went_whole = call.state == State::kWholeSent;
  outcome.is_late = std::exchange(call.state, State::kEnded) == State::kEnded;
  call.group->open -= !outcome.is_late;
  const auto receiver = call.terms.hears_late ? call.receiver : std::move(call.receiver);
  if (!call.terms.hears_late) erase(key);
  receiver(outcome);
  if (!outcome.went_whole || outcome.is_silent) return;
  const auto next = std::ranges::find_if(calls_, is_to(key.second, State::kWantsWhole));
  if (next != calls_.end()) send_whole(next->first, next->second);
}

void Calls::erase(Key key) {
  const auto call = calls_.extract(key);
  if (!call) return;
  call.mapped().group->open -= call.mapped().state != State::kEnded;
  std::erase(call.mapped().group->keys, key);
}

}  // namespace kinfs::cluster
