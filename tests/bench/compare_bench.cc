// What it costs that owners stay equal (AntiEntropy). Hosts are played in one process, each on a disk of its own, and
// hand each other encoded messages; time is made up, what is measured is work.
//
//   kinfs-compare-bench puts [PUTS]    three hosts: what a put costs, a new row and then another value for it
//   kinfs-compare-bench correct [ROWS]    two hosts that hold the same, and then the same but for ten rows: what it
//   costs
//                                      each minute, and what it takes to find and correct them
//
// What the sums take of a put is the difference to a build in which Rocks::apply() does not call note_row(). There are
// no sockets here: a put between daemons costs several times as much.
#include <fmt/format.h>
#include <stdlib.h>
#include <time.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "cluster/core/node.h"
#include "cluster/wire/codec.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kWallMs = 1'700'000'000'000;
constexpr VolumeId kVolume{2};

double cpu_ms() {
  timespec t{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) * 1e3 + static_cast<double>(t.tv_nsec) / 1e6;
}

[[noreturn]] void give_up(const std::string& why) {
  fmt::print(stderr, "kinfs-compare-bench: {}\n", why);
  std::exit(1);
}

/// Hosts whose messages arrive at once, in order.
class Hosts {
 public:
  Hosts(const std::string& path, std::size_t count) {
    for (std::size_t n = 1; n <= count; ++n) {
      members_.push_back({NodeId{n}, fmt::format("host{}", n), "none", Bytes(32, static_cast<char>(n))});
    }
    for (std::size_t n = 1; n <= count; ++n) {
      auto store = RocksStore::open(fmt::format("{}/{}", path, n));
      if (!store) give_up(store.error().text);
      stores_.push_back(std::move(*store));
    }
  }
  void start() {
    for (std::size_t i = 0; i < stores_.size(); ++i) {
      NodeConfig config;
      config.self = members_[i].node;
      config.cluster_id = Bytes(16, 'c');
      config.run = config.last_run = "run";
      config.members = members_;
      nodes_.push_back(std::make_unique<Node>(std::move(config), *stores_[i], i + 1));
      if (auto ok = nodes_[i]->start(now_); !ok) give_up(ok.error().text);
    }
    run();
  }
  Store& store(std::size_t i) { return *stores_[i]; }
  Node& node(std::size_t i) { return *nodes_[i]; }

  void pass_time(std::int64_t ms) {
    for (std::int64_t end = now_.mono_ms + ms; now_.mono_ms < end;) {
      now_.mono_ms += 10;
      now_.wall_ms += 10;
      for (auto& node : nodes_) node->tick(now_);
      run();
    }
  }
  void request(std::size_t i, Request request) {
    nodes_[i]->request(1, std::move(request), 4000, now_);
    run();
  }

  struct Traffic {
    std::uint64_t messages = 0, bytes = 0;
  };
  Traffic sums, others;  // of whole partitions; and the rest, but for probes and gossip
  std::uint64_t answers = 0;

 private:
  void run() {
    for (bool any = true; any;) {
      any = false;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        for (auto effects = nodes_[i]->take_effects(); !effects.empty(); effects = nodes_[i]->take_effects()) {
          any = true;
          for (auto& effect : effects) carry_out(i, effect);
        }
      }
      for (; !sent_.empty(); sent_.pop_front()) {
        auto& [to, encoded] = sent_.front();
        auto message = decode_message(encoded.header, encoded.payload);
        if (!message) give_up(message.error().text);
        nodes_[to]->receive(std::move(*message), now_);
        any = true;
      }
    }
  }
  void carry_out(std::size_t i, Effect& effect) {
    Result<void> saved;
    if (auto* save = std::get_if<Save>(&effect.what)) {
      saved = stores_[i]->apply(save->batch);
    } else if (auto* block = std::get_if<SaveBlock>(&effect.what)) {
      saved = stores_[i]->put_block(block->key, block->bytes, block->put_at);
    } else if (auto* sync = std::get_if<Sync>(&effect.what)) {
      nodes_[i]->synced(sync->token, now_);
    } else if (auto* send = std::get_if<Send>(&effect.what)) {
      const auto& body = send->message.body;
      auto encoded = encode(send->message);
      const auto is = [&]<class... T>(std::variant<T...>*) { return (std::holds_alternative<T>(body) || ...); };
      if (!is(static_cast<std::variant<Ping, Pong, Gossip>*>(nullptr))) {
        auto& to = is(static_cast<std::variant<ComparePartitions, ComparePartitionsReply>*>(nullptr)) ? sums : others;
        ++to.messages;
        to.bytes += encoded.header.size();
      }
      sent_.emplace_back(static_cast<std::size_t>(send->message.to) - 1, std::move(encoded));
    } else if (auto* reply = std::get_if<Reply>(&effect.what)) {
      if (const auto* error = std::get_if<Error>(&reply->answer)) give_up(error->text);
      ++answers;
    }
    if (!saved) give_up(saved.error().text);
  }

  std::vector<Member> members_;
  std::vector<std::unique_ptr<Store>> stores_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::deque<std::pair<std::size_t, Encoded>> sent_;
  Time now_{1000, kWallMs};
};

