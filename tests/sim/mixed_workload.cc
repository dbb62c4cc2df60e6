#include "sim/mixed_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>
#include <deque>

#include "daemon/host/host.h"
#include "daemon/host/name_feed.h"
#include "daemon/host/past/history.h"
#include "fs/format/keys.h"
#include "sim/crowding.h"
#include "sim/decay.h"
#include "sim/enemy.h"
#include "sim/local_host.h"
#include "sim/mixed_programs.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

/// The features and faults of one seed.
class Mix {
 public:
  enum Part : std::uint8_t {
    kScans,
    kSweeps,
    kEdits,
    kMerges,
    kResolves,
    kDiary,
    kLinks,
    kLargeFiles,
    kLeases,
    kRoaming,
    kUpkeep,
    kJoins,
    kCuts,
    kCrashes,
    kPowerCuts,
    kPauses,
    kFullDisks,
    kWrongClocks,
    kClockJumps,
    kBadNetwork,
    kLocks,
    kDatabase,
    kLocalFolders,
    kModes,
    kRestores,
    kShortHistory,
    kFarClocks,
    kForgets,
    kRot,
    kNewDisks,
    kLeaves,
    kOwnFiles,
    kOffice,
    kSnapshots,
    kParts
  };
  explicit Mix(std::uint64_t seed) : parts_(std::mt19937_64(seed)()) {
    if (!parts_[kEdits] && !parts_[kDiary]) parts_.set(kScans);
    if (!parts_[kJoins]) parts_.reset(kLeaves);  // a fixed list of hosts cannot change
  }
  bool has_rivals() const { return (parts_ >> kLocks).any(); }
  bool operator[](Part part) const { return parts_[part]; }
  std::string in_words() const {
    constexpr std::array<const char*, kParts> kNames{
        "scans",       "sweeps",        "edits",      "merges",       "resolves",      "diary",       "links",
        "large files", "leases",        "roaming",    "upkeep",       "joins",         "cuts",        "crashes",
        "power cuts",  "pauses",        "full disks", "wrong clocks", "clock jumps",   "bad network", "locks",
        "database",    "local folders", "modes",      "restores",     "short history", "far clocks",  "forgets",
        "rot",         "new disks",     "leaves",     "own files",    "office",        "snapshots"};
    std::string out = "this run has";
    for (std::size_t part = 0; part < kParts; ++part) out += parts_[part] ? fmt::format(" [{}]", kNames[part]) : "";
    return out;
  }

 private:
  std::bitset<kParts> parts_;
};

bool is_in(const Texts& texts, const Bytes& line) {
  return std::ranges::any_of(texts, [&](const auto& file) { return file.second.find(line) != Bytes::npos; });
}

class MixedRun {
 public:
  MixedRun(World& world, Mix mix, const RunOptions& options)
      : world_(world),
        mix_(mix),
        has_project_(mix[Mix::kLocalFolders] && !options.disks),
        programs_(world, {mix[Mix::kLinks], mix[Mix::kLargeFiles], mix[Mix::kPowerCuts]}) {
    for (std::size_t host = 0; host < world.hosts(); ++host) locals_.emplace_back(world, host);
    if (options.disks) crowding_.emplace(world, options.seed);
  }
  void run(RunResult* result);

 private:
  static constexpr std::int64_t kWorkUs = 8'000'000;

  SimMount& new_mount(std::size_t host);
  bool set_up();
  void admit(std::size_t host);
  void start_programs(SimMount& mount);
  Task<Unit> repeat(Programs::Program program, SimMount& mount);
  void watch(daemon::Host& host);
  void saved(const Batch& batch);
  void reboot(std::size_t host, bool loses_power);
  void work();
  void settle();
  void judge_lines(RunResult* result);
  void judge_rivals(const Texts& files);
  void judge_privacy(const std::vector<Bytes>& lines, const char* when);
  void judge_copies();
  Texts must(Result<Texts> texts);

