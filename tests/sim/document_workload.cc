#include "sim/document_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "cluster/core/upkeep/tree_shape.h"
#include "fs/merge/siblings.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kSecondUs = 1'000'000;
constexpr std::uint32_t kKeepBlocksMs = 8000;
constexpr std::int64_t kReclaimAfterUs = std::int64_t{kKeepBlocksMs} * 1000;
constexpr std::int64_t kSyncedAfterUs = 5 * kSecondUs;
constexpr std::int64_t kSharedDocuments = 3;
constexpr std::uint64_t kParts = 3;  // each in a block of its own; holes between them keep the blocks small
constexpr std::size_t kPartBytes = 40;
constexpr fs::Caller kWriter{1000, 1000, 1};

Bytes part_text(const Bytes& document, std::uint64_t part, std::uint64_t save) {
  return fmt::format("{:<20}{:<8}{:>12}", document, part, save);
}

/// Writes these parts, and closes the file.
Task<Result<Unit>> write_parts(SimMount& mount, std::uint64_t handle, std::map<std::uint64_t, Bytes> parts, bool sync) {
  Result<Unit> done = Unit{};
  for (const auto& [part, text] : parts) {
    const auto written = co_await mount.files().write(handle, part * BlockTree::kLeafBytes, text, false);
    if (!written) done = tl::unexpected<Error>(written.error());
  }
  auto closing = sync ? mount.files().fsync(handle) : mount.files().flush(handle);
  auto closed = co_await closing;
  mount.files().release(handle);
  co_return done ? closed : done;
}

/// Writes all of `document` under `name`: over the file that is there, or into a new one.
Task<Result<Unit>> write_whole(SimMount& mount, Bytes name, Bytes document, std::uint64_t save, bool sync) {
  std::map<std::uint64_t, Bytes> parts;
  for (std::uint64_t part = 0; part < kParts; ++part) parts[part] = part_text(document, part, save);
  const fs::OpenFlags flags{.write = true, .truncate = true};
  auto file = co_await mount.open(fs::kRootNode, name, flags, kWriter);
  if (file) co_return co_await write_parts(mount, file->handle, std::move(parts), sync);
  if (file.error().code != Errc::kNotFound) co_return pass(std::move(file));
  auto created = co_await mount.files().create(fs::kRootNode, name, 0644, flags, kWriter);
  if (!created) co_return pass(std::move(created));
  co_return co_await write_parts(mount, created->opened.handle, std::move(parts), sync);
}

/// Returns the number of the latest save that is in the file; fails if a part is not one of `document`.
Task<Result<std::uint64_t>> read_parts(SimMount& mount, Bytes name, Bytes document, std::uint64_t parts) {
  auto file = co_await mount.open(fs::kRootNode, std::move(name), {.read = true}, kWriter);
  if (!file) co_return pass(std::move(file));
  Result<std::uint64_t> latest = 0;
  for (std::uint64_t part = 0; part < parts && latest; ++part) {
    const auto text = co_await mount.files().read(file->handle, part * BlockTree::kLeafBytes, kPartBytes);
    const auto save = text && text->size() == kPartBytes ? std::strtoull(text->c_str() + 28, nullptr, 10) : 0;
    if (!text) {
      latest = tl::unexpected<Error>(text.error());
    } else if (*text != part_text(document, part, save)) {
      latest = fail(Errc::kCorrupt, fmt::format("part {} is '{}'", part, *text));
    } else {
      latest = std::max<std::uint64_t>(*latest, save);
    }
  }
  mount.files().release(file->handle);
  co_return latest;
}

class Office {
 public:
  Office(World& world, RunResult& result, bool has_commits)
      : world_(world), result_(result), has_commits_(has_commits), desks_(world.hosts()) {
    for (std::size_t host = 0; host < desks_.size(); ++host) mount(host);
  }
  void make_documents();
  void work_until(std::int64_t end_us);
  void check_space_while_away();
  void leave_with_an_open_file();
  void check_documents();
  void check_space();
  void unmount();

