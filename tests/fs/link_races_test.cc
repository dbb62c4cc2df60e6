// A call on a hard link puts several rows. In these tests other hosts act between the puts, or have only some of them.
#include <set>

#include "hard_links_fixture.h"

namespace kinfs::fs::test {
namespace {

class LinkRaces : public HardLinks {
 protected:
  RowPtr row(const RowId& at) { return cluster.wait(rows.row(at, Freshness::kNow)).value(); }
  /// Returns the row of the only linked file.
  RowId body() {
    for (const auto& [key, state] : cluster.rows(0)) {
      if (name_of(key.sort_key) == kBodyName) return {directory_of(key.partition_key).value(), kBodyName};
    }
    ADD_FAILURE() << "no file has a body";
    return {};
  }
  /// Returns a put that gives the linked file these bytes.
  RowChange edit_of_body(const Bytes& bytes) {
    const auto before = row(body());
    const auto& file = before->view.names.at(0);
    auto entry = file.entry;
    entry.content = bytes;
    entry.size = bytes.size();
    return rows.row_put(before, kBodyName, file.dots, rows.version(before, file.dots, &file, entry));
  }
  void make_private(Mount& host, const std::string& path) {
    MUST(cluster.wait(host.fs.setattr(host.node_of(path).value(), {.mode = 0600}, 0, host.caller)));
  }

  const RowId first_name{root_directory(), "f"};
  RowClient rows{c.client, c.env, kVolumeHome};
};

TEST_F(LinkRaces, AnEditOfALinkThatIsTakenBackGetsAName) {
  before_put(2, [&] {  // the body is put, and the pointer is next
    cut(c);
    MUST(cluster.wait(rows.put_row(body().directory, edit_of_body("one,two,"))));
    MUST(b.rm("f"));
  });
  REFUSED(ln(a, "f", "to/g"), Errc::kNotFound);
  heal();
  all_have({{"f", "one,two,"}});
}

TEST_F(LinkRaces, TheFirstNameStaysIfAMenderTakesTheFileToItsBodyFirst) {
  before_put(2, [&] {  // a mender leaves a marker, and no pointer
    const auto now = row(first_name);
    const auto& file = now->view.names.at(0);
    auto trace = rows.version(now, file.dots, &file, encode(Marker()), true,
                              {.went = c.client.next_hlc(), .place = NamePlace{body().directory, kBodyName}});
    MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(now, "f", file.dots, std::move(trace)))));
  });
  MUST(ln(a, "f", "to/g"));
  ASSERT_FALSE(cluster.before_name);
  all_have({{"f", "one,"}, {"to/g", "one,"}});
  are_one({"f", "to/g"});
}

TEST_F(LinkRaces, APointerThatIsPutAgainOutlastsTheRemovalOfItsFirstLink) {
  before_put(2, [&] {  // the pointer is refused, and the body cannot be taken back
    MUST(cluster.wait(rows.put_row(body().directory, edit_of_body("one,two,"))));
    make_private(b, "f");
    cut(c);
    // An owner may show a refused pointer for a while. A host that replaces it then drops its link.
    const auto seen = row(body());
    for (const auto& [dot, link] : seen->view.links) {
      if (link.place.second == "f") MUST(cluster.wait(drop_link(rows, {body(), link.id})));
    }
  });
  MUST(ln(a, "f", "to/g"));
  ASSERT_FALSE(cluster.before_name);
  heal();
  are_one({"f", "to/g"});
  MUST(a.rm("to/g"));
  all_have({{"f", "one,two,"}});
}

TEST_F(LinkRaces, HalfOfAMoveIsNotTakenForARemoval) {
  cut(b);
  MUST(b.mv("f", "to/h"));
  later();
  MUST(ln(a, "f", "g"));
  MUST(a.rm("g"));
  make_private(a, "f");
  // The old name's row arrives before the new name's.
  const RowKey key{kVolumeHome, partition_key(root_directory()), sort_key("f")};
  MUST(cluster.wait(c.client.put(key.volume, key.partition_key, {{key.sort_key, cluster.rows(1).at(key), {}}}, {})));
  mend();
  later();
  EXPECT_EQ(a.read("f"), "one,");
  heal();
  all_have({{"to/h", "one,"}});
  EXPECT_EQ(b.stat("to/h").value().mode, 0600U);
}

TEST_F(LinkRaces, ARenameThatReadsAStaleBodyKeepsTheEditInIt) {
  MUST(ln(a, "f", "g"));
  MUST(a.rm("g"));
  later();
  cut(b);
  append(b, "f", "two,");
  // The chmod makes the mount read the body again after it has added the new link. Host b has only the old link.
  cluster.before_any_put = [&] {
    make_private(c, "f");
    before_put(1, [&] { cluster.next_get_from = 1; });
  };
  MUST(a.mv("f", "h"));
  ASSERT_FALSE(cluster.before_any_put || cluster.before_name || cluster.next_get_from);
  heal();
  all_have({{"h", "one,two,"}});
}

TEST_F(LinkRaces, ARemovalCountsForEachPointerBehindItsName) {
  link_and_cut();
  for (auto* host : {&a, &c}) MUST(ln(*host, "f", "h"));
  heal();
  const auto before = row({root_directory(), "h"});
  ASSERT_EQ(before->view.names.at(0).dots.size(), 2U);
  const auto loser = rows.removal(before, "h", before->view.names.at(0), std::nullopt);
  MUST(a.rm("h"));
  cluster.wait(rows.undoer().take_back_always(root_directory(), loser));
  agree({"f", "to"});
}

TEST_F(LinkRaces, AnUndoBringsTheContentBackAlthoughOneNameWasRemoved) {
  MUST(ln(a, "f", "to/g"));
  const auto edit = edit_of_body("undone,");
  MUST(a.rm("to/g"));
  MUST(cluster.wait(rows.put_row(body().directory, edit)));
  EXPECT_TRUE(cluster.wait(rows.undoer().take_back(body().directory, edit)));
  all_have({{"f", "one,"}});
}

TEST_F(LinkRaces, ALateRemovalOfALinkSparesTheNameThatAMenderHasGivenBack) {
  MUST(ln(a, "f", "g"));
  MUST(a.rm("g"));
  const Unlinked owed{body(), row(first_name)->view.names.at(0).entry.file_id};
  half_remove("f");
  later();
  append(a, "f", "two,");
  EXPECT_FALSE(cluster.wait(drop_link(rows, owed)));
  all_have({{"f", "one,two,"}});
}

TEST_F(LinkRaces, SiblingsAreListedBesideANameThatIsASiblingItself) {
  link_and_cut();
  MUST(a.mv("to/g", "to/h"));
  append(a, "f", "a,");
  later();
  append(c, "f", "c,");
  MUST(c.write("to/h", "other,"));
  heal();
  ASSERT_EQ(b.read("to/h"), "other,");
  std::set<std::string> texts;
  for (const auto& name : b.ls("to")) texts.insert(b.read("to/" + name));
  EXPECT_EQ(texts, (std::set<std::string>{"one,a,", "one,c,", "other,"}));
}

}  // namespace
}  // namespace kinfs::fs::test
