// Tests the calls of libkinfs against the lab that http_clients.py has started.
#include <gtest/gtest.h>
#include <kinfs/kv.h>

#include <cstdlib>
#include <future>
#include <thread>

namespace kinfs::kv {
namespace {

using Strings = std::vector<std::string>;

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}
Settings settings_for(const std::string& volume) {
  return {{variable("KINFS_URL")}, variable("KINFS_TOKEN"), volume, {}, variable("KINFS_CA_FILE"), 20'000};
}
Client client_of(const std::string& volume) { return Client::connect(settings_for(volume)).value(); }

template <class T>
std::optional<Errc> failure(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

TEST(Library, KeysAndValuesAreAnyBytes) {
  auto client = client_of("kv");
  for (const auto& key : Strings{"..", std::string("a\0?#%/ \xff", 8)}) {
    for (const auto& value : Strings{"", std::string(1 << 20, '\0')}) {
      const auto written = client.put(key, value, {}).value();
      ASSERT_TRUE(client.remove(key, {}));
      EXPECT_EQ(client.get(key, {.r = 3}).value().values, Strings{value});
      ASSERT_TRUE(client.remove(key, written.context, {.w = 3}));
      EXPECT_EQ(client.get(key).value().values, Strings{});
    }
  }
}

TEST(Library, SiblingsAreReconciled) {
  auto settings = settings_for("kv");
  settings.reconcile = [](const std::string& key, const Strings& all) { return key + all.at(0) + all.at(1); };
  auto merging = Client::connect(settings).value(), plain = client_of("kv");
  ASSERT_TRUE(plain.put("s", "1", {}) && plain.put("s", "2", {}));
  EXPECT_EQ(plain.get("s").value().values, (Strings{"2", "1"}));
  std::promise<Result<Got>> promise;
  merging.get_async("s", [&](Result<Got> got) { promise.set_value(std::move(got)); });
  const auto got = promise.get_future().get().value();
  ASSERT_TRUE(merging.put("s", got.values.at(0), got.context, {.if_unchanged = true}));
  EXPECT_EQ(plain.get("s").value().values, Strings{"s21"});
  EXPECT_EQ(failure(plain.put("s", "", got.context, {.if_unchanged = true})), Errc::kChanged);
  EXPECT_EQ(failure(plain.put("s", "", {}, {.if_unchanged = true})), Errc::kChanged);
}

TEST(Library, ThreadsAndThousandsOfAsynchronousCallsShareAClient) {
  int done = 0;
  {
    auto client = client_of("counters");
    for (int i = 0; i < 5000; ++i)
      client.add_async("c", 2, [&](const Result<Written>& one) { done += one.has_value(); });
    std::vector<std::jthread> threads(8);
    for (auto& thread : threads) {
      thread = std::jthread([&] {
        for (int i = 0; i < 25; ++i) EXPECT_TRUE(client.add("c", -1));
      });
    }
  }
  EXPECT_EQ(done, 5000);
  EXPECT_EQ(client_of("counters").count("c").value().value, 9800);
}

TEST(Library, Sets) {
  auto client = client_of("sets");
  ASSERT_TRUE(client.insert("s", "\xff") && client.insert("s", "a") && client.insert("s", "b") &&
              client.erase("s", "a"));
  EXPECT_EQ(client.members("s").value().values, (Strings{"b", "\xff"}));
  ASSERT_TRUE(client.remove("s", Context::all()));
  EXPECT_EQ(client.members("s").value().values, Strings{});
}

TEST(Library, Errors) {
  auto settings = settings_for("kv");
  settings.urls.insert(settings.urls.begin(), "http://127.0.0.1:1");
  auto client = Client::connect(settings).value();
  settings.token.back() = 'x';
  EXPECT_EQ(failure(Client::connect(settings)), Errc::kDenied);
  settings.urls.pop_back();
  EXPECT_EQ(failure(Client::connect(settings)), Errc::kUnavailable);
  EXPECT_EQ(failure(Client::connect(settings_for("home"))), Errc::kDenied);
  EXPECT_EQ(failure(client.put("e", std::string(5 << 20, 'x'), {})), Errc::kTooLarge);
  EXPECT_EQ(failure(client.get(std::string(5000, 'k'))), Errc::kTooLarge);
  EXPECT_EQ(failure(client.put("e", "", {"*\r\nMore: x"})), Errc::kInvalid);
  EXPECT_EQ(failure(client.count("e")), Errc::kInvalid);
  EXPECT_EQ(failure(client_of("sets").add("e", 1)), Errc::kInvalid);
  EXPECT_EQ(failure(client_of("sets").get("e")), Errc::kInvalid);
}

}  // namespace
}  // namespace kinfs::kv
