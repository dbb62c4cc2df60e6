// Holds back the calls that change files for a moment, so that an instant (fs/past/instant.h) has no half of one.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "client/task.h"

namespace kinfs::fs {

class ChangeGate {
  struct Leave {
    void operator()(ChangeGate* gate) const;
  };

 public:
  /// A call has one for as long as it runs, and must not enter again meanwhile.
  using Admission = std::unique_ptr<ChangeGate, Leave>;
  struct Entering {
    ChangeGate& gate;
    bool await_ready() const noexcept {
      gate.inside_ += gate.closers_ == 0 ? 1 : 0;
      return gate.closers_ == 0;
    }
    void await_suspend(std::coroutine_handle<> call) const { gate.waiting_.push_back(call); }
    Admission await_resume() const noexcept { return Admission(&gate); }
  };
  /// Waits while the gate is closed.
  Entering enter() { return {*this}; }
  /// Runs a call that has not begun.
  template <class T>
  Task<T> admit(Task<T> call) {
    const auto admitted = co_await enter();
    co_return co_await call;
  }

  enum class Pause : std::uint64_t {};
  /// Closes the gate, for kMostClosedMs after the first such call at most.
  Pause close(std::int64_t now_ms);
  static constexpr std::int64_t kMostWaitMs = 2000, kMostClosedMs = 3000;
  /// Ends when no call is inside, when the gate opens, or when it has been closed for kMostWaitMs.
  Task<Unit> await_calls();
  /// For work of the one who has closed the gate, which is to count as a call.
  Admission pass() { return ++inside_, Admission(this); }
  /// Opens the gate once each close() has had this call. Does nothing for a pause whose time has run out.
  void open(Pause pause);
  /// Call it several times a second.
  void tick(std::int64_t now_ms);

 private:
  void end_pause();
  void tell_closers();

  std::size_t inside_ = 0, closers_ = 0;
  std::uint64_t pauses_ = 0;  // that have ended
  std::int64_t closed_ms_ = 0;
  bool is_overdue_ = false;  // nobody is to wait for calls any more in this pause
  std::vector<std::coroutine_handle<>> waiting_;
  std::vector<Promise<Unit>> closing_;
};

}  // namespace kinfs::fs
