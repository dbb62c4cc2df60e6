#include "sim/lock_workload.h"

#include <fmt/format.h>

#include <array>
#include <list>
#include <memory>

#include "cluster/core/leases/lease_rules.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kLockingUs = 45'000'000;
constexpr std::uint64_t kCounterBytes = 8;
constexpr std::int64_t kClearlyLaterUs = 300'000;  // a reservation has ended by then
constexpr int kMostPasses = 3;                     // of one waiter, by programs that asked clearly later

enum class LockFaults : std::uint8_t { kNone, kCrashes, kCuts, kMembers };

class LockRun {
 public:
  LockRun(const WorldOptions& options, LockFaults faults)
      : world_(options), faults_(faults), has_records_(world_.chance() < 0.5), has_bursts_(world_.chance() < 0.3) {}
  RunResult run();

 private:
  /// One program's time with a lock, from its request on.
  struct Tenure {
    SimMount* mount;
    LockRange range;
    std::uint64_t doubts;  // MountClient::unsure_locks() at the request
    std::int64_t asked_us;
    std::uint64_t node;
    bool is_granted = false, holds = false;
    int passes = 0;
    bool is_sure() const {
      const auto& client = mount->client();
      return !client.is_dead() && client.unsure_locks() == doubts && client.offline_until_us() < asked_us;
    }
  };
  void mount(std::size_t host);
  Task<Unit> program(SimMount* mount, std::uint32_t pid);
  Task<Unit> take_turn(SimMount* mount, SimMount::Open file, std::uint32_t pid);
  Task<Unit> count(SimMount* mount, std::uint64_t handle, std::size_t record, bool adds);
  void check_grant(const Tenure& granted);
  Task<Unit> note_step(SimMount* mount, std::uint64_t handle);
  void check_steps();
  void pass_time(std::int64_t least_ms, std::int64_t most_ms) {
    world_.run_until(world_.now_us() + 1000 * world_.between(least_ms, most_ms));
  }
  std::size_t any_host() { return world_.random()() % world_.hosts(); }
  void crash_one();
  void cut_or_restart();
  void change_members();

  World world_;
  const LockFaults faults_;
  const bool has_records_;  // else all lock the whole file
  const bool has_bursts_;   // programs lock fast and pause long, so that mounts reserve the file
  std::vector<std::unique_ptr<SimMount>> mounts_;
  std::list<Tenure> tenures_;
  std::array<std::uint64_t, 3> counted_{};
  std::uint64_t last_step_ = 0;
  std::vector<Bytes> steps_;  // that programs have written
  std::size_t programs_ = 0;  // that run
  std::size_t joined_ = 1;
  bool has_left_ = false;
  RunResult result_;
};

void LockRun::mount(std::size_t host) {
  mounts_.push_back(std::make_unique<SimMount>(
      world_, host, [](const RowKey&, const Row&) {}, mounts_.size()));
  for (const auto pid : {1u, 2u}) {
    ++programs_;
    spawn(program(mounts_.back().get(), pid), [this](Unit) { --programs_; });
  }
}