Version version_of(std::uint64_t number, Bytes value) {
  Version version;
  version.event = {ClientId{9}, 1, number};
  version.hlc = Hlc::from_ms(kWallMs);
  version.host = "host1";
  version.value = std::move(value);
  return version;
}

/// As files are: some in each directory.
RowKey key_of(std::uint64_t number) {
  return {kVolume, fmt::format("directory {}", number / 20), fmt::format("a file's name {}", number)};
}

__attribute__((noinline)) void put_rows(Hosts& hosts, std::uint64_t puts, std::uint64_t round) {
  for (std::uint64_t i = 0; i < puts; ++i) {
    const auto key = key_of(i);
    const auto stored = hosts.store(0).get(key);
    if (!stored) give_up(stored.error().text);
    RowPut put{key.sort_key, Row{stored->context, {}}, {version_of(round * puts + i + 1, Bytes(200, 'v'))}, {}};
    hosts.request(0, PutRequest{kVolume, key.partition_key, {std::move(put)}, {}});
  }
}

void puts(const std::string& path, std::uint64_t count) {
  Hosts hosts(path, 3);
  hosts.start();
  hosts.pass_time(500);
  for (std::uint64_t round = 0; round < 2; ++round) {
    const auto before = cpu_ms();
    put_rows(hosts, count, round);
    fmt::print("{}: {:.1f} us of CPU each, on all three hosts\n", round == 0 ? "new rows" : "new values",
               (cpu_ms() - before) * 1e3 / static_cast<double>(count));
  }
  if (hosts.answers != 2 * count) give_up(fmt::format("{} answers", hosts.answers));
}

/// On both hosts, or on the first alone.
void store_rows(Hosts& hosts, std::uint64_t from, std::uint64_t to, std::uint64_t step, std::uint64_t event) {
  constexpr std::uint64_t kAtOnce = 1000;
  while (from < to) {
    Batch batch;
    for (; from < to && batch.rows.size() < kAtOnce; from += step) {
      auto key = key_of(from);
      Row row;
      if (event != 1) row.context = hosts.store(0).get(key).value().context;
      add_version(row, version_of(event + from, Bytes(200, 'v')), {NodeId{1}, event + from});
      batch.rows.emplace_back(std::move(key), std::move(row));
    }
    for (std::size_t i = 0; i < (step == 1 ? 2u : 1u); ++i) {
      if (auto ok = hosts.store(i).apply(batch); !ok) give_up(ok.error().text);
    }
  }
}

bool are_equal(Hosts& hosts) {
  for (std::uint16_t p = 0; p < kPartitions; ++p) {
    if (hosts.store(0).sum(ItemKind::kRow, p) != hosts.store(1).sum(ItemKind::kRow, p)) return false;
  }
  return true;
}

void correct(const std::string& path, std::uint64_t rows) {
  constexpr std::int64_t kMinuteMs = 60'000;
  {
    Hosts hosts(path, 2);
    store_rows(hosts, 0, rows, 1, 1);
  }
  auto before = cpu_ms();
  Hosts hosts(path, 2);
  fmt::print("{} rows on each of two hosts; opening both stores: {:.0f} ms of CPU\n", rows, cpu_ms() - before);
  hosts.start();
  hosts.pass_time(kMinuteMs);  // the first passes
  const auto say = [&](const char* what, const Hosts::Traffic& traffic, double per) {
    fmt::print("  {}: {:.0f} messages, {:.0f} bytes\n", what, static_cast<double>(traffic.messages) / per,
               static_cast<double>(traffic.bytes) / per);
  };
  constexpr int kMinutes = 20;
  hosts.sums = hosts.others = {};
  before = cpu_ms();
  hosts.pass_time(kMinutes * kMinuteMs);
  fmt::print("nothing differs, each minute: {:.1f} ms of CPU, both hosts, probes and all\n",
             (cpu_ms() - before) / kMinutes);
  say("sums of partitions", hosts.sums, kMinutes);
  say("others", hosts.others, kMinutes);

  store_rows(hosts, 0, rows, rows / 10, rows + 1);
  if (are_equal(hosts)) give_up("nothing differs");
  hosts.sums = hosts.others = {};
  std::int64_t minutes = 0;
  for (before = cpu_ms(); !are_equal(hosts); ++minutes) {
    if (minutes == 60) give_up("the hosts do not become equal");
    hosts.pass_time(kMinuteMs);
  }
  fmt::print("ten rows differ, and are corrected within {} minutes: {:.1f} ms of CPU\n", minutes, cpu_ms() - before);
  say("sums of partitions", hosts.sums, 1);
  say("others", hosts.others, 1);
}

}  // namespace
}  // namespace kinfs::cluster

int main(int argc, char** argv) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  const std::string what = argc > 1 ? argv[1] : "";
  const auto count = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 0;
  std::string path = (std::filesystem::temp_directory_path() / "kinfs-compare-XXXXXX").string();
  if (::mkdtemp(path.data()) == nullptr) return 1;
  if (what == "puts") kinfs::cluster::puts(path, count != 0 ? count : 20'000);
  if (what == "correct") kinfs::cluster::correct(path, count != 0 ? count : 1'000'000);
  std::filesystem::remove_all(path);
  return 0;
}
