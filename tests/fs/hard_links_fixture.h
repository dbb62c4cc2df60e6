// Three hosts with a directory `to`, and a file `f` that is to get more names.
#pragma once

#include "late_fixture.h"

namespace kinfs::fs::test {

class HardLinks : public LateEdits {
 protected:
  void SetUp() override {
    MUST(a.mkdir("to"));
    MUST(a.write("f", "one,"));
    later();
  }
  Result<Found> ln(Mount& host, const std::string& from, const std::string& to) {
    return cluster.wait(host.fs.link(*host.node_of(from), *host.parent_of(to), Mount::name_in(to), host.caller));
  }
  void link_and_cut() {
    MUST(ln(a, "f", "to/g"));
    later();
    cut(c);
  }
  /// All hosts show these names as all names of one file.
  void are_one(const std::vector<std::string>& names) {
    later();
    for (auto* host : {&a, &b, &c}) {
      for (const auto& name : names) {
        const auto attr = host->stat(name);
        MUST(attr);
        EXPECT_EQ(attr->links, names.size()) << name;
        EXPECT_EQ(attr->node, *host->node_of(names.front())) << name;
      }
    }
  }
  /// Counts the rows of linked files that would be kept.
  std::size_t bodies() {
    return std::ranges::count_if(cluster.rows(0), [](const auto& row) {
      return name_of(row.first.sort_key) == kBodyName && !row.second.is_grave();
    });
  }
  /// Returns the sibling of to/g.
  std::string conflict() {
    link_and_cut();
    append(c, "f", "c,");
    later();
    append(a, "to/g", "a,");
    heal();
    return "to/" + b.ls("to").back();
  }
  void has_both(const std::string& in_sibling, const std::string& in_f) {
    mend();
    later();
    EXPECT_EQ(c.read(c.ls().at(1)), in_sibling);
    EXPECT_EQ(c.read("f"), in_f);
  }
  /// Does the first half of unlink(2), as a mount that dies, and gives a mender its time.
  void half_remove(const std::string& name) {
    RowClient rows(b.client, b.env, kVolumeHome);
    const RowId at{root_directory(), name};
    const auto row = *cluster.wait(rows.row(at, Freshness::kNow));
    MUST(cluster.wait(rows.put_row(at.directory, rows.removal(row, name, *row->view.plain(), std::nullopt))));
    EXPECT_TRUE(LateFiles::may_concern((*cluster.wait(rows.row(at, Freshness::kNow)))->row));
    LateFiles files(rows);
    EXPECT_FALSE(cluster.wait(files.mend(at)));
    cluster.advance_ms(31'000);
    EXPECT_TRUE(cluster.wait(files.mend(at)));
  }
  void link_as_git_does() {
    MUST(a.write("tmp_obj", "object"));
    MUST(cluster.wait(a.fs.setattr(*a.node_of("tmp_obj"), {.mode = 0444}, 0, a.caller)));
    EXPECT_EQ(ln(a, "tmp_obj", "abcd")->attr.links, 2U);
  }
};

}  // namespace kinfs::fs::test
