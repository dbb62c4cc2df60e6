// Programs make one lock file at the same time. They must all lock the same file, or each would get its lock.
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class LockRaces : public Hosts {
 protected:
  /// Locks the file, and returns the id under which the cluster knows the lock.
  std::string lock(Mount& host, const Mount::Open& file) {
    const auto request = std::make_shared<LockRequest>(Lock{{0, 0, true}, 1, file.handle}, false);
    EXPECT_EQ(cluster.wait(host.fs.locks().lock(request)), LockOutcome::kLocked);
    EXPECT_EQ(host.client.locked_file_id.size(), FileId().size());
    return to_hex(host.client.locked_file_id);
  }
};

TEST_F(LockRaces, AHostThatHasOpenedTheLoserLocksTheWinner) {
  cut(b);
  const auto winner = b.create("f").value();
  MUST(b.flush(winner));
  MUST(a.flush(a.create("f").value()));
  const auto loser = c.open("f", {.read = true, .write = true}).value();
  // Host a takes its file back, which leaves no marker.
  RowClient rows(a.client, a.env, kVolumeHome);
  const auto row = cluster.wait(rows.row({root_directory(), "f"}, Freshness::kNow)).value();
  MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(row, "f", row->view.all_dots(), std::nullopt))));
  cluster.heal();
  const auto locked = lock(c, loser);
  EXPECT_EQ(locked, lock(b, winner));
}

TEST_F(LockRaces, ALockWaitsForACloseThatIsClaimingTheName) {
  const auto loser = a.create("f").value();
  const auto winner = b.create("f").value();
  MUST(b.flush(winner));
  spawn(a.fs.flush(loser.handle), [](const Result<Unit>& closed) { MUST(closed); });
  ASSERT_EQ(cluster.under_way(), 1U);
  const auto locked = lock(a, loser);
  cluster.run();
  EXPECT_EQ(locked, lock(b, winner));
}

TEST_F(LockRaces, TwoCreatesInOneMountShareTheFile) {
  std::vector<Mount::Open> files;
  for (const std::uint32_t thread : {10U, 20U}) {
    spawn(a.fs.create(kRootNode, "f", 0644, {.read = true, .write = true}, {1000, 100, thread}),
          [&](const Result<Created>& made) {
            files.push_back({made.value().found.attr.node, made->opened.handle});
          });
  }
  ASSERT_TRUE(files.empty());
  cluster.run();
  MUST(a.write_at(files.at(0), 0, "one,"));
  MUST(a.write_at(files.at(1), 4, "two,"));
  for (const auto& file : files) MUST(a.close(file));
  agree({"f"});
  everywhere("f", "one,two,");
}

}  // namespace
}  // namespace kinfs::fs::test
