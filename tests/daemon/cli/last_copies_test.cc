// Tests when a status shows that the other hosts can fill a new disk.
#include "daemon/cli/setup/last_copies.h"

#include <gtest/gtest.h>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {
namespace {

std::string risk_in(const Json& told) { return last_copy_words(status_from(told).value()); }

/// The status of host0 in a cluster of near hosts that are all well.
Json sound_status(int hosts, int copies) {
  auto out = Json::parse(R"({"node": {"name": "host0"}, "cluster": {}, "disk": {"block_bytes": 0}, "tasks": []})");
  out["safe"] = true;
  out["quorum"]["n"] = copies;
  for (int i = 0; i < hosts; ++i) out["hosts"].push_back({{"name", "host" + std::to_string(i)}, {"state", "up"}});
  return out;
}

TEST(LastCopies, EachFileNeedsAnotherOwnerThatIsWell) {
  for (const auto* trouble : {R"({"state": "down"})", R"({"state": "unseen"})", R"({"full": true})",
                              R"({"incomplete": true})", R"({"hints": 1})"}) {
    for (const auto& [hosts, copies] : {std::pair(2, 2), {3, 2}, {3, 3}, {5, 3}}) {
      auto status = sound_status(hosts, copies);
      for (int i = 1; i < copies; ++i) {
        EXPECT_EQ(risk_in(status), "") << status;
        status["hosts"][i].update(Json::parse(trouble));
      }
      EXPECT_TRUE(risk_in(status).starts_with("host1 ")) << status;
    }
  }
  EXPECT_EQ(risk_in(sound_status(3, 1)), "this cluster keeps one copy of each file");
}

TEST(LastCopies, ALaptopReliesOnItsServerButNotTheReverse) {
  auto status = sound_status(2, 2);
  status["hosts"][1]["roaming"] = true;
  EXPECT_TRUE(risk_in(status).starts_with("it is the only near host"));
  status["node"] = status["hosts"][1];
  EXPECT_EQ(risk_in(status), "");
  status["hosts"][0]["incomplete"] = true;
  EXPECT_TRUE(risk_in(status).starts_with("host0 is incomplete"));
}

TEST(LastCopies, DataThatHasNotReachedItsOwnersCounts) {
  for (const auto* trouble :
       {R"({"only_here": 1})", R"({"withheld": 1})", R"({"line": {"paused": true}})", R"({"tasks": [{}]})"}) {
    auto status = sound_status(3, 3);
    status.update(Json::parse(trouble));
    EXPECT_NE(risk_in(status), "") << trouble;
  }
}

TEST(LastCopies, ARefillThatHasNotBegunMayBeginAnew) {
  auto status = sound_status(1, 1);
  status["cluster"]["knows_members"] = false;
  EXPECT_EQ(risk_in(status), "");
  status["disk"]["block_bytes"] = 1;
  EXPECT_NE(risk_in(status), "");
}

}  // namespace
}  // namespace kinfs::daemon
