// The history and restores, after hosts have changed one file or one folder apart.
#include "../../../fs/mender_host.h"
#include "fs/restore/restore.h"
#include "past_fixture.h"

namespace kinfs::fs::test {
namespace {

class PastOfConflicts : public HostsWithHistory {
 protected:
  void edit_apart(const std::string& path) {
    cut(c);
    did(c.write(path, "by c"));
    did(a.write(path, "by a"));
    reunite();
  }
  void mend_folders() {
    MenderDaemon host;
    Mender mender(b.client, b.env, kVolumeHome, host);
    Batch batch;
    batch.rows.assign(cluster.rows(1).begin(), cluster.rows(1).end());
    MUST(host.save(batch, mender));
    for (int second = 0; second < 60 && !mender.idle(); ++second) {
      mender.tick();
      cluster.run();
      record();
    }
  }
  /// Runs `kinfs restore --exact` to its end. Returns its reasons for the paths that it has refused.
  Texts restore(const std::string& path, std::int64_t time_ns) {
    Restores restores(a.fs, &past);
    settle::RestoreCall call;
    call.set_path(path);
    call.set_at_ns(time_ns);
    call.set_is_exact(true);
    Texts refusals;
    do {
      const auto told = cluster.wait(restores.answer(call, user(kOwnerUid))).value();
      for (const auto& line : told.lines()) {
        if (line.kind() == settle::RestoreLine::REFUSED) refusals[line.path()] = line.words();
      }
      call.set_plan(told.plan());
    } while (call.plan() != 0);
    return refusals;
  }
};

TEST_F(PastOfConflicts, ASiblingKeepsItsNameForTheTimeInWhichThePlainNameWasFree) {
  did(a.write("f", "base"));
  edit_apart("f");
  did(a.rm("f"));
  const auto sibling = a.ls().at(0);
  const auto then = moment();
  did(a.write("f", "new"));
  EXPECT_EQ(found_in(then + "/" + sibling), Contents{"by c"});
  EXPECT_EQ(found_in(then + "/f"), Contents{});
}

TEST_F(PastOfConflicts, ARestoreDoesNotRemoveTheNameOfALinkedConflict) {
  did(a.mkdir("d"));
  const auto empty_ns = a.env.wall_ns();
  record();
  did(a.write("d/f", "base"));
  did(ln(a, "d/f", "g"));
  did(a.rm("g"));
  edit_apart("d/f");
  const auto names = a.ls("d");
  ASSERT_EQ(names.size(), 2U);
  EXPECT_EQ(restore("d", empty_ns)["d/f"], "it has hard links and a conflict; resolve that first");
  agree(names, "d");
}

TEST_F(PastOfConflicts, AFolderThatAMenderHasBroughtBackStaysWhenARestoreEmptiesIt) {
  did(a.mkdir("d"));
  const auto empty_ns = a.env.wall_ns();
  record();
  cut(c);
  did(a.rmdir("d"));
  did(c.write("d/late", "late"));
  reunite();
  mend_folders();
  agree({"late"}, "d");
  EXPECT_EQ(restore("d", empty_ns), Texts{});
  mend_folders();
  agree({"d"});
  agree({}, "d");
}

}  // namespace
}  // namespace kinfs::fs::test
