// Tests how commands ask a daemon that is busy or fails.
#include "daemon/cli/common/session.h"

#include "../../net/fake_daemon.h"
#include "daemon/cli/common/conflict_search.h"

namespace kinfs::daemon {
namespace {

TEST(Session, AChangeOfMembersWaitsAMomentForABusyDaemon) {
  cluster::TempDir dir;
  int refusals = 3;
  cluster::FakeDaemon daemon(dir / "s", [&](const cluster::Request&) -> cluster::Answer {
    if (refusals-- > 0) return Error{Errc::kBusy, "later"};
    return cluster::Admitted{};
  });
  auto session = Session::open(dir / "s");
  ASSERT_TRUE(session);
  const cluster::ChangeMemberRequest change{"host2"};
  EXPECT_TRUE(session->change_member(change));
  daemon.thread.call([&] { refusals = 1000; });
  const auto refused = session->change_member(change);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().text, "later");
}

TEST(Session, VolumesThatCannotBeListedAreNotTakenForAbsent) {
  cluster::TempDir dir;
  cluster::FakeDaemon daemon(dir / "s", [](const cluster::Request&) -> cluster::Answer {
    return Error{Errc::kCorrupt, "damaged"};
  });
  auto session = Session::open(dir / "s");
  ASSERT_TRUE(session);
  EXPECT_FALSE(volumes_to_search(*session));
}

}  // namespace
}  // namespace kinfs::daemon
