// Tests when the other hosts can fill a new disk, or take the last copies of a host.
#include "daemon/cli/setup/last_copies.h"

#include <gtest/gtest.h>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {
namespace {

std::string risk_in(const Json& told) { return unsent_words(status_from(told).value()); }

/// The status of host0 in a cluster of near hosts that are all well.
Json sound_status(int hosts, int copies) {
  auto out = Json::parse(R"({"node": {"name": "host0"}, "cluster": {}, "disk": {"block_bytes": 0}, "tasks": []})");
  out["safe"] = true;
  out["quorum"]["n"] = copies;
  for (int i = 0; i < hosts; ++i) out["hosts"].push_back({{"name", "host" + std::to_string(i)}, {"state", "up"}});
  return out;
}

TEST(LastCopies, DataThatHasNotReachedItsOwnersCounts) {
  for (const auto* trouble :
       {R"({"only_here": 1})", R"({"withheld": 1})", R"({"line": {"paused": true}})", R"({"tasks": [{}]})"}) {
    auto status = sound_status(3, 3);
    EXPECT_EQ(risk_in(status), "");
    status.update(Json::parse(trouble));
    EXPECT_NE(risk_in(status), "") << trouble;
  }
}

TEST(LastCopies, TheyNeedRoomOnTheHostsThatWillOwnThem) {
  LastCopies last;
  last.report.hosts = {{.name = "old", .is_left_out = true, .free_bytes = 9000},
                       {.name = "laptop", .roams = true, .free_bytes = 9000},
                       {.name = "small"}};
  auto& small = last.report.hosts.back();
  const auto is_refused = [&](const char* why, std::uint64_t stored_bytes = UINT64_MAX) {
    const auto good = check_room_for(last, "old", stored_bytes, 3);
    return !good && good.error().text.find(why) != std::string::npos;
  };
  EXPECT_FALSE(is_refused(""));
  last.shared.add("/film", 1000);
  EXPECT_TRUE(is_refused("small has a full disk", 0));
  small.free_bytes = 500;
  EXPECT_TRUE(is_refused("/film"));
  EXPECT_FALSE(is_refused("", 100)) << "the file has holes";
  small.state = CountedHost::State::kAway;
  EXPECT_TRUE(is_refused("small does not answer", 100));
  small.is_leaving = true;
  EXPECT_FALSE(is_refused("")) << "the laptop becomes a near host";
  last.report.hosts = {{.name = "one", .free_bytes = 600}, {.name = "two", .free_bytes = 600}};
  EXPECT_TRUE(is_refused("/film")) << "each of them gets all";
  last.report.hosts = {{.name = "full"}, {.name = "fuller"}, {.name = "new", .free_bytes = 1100}};
  EXPECT_FALSE(is_refused("")) << "one copy is enough";
  last.report.hosts.push_back({.name = "fullest"});
  EXPECT_TRUE(is_refused("/film")) << "the three full hosts may be its owners";
}

}  // namespace
}  // namespace kinfs::daemon
