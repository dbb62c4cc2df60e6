#include "sim/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <limits>
#include <memory>
#include <set>

#include "cluster/core/base/hlc_clock.h"
#include "sim/enemy.h"
#include "sim/recovery.h"
#include "storage/model/block_patch.h"

namespace kinfs::sim {
namespace {

constexpr VolumeId kVolume{2};
constexpr std::uint32_t kPatienceMs = 4000;
constexpr std::int64_t kLoadUs = 25'000'000;
constexpr std::int64_t kFileUs = 3'000'000;        // from what is read to the last attempt at what goes on top of it
constexpr std::uint32_t kReclaimAfterMs = 12'000;  // that, what an attempt takes, and a host that is stopped meanwhile

std::vector<RowKey> keys_of_run(World& world) {
  std::vector<RowKey> keys;
  const auto partitions = world.between(2, 3);
  for (std::int64_t p = 0; p < partitions; ++p) {
    const auto rows = world.between(1, 3);
    const bool is_file = world.hosts() > cluster::kMostKeepers && p != 0;
    for (std::int64_t r = 0; r < rows; ++r)
      keys.push_back({is_file ? kVolumeHome : kVolume, fmt::format("p{}", p), fmt::format("k{}", r)});
  }
  return keys;
}

// One client: one operation at a time, so that its events on a row are in order. A put whose outcome stays unknown
// is retried with the same event; when even that gives no answer, the client goes on under a new identity, because
// an event that was given up must not be taken for one that a later event has seen.
class SimClient {
 public:
  SimClient(World& world, History& history, const std::vector<RowKey>& keys, std::uint64_t number, RunResult& result)
      : world_(world),
        history_(history),
        keys_(keys),
        result_(result),
        home_(number % world.hosts()),
        identity_(number * 1000) {}

  void run_until(std::int64_t end_us) {
    end_us_ = end_us;
    next();
  }
  bool done() const { return done_; }

 private:
  struct Put {
    cluster::PutRequest request;
    std::vector<WriteId> writes;  // one for each row
    int attempts_left = 4;
    bool sent_twice = false;
    std::int64_t until_us = std::numeric_limits<std::int64_t>::max();  // not tried again after that
  };
  /// What a version names: a node over some leaves.
  struct File {
    BlockTree tree;
    std::vector<BlockKey> blocks;
  };

  /// What leaves the outcome open: everything else says that nothing was done.
  static bool indefinite(const Error& error) {
    return error.code == Errc::kTimeout || error.code == Errc::kUnavailable;
  }

  void next() {
    if (world_.now_us() >= end_us_) {
      done_ = true;
      return;
    }
    world_.after(world_.between(1'000, 180'000), [this] { operate(); });
  }

  void operate() {
    ++result_.operations;
    const auto dice = world_.chance();
    if (dice < (world_.joins() ? 0.13 : 0.08)) return world_.reclaims() ? write_file() : put_block();
    if (dice < 0.14) return put_cold();
    if (dice < 0.24) return scan();
    const auto& key = keys_[static_cast<std::size_t>(world_.between(0, std::ssize(keys_) - 1))];
    const auto host = some_host();
    const auto expectation = history_.expect(key, host);
    world_.request(host, cluster::GetRequest{key.volume, key.partition_key, key.sort_key}, kPatienceMs,
                   [this, key, expectation, dice, host](std::optional<cluster::Answer> answer) {
                     const auto* got = answer ? std::get_if<GetResult>(&*answer) : nullptr;
                     if (got == nullptr) return next();
                     ++result_.answered;
                     if (got->degraded && got->row.empty()) history_.concluded_absence(host, key);
                     history_.read(key, expectation, got->row, got->degraded);
                     if (dice < 0.45) return next();
                     write_over(key, got->row);
                   });
  }

