// A large restore reads a folder more than once while it makes its plan, and programs work meanwhile.
#include "fs/restore/plan.h"
#include "past_fixture.h"

namespace kinfs::fs::test {
namespace {

class LargePlans : public HostsWithHistory {
 protected:
  /// Both stages forget each folder at once. `after_a_folder` is called in the second one.
  void find() {
    Archive archive(
        past.reader(), a.client.host_id(), [] {}, 0);
    wanted = cluster.wait(find_wanted(past, archive, call, owner)).value();
  }
  RestorePlan plan(const std::function<void()>& after_a_folder) {
    const auto forget = [&] {
      after_a_folder();
      past.reader().refresh();
    };
    past.reader().refresh();
    Archive archive(past.reader(), a.client.host_id(), forget, 0);
    const auto history = cluster.wait(past.reader().state({}, 0)).value();
    return cluster
        .wait(plan_restore({archive, wanted, call, owner, a.fs.reviver(), a.client, history, a.env.wall_ns()}))
        .value();
  }
  static Contents files_of(const RestorePlan& made) {
    Contents out;
    for (const auto& step : made.steps) {
      if (step.has_content() || step.kind == RestoreStep::Kind::kRemove) out.insert(step.path);
    }
    return out;
  }

  const Viewer owner = user(kOwnerUid);
  settle::RestoreCall call;
  WantedTree wanted;
};

TEST_F(LargePlans, BringNoOldLogToADatabaseThatWasMadeMeanwhile) {
  did(a.mkdir("d"));
  for (const auto* path : {"d/notes", "d/db", "d/db-wal"}) did(a.write(path, Bytes(512, '\0')), 20'000);
  for (const auto* path : {"d/notes", "d/db", "d/db-wal"}) MUST(a.rm(path));
  record();
  call.set_path("d");
  find();
  ASSERT_EQ(files_of(plan([] {})), (Contents{"d/db", "d/db-wal", "d/notes"}));
  did(a.write("d/db", Bytes(1024, '\0')));
  EXPECT_EQ(files_of(plan([] {})), Contents{"d/notes"});
}

TEST_F(LargePlans, RemoveNoLaterFileThatWasSavedMeanwhile) {
  did(a.mkdir("d"));
  call.set_path("d");
  call.set_at_ns(a.env.wall_ns());
  call.set_is_exact(true);
  record();
  for (const auto* path : {"d/later", "d/saved"}) did(a.write(path, "text"));
  cut(b);
  did(b.write("d/saved", "more text"));
  find();
  EXPECT_EQ(files_of(plan([this] { cluster.heal(); })), Contents{"d/later"});
}

}  // namespace
}  // namespace kinfs::fs::test