 private:
  /// One host, and its user.
  struct Desk {
    SimMount* mount = nullptr;                     // null while the power is off
    std::map<std::uint64_t, std::int64_t> closed;  // saves of its own document since the last power cut, with times
    std::uint64_t safe = 0;                        // the last of its saves that must not be lost
    bool is_harmed = false;
    std::vector<Bytes> log;  // its synced lines
  };
  static Bytes own_document(std::size_t host) { return fmt::format("own{}", host + 1); }

  void mount(std::size_t host);
  template <class T>
  Result<T> wait_for(Task<Result<T>> task) {
    return run_to_end(world_, std::move(task));
  }
  Task<Unit> work(std::size_t host);
  Task<Result<Unit>> operate(std::size_t host, SimMount& mount);
  Task<Result<Unit>> save_aside(SimMount& mount, std::size_t host, Bytes document, std::uint64_t save);
  Task<Result<Unit>> append_to_log(SimMount& mount, std::size_t host);
  void strike();
  void strike_in_commit(std::size_t host, const Batch& batch);
  void check_logs();
  void cut_power(std::size_t host, std::int64_t for_us);
  void cut_off(std::size_t host, bool is_cut);
  void calm();
  void check_mount(std::size_t host);
  std::string unneeded_block() const;

  World& world_;
  RunResult& result_;
  const bool has_commits_;
  std::vector<Desk> desks_;
  std::vector<std::unique_ptr<SimMount>> mounts_;  // the dead ones too: their calls may still end
  std::map<Bytes, Bytes> documents_;               // by the names of the files that must be whole
  std::uint64_t saves_ = 0;
  std::int64_t end_us_ = 0;
  std::size_t working_ = 0;
};

void Office::mount(std::size_t host) {
  if (desks_[host].mount != nullptr) return;
  mounts_.push_back(std::make_unique<SimMount>(
      world_, host, [](const RowKey&, const Row&) {}, mounts_.size()));
  desks_[host].mount = mounts_.back().get();
}

void Office::make_documents() {
  world_.run_until(2 * kSecondUs);
  for (std::size_t i = 0; i < kSharedDocuments + desks_.size(); ++i) {
    const auto name = i < desks_.size() ? own_document(i) : fmt::format("shared{}", i - desks_.size());
    documents_[name] = name;
    const auto made = wait_for(write_whole(*desks_[0].mount, name, name, ++saves_, true));
    if (!made) result_.violations.push_back(fmt::format("{} cannot be made: {}", name, made.error().text));
  }
  for (std::size_t host = 0; has_commits_ && host < desks_.size(); ++host) {
    // Each second log outgrows its row.
    const Bytes head(host % 2 == 0 ? 1000 : fs::kInlineBytes - 1000, '#');
    if (!wait_for(desks_[0].mount->save(fs::kRootNode, fmt::format("log{}", host + 1), head, kWriter)))
      result_.violations.emplace_back("a log cannot be made");
  }
  if (has_commits_) world_.run_until(world_.now_us() + kSyncedAfterUs);
  world_.run_until(world_.now_us() + 2 * kSecondUs);
}