  // A key that is written once and never again: what heals it later is not another write. Or it is removed, for good.
  void put_cold() {
    if (world_.reaps() && !cold_.empty() && world_.chance() < 0.5) return remove_cold();
    const auto& near = keys_[static_cast<std::size_t>(world_.between(0, std::ssize(keys_) - 1))];
    const RowKey key{near.volume, near.partition_key, fmt::format("once{}-{}", identity_, sequence_)};
    Put put;
    put.request.volume = key.volume;
    put.request.partition_key = key.partition_key;
    put.request.options.sync = world_.chance() < 0.1;
    add_row(put, key, Row{});
    if (world_.reaps()) cold_.push_back(key);
    send_first(std::move(put));
  }

  void remove_cold() {
    const auto key = cold_[static_cast<std::size_t>(world_.between(0, std::ssize(cold_) - 1))];
    std::erase(cold_, key);
    world_.request(some_host(), cluster::GetRequest{key.volume, key.partition_key, key.sort_key}, kPatienceMs,
                   [this, key](std::optional<cluster::Answer> answer) {
                     const auto* got = answer ? std::get_if<GetResult>(&*answer) : nullptr;
                     if (got == nullptr) return next();
                     Put put;
                     put.request.volume = key.volume;
                     put.request.partition_key = key.partition_key;
                     put.request.options.sync = world_.chance() < 0.3;
                     add_row(put, key, got->row, true);
                     send_first(std::move(put));
                   });
  }

  // A reader of an old page is a writer of siblings: sometimes it thinks long.
  void write_over(const RowKey& key, const Row& shown) {
    const auto think_us = world_.chance() < 0.15 ? world_.between(0, 2'000'000) : 0;
    world_.after(think_us, [this, key, shown] {
      Put put;
      put.request.volume = key.volume;
      put.request.partition_key = key.partition_key;
      put.request.options.sync = world_.chance() < 0.3;
      add_row(put, key, shown);
      if (world_.chance() < 0.1) {
        // A batch: another row of the same partition key, of which nothing was shown.
        for (const auto& other : keys_) {
          if (other.partition_key != key.partition_key || other == key) continue;
          add_row(put, other, Row{});
          break;
        }
      }
      send_first(std::move(put));
    });
  }

  void add_row(Put& put, const RowKey& key, const Row& shown, bool removes = false, const File* file = nullptr) {
    // What is superseded: all that was shown, some of it, or nothing. One write may be there under two dots.
    std::set<WriteId> chosen;
    const auto dice = removes ? 0 : world_.chance();
    for (const auto& v : shown.versions) {
      if (dice < 0.7 || (dice < 0.9 && world_.chance() < 0.5)) chosen.insert(id_of(v));
    }
    std::vector<Dot> dots;
    Hlc above;
    for (const auto& v : shown.versions) {
      if (!chosen.contains(id_of(v))) continue;
      dots.push_back(v.dot);
      above = std::max(above, v.hlc);
    }
    const bool discard_only =
        file == nullptr && !chosen.empty() && chosen.size() < shown.versions.size() && world_.chance() < 0.3;
    RowPut row{key.sort_key, superseding(shown, dots), {}};
    const bool tombstone = file == nullptr && !discard_only && (removes || world_.chance() < 0.1);
    const auto id = history_.begin(key, chosen, discard_only, tombstone);
    put.writes.push_back(id);
    if (!discard_only) {
      Version v;
      v.event = {ClientId{identity_}, 1, ++sequence_};
      // The clock of its host may be hours behind that of whose writes it replaces.
      v.hlc = std::max(clock_.next(world_.wall_ms(home_)), Hlc{above.value + 1});
      v.host = fmt::format("host{}", home_ + 1);
      v.tombstone = tombstone;
      v.time_ns = static_cast<std::int64_t>(id);
      if (!tombstone) v.value = value_of(id);
      if (file != nullptr) {
        v.tree = file->tree;
        history_.needs(id, file->blocks);
      } else if (!tombstone && id % 3 == 0)
        v.tree = BlockTree{fmt::format("file{}", id % 7), 0, sha256(v.value)};
      row.add.push_back(std::move(v));
    }
    if (world_.tracing()) {
      std::string over;
      for (const auto s : chosen) over += fmt::format(" {}", value_of(s));
      world_.trace(fmt::format("client {} writes {} to {}/{}{}{}", identity_, value_of(id), key.partition_key,
                               key.sort_key, over.empty() ? "" : " over" + over, discard_only ? ", a discard" : ""));
    }
    put.request.rows.push_back(std::move(row));
  }