  World& world_;
  const Mix mix_;
  const bool has_project_;
  const std::size_t keeper_ = Programs::keeper_among(world_.hosts());
  const std::int64_t most_clock_error_ms_ = mix_[Mix::kFarClocks] ? 400 * 86'400'000L : 25 * 60'000L;
  const std::int64_t clock_error_ms_ = mix_[Mix::kWrongClocks] || mix_[Mix::kClockJumps] ? most_clock_error_ms_ : 0;
  // The judge of the album sets clocks further ahead than the enemy does.
  Decay decay_{world_, {mix_[Mix::kRot], mix_[Mix::kNewDisks], mix_[Mix::kLeaves], 3 * clock_error_ms_}, keeper_ + 1};
  Programs programs_;
  std::optional<Crowding> crowding_;
  std::deque<LocalHost> locals_;
  std::vector<std::unique_ptr<SimMount>> mounts_;  // the dead ones too
  std::vector<SimMount*> current_ = std::vector<SimMount*>(world_.hosts());
  std::set<Bytes> closed_;  // small contents that some host has stored as closed
  const std::shared_ptr<Unit> life_ =
      std::make_shared<Unit>();  // a host outlives the run, and tells of its last changes
  std::size_t running_ = 0;
  std::int64_t began_ms_ = 0, end_us_ = 0;
};

SimMount& MixedRun::new_mount(std::size_t host) {
  auto& mount = *mounts_.emplace_back(
      std::make_unique<SimMount>(world_, host, std::bind_front(&Programs::shows, &programs_, host), mounts_.size()));
  mount.client().use(locals_[host]);
  const auto bound = [this] { return static_cast<std::size_t>(world_.chance() < 0.5 ? 0 : 1 << 20); };
  fs::ReadHistory::Limits limits{bound(), bound()};
  if (mix_[Mix::kOffice]) limits.older = 1 << 20;  // without room, the reads of a process that has ended are forgotten
  mount.files().shared().rows.history().set_limits(limits);
  return mount;
}

void MixedRun::admit(std::size_t host) {
  const bool roams = mix_[Mix::kRoaming] && (host == keeper_ || (world_.has_trips() && host == keeper_ - 1));
  world_.request(0, cluster::AdmitRequest{world_.member(host), roams}, 5000, [this, host](const auto& answer) {
    const auto* admitted = answer ? std::get_if<cluster::Admitted>(&*answer) : nullptr;
    if (admitted != nullptr) return world_.join(host, admitted->members);
    world_.after(500'000, [this, host] { admit(host); });
  });
}

bool MixedRun::set_up() {
  constexpr std::int64_t kSetUpUs = 120'000'000;
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (host > keeper_ && (host != decay_.leaver() || world_.chance() < 0.3)) continue;
    if (!world_.joined(host)) admit(host);
    const auto is_in_cluster = [&] { return world_.up(host) && world_.node(host).knows_members(); };
    if (!world_.run_until([&] { return is_in_cluster() && !world_.node(host).layouts().changing(); }, kSetUpUs))
      return false;
  }
  for (std::size_t host = 0; host <= keeper_; ++host) current_[host] = &new_mount(host);
  if (!programs_.set_up(*current_.front(), mix_[Mix::kMerges])) return false;
  if (mix_.has_rivals() && !programs_.set_up_rivals(*current_.front())) return false;
  if (mix_[Mix::kRestores] && !programs_.album().set_up(*current_.front())) return false;
  if (mix_[Mix::kOwnFiles] && !programs_.settings().set_up(*current_.front())) return false;
  const std::vector mounts(current_.begin(), std::ranges::find(current_, nullptr));
  if (mix_[Mix::kOffice] && !programs_.office().set_up(mounts)) return false;
  if (mix_[Mix::kSnapshots] && !programs_.accounts().set_up(*current_.front())) return false;
  if (has_project_ && !programs_.project().set_up(*current_.front())) return false;
  world_.run_until(world_.now_us() + 4'000'000);
  return true;
}

Task<Unit> MixedRun::repeat(Programs::Program program, SimMount& mount) {
  while (world_.now_us() < end_us_ && !mount.client().is_dead()) {
    co_await rest(world_, world_.between(1'000, 900'000));
    co_await (programs_.*program)(mount);
  }
  co_return Unit{};
}