Task<Unit> Office::work(std::size_t host) {
  while (world_.now_us() < end_us_) {
    co_await rest(world_, world_.between(1000, world_.chance() < 0.9 ? 400'000 : 4 * kSecondUs));
    auto* mount = desks_[host].mount;
    if (mount == nullptr) continue;
    ++result_.operations;
    const auto done = co_await operate(host, *mount);
    result_.answered += done.has_value();
    if (!done && world_.tracing())
      world_.trace(fmt::format("the call on host{} fails: {}", host + 1, done.error().text));
  }
  co_return Unit{};
}

Task<Result<Unit>> Office::operate(std::size_t host, SimMount& mount) {
  if (has_commits_ && world_.chance() < 0.2) co_return co_await append_to_log(mount, host);
  const bool is_own = world_.chance() < 0.4;
  const auto name = is_own ? own_document(host) : fmt::format("shared{}", world_.between(0, kSharedDocuments - 1));
  const auto save = ++saves_;
  const auto dice = world_.chance();
  const bool sync = world_.chance() < (has_commits_ ? 0.9 : 0.1);
  if (world_.tracing())
    world_.trace(fmt::format("host{} works on {}: save {}, dice {:.2f}", host + 1, name, save, dice));
  Result<Unit> done = Unit{};
  if (dice < 0.3) {
    auto read = co_await read_parts(mount, name, name, 1);  // a host with little room now has a part of it
    co_return read ? done : pass(std::move(read));
  }
  if (dice < 0.5) {
    done = co_await write_whole(mount, name, name, save, sync);
  } else if (dice < 0.7) {
    done = co_await save_aside(mount, host, name, save);
  } else {
    auto file = co_await mount.open(fs::kRootNode, name, {.read = true, .write = true}, kWriter);
    if (!file) co_return pass(std::move(file));
    std::map<std::uint64_t, Bytes> parts;
    parts[0] = part_text(name, 0, save);
    done = co_await write_parts(mount, file->handle, std::move(parts), sync);
  }
  auto& desk = desks_[host];
  if (!done || !is_own || desk.mount != &mount) co_return done;
  desk.closed[save] = world_.now_us();
  if (sync && (dice < 0.5 || dice >= 0.7)) desk.safe = save;
  co_return done;
}

Task<Result<Unit>> Office::append_to_log(SimMount& mount, std::size_t host) {
  const auto name = fmt::format("log{}", host + 1);
  const fs::OpenFlags flags{.write = true, .append = true};
  auto file = co_await mount.open(fs::kRootNode, name, flags, kWriter);
  if (!file) co_return pass(std::move(file));
  const auto line = fmt::format("{:<120}\n", part_text(name, 0, ++saves_));
  const auto written = co_await mount.files().write(file->handle, 0, line, true);
  auto synced = co_await mount.files().fsync(file->handle);
  mount.files().release(file->handle);
  if (written && synced && desks_[host].mount == &mount) desks_[host].log.push_back(line);
  co_return synced;
}

/// As editors do it, but without fsync.
Task<Result<Unit>> Office::save_aside(SimMount& mount, std::size_t host, Bytes document, std::uint64_t save) {
  const auto temporary = fmt::format("new{}", save);
  if (world_.roams(host)) documents_[temporary] = document;
  auto written = co_await write_whole(mount, temporary, document, save, false);
  if (!written) co_return written;
  co_await rest(world_, world_.between(100, 200'000));
  co_return co_await mount.files().rename(fs::kRootNode, temporary, fs::kRootNode, document, {}, kWriter);
}

void Office::cut_power(std::size_t host, std::int64_t for_us) {
  // Other hosts may have the only copies of a save, so each power cut counts for all.
  for (auto& desk : desks_) {
    for (const auto& [save, at_us] : std::exchange(desk.closed, {})) {
      if (world_.now_us() - at_us >= kSyncedAfterUs) desk.safe = std::max(desk.safe, save);
    }
  }
  if (auto* dead = std::exchange(desks_[host].mount, nullptr)) dead->die();
  world_.crash(host, true);
  world_.after(for_us, [this, host] {
    world_.restart(host);
    mount(host);
  });
}

void Office::cut_off(std::size_t host, bool is_cut) {
  world_.faults.cuts += is_cut;
  world_.trace(fmt::format("host{} is {}", host + 1, is_cut ? "cut off" : "back"));
  desks_[host].is_harmed = is_cut;
  for (std::size_t other = 0; other < desks_.size(); ++other) {
    world_.link(host, other).cut = world_.link(other, host).cut = other != host && (is_cut || desks_[other].is_harmed);
  }
}

void Office::strike() {
  if (world_.now_us() >= end_us_) return;
  world_.after(world_.between(300'000, 5 * kSecondUs), [this] { strike(); });
  const auto host = static_cast<std::size_t>(world_.between(0, std::ssize(desks_) - 1));
  const auto for_us = std::min(world_.between(200'000, world_.chance() < 0.5 ? 3 * kSecondUs : 4 * kReclaimAfterUs),
                               end_us_ - world_.now_us());
  const auto dice = world_.chance();
  if (dice < 0.45 && !desks_[host].is_harmed) {
    cut_off(host, true);
    world_.after(for_us, [this, host] { cut_off(host, false); });
  } else if (dice < 0.8) {
    cut_power(host, for_us);
  } else if (dice < 0.9) {  // the near hosts share a fuse
    for (std::size_t h = 0; h < desks_.size(); ++h) {
      if (!world_.roams(h)) cut_power(h, world_.between(200'000, 3 * kSecondUs));
    }
  } else {
    world_.crash(host, false);
    world_.after(world_.between(50'000, kSecondUs), [this, host] { world_.restart(host); });
  }
}

void Office::strike_in_commit(std::size_t host, const Batch& batch) {
  const auto is_own_tree = [&](const auto& entry) {
    return std::ranges::any_of(entry.second.versions,
                               [&](const Version& v) { return v.tree && v.dot.node == world_.id_of(host); });
  };
  if (world_.now_us() >= end_us_ || std::ranges::none_of(batch.rows, is_own_tree) || world_.chance() > 0.06) return;
  const bool share_fuse = !world_.roams(host) && world_.chance() < 0.5;
  world_.after(world_.between(100, 4000), [this, host, share_fuse] {
    for (std::size_t h = 0; h < desks_.size(); ++h) {
      if (h == host || (share_fuse && !world_.roams(h))) cut_power(h, world_.between(100'000, kSecondUs));
    }
  });
}

void Office::work_until(std::int64_t end_us) {
  end_us_ = end_us;
  for (std::size_t host = 0; host < desks_.size(); ++host) {
    ++working_;
    spawn(work(host), [this](Unit) { --working_; });
  }
  strike();
  if (has_commits_) world_.on_save = std::bind_front(&Office::strike_in_commit, this);
  world_.run_until(end_us + 3 * kSecondUs);
  world_.on_save = nullptr;
  if (!world_.run_until([this] { return working_ == 0; }, 120 * kSecondUs))
    result_.violations.emplace_back("a system call has no end");
  calm();
}

void Office::calm() {
  world_.calm();
  for (std::size_t host = 0; host < desks_.size(); ++host) mount(host);
  if (!world_.run_until([this] { return world_.idle(); }, 60 * kSecondUs))
    result_.violations.push_back("not settled within 60 s of healing:" + world_.why_not_idle());
  world_.run_until(world_.now_us() + 2 * kSecondUs);
}

void Office::check_space_while_away() {
  const auto away = static_cast<std::size_t>(world_.between(1, std::ssize(desks_) - 1));
  world_.isolate(away);
  for (std::size_t host = 0; host < desks_.size(); ++host) {
    const auto is_missed = [&](const cluster::PeerView& p) {
      return p.member.node == world_.id_of(away) && p.suspected;
    };
    for (int second = 0; host != away && second < 90 && std::ranges::none_of(world_.node(host).peers(), is_missed);
         ++second)
      world_.run_until(world_.now_us() + kSecondUs);
  }
  world_.run_until(world_.now_us() + kSecondUs);
  const Bytes name = "busy";
  documents_[name] = name;
  for (int i = 0; i < 10; ++i) {
    const auto saved = wait_for(write_whole(*desks_[0].mount, name, name, ++saves_, false));
    if (!saved) result_.violations.push_back("a save fails while one host is away: " + saved.error().text);
  }
  const auto is_replaced = [&](std::size_t host, const BlockKey& key) {
    const auto text = *world_.store(host).get_block(key).value();
    return text.starts_with(name) && !text.ends_with(fmt::format(" {}", saves_));
  };
  const auto some_stays = [&] {
    for (std::size_t host = 0; host < desks_.size(); ++host) {
      const auto keys = world_.store(host).block_keys();
      if (std::ranges::any_of(keys, [&](const BlockKey& key) { return is_replaced(host, key); })) return true;
    }
    return false;
  };
  for (int second = 0; second < 60 && some_stays(); ++second) world_.run_until(world_.now_us() + kSecondUs);
  if (some_stays()) result_.violations.push_back(fmt::format("no space comes back while host{} is away", away + 1));
  calm();
}

/// A program on the last host keeps a version open that the others have replaced, and edits it after an absence. Only
/// an inventory tells the others that the unchanged parts are needed.
void Office::leave_with_an_open_file() {
  const auto away = desks_.size() - 1;
  const Bytes name = "open";
  documents_[name] = name;
  const auto must = [this](const auto& done) {
    if (!done) result_.violations.push_back("a call on a file that stays open fails: " + done.error().text);
    return done.has_value();
  };
  must(wait_for(write_whole(*desks_[0].mount, name, name, ++saves_, true)));
  calm();
  const auto file = wait_for(desks_[away].mount->open(fs::kRootNode, name, {.read = true, .write = true}, kWriter));
  if (!must(file)) return;
  must(wait_for(write_whole(*desks_[0].mount, name, name, ++saves_, true)));
  world_.run_until(world_.now_us() + 3 * kReclaimAfterUs);
  world_.isolate(away);
  world_.run_until(world_.now_us() + 4 * kReclaimAfterUs);
  calm();
  must(wait_for(write_parts(*desks_[away].mount, file->handle, {{0, part_text(name, 0, ++saves_)}}, false)));
  calm();
}

void Office::check_mount(std::size_t host) {
  auto& mount = *desks_[host].mount;
  const auto names = wait_for(mount.list(fs::kRootNode));
  if (!names)
    return result_.violations.push_back(fmt::format("host{} lists no files: {}", host + 1, names.error().text));
  std::map<Bytes, std::uint64_t> latest;
  for (const auto& listed : *names) {
    const auto sibling = fs::parse_sibling_name(listed.name);
    const auto document = documents_.find(sibling ? sibling->plain_name : listed.name);
    if (document == documents_.end()) continue;
    const auto save = wait_for(read_parts(mount, listed.name, document->second, kParts));
    result_.lines += host == 0 ? kParts : 0;
    latest[document->first] = std::max(latest[document->first], save.value_or(0));
    if (!save)
      result_.violations.push_back(fmt::format("host{} cannot read {}: {}", host + 1, listed.name, save.error().text));
  }
  for (const auto& [name, document] : documents_) {
    if (name == document && !latest.contains(name))
      result_.violations.push_back(fmt::format("host{} has no {}", host + 1, name));
  }
  for (std::size_t writer = 0; writer < desks_.size(); ++writer) {
    const auto& desk = desks_[writer];
    const auto safe = desk.closed.empty() ? desk.safe : desk.closed.rbegin()->first;
    const auto name = own_document(writer);
    if (latest[name] < safe)
      result_.violations.push_back(fmt::format("host{} has save {} of {}, not {}", host + 1, latest[name], name, safe));
  }
}

void Office::check_logs() {
  for (const auto& reader : desks_) {
    Bytes all;
    for (const auto& listed : wait_for(reader.mount->list(fs::kRootNode)).value_or(std::vector<fs::Listed>())) {
      if (!listed.name.starts_with("log")) continue;
      const auto text = wait_for(reader.mount->read(fs::kRootNode, listed.name, kWriter));
      if (!text)
        return result_.violations.push_back(fmt::format("{} cannot be read: {}", listed.name, text.error().text));
      all += *text;
    }
    for (const auto& desk : desks_) {
      const auto lost =
          std::ranges::find_if(desk.log, [&](const Bytes& line) { return all.find(line) == Bytes::npos; });
      if (lost != desk.log.end()) return result_.violations.push_back("a synced line is lost: " + *lost);
    }
  }
}

void Office::check_documents() {
  if (has_commits_) check_logs();
  for (std::size_t host = 0; host < desks_.size() && result_.violations.empty(); ++host) check_mount(host);
}

/// Describes one; empty: there is none.
std::string Office::unneeded_block() const {
  std::set<BlockKey> needed;
  std::set<Bytes> broken;  // files with a version whose root is lost: any of their blocks may belong to it
  const auto& first = world_.store(0);
  for (const auto& key : first.row_keys()) {
    const auto row = first.get(key).value();
    for (const auto& version : row.versions) {
      if (!version.tree) continue;
      const BlockKey root{key.volume, version.tree->file_id, 0, version.tree->root};
      needed.insert(root);
      if (version.tree->level == 0) continue;
      SharedBytes node;
      for (std::size_t host = 0; host < desks_.size() && !node; ++host)
        node = world_.store(host).get_block(root).value_or(nullptr);
      if (!node) broken.insert(root.file_id);
      for (const auto& leaf :
           node ? cluster::children({version.tree->level, 0, root.hash}, *node) : std::vector<cluster::Subtree>())
        needed.insert({root.volume, root.file_id, 0, leaf.hash});
    }
  }
  for (std::size_t host = 0; host < desks_.size(); ++host) {
    for (const auto& key : world_.store(host).block_keys()) {
      if (needed.contains(key) || broken.contains(key.file_id)) continue;
      const auto bytes = world_.store(host).get_block(key).value();
      return fmt::format("host{} has the block '{}'", host + 1, bytes->size() == kPartBytes ? *bytes : "of a tree");
    }
  }
  return {};
}

void Office::check_space() {
  for (int second = 0; second < 90 && !unneeded_block().empty(); ++second)
    world_.run_until(world_.now_us() + kSecondUs);
  if (const auto left = unneeded_block(); !left.empty())
    result_.violations.push_back(left + ", which no version needs, long after all was healed");
}

void Office::unmount() {
  for (auto& mount : mounts_) mount->die();
  world_.run_until(world_.now_us() + 2 * kSecondUs);
}

}  // namespace

RunResult run_documents(const RunOptions& options) {
  std::mt19937_64 dice(options.seed * 0x9E3779B97F4A7C15ULL);
  const auto chance = [&] { return std::uniform_real_distribution<double>(0, 1)(dice); };
  WorldOptions w;
  w.has_files = true;
  w.seed = options.seed;
  w.hosts = 3 + (chance() < 0.4 ? dice() % 3 : 0);
  w.bug = options.bug;
  w.leases = options.takes_leases();
  w.trace = options.trace;
  w.loss = chance() < 0.7 ? 0 : chance() * 0.02;
  w.repeat = chance() < 0.7 ? 0 : chance() * 0.1;
  w.compare_interval_ms = 10'000;
  w.reclaim_after_ms = kKeepBlocksMs;
  w.sync_after_ms = cluster::NodeConfig().sync_after_ms;
  w.writes_in_any_order = true;
  w.rule = kLatestRule;
  if (chance() < 0.7 || options.roaming) {
    w.roaming = 1 + dice() % (w.hosts - 1);
    w.roaming_line_us = static_cast<std::int64_t>(dice() % 50'000);
    if (chance() < 0.6) w.room_bytes = 200 + dice() % 2000;
  }

  World world(w = with_hosts(w, options));
  RunResult result;
  result.hosts = w.hosts;
  Office office(world, result, options.commits);
  office.make_documents();
  const auto for_syncs_us = options.commits ? kReclaimAfterUs : 0;  // programs get less done while they wait for these
  office.work_until(world.now_us() + for_syncs_us + world.between(4 * kReclaimAfterUs, 7 * kReclaimAfterUs));
  if (world.chance() < 0.25) office.check_space_while_away();
  if (w.room_bytes && world.chance() < 0.25) office.leave_with_an_open_file();
  office.check_space();
  office.check_documents();
  office.unmount();
  result.faults = world.faults;
  result.counters = world.counters();
  result.violations.insert(result.violations.end(), world.complaints.begin(), world.complaints.end());
  return result;
}

}  // namespace kinfs::sim
