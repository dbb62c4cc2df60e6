// The hosts of past_fixture.h, with snapshots.
#pragma once

#include "fs/past/requests.h"
#include "fs/past/snapshot_maker.h"
#include "fs/restore/restore.h"
#include "past_fixture.h"

namespace kinfs::fs::test {

class KeptSnapshots : public HostsWithHistory {
 protected:
  Snapshot snapshot_on(Mount& host, const std::string& name) {
    record(0);
    auto out = snapshot_of(instant_of(host), host, name).value();
    record();
    return out;
  }
  Result<Snapshot> snapshot_of(Instant instant, Mount& host, const std::string& name) {
    Snapshots own(host.client, host.env);
    return cluster.wait(
        make_snapshot(own, std::move(instant), {.name = name, .way = {{{root_directory(), ""}}}}, root_user()));
  }
  /// Makes a snapshot on host c, of which the others get only the head.
  Snapshot send_head_alone() {
    cut(c);
    auto out = snapshot_on(c, "trip");
    const RowPut head{out.key, cluster.rows(2).at({kVolumeHome, kSnapshotsPartition, out.key})};
    EXPECT_TRUE(cluster.wait(a.client.put(kVolumeHome, kSnapshotsPartition, {head}, {})));
    record();
    return out;
  }
  void let_daemons_work() {
    for (int second = 0; second < 5; ++second) record();
  }
  /// Kills the daemons, which have put no ends for a while.
  void lose_waiting_ends() {
    restart_daemons();
    are_ends_put = true;
    let_daemons_work();
  }
  std::ptrdiff_t live_rows_of(const Snapshot& snapshot) const {
    return std::ranges::count_if(cluster.rows(0), [&](const auto& one) {
      return one.first.partition_key.ends_with(pool_of(snapshot.key)) && one.second.is_live();
    });
  }
  Contents partial_in(const settle::HistoryCall& call) {
    const auto told = cluster.wait(answer_history_call(past, kPastBit, call, root_user())).value();
    return {told.partial_snapshots().begin(), told.partial_snapshots().end()};
  }
  bool stranger_reads(const std::string& file, const std::string& view = "at/kept") {
    past.reader().refresh();
    auto node = kPastBit;
    for (const auto& name : names_in_path(view + "/" += file)) {
      node = cluster.wait(past.lookup(node, name, user(kStrangerUid))).value().attr.node;
      if (node == 0) return false;
    }
    return cluster.wait(past.check_reading(node, user(kStrangerUid))).has_value();
  }
  /// Checks that the stranger reads just the `open` files, with the history and after it.
  void expect_for_good(const Contents& open, const Contents& closed) {
    for (const auto* when : {" with the history", " without the history"}) {
      for (const auto& file : open) EXPECT_TRUE(stranger_reads(file)) << file << when;
      for (const auto& file : closed) EXPECT_FALSE(stranger_reads(file)) << file << when;
      turn_histories_off();
      let_daemons_work();
    }
  }
  /// Restores all of a snapshot, and returns the paths that are missing.
  Contents missing_in_restore(const std::string& snapshot = "kept") {
    Restores restores(a.fs, &past);
    settle::RestoreCall call;
    call.set_snapshot(snapshot);
    Contents out;
    do {
      const auto told = cluster.wait(restores.answer(call, root_user())).value();
      for (const auto& line : told.lines()) {
        if (line.kind() == settle::RestoreLine::MISSING) out.insert(line.path());
      }
      call.set_plan(told.plan());
    } while (call.plan() != 0);
    return out;
  }
  /// Writes a sparse file whose tree has two levels, and whose last leaf is `end`.
  void write_far(const std::string& path, const std::string& end) {
    const auto file = a.create(path).value();
    MUST(a.write_at(file, 0, "begin"));
    MUST(a.write_at(file, 3 * kFanOut * kBlockBytes, end));
    did(a.close(file));
  }
};

}  // namespace kinfs::fs::test
