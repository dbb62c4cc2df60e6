// Listings, page by page, while names come and go.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

using Files = Hosts;

TEST_F(Files, ListingsNeitherSkipNorRepeat) {
  MUST(a.mkdir("d"));
  std::set<std::string> names;
  for (int i = 0; i < 700; ++i) {
    names.insert("n" + std::to_string(i));
    MUST(a.write("d/n" + std::to_string(i), std::string(1000, 'x')));
  }
  std::vector<Mount::Open> unpublished;
  for (int i = 0; i < 20; ++i) {
    const auto file = a.create("d/new" + std::to_string(i));
    MUST(file);
    unpublished.push_back(*file);
    names.insert("new" + std::to_string(i));
  }
  for (const std::size_t size : {600u, 4096u, 100'000u}) {
    for (const bool attributes : {false, true}) {
      std::multiset<std::string> listed;
      for (const auto& name : a.listing("d", size, attributes)) {
        listed.insert(name.name);
        EXPECT_EQ(name.found.has_value(), attributes);
      }
      EXPECT_EQ(listed, std::multiset<std::string>(names.begin(), names.end())) << size;
    }
  }
  // What is there all along is listed once, also when everything around it goes meanwhile.
  const auto handle = a.fs.opendir(*a.node_of("d"));
  MUST(handle);
  std::multiset<std::string> listed;
  for (std::uint64_t cookie = 0;;) {
    const auto page = cluster.wait(a.fs.readdir(*handle, cookie, 2000, false));
    MUST(page);
    if (page->empty()) break;
    cookie = page->back().cookie;
    for (const auto& name : *page) {
      listed.insert(name.name);
      if (name.name.size() > 2 && name.name[1] != 'e') MUST(a.rm("d/" + name.name));
    }
  }
  for (const auto& name : names) EXPECT_EQ(listed.count(name), 1u) << name;
  for (const auto& file : unpublished) MUST(a.close(file));
}

/// rsync --delete would take it away elsewhere.
TEST_F(Files, AListingHasWhatIsPutMeanwhile) {
  MUST(a.write("other", "1"));
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "abc"));
  const auto handle = a.fs.opendir(kRootNode);
  MUST(handle);
  for (const bool attributes : {false, true}) {
    std::optional<Result<std::vector<Listed>>> listed;
    spawn(a.fs.readdir(*handle, 0, 4096, attributes), [&](auto&& r) { listed = std::move(r); });
    spawn(a.fs.flush(file->handle));  // is put behind what the listing asks, and answered before it goes on
    cluster.run();
    ASSERT_TRUE(listed && *listed);
    EXPECT_EQ((*listed)->size(), 4u) << attributes;
    MUST(a.write_at(*file, 0, "abd"));
  }
  a.fs.releasedir(*handle);
  MUST(a.close(*file));
}

TEST_F(Files, AListingDoesNotUndoWhatWasDoneMeanwhile) {
  for (int i = 0; i < 20; ++i) MUST(a.write("f" + std::to_string(i), "1"));
  const auto handle = a.fs.opendir(kRootNode);
  MUST(handle);
  const auto first = cluster.wait(a.fs.readdir(*handle, 0, 1000, true));
  MUST(first);
  std::set<std::string> names;
  for (const auto& listed : *first) names.insert(listed.name);
  ASSERT_LT(names.size(), 12u);
  std::vector<std::string> left;
  for (int i = 0; i < 20; ++i) {
    if (const auto name = "f" + std::to_string(i); !names.contains(name)) left.push_back(name);
  }
  MUST(a.write(left.at(0), "longer"));
  MUST(a.rm(left.at(1)));
  const auto rest = cluster.wait(a.fs.readdir(*handle, first->back().cookie, 1 << 20, true));
  MUST(rest);
  EXPECT_EQ(rest->size(), left.size() - 1);
  for (const auto& listed : *rest) {
    EXPECT_NE(listed.name, left.at(1));
    if (listed.name == left.at(0)) {
      EXPECT_EQ(listed.found->attr.size, 6u);
    }
  }
  a.fs.releasedir(*handle);
}

TEST_F(Files, AListingHasTheNumbersThatStatShows) {
  for (int i = 0; i < 20; ++i) MUST(a.write("f" + std::to_string(i), "1"));
  const auto all = a.listing("");
  const auto handle = a.fs.opendir(kRootNode);
  MUST(handle);
  const auto first = cluster.wait(a.fs.readdir(*handle, 0, 200, false));
  MUST(first);
  MUST(a.rm(all.at(10).name));
  MUST(a.mv(all.at(11).name, all.at(12).name));
  MUST(a.rm(all.at(13).name));
  const auto made_again = a.create(all.at(13).name);
  MUST(made_again);
  MUST(a.rm(all.at(14).name));
  MUST(a.mkdir(all.at(14).name));
  const auto rest = cluster.wait(a.fs.readdir(*handle, first->back().cookie, 1 << 20, false));
  MUST(rest);
  EXPECT_EQ(first->size() + rest->size(), 20u);  // with the dots, and without two names
  for (const auto& listed : *rest) {
    const auto attr = a.stat(listed.name);
    MUST(attr);
    EXPECT_EQ(listed.node, attr->node) << listed.name;
    EXPECT_EQ(listed.type, attr->type) << listed.name;
  }
  a.fs.releasedir(*handle);
  MUST(a.close(*made_again));
}

TEST_F(Files, AListingDoesNotEndWhereAllThatComesNextIsGone) {
  std::vector<Mount::Open> open;
  for (int i = 0; i < 20; ++i) {
    const auto file = a.create("f" + std::to_string(i));
    MUST(file);
    open.push_back(*file);
  }
  const auto handle = a.fs.opendir(kRootNode);
  MUST(handle);
  auto page = cluster.wait(a.fs.readdir(*handle, 0, 1000, true));
  MUST(page);
  std::set<std::string> names;
  for (const auto& listed : *page) names.insert(listed.name);
  const auto all = a.listing("");
  std::string last;  // of all
  for (const auto& listed : all) last = listed.name;
  for (const auto& listed : all) {
    if (listed.name != last && !names.contains(listed.name)) MUST(a.rm(listed.name));
  }
  page = cluster.wait(a.fs.readdir(*handle, page->back().cookie, 1000, true));
  MUST(page);
  ASSERT_EQ(page->size(), 1u);
  EXPECT_EQ(page->front().name, last);
  a.fs.releasedir(*handle);
  for (const auto& file : open) (void)a.close(file);
}

}  // namespace
}  // namespace kinfs::fs::test
