// Three mounts on the fake ring, each with the history that its daemon would keep. Host a reads the folder .kinfs.
//
// A history sees the rows of its host only in record(). So a test decides which states a host misses.
#pragma once

#include <array>
#include <set>

#include "../../../fs/late_fixture.h"
#include "daemon/host/past/history.h"
#include "daemon/host/past/return_log.h"
#include "daemon/host/past/snapshot_care.h"
#include "daemon/host/past/snapshot_collector.h"
#include "daemon/host/rows_before.h"
#include "fs/format/keys.h"
#include "fs/format/tops.h"
#include "fs/past/control.h"
#include "fs/past/times.h"
#include "fs/past/tree.h"
#include "sim/mem_store.h"

namespace kinfs::fs::test {

class HostsWithHistory : public LateEdits {
 protected:
  using Contents = std::set<std::string>;
  static constexpr std::uint32_t kOwnerUid = 1000, kStrangerUid = 1001;
  static constexpr std::int64_t kOneHourMs = 3'600'000;

  HostsWithHistory() { restart_daemons(); }
  void SetUp() override { record(); }
  /// They lose the ends that wait in memory.
  void restart_daemons() {
    for (auto& one : keepers_) {
      one.returns.emplace(one.disk, one.mount.client, one.mount.env, [this](const RowKey&, NodeId) { return reaped; });
      one.care.emplace(one.history, one.disk, one.mount.client, one.mount.env);
      const auto pool = pool_of_host(one.mount.client.host_id());
      const auto collects = [this, pool](const Bytes& other) { return other == pool || !is_pool_of_member(other); };
      one.collector.reset();
      one.instants.emplace(
          one.disk, one.mount.client, one.mount.env,
          daemon::Instants::Hooks{[](std::int64_t) { return std::vector<std::string>(); }, [](Shard) { return true; },
                                  [](NodeId) { return false; }, one.mount.client.host_id()},
          one.mount.client.next_hlc().value);
      one.collector.emplace(one.disk, *one.instants, one.mount.client, one.mount.env,
                            daemon::SnapshotCollector::Hooks{collects, [](std::int64_t) { return true; }});
    }
  }
  bool is_pool_of_member(const Bytes& pool) const {
    return std::ranges::any_of(keepers_,
                               [&](const Keeper& one) { return pool_of_host(one.mount.client.host_id()) == pool; });
  }
  /// Returns the instant that the daemon of `host` has recorded last.
  Instant instant_of(Mount& host) {
    auto& keeper = *std::ranges::find(keepers_, &host, [](Keeper& one) { return &one.mount; });
    Instant out([&keeper](const std::string&, std::vector<std::string> arguments) {
      return ask_instants(*keeper.instants, std::move(arguments));
    });
    EXPECT_TRUE(cluster.wait(out.catch_up()));
    EXPECT_TRUE(cluster.wait(out.freeze()));
    return out;
  }

  /// Gives each history the rows that its host has now, and then lets time pass.
  void record(std::int64_t ms = 1000) {
    for (std::size_t host = 0; host < keepers_.size(); ++host) {
      auto& [mount, disk, history, care, returns, instants, collector] = keepers_[host];
      Batch batch;
      for (const auto& [key, row] : cluster.rows(host)) {
        if (disk.get(key) != row && (!keeps || keeps(host, key))) batch.rows.emplace_back(key, row);
      }
      for (const auto& [key, row] : batch.rows) {
        care->changing(key, disk.get(key).value(), row);
        instants->changing(key, disk.get(key).value(), row);
        returns->changing(key, disk.get(key).value(), row);
      }
      returns->add_to(batch);
      collector->add_to(batch);
      const auto now_ns = mount.env.wall_ns();
      MUST(has_room ? history.apply(batch, daemon::rows_before(disk, batch), now_ns) : disk.apply(batch));
      care->saved(batch);
      collector->saved(batch);
      instants->tick();
      collector->tick();
      history.trim(now_ns);
      if (are_ends_put) care->tick();
      if (are_ends_put) returns->tick();
    }
    later(ms);
  }
  /// Records the outcome of a call, which must have succeeded.
  template <class T>
  void did(const Result<T>& outcome, std::int64_t ms = 1000) {
    MUST(outcome);
    record(ms);
  }
  void reunite() {
    cluster.heal();
    record();
  }
  /// All hosts forget the row.
  void reap(const RowKey& key) {
    reaped = a.client.next_hlc();
    cluster.lose_row(key);
    for (auto& one : keepers_) MUST(one.disk.apply({.erase_rows = {key}}));
  }
  void turn_histories_off() {
    for (auto& one : keepers_) MUST(one.history.set_limits({.days = 0}));
    record();
  }
  bool has_waiting_returns() const {
    return std::ranges::any_of(keepers_, [](const Keeper& one) { return !one.disk.past("!return", "", {})->empty(); });
  }
  static void set_clock(Mount& host, std::int64_t skew_ms) { host.client.skew_ms = host.env.skew_ms = skew_ms; }
  Result<Found> ln(Mount& host, const std::string& from, const std::string& to) {
    return cluster.wait(host.fs.link(*host.node_of(from), *host.parent_of(to), Mount::name_in(to), host.caller));
  }
  Result<Attr> chmod(Mount& host, const std::string& path, std::uint32_t mode) {
    return cluster.wait(host.fs.setattr(*host.node_of(path), {.mode = mode}, 0, host.caller));
  }

