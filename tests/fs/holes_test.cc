// Holds the holes of a file against a set of the bytes that were written.
#include <random>

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

TEST_F(Hosts, HolesAreFoundAndCountedInAFileOfATerabyte) {
  std::mt19937_64 dice(1);
  const auto place = [&] { return (dice() % 3 << 39) + (dice() % 3 << 26) + dice() % (4 * kBlockBytes) + kBlockBytes; };
  const auto file = *a.create("f");
  const auto seek = [&](std::uint64_t from, bool data) { return *cluster.wait(a.fs.seek(file.handle, from, data)); };
  std::set<std::uint64_t> bytes;
  for (int step = 1; step <= 400; ++step) {
    const auto [from, to] = std::minmax({place(), place()});
    if (const auto kind = dice() % 10; kind < 8) {
      MUST(a.write_at(file, to, "x"));
      bytes.insert(to);
    } else if (kind == 8) {
      MUST(cluster.wait(a.fs.allocate(file.handle, {from, to, true, true}, a.caller)));
      bytes.erase(bytes.lower_bound(from), bytes.lower_bound(to));
    } else {
      MUST(cluster.wait(a.fs.setattr(file.node, {.size = to}, file.handle, a.caller)));
      bytes.erase(bytes.lower_bound(to), bytes.end());
    }
    for (const auto at : bytes) ASSERT_EQ(seek(at, true), at);
    if (step % 20 != 0) continue;
    MUST(a.flush(file));
    later();
    std::set<std::uint64_t> wanted, found;
    for (const auto at : bytes) wanted.insert(at / kBlockBytes);
    for (auto at = seek(0, true); at; at = seek(*at, true)) {
      for (const auto end = *seek(*at, false); *at < end; *at += kBlockBytes) found.insert(*at / kBlockBytes);
    }
    ASSERT_EQ(found, wanted);
    const auto attr = *b.stat("f");
    ASSERT_EQ(used_bytes(attr.size, attr.holes), wanted.size() * kBlockBytes);
  }
}

}  // namespace
}  // namespace kinfs::fs::test
