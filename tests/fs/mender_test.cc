// The mender of directories, while programs move them.
#include "fs/mend/mender.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mender_host.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class Mending : public Hosts {
 protected:
  /// Tells the mender of the rows that have changed, and lets it work for a second. Returns false if it is idle.
  bool mend_for_a_second() {
    Batch batch;
    for (const auto& [key, row] : cluster.rows(2)) {
      if (daemon.rows.get(key) != row) batch.rows.emplace_back(key, row);
    }
    EXPECT_TRUE(daemon.save(batch, *mender));
    if (mender->idle()) return false;
    cluster.advance_ms(1000);
    mender->tick();
    cluster.run();
    return true;
  }
  void mend() {
    constexpr int kMostSeconds = 30;
    for (int second = 0; second < kMostSeconds; ++second) {
      if (!mend_for_a_second()) return;
    }
    FAIL() << "mending has no end";
  }
  void restart_daemon() {
    mender = std::make_unique<Mender>(c.client, c.env, kVolumeHome, daemon);
    for (const auto& key : daemon.rows.row_keys()) {
      if (const auto stored = daemon.rows.get(key).value(); Mender::may_concern(key, stored))
        mender->found(key, stored);
    }
    while (!mender->idle()) {
      cluster.advance_ms(1);
      mender->tick();
      cluster.run();
    }
  }
  /// Hosts b and a move `d` one after the other, and a knows nothing of b's move. The mender takes a's for the last one
  /// before a finds its old name gone, and takes the new one back.
  void move_twice(bool restarts) {
    MUST(a.mkdir("d"));
    MUST(a.write("d/f", "text"));
    later();
    mend();
    ASSERT_EQ(a.ls(), (std::vector<std::string>{"d", "to"}));
    MUST(b.mv("d", "e"));
    cluster.advance_ms(1);
    before_put(2, [this, restarts] {
      mend();
      if (restarts) restart_daemon();
    });
    REFUSED(a.mv("d", "to/d"), Errc::kNotFound);
    mend();
    agree({"to"});
  }
  RowPtr row(const DirectoryId& parent, const std::string& name) {
    return cluster.wait(rows.row({parent, name}, Freshness::kNow)).value();
  }
  DirectoryId id_of(const DirectoryId& parent, const std::string& name) {
    return row(parent, name)->view.names.front().entry.directory_id;
  }
  /// The directory's place arrives from another host, without the names that belong to it.
  void place_arrives(const DirectoryId& id, const DirectoryPlace& place) {
    MUST(cluster.wait(rows.put_place(id, {}, place)));
  }
  /// Host b has removed the directory, and knew nothing of its files. The place says so, but the name is still there.
  void removal_arrives(const std::string& name) {
    DirectoryPlace removed;
    removed.add({Hlc{}, root_directory(), name});
    removed.life = {b.client.next_hlc(), 0, true};
    place_arrives(id_of(root_directory(), name), removed);
  }
  /// The mender hears that `d` was removed, and brings it back before its name goes.
  void remove_name_late(
      const std::function<void()>& before_mending, const std::function<void()>& after = [] {}) {
    MUST(a.mkdir("d"));
    MUST(a.write("d/f", "text"));
    later();
    const auto name = row(root_directory(), "d");
    const auto removal = rows.removal(name, "d", name->view.names.front(), std::nullopt);
    removal_arrives("d");
    before_mending();
    mend();
    after();
    MUST(cluster.wait(rows.put_row(root_directory(), removal)));
    mend();
    agree({"d"});
    everywhere("d/f", "text");
  }
  /// The mender puts the name and then the place. The second put fails so many times.
  void refuse_each_place(int times) {
    if (times == 0) return;
    before_put(2, [this, times] {
      cluster.fail_puts(Errc::kBusy, 1);
      refuse_each_place(times - 1);
    });
  }
  /// Host b has moved `outer` into `outer/inner`, and others have renamed `inner` so many times. Returns the removal of
  /// the name `outer`, which has not arrived.
  RowChange close_loop(std::size_t renames) {
    EXPECT_TRUE(a.mkdir("outer") && a.mkdir("outer/inner") && a.write("outer/inner/f", "text"));
    later();
    mend();
    const auto outer = id_of(root_directory(), "outer");
    const auto inner = id_of(outer, "inner");
    const auto name = row(root_directory(), "outer");
    const auto& shown = name->view.names.front();
    const auto moved = rows.version(nullptr, {}, nullptr, shown.entry);
    EXPECT_TRUE(cluster.wait(rows.put_row(inner, rows.row_put(nullptr, "outer", {}, moved))));
    DirectoryPlace of_outer, of_inner;
    of_outer.add({Hlc{}, root_directory(), "outer"});
    of_outer.add({b.client.next_hlc(), inner, "outer"});
    of_inner.add({Hlc{}, outer, "inner"});
    for (std::size_t i = 0; i < renames; ++i) of_inner.add({b.client.next_hlc(), outer, "name" + std::to_string(i)});
    place_arrives(outer, of_outer);
    place_arrives(inner, of_inner);
    return rows.removal(name, "outer", shown, RowId{inner, "outer"});
  }

  RowClient rows{b.client, b.env, kVolumeHome};
  MenderDaemon daemon;
  std::unique_ptr<Mender> mender = std::make_unique<Mender>(c.client, c.env, kVolumeHome, daemon);
};