  static Viewer user(std::uint32_t uid) {
    Viewer out;
    out.set_uid(uid);
    return out;
  }
  /// Returns the folder below .kinfs that shows this moment, and lets a second pass.
  std::string moment() {
    const auto now_ns = a.env.wall_ns();
    record();
    return "at/" + exact_time(now_ns);
  }
  /// Returns the contents of the files at and below a path in .kinfs. The kernel's checks of modes are left out.
  Contents found_in(const std::string& path, std::uint32_t uid = kOwnerUid) {
    past.reader().refresh();
    auto attr = past.top().attr;
    for (const auto& name : names_in_path(path)) {
      if (attr.node != 0) attr = cluster.wait(past.lookup(attr.node, name, user(uid))).value().attr;
    }
    if (attr.node == 0) return {};
    const auto handle = cluster.wait(past.open(attr.node, user(uid), /*executes=*/false)).value();
    if (attr.type != FileType::kDirectory) return {cluster.wait(past.read(handle, 0, attr.size)).value()};
    Contents out;
    const auto names = cluster.wait(past.list(handle, 0)).value();
    for (const auto& one : names) {
      if (one.name != "." && one.name != "..") out.merge(found_in(path + "/" += one.name, uid));
    }
    return out;
  }

  Hlc reaped;  // the floor of all partitions
  bool are_ends_put = true;
  bool has_room = true;                                 // else the disks take rows, but no records of the history
  std::vector<std::string> in_reach{"host2", "host3"};  // the other hosts whose histories answer
  std::set<std::string> away;                           // those of them that do not after all
  /// If set, the disk of each daemon has only these rows, as while it fills.
  std::function<bool(std::size_t host, const RowKey& key)> keeps;
  PastTree past{a.client, a.env, a.fs.shared().rows, std::bind_front(&HostsWithHistory::ask, this), 0, 0, 0};

 private:
  struct LargeDisk : MemStore {
    StoreUsage usage() const override { return {.total_bytes = 1ULL << 40, .free_bytes = 1ULL << 40}; }
  };
  struct Keeper {
    Mount& mount;
    LargeDisk disk{};
    daemon::History history{disk};
    std::optional<daemon::SnapshotCare> care{};
    std::optional<daemon::ReturnLog> returns{};
    std::optional<daemon::Instants> instants{};
    std::optional<daemon::SnapshotCollector> collector{};
  };

  static Task<Result<Bytes>> ask_instants(daemon::Instants& instants, std::vector<std::string> arguments) {
    cluster::Answer out;
    instants.commands().front().handler({std::move(arguments)},
                                        [&out](cluster::Answer given) { out = std::move(given); });
    co_return daemon::to_result(std::move(out));
  }

  Task<Result<Bytes>> ask(Bytes question) { co_return answer(unpack<PastQuestion>(question).value()); }
  /// Stands in for PastService, which needs a node. A listing has one page, with whole values.
  Result<Bytes> answer(const PastQuestion& question) {
    if (away.contains(question.host)) return fail(Errc::kUnavailable, "the host is away");
    const auto is_asked = [&](const Keeper& one) {
      return question.host.empty() || question.host == one.mount.client.host();
    };
    auto& history = std::ranges::find_if(keepers_, is_asked)->history;
    if (question.verb == PastQuestion::Verb::kHosts) return question.is_for_rows && !keeps ? Bytes() : pack(in_reach);
    if (question.verb == PastQuestion::Verb::kReturns)
      return pack(daemon::waiting_returns(std::ranges::find_if(keepers_, is_asked)->disk, question.file).value());
    if (question.verb == PastQuestion::Verb::kState) return pack(history.state());
    if (question.verb == PastQuestion::Verb::kForget && question.orders.empty()) return Bytes();
    if (question.verb != PastQuestion::Verb::kList) return fail(Errc::kUnsupported, "the test has no answer");
    auto page = history.versions(question.place, 0, 1000).value();
    page.push_back({.fate = Fate::kBound, .went_ns = history.table().sums().known_since_ns});
    const auto* const keeper = std::ranges::find_if(keepers_, is_asked);
    const auto& id = question.place.first;
    page.back().witness = NodeId{FakeCluster::kFirstNode + static_cast<std::uint64_t>(keeper - keepers_.data())};
    page.back().version.value =
        encode(attributes_of_folder(id, *keeper->disk.get({kVolumeHome, partition_key(id), ""})));
    return pack(page);
  }

  std::array<Keeper, 3> keepers_{{{a}, {b}, {c}}};
};

}  // namespace kinfs::fs::test