void MixedRun::start_programs(SimMount& mount) {
  const auto start = [&](bool is_wanted, Programs::Program program) {
    running_ += is_wanted ? 1 : 0;
    if (is_wanted) spawn(repeat(program, mount), [this](Unit) { --running_; });
  };
  start(mix_[Mix::kScans], &Programs::scan);
  start(mix_[Mix::kSweeps], &Programs::sweep);
  start(mix_[Mix::kEdits], &Programs::edit);
  start(mix_[Mix::kResolves], &Programs::resolve);
  const bool is_keeper = mount.client().home() == keeper_;
  start(mix_[Mix::kDiary] && is_keeper, &Programs::keep_diary);
  start(mix_[Mix::kForgets], &Programs::regret);
  start(mix_[Mix::kRestores], &Programs::browse);
  start(mix_[Mix::kLocks], &Programs::tally);
  start(mix_[Mix::kLocalFolders], &Programs::build);
  start(mix_[Mix::kOwnFiles], &Programs::tinker);
  start(mix_[Mix::kOffice], &Programs::report);
  start(mix_[Mix::kOffice], &Programs::choose);
  start(mix_[Mix::kSnapshots], &Programs::keep_books);
  start(mix_[Mix::kSnapshots], &Programs::audit);
  start(has_project_, &Programs::develop);
  start(mix_[Mix::kDatabase], is_keeper ? &Programs::keep_catalogue : &Programs::visit_catalogue);
  start(mix_[Mix::kModes], is_keeper ? &Programs::lock_away : &Programs::tidy_modes);
}

void MixedRun::watch(daemon::Host& host) {
  host.feed().connect(0, [this, life = std::weak_ptr(life_)](const std::vector<fs::NameChange>& changes) {
    if (life.expired()) return true;
    for (const auto& change : changes) programs_.watch(change);
    return true;
  });
  host.feed().follow(0, {});
}

void MixedRun::saved(const Batch& batch) {
  for (const auto& [key, row] : batch.rows) {
    if (key.volume != kVolumeHome || fs::name_of(key.sort_key).empty()) continue;
    for (const auto& version : row.versions) {
      if (version.value.find("<built ") != Bytes::npos) world_.complaints.insert("a local file reaches the cluster");
      if (!version.tombstone && !fs::facts_of(version).writer)
        closed_.insert(fs::decode_entry(version.value).value_or(fs::Entry{}).content);
    }
  }
}

void MixedRun::reboot(std::size_t host, bool loses_power) {
  if (current_[host] == nullptr) return;
  current_[host]->die();
  locals_[host].end(loses_power);
  current_[host] = &new_mount(host);
  start_programs(*current_[host]);
}

void MixedRun::work() {
  end_us_ = world_.now_us() + kWorkUs;
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (mix_[Mix::kWrongClocks]) world_.set_clock(host, world_.between(-most_clock_error_ms_, most_clock_error_ms_));
    if (world_.up(host)) watch(world_.daemon_of(host));
    if (has_project_ && world_.up(host)) locals_[host].report_through(world_.daemon_of(host));
    if (current_[host] != nullptr) start_programs(*current_[host]);
    if (!world_.joined(host)) world_.after(world_.between(0, kWorkUs), [this, host] { admit(host); });
  }
  began_ms_ = world_.wall_ms(keeper_);
  world_.on_start = [this](daemon::Host& started) {
    watch(started);
    for (std::size_t host = 0; host < world_.hosts(); ++host) {
      if (world_.member(host).node != started.node().self()) continue;
      locals_[host].end(/*loses_power=*/false);
      if (has_project_) locals_[host].report_through(started);
    }
  };
  world_.on_save = [this](std::size_t host, const Batch& batch) {
    saved(batch);
    decay_.saved(host, batch);
  };
  Enemy enemy(world_, mix_[Mix::kPowerCuts]);
  enemy.limit_to({mix_[Mix::kCuts], mix_[Mix::kCrashes] || mix_[Mix::kPowerCuts], mix_[Mix::kPauses],
                  mix_[Mix::kFullDisks], mix_[Mix::kClockJumps] ? most_clock_error_ms_ : 0});
  enemy.on_power_cut = [this](std::size_t host) {
    decay_.lost_power(host);
    reboot(host, /*loses_power=*/true);
  };
  decay_.begin(end_us_, [this](std::size_t host) { reboot(host, /*loses_power=*/false); });
  if (crowding_) crowding_->begin(kWorkUs);
  enemy.run_until(end_us_);
  world_.run_until(end_us_);
  world_.calm();
  if (!world_.run_until([this] { return running_ == 0; }, 120'000'000)) world_.complaints.insert("a call has no end");
  for (int round = 0; round < 2; ++round) settle();
}

void MixedRun::settle() {
  world_.run_until(world_.now_us() + 6'000'000);
  if (!world_.run_until([this] { return !decay_.is_busy() && world_.services_idle() && world_.idle(); }, 600'000'000))
    world_.complaints.insert("the hosts do not come to rest:" + world_.why_not_idle());
}

Texts MixedRun::must(Result<Texts> texts) {
  if (!texts) world_.complaints.insert("in the end, the judge cannot read " + texts.error().text);
  return texts.value_or(Texts{});
}