TEST_F(Mending, AMoveThatIsTakenBackLosesNoDirectory) {
  MUST(a.mkdir("to"));
  move_twice(false);
  everywhere("to/d/f", "text");
}

TEST_F(Mending, NorIfItHadReplacedADirectory) {
  MUST(a.mkdir("to"));
  MUST(a.mkdir("to/d"));
  move_twice(false);
  const auto names = a.ls("to");  // both are there, as siblings
  ASSERT_EQ(names.size(), 2u);
  everywhere("to/" + names[a.ls("to/" + names[0]).empty() ? 1 : 0] + "/f", "text");
}

TEST_F(Mending, NorIfTheNameWasUsedBefore) {
  MUST(a.mkdir("to"));
  MUST(a.write("to/d", "old"));
  MUST(a.rm("to/d"));
  move_twice(false);
  everywhere("to/d/f", "text");
}

TEST_F(Mending, NorIfTheDaemonHasStartedMeanwhile) {
  MUST(a.mkdir("to"));
  move_twice(true);
  everywhere("to/d/f", "text");
}

TEST_F(Mending, ADirectoryThatHasComeBackSurvivesTheLateRemovalOfItsName) {
  remove_name_late([] {});
}

TEST_F(Mending, AlsoIfTheMendersPutIsRefused) {
  remove_name_late([this] { cluster.fail_puts(Errc::kBusy, 1); });
}

TEST_F(Mending, AlsoIfTheAnswerToItsPutIsLost) {
  remove_name_late([this] { cluster.lose_put_answers(1); });
}

TEST_F(Mending, AMenderThatTriesAgainLeavesOneName) {
  remove_name_late([this] { refuse_each_place(5); },
                   [this] { EXPECT_EQ(row(root_directory(), "d")->row.versions.size(), 1u); });
}

TEST_F(Mending, ProgramsMoveADirectoryWhoseNameIsPutAnew) {
  MUST(a.mkdir("to"));
  for (const std::string to : {"e", "to/e"}) {
    MUST(a.mkdir("d"));
    MUST(a.write("d/f", "text"));
    later();
    mend();
    removal_arrives("d");
    before_put(to == "e" ? 1 : 2, [this] { mend(); });
    MUST(a.mv("d", to));
    mend();
    everywhere(to + "/f", "text");
  }
  agree({"e", "to"});
}

TEST_F(Mending, AFolderThatComesBackOutlastsARemovalWithAFarClock) {
  constexpr std::int64_t kYearMs = 365 * 86'400'000LL;
  for (const std::string name : {"made", "restored"}) {
    a.client.skew_ms = kYearMs;
    MUST(a.mkdir(name));
    later();
    const auto id = row(root_directory(), name)->view.plain()->entry.directory_id;
    MUST(b.rmdir(name));  // its marker is later than the name, and so a year ahead too
    mend();
    before_put(name == "made" ? 1 : 2, [this] { EXPECT_TRUE(mend_for_a_second()); });  // the name is next
    MUST(name == "made" ? b.mkdir(name) : cluster.wait(b.fs.reviver().put_directory({root_directory(), name}, id, {})));
    ASSERT_FALSE(cluster.before_name);
    mend();
  }
  agree({"made", "restored"});
}

TEST_F(Mending, NorDoTheyTakeItForGone) {
  MUST(a.mkdir("d"));
  later();
  mend();
  cut(b);
  MUST(b.write("d/f", "text"));
  before_put(2, [this] {
    heal();
    mend();
  });
  REFUSED(a.rmdir("d"), Errc::kNotEmpty);
  mend();
  everywhere("d/f", "text");
}

TEST_F(Mending, NorIfAMenderHasAlsoRemovedTheNewEntry) {
  MUST(a.mkdir("to"));
  MUST(a.mkdir("d"));
  MUST(a.write("d/f", "text"));
  later();
  mend();
  removal_arrives("d");
  before_put(1, [this] {
    mend();
    before_put(1, [this] { mend(); });
  });
  MUST(a.mv("d", "to/e"));
  mend();
  agree({"to"});
  everywhere("to/e/f", "text");
}

