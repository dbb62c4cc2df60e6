// A sibling is named after the first event of its branch. Two siblings with one such event still need two names.
#include <gtest/gtest.h>

#include <set>

#include "fs/merge/siblings.h"

namespace kinfs::fs::test {
namespace {

// Versions 2 and 3 fork one branch, so version 2 falls back on its own event. The branch of version 1 is named after
// that event already. Version 4 has the plain name.
TEST(BranchNames, AVersionAndABranchThatIsNamedAfterItGetTwoNames) {
  const auto event = [](std::uint64_t n) { return EventId{ClientId{n}, 1, 1}; };
  Row row;
  for (std::uint64_t n = 1; n <= 4; ++n) {
    Entry entry;
    entry.content = std::to_string(n);
    entry.size = entry.content.size();
    if (n < 4) entry.branch = Branch{event(n == 1 ? 2 : 9), Hlc{10}, "host"};
    Version version;
    version.event = event(n);
    version.hlc = Hlc{10 * n};
    version.host = "host";
    version.value = encode(entry);
    add_version(row, version, {NodeId{n}, 1});
  }
  const auto view = view_of(row, "f");
  std::set<Bytes> reached;
  for (const auto& shown : view.names) reached.insert(view.find(shown.name)->entry.content);
  EXPECT_EQ(reached, (std::set<Bytes>{"1", "2", "3", "4"}));
}

}  // namespace
}  // namespace kinfs::fs::test