void MixedRun::judge_lines(RunResult* result) {
  const auto& promised = programs_.promises();
  auto& mount = new_mount(0);
  world_.run_until(world_.now_us() + 500'000);
  const auto files = must(read_files(world_, mount, 0)), history = must(read_history(world_, mount, 0, {"versions"}));
  if (!world_.complaints.empty()) return;
  result->lines = promised.confirmed.size();
  // Only its own host has a version that is saved and replaced during a cut, and its history gives way to a shortage.
  const auto is_of_short_host = [this](const Bytes& line) {
    return crowding_ && std::ranges::any_of(members_of(world_), [&](std::size_t host) {
             const auto disk = world_.usage(host);
             const bool has_given_way = disk.free_bytes < daemon::free_margin(disk.total_bytes) &&
                                        world_.daemon_of(host).history().state().is_shortened;
             const bool is_short =
                 world_.roams(host) ? world_.node(host).room().is_short : mix_[Mix::kCuts] && has_given_way;
             return is_short && Settings::is_set_on(world_.member(host).name, line);
           });
  };
  for (const auto& line : promised.confirmed) {
    if (!is_in(files, line) && !is_in(history, line) && !is_of_short_host(line))
      world_.complaints.insert(line + " was confirmed, and is neither in a file nor in the history");
  }
  for (const auto& line : promised.edited) {
    if (!mix_[Mix::kResolves] && !is_in(files, line)) world_.complaints.insert(line + " was overwritten unseen");
  }
  for (const auto& line : promised.forgotten) {
    world_.reached.insert(Case::kForget);
    // A power cut may have taken the removal.
    if (is_in(history, line) && !(mix_[Mix::kPowerCuts] && is_in(files, line)))
      world_.complaints.insert(line + " was forgotten, and is in the history");
  }
  for (const auto& [name, scan] : promised.scans) {
    const auto file = files.find("/" + name);
    if (file == files.end() || !file->second.ends_with(Programs::kEndOfScan) || scan.mount->client().is_dead())
      continue;
    if (file->second.find('.') == Bytes::npos && !closed_.contains(file->second))
      world_.complaints.insert("the close of " + name + " is never told");
  }
  programs_.office().judge(files);
  judge_rivals(files);
}

void MixedRun::judge_rivals(const Texts& files) {
  const auto& promised = programs_.promises();
  const auto database = files.find("/catalogue.db");
  if (promised.logged_database && (database == files.end() || database->second != promised.logged_database))
    world_.complaints.insert("a log is not beside the database on which it was begun");
  for (std::size_t host = 0; host <= keeper_ && !promised.built.empty(); ++host) {
    const auto own = must(read_files(world_, *current_[host], 0));
    for (const auto& [line, builder] : promised.built) {
      if (is_in(own, line) != (builder == host)) world_.complaints.insert(line + " is not on its own host alone");
    }
  }
  // A host that reboots may keep the changes of a lock's holder to itself for longer than a lease.
  const auto is_dead = [](const auto& mount) { return mount->client().is_dead(); };
  if (mix_[Mix::kLocks] && had_majorities(world_, mounts_) && std::ranges::none_of(mounts_, is_dead)) {
    if (mix_[Mix::kRoaming]) world_.reached.insert(Case::kLocksOfOnlineLaptop);
    if (std::ranges::any_of(files, [](const auto& file) { return file.first.starts_with("/tally.+"); }))
      world_.complaints.insert("a file that is written under a lock has a sibling");
  }
  for (const auto& line : promised.locked_away) {
    if (is_in(must(read_files(world_, *current_[0], Programs::kStranger)), line))
      world_.complaints.insert("another user reads " + line);
  }
}

void MixedRun::judge_privacy(const std::vector<Bytes>& lines, const char* when) {
  if (lines.empty()) return;
  if (world_.faults.power_cuts != 0) world_.reached.insert(Case::kSecretAndPowerCut);
  std::vector<std::string> views{"versions", "removed"};
  for (int looks = 0; looks < 4; ++looks) {
    const auto view = fmt::format("at/@{}", (began_ms_ + world_.between(0, kWorkUs / 1000)) / 1000);
    if (std::ranges::count(views, view) == 0) views.push_back(view);
  }
  auto& mount = new_mount(0);
  world_.run_until(world_.now_us() + 500'000);
  const auto files = must(read_files(world_, mount, Programs::kStranger));
  for (const auto& [path, text] : must(read_history(world_, mount, Programs::kStranger, views))) {
    if (std::ranges::count(lines, text) != 0 && !is_in(files, text))
      world_.complaints.insert(fmt::format("another user reads {} in .kinfs/{} {}", text, path, when));
  }
}

void MixedRun::judge_copies() {
  world_.heal();
  if (crowding_) crowding_->judge_change();
  auto* last = current_[world_.between(0, static_cast<std::int64_t>(keeper_))];
  if (crowding_) last = current_.front();  // a full laptop cannot save photos
  for (auto& mount : mounts_) {
    if (mount.get() != last) mount->die();
  }
  decay_.finish(*last);
}

void MixedRun::run(RunResult* result) {
  world_.trace(mix_.in_words());
  if (set_up()) {
    work();
    judge_lines(result);
    const auto& promised = programs_.promises();
    auto hidden = promised.secrets;
    hidden.insert(hidden.end(), promised.locked_away.begin(), promised.locked_away.end());
    judge_privacy(hidden, "with all hosts in reach");
    if (mix_[Mix::kSnapshots] && world_.complaints.empty())
      programs_.accounts().judge(*current_.front(), mix_[Mix::kFullDisks] || crowding_);
    std::vector mounts(current_.begin(), std::ranges::find(current_, nullptr));
    if (has_project_ && world_.complaints.empty()) programs_.project().judge(mounts, [this] { settle(); });
    if (crowding_ && world_.complaints.empty()) crowding_->judge_history(mounts);
    // After a close(2) that fails, the mount of a full laptop shows bytes that no history can have.
    std::erase_if(mounts, [this](SimMount* one) {
      const auto host = one->client().home();
      return crowding_ && world_.roams(host) && world_.node(host).room().is_short;
    });
    if (mix_[Mix::kOwnFiles] && world_.complaints.empty()) programs_.settings().judge(mounts, [this] { settle(); });
    if (mix_[Mix::kRestores] && world_.complaints.empty()) {
      programs_.album().judge({mounts, clock_error_ms_, mix_[Mix::kShortHistory]});
    }
    if (!promised.notes.empty() && world_.chance() < 0.5) {
      if (!programs_.close_diary(*current_[keeper_])) world_.complaints.insert("the diary cannot be closed");
      settle();
      judge_privacy(promised.notes, "after its folder was closed");
    } else if (!promised.secrets.empty()) {
      world_.isolate(keeper_);
      world_.run_until(world_.now_us() + 3'000'000);
      judge_privacy(promised.secrets, "while its writer's host is away");
    }
    if (world_.complaints.empty()) judge_copies();
  } else {
    world_.complaints.insert("the hosts cannot be set up");
  }
  result->operations = programs_.steps();
  world_.on_save = nullptr;
  for (auto& mount : mounts_) mount->die();
  world_.run_until(world_.now_us() + 4'000'000);
}

/// Returns RunOptions::hosts. Large clusters take long, and so are rare.
std::size_t draw_hosts(std::uint64_t seed) {
  std::mt19937_64 dice(~seed);
  const auto percent = dice() % 100;
  return percent < 8 ? 5 + dice() % 12 : percent < 60 ? 2 + dice() % 3 : 0;
}

}  // namespace

RunResult run_mixed(RunOptions options) {
  if (options.hosts == 0) options.hosts = draw_hosts(options.seed);
  options.disks |= std::mt19937_64(options.seed << 16)() % 3 == 0;
  const Mix mix(options.seed);
  auto w = world_with_mounts(options, mix[Mix::kJoins] ? 4 : 3);
  w.keeps_history = true;
  w.has_slow_disk = options.has_slow_disk();
  w.joins = mix[Mix::kJoins];
  w.leases = mix[Mix::kLeases] && !options.no_leases;
  w.roaming = mix[Mix::kRoaming] ? 1 : 0;
  w.loss = w.late = w.repeat = mix[Mix::kBadNetwork] ? 0.02 : 0;
  w.sync_after_ms = cluster::NodeConfig().sync_after_ms;
  w.reap_after_ms = mix[Mix::kUpkeep] ? 2000 : 0;
  w.reclaim_after_ms = mix[Mix::kUpkeep] ? 12'000 : 0;
  w = with_hosts(w, options);
  w.near_after = w.hosts - Programs::keeper_among(w.hosts) - 1;
  return run_in_world(w, [&](World& world, RunResult* result) { MixedRun(world, mix, options).run(result); });
}

}  // namespace kinfs::sim