// The directory has the same id when it is made again.
TEST_F(Mending, ASlowRmdirLeavesTheLockThatAnotherHostHasTakenSince) {
  MUST(a.mkdir("lock"));
  later();
  mend();
  before_put(2, [this] {
    mend();
    later();
    MUST(b.mkdir("lock"));
  });
  REFUSED(a.rmdir("lock"), Errc::kNotFound);
  mend();
  agree({"lock"});
}

// The directories of two users have two ids. The loser has brought its last one back.
TEST_F(Mending, TheLoserOfALockLeavesNoDirectoryBesideThatOfAnotherUser) {
  MUST(a.mkdir("lock"));
  MUST(a.rmdir("lock"));
  later();
  mend();
  b.caller.uid = 1001;
  b.client.skew_ms = -500;  // the winner's call began first
  before_put(1, [this] { MUST(b.mkdir("lock")); });
  REFUSED(a.mkdir("lock"), Errc::kExists);
  mend();
  agree({"lock"});
}

/// A power cut or a full disk may keep rmdir(2) from saying so in the directory's own row.
TEST_F(Mending, LateFilesBringBackADirectoryThatHasOnlyLostItsName) {
  MUST(a.mkdir("moved"));
  MUST(a.mv("moved", "d"));
  MUST(a.mkdir("e"));
  later();
  for (const std::string name : {"d", "e"}) {
    MUST(b.write(name + "/late", "text"));
    mend();
    const auto known = row(root_directory(), name);
    MUST(cluster.wait(rows.put_row(root_directory(), rows.removal(known, name, known->view.names.front(), {}))));
    mend();
    everywhere(name + "/late", "text");
  }
}

// The directory that was replaced is removed like any other.
TEST_F(Mending, LateFilesBringBackADirectoryThatItsSiblingHasReplaced) {
  cut(a);
  b.caller.uid = 1001;
  MUST(a.mkdir("d"));
  MUST(b.mkdir("d"));
  heal();
  const auto sibling = a.ls().back();
  cut(b);
  MUST(b.write("d/late", "text"));
  MUST(a.mv(sibling, "d"));
  heal();
  mend();
  later();
  const auto names = a.ls();
  ASSERT_EQ(names.size(), 2u);
  EXPECT_TRUE(a.exists(names[0] + "/late") || a.exists(names[1] + "/late"));
}

TEST_F(Mending, ADirectoryThatGoesBackSurvivesTheLateRemovalOfItsName) {
  const auto removal = close_loop(0);
  mend();
  MUST(cluster.wait(rows.put_row(root_directory(), removal)));
  mend();
  agree({"outer"});
  everywhere("outer/inner/f", "text");
}

TEST_F(Mending, ADirectoryThatGoesBackClosesNoOtherLoop) {
  MUST(cluster.wait(rows.put_row(root_directory(), close_loop(1))));
  mend();
  agree({"outer"});
  everywhere("outer/inner/f", "text");
}

TEST_F(Mending, NorAfterMoreMovesThanAreRemembered) {
  MUST(cluster.wait(rows.put_row(root_directory(), close_loop(kMostMoves + 1))));
  mend();
  agree({"outer"});
  everywhere("outer/inner/f", "text");
}

TEST_F(Mending, ANameThatThePlaceHasForgottenGoes) {
  MUST(a.mkdir("step0"));
  MUST(a.write("step0/f", "text"));
  later();
  cut(a);
  MUST(b.mv("step0", "archive"));
  mend();
  for (int i = 1; i <= 20; ++i) MUST(a.mv("step" + std::to_string(i - 1), "step" + std::to_string(i)));
  heal();
  mend();
  agree({"step20"});
  everywhere("step20/f", "text");
}

// The place has lost its first move.
TEST_F(Mending, ADirectoryWithVoidMovesAloneGoesToTheTop) {
  MUST(a.mkdir("to"));
  MUST(a.mkdir("to/d"));
  MUST(a.write("to/d/f", "text"));
  later();
  const auto to = id_of(root_directory(), "to");
  DirectoryPlace place;
  while (place.moves.size() < kMostMoves) {
    place.add({b.client.next_hlc(), to, "d"});
    place.void_moves.push_back(place.moves.back().clock);
  }
  place_arrives(id_of(to, "d"), place);
  mend();
  agree({"d", "to"});
  everywhere("d/f", "text");
}

}  // namespace
}  // namespace kinfs::fs::test
