// The first lock on an empty file that another host has just made.
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class FirstLock : public Hosts {
 protected:
  Task<Result<LockOutcome>> lock_on(Mount& host) {
    const auto file = host.open("f", {true, false, false, false}).value();
    return host.fs.locks().lock(std::make_shared<LockRequest>(Lock{{0, 0, false}, 1, file.handle}, false));
  }
};

TEST_F(FirstLock, AReadOnlyMountPutsNothing) {
  MUST(a.flush(a.create("f").value()));
  later();
  b.fs.shared().is_read_only = true;
  cluster.calls = {};
  MUST(cluster.wait(lock_on(b)));
  EXPECT_EQ(cluster.calls.puts, 0u);
  MUST(cluster.wait(lock_on(c)));
  EXPECT_EQ(cluster.calls.puts, 1u);
}

Task<Unit> pass_row_lock(RowClient& rows, RowId at) {
  const auto lock = co_await rows.lock(at);
  co_return Unit{};
}

TEST_F(FirstLock, TheRowIsFreeWhileARaceIsAwaited) {
  cut(a);
  for (auto* host : {&a, &b}) MUST(host->flush(host->create("f").value()));
  heal();
  bool is_locked = false;
  spawn(lock_on(c), [&](const Result<LockOutcome>& outcome) { is_locked = outcome == LockOutcome::kLocked; });
  cluster.calls = {};
  cluster.wait(pass_row_lock(c.fs.shared().rows, {root_directory(), "f"}));
  EXPECT_LE(cluster.calls.gets, 2u);
  cluster.run();
  EXPECT_GT(cluster.calls.gets, 10u);
  EXPECT_TRUE(is_locked);
}

}  // namespace
}  // namespace kinfs::fs::test