  void send_first(Put put) {
    auto& rows = put.request.rows;
    const bool adds = std::all_of(rows.begin(), rows.end(), [](const RowPut& row) { return !row.add.empty(); });
    if (world_.some_are_exclusive() && adds && world_.chance() < 0.5) {
      put.request.options.exclusive = true;
      for (std::size_t i = 0; i < rows.size(); ++i) {
        history_.is_exclusive(put.writes[i], rows[i].add.front().event, rows[i].base.context);
      }
    }
    send(std::move(put));
  }

  void send(Put put) {
    --put.attempts_left;
    put.sent_twice = world_.chance() < 0.1;
    const auto request = put.request;
    world_.request(some_host(), request, kPatienceMs, [this, put](std::optional<cluster::Answer> answer) {
      const auto* done = answer ? std::get_if<PutResult>(&*answer) : nullptr;
      const bool is_first = put.attempts_left == 3 && !put.sent_twice;
      if (done != nullptr && !done->unseen.empty()) {
        ++result_.answered;
        if (is_first && !done->perhaps_put) {
          history_.refused(put.writes, {Errc::kExists, "others have changed it"});
        } else {
          ++identity_;
        }
        return next();
      }
      if (done != nullptr) {
        ++result_.answered;
        history_.acknowledged(put.writes, put.request.options.sync, done->degraded);
        if (world_.tracing())
          world_.trace(
              fmt::format("{} is acknowledged{}", value_of(put.writes.front()), done->degraded ? ", degraded" : ""));
        return next();
      }
      const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
      if (error != nullptr && !indefinite(*error) && is_first) {
        history_.refused(put.writes, *error);
        return next();
      }
      if (put.attempts_left > 0 && world_.now_us() < put.until_us && world_.chance() < 0.9) {
        world_.after(world_.between(0, 300'000), [this, put] { send(put); });
        return;
      }
      ++identity_;
      next();
    });
    // A lost answer, as the client sees it: it sends again while the first is still under way.
    if (put.sent_twice) {
      world_.request(some_host(), request, kPatienceMs, [](std::optional<cluster::Answer>) {});
    }
  }

  void scan() {
    const auto& key = keys_[static_cast<std::size_t>(world_.between(0, std::ssize(keys_) - 1))];
    ScanLimit limit;
    limit.rows = static_cast<std::size_t>(world_.between(1, 40));
    const auto host = some_host();
    std::vector<std::pair<RowKey, History::Expectation>> expected;
    for (const auto& k : keys_) {
      if (k.partition_key == key.partition_key) expected.emplace_back(k, history_.expect(k, host));
    }
    world_.request(host, cluster::ScanRequest{key.volume, key.partition_key, "", limit}, kPatienceMs,
                   [this, expected](std::optional<cluster::Answer> answer) {
                     const auto* page = answer ? std::get_if<ScanResult>(&*answer) : nullptr;
                     if (page == nullptr) return next();
                     ++result_.answered;
                     for (const auto& [k, e] : expected) {
                       const bool beyond =
                           !page->complete && (page->rows.empty() || k.sort_key > page->rows.back().first);
                       if (beyond) continue;
                       const auto it = std::find_if(page->rows.begin(), page->rows.end(),
                                                    [&](const auto& r) { return r.first == k.sort_key; });
                       history_.read(k, e, it == page->rows.end() ? Row{} : it->second, page->degraded);
                     }
                     next();
                   });
  }

  // A block goes as a patch of the last one of its span, which some hosts may lack.
  cluster::PutBlockRequest block_request(const BlockKey& key, const SharedBytes& bytes, bool sync) {
    const auto base = std::exchange(last_blocks_[block_partition_key(key)], bytes);
    return {key, bytes, {sync}, base ? make_patch(sha256(*base), *base, *bytes) : nullptr};
  }

  void put_block() {
    const auto bytes = share(fmt::format("block {} of {}", ++sequence_, identity_));
    const BlockKey key{kVolume, "file", static_cast<std::uint64_t>(world_.between(0, 3)), sha256(*bytes)};
    history_.begin_block(key, bytes);
    const bool sync = world_.chance() < 0.5;
    world_.request(some_host(), block_request(key, bytes, sync), kPatienceMs,
                   [this, key, sync](std::optional<cluster::Answer> answer) {
                     if (const auto* stored = answer ? std::get_if<cluster::BlockStored>(&*answer) : nullptr) {
                       ++result_.answered;
                       history_.acknowledged_block(key, sync, stored->degraded);
                     }
                     if (!sync && world_.chance() < 0.7) return sync_block(key);
                     next();
                   });
  }

  // Blocks, then the version that names them. What it has of the one that it goes on top of is not put again: so all
  // must come soon after that was read.
  void write_file() {
    const auto& key = keys_[static_cast<std::size_t>(world_.between(0, std::ssize(keys_) - 1))];
    const auto until_us = world_.now_us() + kFileUs;
    world_.request(some_host(), cluster::GetRequest{key.volume, key.partition_key, key.sort_key}, kPatienceMs,
                   [this, key, until_us](std::optional<cluster::Answer> answer) {
                     const auto* got = answer ? std::get_if<GetResult>(&*answer) : nullptr;
                     if (got == nullptr) return next();
                     put_leaf(key, got->row, until_us);
                   });
  }

  void put_leaf(const RowKey& key, const Row& shown, std::int64_t until_us) {
    File file;
    file.tree = {fmt::format("{}/{}", key.partition_key, key.sort_key), 1, {}};
    Bytes node;
    const auto add = [&](const BlockKey& leaf) {
      node.append(bytes_view(leaf.hash));
      file.blocks.push_back(leaf);
    };
    for (const auto& v : shown.versions) {
      if (!v.tree || v.tree->level != 1) continue;
      for (const auto& leaf : history_.leaves_of(id_of(v))) {
        if (file.blocks.size() < 8 && world_.chance() < 0.7) add(leaf);
      }
    }
    const auto bytes = share(fmt::format("block {} of {}", ++sequence_, identity_));
    const BlockKey leaf{kVolume, file.tree.file_id, 0, sha256(*bytes)};
    add(leaf);
    file.tree.root = sha256(node);
    const BlockKey root{kVolume, file.tree.file_id, 0, file.tree.root};
    file.blocks.push_back(root);
    put_of_file(leaf, bytes, until_us, [this, key, shown, until_us, file, root, node] {
      put_of_file(root, share(node), until_us, [this, key, shown, until_us, file] {
        Put put;
        put.request.volume = key.volume;
        put.request.partition_key = key.partition_key;
        put.request.options.sync = world_.chance() < 0.3;
        put.until_us = until_us;
        add_row(put, key, shown, false, &file);
        send_first(std::move(put));
      });
    });
  }

  void put_of_file(const BlockKey& key, const SharedBytes& bytes, std::int64_t until_us, std::function<void()> then) {
    history_.begin_block(key, bytes);
    const bool sync = world_.chance() < 0.7;
    world_.request(some_host(), block_request(key, bytes, sync), kPatienceMs,
                   [this, key, sync, until_us, then = std::move(then)](std::optional<cluster::Answer> answer) {
                     const auto* stored = answer ? std::get_if<cluster::BlockStored>(&*answer) : nullptr;
                     if (stored == nullptr || world_.now_us() > until_us) return next();
                     ++result_.answered;
                     history_.acknowledged_block(key, sync, stored->degraded);
                     then();
                   });
  }

  void sync_block(const BlockKey& key) {
    const BlockSet set{key.volume, key.file_id, key.span, {key.hash}};
    world_.request(some_host(), cluster::SyncBlocksRequest{set}, kPatienceMs,
                   [this, key](std::optional<cluster::Answer> answer) {
                     const auto* synced = answer ? std::get_if<cluster::BlocksSynced>(&*answer) : nullptr;
                     if (synced != nullptr) ++result_.answered;
                     if (synced != nullptr && synced->all) history_.synced_block(key);
                     next();
                   });
  }

  std::size_t some_host() {
    if (world_.chance() < 0.8) return home_;
    return static_cast<std::size_t>(world_.between(0, static_cast<std::int64_t>(world_.hosts()) - 1));
  }

  World& world_;
  History& history_;
  const std::vector<RowKey>& keys_;
  RunResult& result_;
  std::size_t home_;
  std::uint64_t identity_;
  std::map<Bytes, SharedBytes> last_blocks_;
  std::uint64_t sequence_ = 0;
  std::vector<RowKey> cold_;
  cluster::HlcClock clock_;
  std::int64_t end_us_ = 0;
  bool done_ = false;
};

/// Hosts that are not members yet ask to be taken in, often at the same moment, each another member. Others leave, are
/// lost for good and excused, or take another share; never so many that hardly anybody is left.
class Joiners {
 public:
  /// `steals`: one host is stolen, as soon as the others can do without it.
  Joiners(World& world, bool steals) : world_(world), slow_(world.chance() < 0.5), steals_(steals) {
    again(world.between(300'000, 3'000'000));
  }

  bool idle() const { return asking_ == 0; }

 private:
  void again(std::int64_t delay_us) {
    world_.after(delay_us, [this] { ask(); });
  }
  void ask() {
    std::vector<std::size_t> members;
    std::vector<std::size_t> others;
    for (std::size_t h = 0; h < world_.hosts(); ++h) {
      // Nobody asks one that was given up: what it changes, before it hears of it, comes to nothing.
      if (world_.gone(h) || world_.given_up(h)) continue;
      (world_.joined(h) ? members : others).push_back(h);
    }
    world_.retire_who_left();
    if (members.empty()) return;
    std::shuffle(members.begin(), members.end(), world_.random());
    fill_vacancy(members.front());
    const bool all_at_once = world_.chance() < 0.5;
    for (std::size_t i = 0; i < others.size() && (i == 0 || all_at_once); ++i) {
      const auto host = others[i];
      const auto by = members[i % members.size()];
      takes_in_.insert(by);
      const bool roams = world_.may_roam() && world_.chance() < 0.4;
      world_.request(by, cluster::AdmitRequest{world_.member(host), roams}, 3000,
                     [this, host, by](std::optional<cluster::Answer> answer) {
                       takes_in_.erase(takes_in_.find(by));
                       auto* admitted = answer ? std::get_if<cluster::Admitted>(&*answer) : nullptr;
                       if (admitted != nullptr) world_.join(host, std::move(admitted->members));
                     });
    }
    const bool may_change = world_.now_us() < kLoadUs && members.size() > 2;
    if (may_change && !(steals_ && steal(members.back())) && world_.chance() < 0.3) change(members);
    again(world_.between(100'000, slow_ ? 5'000'000 : 1'500'000));
  }
  /// A person makes a laptop the server when no other near host is left.
  void fill_vacancy(std::size_t host) {
    if (!world_.up(host) || !world_.node(host).layouts().is_vacant(world_.node(host).layouts().head())) return;
    const auto stay = cluster::ChangeMemberRequest::Change::kStay;
    world_.request(host, cluster::ChangeMemberRequest{world_.member(host).name, stay, false, 1, ""}, 3000,
                   [](const std::optional<cluster::Answer>&) {});
  }
  void change(const std::vector<std::size_t>& members) {
    using Change = cluster::ChangeMemberRequest::Change;
    const auto host = members.back();
    cluster::ChangeMemberRequest request{world_.member(host).name, Change::kShare, false,
                                         static_cast<std::uint32_t>(world_.between(1, 4)), ""};
    if (world_.may_roam() && world_.chance() < 0.4) {
      request.change = world_.chance() < 0.5 ? Change::kRoam : Change::kStay;
    } else if (world_.chance() < 0.3 && gone_ + 2 < world_.hosts()) {
      ++gone_;
      request.change = Change::kLeave;
    } else if (world_.chance() < 0.2 && gone_ + 2 < world_.hosts() && !takes_in_.contains(host) &&
               world_.all_know_what(host)) {
      ++gone_;
      request.change = Change::kExcuse;
      request.force = true;
      if (gave_up_ || !world_.outvotes_one() || world_.chance() < 0.3) {
        world_.lose_for_good(host);
      } else {
        gave_up_ = true;
        world_.give_up(host);
        world_.isolate(host);
        world_.after(world_.between(0, 4'000'000), [this] { world_.heal(); });
      }
    }
    ++asking_;
    ask_for(request);
  }
  /// The stolen host goes on running, and its clients go on writing. Returns false when no host can be stolen now.
  bool steal(std::size_t host) {
    const bool is_spare = !gave_up_ && gone_ + 2 < world_.hosts() && world_.outvotes_one();
    if (!is_spare || takes_in_.contains(host) || !world_.all_know_what(host)) return false;
    ++gone_, ++asking_;
    gave_up_ = true;
    world_.give_up(host);
    world_.thefts.stolen.insert(world_.id_of(host));
    using enum cluster::ChangeMemberRequest::Change;
    ask_for({world_.member(host).name, host % 2 == 0 ? kBan : kRemove, true, 1, ""});
    return true;
  }
  /// Until it is done: what is lost must be excused, by whoever can.
  void ask_for(const cluster::ChangeMemberRequest& request) {
    const auto any = [&] {
      return static_cast<std::size_t>(world_.between(0, static_cast<std::int64_t>(world_.hosts()) - 1));
    };
    auto by = any();
    for (std::size_t tries = 0; tries < 20 && (!world_.joined(by) || world_.given_up(by)); ++tries) by = any();
    if (world_.given_up(by)) return again(100'000, request);
    world_.request(by, request, 3000, [this, request, by](std::optional<cluster::Answer> answer) {
      if (world_.tracing()) {
        const auto* said = answer ? std::get_if<Error>(&*answer) : nullptr;
        world_.trace(fmt::format("change {} of {} by host{}: {}", static_cast<int>(request.change), request.host,
                                 by + 1,
                                 !answer           ? "no answer"
                                 : said != nullptr ? said->text
                                                   : "done"));
      }
      const bool done = answer && std::holds_alternative<cluster::Admitted>(*answer);
      const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
      using enum cluster::ChangeMemberRequest::Change;
      const bool is_stolen = request.change == kBan || request.change == kRemove;
      if (done && is_stolen) world_.thefts.reported(world_.id_of(world_.host_called(request.host)), world_.id_of(by));
      const bool lost = is_stolen || world_.gone(world_.host_called(request.host));
      // And its answer was lost.
      const bool was_done =
          error != nullptr && error->code == Errc::kNotFound && (!lost || world_.says_gone(by, request.host));
      if (done || was_done || (world_.now_us() > kLoadUs && !lost)) return void(--asking_);
      again(world_.between(100'000, 1'000'000), request);
    });
  }
  void again(std::int64_t delay_us, const cluster::ChangeMemberRequest& request) {
    world_.after(delay_us, [this, request] { ask_for(request); });
  }
  World& world_;
  const bool slow_, steals_;
  std::size_t gone_ = 0, asking_ = 0;
  std::multiset<std::size_t> takes_in_;  // who was asked to, and has not answered
  bool gave_up_ = false;
};

/// N of 1, 2, 3 or 5 that there are hosts for, and R + W > N.
cluster::Quorum some_quorum(std::mt19937_64& dice, std::size_t hosts) {
  constexpr std::array<std::uint32_t, 4> kReplicas{1, 2, 3, 5};
  const auto kinds = static_cast<std::size_t>(
      std::count_if(kReplicas.begin(), kReplicas.end(), [&](std::uint32_t n) { return n <= hosts; }));
  cluster::Quorum q;
  q.n = kReplicas[dice() % kinds];
  q.r = 1 + static_cast<std::uint32_t>(dice() % q.n);
  const auto least = q.n + 1 - q.r;
  q.w = least + static_cast<std::uint32_t>(dice() % (q.n + 1 - least));
  return q;
}

}  // namespace

static WorldOptions world_of_seed(const RunOptions& options) {
  std::mt19937_64 dice(options.seed * 0x9E3779B97F4A7C15ull);
  const auto chance = [&] { return std::uniform_real_distribution<double>(0, 1)(dice); };
  WorldOptions w;
  w.seed = options.seed;
  w.hosts = 3 + (chance() < 0.5 ? dice() % 3 : 0);
  w.bug = options.bug;
  w.leases = w.always_leased = options.takes_leases();
  w.trace = options.trace;
  w.loss = chance() < 0.5 ? 0 : chance() * 0.05;
  w.repeat = chance() < 0.5 ? 0 : chance() * 0.1;
  w.late = chance() < 0.5 ? 0 : chance() * 0.05;
  w.crash_in_effects = chance() < 0.5 ? 0 : chance() * 0.001;
  w.disk_faults = chance() < 0.2;
  w.compare_interval_ms = chance() < 0.5 ? 0 : 4000;
  if (chance() < 0.5) w.quorum = some_quorum(dice, w.hosts);
  if (chance() < 0.25 || options.members) {
    w.joins = true;
    w.hosts = 3 + dice() % 5;
    w.quorum = some_quorum(dice, w.hosts);
    if (chance() < 0.5) w.quorum = {3, 0, 0};
    if (chance() < 0.5) w.gossip_loss = chance() * 0.8;
    if (chance() < 0.5 || options.members) w.slow_blocks = 0.7;
    w.compare_interval_ms = 4000;
    w.disk_faults = false;
  }
  // Not where hosts come and go: who has a block there now is not who had it when it was acknowledged.
  w.bit_flips = w.compare_interval_ms != 0 && !w.joins && w.quorum.n != 1 && chance() < 0.25;
  if (w.compare_interval_ms != 0 && chance() < 0.7) w.reap_after_ms = 2000;

  // Where a disk is an older one, versions are back whose blocks have gone, until they are replaced again.
  if (w.compare_interval_ms != 0 && !w.disk_faults && chance() < 0.5) w.reclaim_after_ms = kReclaimAfterMs;
  if (options.hosts > cluster::kMostKeepers) w.reclaim_after_ms = 0;  // there, only files may have blocks

  w.has_slow_disk = options.has_slow_disk();
  w.exclusive = chance() < 0.4;
  if (chance() < 0.5) w.rule = kLatestRule;
  if (chance() < 0.3) {
    w.rule = kLatestRule;
    w.roaming = 1 + dice() % (w.hosts - 1);
    // A block that the owners lose after it was evicted is gone.
    if (chance() < 0.5 && !w.disk_faults && !w.bit_flips) w.room_bytes = dice() % 300;
  }
  return with_hosts(w, options);
}

RunResult run_seed(const RunOptions& options) {
  const auto w = world_of_seed(options);
  World world(w);
  History history(world);
  RunResult result;
  result.hosts = w.hosts;
  result.quorum = w.quorum;
  const auto keys = keys_of_run(world);
  std::vector<std::unique_ptr<SimClient>> clients;
  for (std::uint64_t c = 1; c <= 4; ++c) {
    clients.push_back(std::make_unique<SimClient>(world, history, keys, c, result));
    clients.back()->run_until(kLoadUs);
  }
  std::optional<Joiners> joiners;
  if (w.joins) joiners.emplace(world, options.members && options.seed % 2 == 1);
  Enemy enemy(world);
  enemy.run_until(kLoadUs);
  // In these runs, too few of the usual power cuts meet data that is not synced.
  for (int cuts = options.members ? 4 : 0; cuts > 0; --cuts)
    world.after(world.between(kLoadUs / 4, kLoadUs * 3 / 4), [&enemy] { enemy.cut_power(); });
  world.run_until(kLoadUs);
  world.run_until([&] { return std::all_of(clients.begin(), clients.end(), [](const auto& c) { return c->done(); }); },
                  60'000'000);
  recover(world, history, [&] { return !joiners || joiners->idle(); });
  result.violations = history.violations();
  result.violations.insert(result.violations.end(), world.complaints.begin(), world.complaints.end());
  result.faults = world.faults;
  result.counters = world.counters();
  result.true_siblings = history.true_siblings;
  return result;
}

std::string RunResult::census() const {
  const auto& f = faults;
  return fmt::format(
      "{} hosts (n {} r {} w {}), {} operations ({} answered), {} reads with siblings; puts {} ({} degraded), gets {} "
      "({} degraded), "
      "repairs {}, hints {} kept {} delivered, {} passes of anti-entropy ({} rows and {} blocks exchanged, {} and {} "
      "surrendered, {} reaped, {} blocks reclaimed), "
      "retries collapsed {}; faults: {} cuts, {} one-way cuts, {} kills, "
      "{} power cuts ({} lost data), {} stops, {} full disks, {} clock jumps, {} emptied and {} restored disks; "
      "messages: {} lost, {} repeated, {} late",
      hosts, quorum.n, quorum.r, quorum.w, operations, answered, true_siblings, counters.puts, counters.degraded_puts,
      counters.gets, counters.degraded_reads, counters.repairs, counters.hints_kept, counters.hints_delivered,
      counters.compare_passes, counters.rows_exchanged, counters.blocks_exchanged, counters.rows_surrendered,
      counters.blocks_surrendered, counters.rows_reaped, counters.blocks_reclaimed, counters.retries_collapsed, f.cuts,
      f.one_way_cuts, f.crashes, f.power_cuts, f.power_cuts_that_lost, f.pauses, f.full_disks, f.clock_jumps,
      f.emptied_disks, f.restored_disks, f.lost_messages, f.repeated_messages, f.late_messages);
}

WorldOptions world_with_mounts(const RunOptions& options, std::size_t hosts) {
  WorldOptions w;
  w.has_files = true;
  w.seed = options.seed;
  w.hosts = hosts;
  w.bug = options.bug;
  w.leases = options.takes_leases();
  w.trace = options.trace;
  w.rule = kLatestRule;
  w.compare_interval_ms = 4000;
  w.loss = options.seed % 3 == 0 ? 0.02 : 0;
  w.roaming = options.roaming || options.seed % 2 == 0 ? 1 : 0;
  return w;
}

WorldOptions with_hosts(WorldOptions world, const RunOptions& options) {
  if (options.hosts == 0) return world;
  world.hosts = options.hosts;
  world.rule = kLatestRule;
  world.has_trips = world.roaming != 0;
  if (world.has_trips) world.roaming = std::min(std::max<std::size_t>(world.roaming, 2), world.hosts - 1);
  return world;
}

RunResult run_in_world(const WorldOptions& options, const std::function<void(World&, RunResult*)>& work) {
  World world(options);
  RunResult result;
  result.hosts = options.hosts;
  work(world, &result);
  result.reached = world.reached;
  result.faults = world.faults;
  result.counters = world.counters();
  result.violations.insert(result.violations.end(), world.complaints.begin(), world.complaints.end());
  return result;
}

}  // namespace kinfs::sim