/// The first programs of all near hosts create the file at the same time.
Task<Unit> LockRun::program(SimMount* mount, std::uint32_t pid) {
  const fs::OpenFlags flags{.read = true, .write = true};
  const fs::Caller caller{0, 0, pid};
  const auto goes_on = [&] { return world_.now_us() < kLockingUs && !mount->client().is_dead(); };
  while (goes_on()) {
    co_await rest(world_, std::int64_t{100'000} * pid);
    SimMount::Open file;
    if (mount->client().roams()) {
      const auto opened = co_await mount->open(fs::kRootNode, "counters", flags, caller);
      file = opened.value_or(file);
    } else if (const auto created = co_await mount->files().create(fs::kRootNode, "counters", 0644, flags, caller)) {
      file = {created->found.attr.node, created->opened.handle};
    }
    if (file.node == 0) continue;
    while (goes_on() && world_.chance() < 0.95) co_await take_turn(mount, file, pid);
    (void)co_await mount->files().flush(file.handle);
    mount->files().release(file.handle);
    if (has_bursts_) co_await rest(world_, world_.between(0, 20'000'000));
  }
  co_return Unit{};
}

Task<Unit> LockRun::take_turn(SimMount* mount, SimMount::Open file, std::uint32_t pid) {
  const auto record = world_.random()() % counted_.size();
  LockRange range{0, kLastLockByte, true};
  if (has_records_) range = {record * kCounterBytes, (record + 1) * kCounterBytes - 1, world_.chance() < 0.8};
  const auto request = std::make_shared<fs::LockRequest>(fs::Lock{range, pid, file.handle, pid}, world_.chance() < 0.9);
  if (world_.chance() < 0.1) world_.after(world_.between(0, 100'000), [request] { request->interrupt(); });
  const auto tenure =
      tenures_.insert(tenures_.end(), {mount, range, mount->client().unsure_locks(), world_.now_us(), file.node});
  ++result_.operations;
  const auto outcome = co_await mount->files().locks().lock(request);
  if (outcome == fs::LockOutcome::kLocked) {
    ++result_.answered;
    world_.trace(fmt::format("program {} of {} locks record {}", pid, mount->client().host(), record));
    // A reader that joins another one of its mount asks no host, and is as sure as that one. One answer ends both
    // calls, in any order.
    tenure->is_granted = true;
    if (!range.is_exclusive) co_await rest(world_, 0);
    for (const auto& other : tenures_) {
      const bool is_joined = !range.is_exclusive && other.is_granted && other.mount == mount && other.range == range;
      if (is_joined) tenure->doubts = std::min(tenure->doubts, other.doubts);
    }
    check_grant(*tenure);
    tenure->holds = true;
    co_await count(mount, file.handle, record, range.is_exclusive);
  }
  tenures_.erase(tenure);
  co_await mount->files().locks().unlock(file.node, pid, range);
  co_return co_await rest(world_, world_.between(0, 2000));
}

Task<Unit> LockRun::count(SimMount* mount, std::uint64_t handle, std::size_t record, bool adds) {
  auto bytes = co_await mount->files().read(handle, record * kCounterBytes, kCounterBytes);
  if (!bytes || mount->client().is_dead()) co_return Unit{};
  bytes->resize(kCounterBytes);
  const auto value = read_be64(*bytes);
  if (had_majorities(world_, mounts_)) {
    ++result_.lines;
    if (value != counted_[record]) world_.complaints.insert(fmt::format("counter {} has lost an increment", record));
  }
  const auto dice = world_.chance();
  const auto usual_us = has_bursts_ ? 10'000 : 200'000;
  co_await rest(world_, dice < 0.005 ? 12'000'000 : world_.between(0, dice < 0.05 ? 3'000'000 : usual_us));
  if (!adds) co_return Unit{};
  Bytes next;
  append_be64(next, value + 1);
  const auto written = co_await mount->files().write(handle, record * kCounterBytes, std::move(next), false);
  if (written && !mount->client().is_dead()) counted_[record] = value + 1;
  if (world_.may_roam() && !has_records_) co_await note_step(mount, handle);
  co_return Unit{};
}

/// Writes a new number into the first free place after the counters. Hosts that are cut off choose the same place.
Task<Unit> LockRun::note_step(SimMount* mount, std::uint64_t handle) {
  const auto content = co_await mount->files().read(handle, 0, 1 << 20);
  if (!content) co_return Unit{};
  const auto step = fmt::format("<{:06}>", ++last_step_);
  const auto at = std::max(content->size(), counted_.size() * kCounterBytes);
  const auto written = co_await mount->files().write(handle, at, step, false);
  if (written && !mount->client().is_dead()) steps_.push_back(step);
  co_return Unit{};
}

void LockRun::check_steps() {
  const bool was_whole = had_majorities(world_, mounts_);
  pass_time(70'000, 70'000);  // for a comparison
  auto& reader = *mounts_.emplace_back(std::make_unique<SimMount>(
      world_, 0, [](const RowKey&, const Row&) {}, mounts_.size()));
  Bytes all;
  std::size_t versions = 0;
  for (const auto& one : run_to_end(world_, reader.list(fs::kRootNode)).value_or(std::vector<fs::Listed>())) {
    if (!one.name.starts_with("counters")) continue;
    ++versions;
    all += run_to_end(world_, reader.read(fs::kRootNode, one.name, {})).value_or(Bytes());
  }
  if (was_whole && versions != 1) world_.complaints.insert(fmt::format("the counters have {} versions", versions));
  const auto lost = std::ranges::find_if(steps_, [&](const Bytes& step) { return all.find(step) == Bytes::npos; });
  if (lost != steps_.end()) world_.complaints.insert("no version has step " + *lost);
}

void LockRun::check_grant(const Tenure& granted) {
  for (auto& other : tenures_) {
    if (!other.range.excludes(granted.range)) continue;
    // After a cut, two programs of one mount may have opened two siblings.
    if (other.mount == granted.mount && other.node != granted.node && !had_majorities(world_, mounts_)) continue;
    if (other.holds && (other.mount == granted.mount || (other.is_sure() && granted.is_sure()))) {
      world_.trace(fmt::format("VIOLATION: locks on the nodes {} and {}, asked for at {} and {} us", granted.node,
                               other.node, granted.asked_us, other.asked_us));
      world_.complaints.insert(
          fmt::format("{} got a lock that {} held", granted.mount->client().host(), other.mount->client().host()));
    }
    // A daemon that has just started holds writes back. The file has no name until then, and so no queue.
    const auto queued_us = std::max(other.asked_us, cluster::kReadGrantMs * 1000);
    // Readers may pass a waiting writer, as on a local disk.
    const bool passes = faults_ == LockFaults::kNone && !has_records_ && granted.asked_us > queued_us + kClearlyLaterUs;
    if (passes && ++other.passes > kMostPasses)
      world_.complaints.insert(other.mount->client().host() + " is starved of a lock");
  }
}

/// A daemon dies, and in half of the cases a mount too. That mount has no put under way, so the counters stay exact.
void LockRun::crash_one() {
  const auto holder = std::ranges::find_if(tenures_, [](const Tenure& one) { return one.holds && one.is_sure(); });
  const bool with_mount =
      holder != tenures_.end() && holder->mount->files().unpublished().empty() && world_.chance() < 0.5;
  const auto host = with_mount ? holder->mount->client().home() : any_host();
  if (with_mount) holder->mount->die();
  world_.crash(host, /*power_cut=*/false);
  pass_time(10, 4000);
  world_.restart(host);
  if (with_mount) mount(host);
  pass_time(3000, 9000);
}

void LockRun::cut_or_restart() {
  if (world_.chance() < 0.3) {
    for (std::size_t host = any_host() % 2; host < world_.hosts(); ++host) {
      world_.crash(host, /*power_cut=*/false);
      world_.restart(host);
    }
  } else if (world_.chance() < 0.5) {
    ++world_.faults.cuts;
    world_.isolate(any_host());
  } else {
    ++world_.faults.one_way_cuts;
    const auto from = any_host();
    world_.cut(from, (from + 1) % world_.hosts());
  }
  pass_time(100, 13'000);
  world_.heal();
  pass_time(100, 3000);
}

/// All hosts join in quick succession. Then the second one, which has no mount, leaves.
void LockRun::change_members() {
  const bool joins = joined_ < world_.hosts();
  if (has_left_) return pass_time(1000, 1000);
  cluster::Request request = cluster::ChangeMemberRequest{.host = world_.member(1).name, .zone = ""};
  if (joins) request = cluster::AdmitRequest{world_.member(joined_)};
  bool is_answered = false;
  world_.request(0, std::move(request), 5000, [&](std::optional<cluster::Answer> answer) {
    is_answered = true;
    auto* admitted = answer ? std::get_if<cluster::Admitted>(&*answer) : nullptr;
    if (admitted == nullptr) return;
    has_left_ = !joins;
    if (!joins) return;
    world_.join(joined_, std::move(admitted->members));
    if (joined_ != 1) mount(joined_);
    ++joined_;
  });
  world_.run_until([&] { return is_answered; }, 10'000'000);
  pass_time(10, joined_ < world_.hosts() ? 100 : 10'000);
}

RunResult LockRun::run() {
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (world_.joined(host)) mount(host);
  }
  pass_time(2000, 8000);
  while (world_.now_us() < kLockingUs) {
    switch (faults_) {
      case LockFaults::kNone:
        pass_time(1000, 1000);
        break;
      case LockFaults::kCrashes:
        crash_one();
        break;
      case LockFaults::kCuts:
        cut_or_restart();
        break;
      case LockFaults::kMembers:
        change_members();
        break;
    }
  }
  if (!world_.run_until([this] { return programs_ == 0; }, 120'000'000))
    world_.complaints.insert("a program waits for a lock for ever");
  if (faults_ == LockFaults::kNone && (!had_majorities(world_, mounts_) || result_.lines == 0)) {
    world_.complaints.insert("no majority was found, although nothing has failed");
  }
  if (world_.may_roam()) check_steps();
  for (const auto& mount : mounts_) mount->die();
  pass_time(4000, 4000);  // the last calls end
  result_.violations.assign(world_.complaints.begin(), world_.complaints.end());
  result_.violations.insert(result_.violations.end(), world_.malformed.begin(), world_.malformed.end());
  result_.faults = world_.faults;
  result_.counters = world_.counters();
  result_.hosts = world_.hosts();
  return result_;
}

}  // namespace

RunResult run_locks(const RunOptions& options) {
  const auto kind = options.seed / 2 % (options.roaming ? 3 : 4);
  const auto faults = options.members ? LockFaults::kMembers : static_cast<LockFaults>(kind);
  WorldOptions world;
  world.seed = options.seed;
  world.hosts = std::array<std::size_t, 5>{3, 2, 3, 4, 5}[options.seed % 5];
  if (options.roaming) {
    world.roaming = std::min<std::size_t>(2, world.hosts - 1);
    world.roaming_line_us = options.seed % 7 < 3 ? 10'000 : 0;
  }
  world.bug = options.bug;
  world.leases = options.takes_leases();
  world.trace = options.trace;
  world.rule = kLatestRule;
  world.compare_interval_ms = 60'000;
  world.joins = faults == LockFaults::kMembers;
  world.repeat = 0.02;
  if (faults == LockFaults::kCuts) world.loss = world.late = 0.01;
  return LockRun(with_hosts(world, options), faults).run();
}

}  // namespace kinfs::sim
