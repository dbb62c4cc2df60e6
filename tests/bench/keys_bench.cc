// Puts or gets values of 1 KiB through libkinfs, and prints the rate and the percentiles as JSON.
//
//   kinfs-keys-bench put|get owners|given URL CLIENTS KEYS SECONDS      with the token in KINFS_TOKEN
//
// Each client has KEYS keys of its own, and one request under way. Afterwards each key must have the value of its last
// acknowledged put, or it counts as lost.
#include <fmt/format.h>
#include <kinfs/kv.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <future>

namespace {

namespace kv = kinfs::kv;
using Clock = std::chrono::steady_clock;

struct Key {
  std::string name, value;
  kv::Context context;
};

struct Tally {
  std::vector<double> took_ms;
  int failed = 0, lost = 0;
};

/// A lone client blocks. Several use the asynchronous calls, and so share one thread.
class Worker {
 public:
  Worker(kv::Client& client, Tally& tally, int number, int keys) : client_(client), tally_(tally) {
    for (int i = 0; i < keys; ++i) {
      auto& key = keys_.emplace_back(Key{fmt::format("bench-{}-{}", number, i), std::string(1024, '.')});
      key.context = client.put(key.name, key.value, kv::Context::all(), {.sync = false}).value().context;
    }
  }
  void run(bool puts, Clock::time_point until) {
    while (begin(until)) puts ? end(client_.put(key().name, value(), key().context)) : end(client_.get(key().name));
  }
  void start(bool puts, Clock::time_point until) {
    if (!begin(until)) return;
    const auto next = [this, puts, until](const auto& result) {
      end(result);
      start(puts, until);
    };
    puts ? client_.put_async(key().name, value(), key().context, next) : client_.get_async(key().name, next);
  }
  void wait() { ended_.get_future().wait(); }
  void check() {
    for (const auto& key : keys_) {
      const auto values = client_.get(key.name).value().values;
      tally_.lost += std::ranges::none_of(values, [&](const std::string& value) { return value >= key.value; });
    }
  }

 private:
  Key& key() { return keys_[turn_ % keys_.size()]; }
  std::string value() const { return fmt::format("{:01024}", turn_); }
  bool begin(Clock::time_point until) {
    ++turn_;
    began_ = Clock::now();
    if (began_ < until) return true;
    ended_.set_value();
    return false;
  }
  template <class T>
  void end(const kv::Result<T>& result) {
    if (!result) return void(++tally_.failed);
    tally_.took_ms.push_back(std::chrono::duration<double, std::milli>(Clock::now() - began_).count());
    if (std::is_same_v<T, kv::Written>) key() = {key().name, value(), result->context};
  }

  kv::Client& client_;
  Tally& tally_;
  std::vector<Key> keys_;
  std::size_t turn_ = 0;
  Clock::time_point began_;
  std::promise<void> ended_;
};

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv, argv + argc);
  const char* token = std::getenv("KINFS_TOKEN");
  if (argc != 7 || token == nullptr) {
    fmt::print(stderr, "usage: KINFS_TOKEN=TOKEN kinfs-keys-bench put|get owners|given URL CLIENTS KEYS SECONDS\n");
    return 2;
  }
  Tally tally;
  std::vector<Worker> workers;
  auto client =
      kv::Client::connect({.urls = {words[3]}, .token = token, .goes_to_owners = words[2] == "owners"}).value();
  const int clients = std::stoi(words[4]), seconds = std::stoi(words[6]);
  workers.reserve(clients);
  for (int i = 0; i < clients; ++i) workers.emplace_back(client, tally, i, std::stoi(words[5]));
  fmt::print(stderr, "started\n");
  const auto until = Clock::now() + std::chrono::seconds(seconds);
  for (auto& worker : workers)
    clients == 1 ? worker.run(words[1] == "put", until) : worker.start(words[1] == "put", until);
  for (auto& worker : workers) worker.wait();
  for (auto& worker : workers) worker.check();
  auto& took = tally.took_ms;
  std::ranges::sort(took);
  const auto at = [&](std::size_t permille) { return took.at((took.size() - 1) * permille / 1000); };
  fmt::print(R"({{"rate": {}, "p50": {}, "p99": {}, "p999": {}, "most": {}, "failed": {}, "lost": {}}}{})",
             took.size() / seconds, at(500), at(990), at(999), at(1000), tally.failed, tally.lost, '\n');
} catch (const tl::bad_expected_access<kv::Error>& failure) {
  fmt::print(stderr, "kinfs-keys-bench: {}\n", failure.error().message);
  return 1;
}
