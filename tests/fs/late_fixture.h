// Three hosts, and a mender that works when the test says so.
#pragma once

#include <map>
#include <string>

#include "fs/mend/late_files.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {

using Texts = std::map<std::string, std::string>;

class LateEdits : public Hosts {
 protected:
  /// Makes a file that hosts a and b have in `to/f`, and host c, which has edited it, in `f`.
  void move_and_edit() {
    MUST(a.mkdir("to"));
    MUST(a.write("f", "one,"));
    later();
    cut(c);
    MUST(a.mv("f", "to/f"));
    append(c, "f", "two,");
    heal();
    ASSERT_EQ(b.read("f"), "one,two,");
  }
  /// Host c moves `f`. Later host a moves it away and back, and host b edits it there. No host hears of the others.
  void move_twice_and_edit() {
    MUST(a.write("f", "one,"));
    later();
    cut(c);
    MUST(c.mv("f", "older"));
    later();
    MUST(a.mv("f", "away"));
    MUST(a.mv("away", "f"));
    later();
    cut(b);
    append(b, "f", "two,");
  }
  /// The latest move ends in a removal. The edit is then at a later place than the other move leads to.
  void move_twice_and_remove() {
    move_twice_and_edit();
    MUST(a.mv("f", "removed"));
    MUST(a.rm("removed"));
    heal();
  }
  /// Host a moves `f` to `g`, and host c, which is cut off, edits it. Another file arrives as `f`, as from a mender
  /// that knows nothing of the move.
  void bring_another_file() {
    MUST(a.write("f", "one,"));
    later();
    cut(c);
    append(c, "f", "two,");
    MUST(a.mv("f", "g"));
    Entry entry;
    entry.file_id = file_id(b.client.next_event());
    entry.content = "other,";
    entry.size = entry.content.size();
    RowClient rows(b.client, b.env, kVolumeHome);
    const auto other = rows.version(nullptr, {}, nullptr, entry);
    MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(nullptr, "f", {}, other))));
    later();
    ASSERT_EQ(a.read("f"), "other,");
  }
  /// Counts the versions and markers that host a has under a name at the top.
  std::size_t versions_of(const std::string& name) {
    return cluster.rows(0).at({kVolumeHome, partition_key(root_directory()), sort_key(name)}).versions.size();
  }
  void append(Mount& host, const std::string& path, const std::string& text) {
    const auto file = host.open(path, kAppend);
    MUST(file);
    MUST(host.write_at(*file, 0, text, true));
    MUST(host.close(*file));
  }
  /// Does what the daemons do a little later.
  void mend() {
    constexpr int kPasses = 4;
    RowClient rows(c.client, c.env, kVolumeHome);
    LateFiles files(rows);
    for (int pass = 0; pass < kPasses; ++pass) {
      const auto all = cluster.rows(2);
      for (const auto& [key, row] : all) {
        const auto id = directory_of(key.partition_key);
        const std::string name(name_of(key.sort_key));
        if (id && !name.empty() && LateFiles::may_concern(row)) cluster.wait(files.mend({*id, name}));
      }
    }
  }
  /// All hosts have these files, after menders have done their work.
  void all_have(const Texts& texts) {
    mend();
    later();
    for (auto* host : {&a, &b, &c}) {
      Texts found;
      for (const auto& name : host->ls()) {
        if (name != "to") found[name] = host->read(name);
      }
      for (const auto& name : host->ls("to")) found["to/" + name] = host->read("to/" + name);
      EXPECT_EQ(found, texts) << "on " << host->client.host();
    }
  }
};

}  // namespace kinfs::fs::test
