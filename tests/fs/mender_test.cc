// The mender of directories, while programs move them.
#include "fs/mend/mender.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mount_fixture.h"
#include "storage/mem_store.h"

namespace kinfs::fs::test {
namespace {

/// The daemon of host c: the first owner of all rows.
class Daemon : public MenderHost {
 public:
  const Reader& store() override { return rows; }
  std::optional<std::size_t> turn(std::uint16_t /*partition*/) override { return 0; }
  void ask_others(bool /*on*/) override {}

  MemStore rows;
};

class Mending : public Hosts {
 protected:
  /// Tells the mender of the rows that have changed, until it has nothing left to do.
  void mend() {
    constexpr int kMostSeconds = 30;
    for (int second = 0; second < kMostSeconds; ++second) {
      Batch batch;
      for (const auto& [key, row] : cluster.rows(2)) {
        if (daemon.rows.get(key) != row) batch.rows.emplace_back(key, row);
      }
      MUST(daemon.rows.apply(batch));
      mender->saved(batch);
      if (mender->idle()) return;
      cluster.advance_ms(1000);
      mender->tick();
      cluster.run();
    }
    FAIL() << "mending has no end";
  }
  void restart_daemon() {
    mender = std::make_unique<Mender>(c.client, c.env, kVolumeHome, daemon);
    mender->look_through();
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

  RowClient rows{b.client, b.env, kVolumeHome};
  Daemon daemon;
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
  MUST(a.mkdir("d"));
  MUST(a.write("d/f", "text"));
  later();
  const auto name = row(root_directory(), "d");
  const auto removal = rows.removal(name, "d", name->view.names.front(), std::nullopt);
  DirectoryPlace removed;
  removed.add({Hlc{}, root_directory(), "d"});
  removed.life = {b.client.next_hlc(), 0, true};
  place_arrives(id_of(root_directory(), "d"), removed);
  mend();
  MUST(cluster.wait(rows.put_row(root_directory(), removal)));
  mend();
  agree({"d"});
  everywhere("d/f", "text");
}

TEST_F(Mending, ADirectoryThatGoesBackClosesNoOtherLoop) {
  MUST(a.mkdir("outer"));
  MUST(a.mkdir("outer/inner"));
  MUST(a.write("outer/inner/f", "text"));
  later();
  mend();
  const auto outer = id_of(root_directory(), "outer");
  const auto inner = id_of(outer, "inner");
  const auto name = row(root_directory(), "outer");
  const auto& shown = name->view.names.front();
  const auto moved = rows.version(nullptr, {}, nullptr, shown.entry);
  MUST(cluster.wait(rows.put_row(inner, rows.row_put(nullptr, "outer", {}, moved))));
  MUST(cluster.wait(rows.put_row(root_directory(), rows.removal(name, "outer", shown, RowId{inner, "outer"}))));
  DirectoryPlace of_outer, of_inner;
  of_outer.add({Hlc{}, root_directory(), "outer"});
  of_outer.add({b.client.next_hlc(), inner, "outer"});
  of_inner.add({Hlc{}, outer, "inner"});
  of_inner.add({b.client.next_hlc(), outer, "renamed"});
  place_arrives(outer, of_outer);
  place_arrives(inner, of_inner);
  mend();
  agree({"outer"});
  everywhere("outer/inner/f", "text");
}

}  // namespace
}  // namespace kinfs::fs::test
