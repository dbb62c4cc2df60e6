// A lease on a name, which ends with its object. An exclusive put that loses a race may be visible for a moment, and a
// host that takes a lock then would go on with a version that is taken back. So hosts take turns to create a lock file,
// and to put locked ranges.
//
// Threading: inside the strand. Take it after the lock of the row.
#pragma once

#include "fs/files/shared.h"
#include "fs/format/keys.h"

namespace kinfs::fs {

class NameLease {
 public:
  NameLease(Shared& shared, const RowId& at)
      : client_(shared.client), directory_(partition_key(at.directory)), call_{shared.volume, directory_ + at.name} {}
  NameLease(const NameLease&) = delete;
  NameLease& operator=(const NameLease&) = delete;
  ~NameLease() {
    if (call_.sequence != 0) spawn(call(LockCall::Verb::kHold));
  }

  /// Waits for the turn. Fails if no daemon answers.
  Task<Result<Unit>> take() {
    using Verdict = LockResult::Verdict;
    if (client_.roams()) co_return Unit{};  // its puts meet no others
    call_.holder = read_be64(bytes_view(file_id(client_.next_event())));
    call_.wish = {{0, 0, true}, client_.next_hlc().value};
    for (;;) {
      auto result = co_await call(LockCall::Verb::kTake);
      if (!result) co_return pass(std::move(result));
      if (result->verdict != Verdict::kRefused && result->verdict != Verdict::kUndecided) co_return Unit{};
      (void)co_await call(LockCall::Verb::kAwait);
    }
  }

 private:
  Task<Result<LockResult>> call(LockCall::Verb verb) {
    ++call_.sequence;
    call_.verb = verb;
    call_.awaited.assign(verb == LockCall::Verb::kHold ? 0 : 1, call_.wish);
    return client_.lock(directory_, call_);
  }

  Client& client_;
  Bytes directory_;
  LockCall call_;
};

}  // namespace kinfs::fs
