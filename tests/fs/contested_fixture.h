// The file `f`, for whose name programs, undos and menders compete.
#pragma once

#include "late_fixture.h"

namespace kinfs::fs::test {

class ContestedName : public LateEdits {
 protected:
  static constexpr std::int64_t kYearAheadMs = 365 * 86'400'000LL;  // no other host follows such a clock

  void SetUp() override {
    MUST(a.write("f", "one,"));
    later();
  }
  RowPtr row() { return cluster.wait(rows.row(at, Freshness::kNow)).value(); }
  void link_as(Mount& host, const std::string& name) {
    MUST(cluster.wait(host.fs.link(*host.node_of("f"), kRootNode, name, host.caller)));
    later();
  }
  void save_by_rename(Mount& host, const std::string& text) {
    MUST(host.write("new", text));
    MUST(host.mv("new", "f"));
    later();
  }
  /// A program on host c opens `f` as its database, and never ends.
  void open_database() { MUST(c.open("f", {.read = true, .write = true})); }
  void commit_to_log() {
    const auto log = c.create("f-wal").value();
    MUST(c.write_at(log, 0, "commit"));
    MUST(cluster.wait(c.fs.fsync(log.handle)));
    later();
  }
  /// Mends, and expects that nothing is left for a further round.
  void mend_to_the_end() {
    mend();
    cluster.calls = {};
    mend();
    EXPECT_EQ(cluster.calls.puts, 0U) << "mending has no end";
    later();
  }

  const RowId at{root_directory(), "f"};
  RowClient rows{b.client, b.env, kVolumeHome};
};

}  // namespace kinfs::fs::test
