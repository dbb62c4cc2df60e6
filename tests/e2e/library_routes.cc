// Tests to which URLs libkinfs sends its token, as the layouts change.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "client/library/routes.h"

namespace kinfs::kv {
namespace {

/// Gives `routes` a layout in which host a says `of_b` about host b. Returns whether http://b is used afterwards.
bool uses_b_after(Routes& routes, const char* of_b) {
  auto layout = nlohmann::json::parse(R"({"layout": "1", "hosts": [{"name": "a", "url": "http://a"}, {"name": "b"}],
                                         "volumes": {"kv": {"number": 2, "prefix": "", "type": "siblings"}}})");
  layout["hosts"][1].update(nlohmann::json::parse(of_b));
  layout["owners"] = std::vector(1024, std::vector{1, 0});
  EXPECT_TRUE(routes.take_layout("http://a", {.status = 200, .body = layout.dump()}));
  return std::ranges::count(routes.hosts_for("key"), "http://b") != 0;
}

TEST(Routes, AWithdrawnUrlIsNotUsedUntilItsHostNamesItAgain) {
  for (const auto* given : {"http://a", "http://b"}) {
    const Settings settings{{"http://a", given}, "token", "kv"};
    Routes routes(settings);
    for (const auto* withdrawal : {R"({"url": "", "silent": false})", R"({"url": "http://c", "silent": false})"}) {
      EXPECT_TRUE(uses_b_after(routes, R"({"url": "http://b", "silent": false})"));
      EXPECT_TRUE(uses_b_after(routes, R"({"url": "", "silent": true})"));
      EXPECT_FALSE(uses_b_after(routes, withdrawal));
      EXPECT_FALSE(uses_b_after(routes, R"({"url": "", "silent": true})"));
    }
  }
}

}  // namespace
}  // namespace kinfs::kv
