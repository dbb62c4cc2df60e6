#include "fs/files/change_gate.h"

namespace kinfs::fs {

void ChangeGate::Leave::operator()(ChangeGate* gate) const {
  if (--gate->inside_ == 0) gate->tell_closers();
}

void ChangeGate::tell_closers() {
  for (const auto& closer : std::exchange(closing_, {})) closer.set({});
}

ChangeGate::Pause ChangeGate::close(std::int64_t now_ms) {
  if (closers_++ == 0) closed_ms_ = now_ms;
  return Pause{pauses_};
}

Task<Unit> ChangeGate::await_calls() {
  if (inside_ == 0 || closers_ == 0 || is_overdue_) co_return Unit{};
  const Promise<Unit> ended;
  closing_.push_back(ended);
  co_return co_await ended;
}

void ChangeGate::open(Pause pause) {
  if (pause == Pause{pauses_} && --closers_ == 0) end_pause();
}

void ChangeGate::tick(std::int64_t now_ms) {
  if (closers_ == 0 || now_ms < closed_ms_ + kMostWaitMs) return;
  if (now_ms >= closed_ms_ + kMostClosedMs) return end_pause();
  is_overdue_ = true;
  tell_closers();
}

void ChangeGate::end_pause() {
  ++pauses_;
  closers_ = 0;
  is_overdue_ = false;
  const auto calls = std::exchange(waiting_, {});
  inside_ += calls.size();
  tell_closers();
  for (const auto call : calls) detail::resume_waiter(call);
}

}  // namespace kinfs::fs
