#include "sim/alone_workload.h"

#include <fmt/format.h>

#include <array>
#include <map>
#include <memory>

#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr int kAloneRounds = 4;
constexpr int kMostCommits = 80;  // of a round

enum class Mishap : std::uint8_t { kNone, kOtherRestarts, kFull, kKill, kKillBoth, kPowerCut, kCut, kStop, kKinds };

class AloneRun {
 public:
  explicit AloneRun(const WorldOptions& options) : world_(options) {}
  RunResult run();

 private:
  struct Commit {
    std::shared_ptr<cluster::PutQueue> queue;  // null: it has waited for the owners
    cluster::PutQueue::Position end = 0;
  };
  SimMount& new_mount(std::size_t host);
  fs::Caller caller() { return {0, 0, ++last_thread_}; }
  void start(Task<Unit> program) {
    ++programs_;
    spawn(std::move(program), [this](Unit) { --programs_; });
  }
  void complain(const std::string& words);
  void play_round(int round);
  Task<Unit> work();
  Task<Result<Unit>> commit(std::uint64_t folder, int number);
  Task<Result<Unit>> make_object(SimMount& mount, std::uint64_t folder, int number);
  Task<Result<int>> check_branch(SimMount& mount, int least);
  Task<Unit> visit(std::size_t host);
  Task<Unit> look_again(SimMount& mount);
  void strike();
  /// Returns the number of commits that are not in the tail.
  int done() const;
  /// Whether a put of this round has reached too few owners.
  bool was_degraded() const { return world_.counters().degraded_puts != degraded_before_; }

  World world_;
  std::vector<std::unique_ptr<SimMount>> mounts_;
  std::size_t programs_ = 0;
  std::uint32_t last_thread_ = 0;
  RunResult result_;
  bool had_power_cut_ = false;
  // These belong to the present round:
  SimMount* worker_ = nullptr;
  std::string folder_;
  Mishap mishap_ = Mishap::kNone;
  std::vector<Commit> commits_;
  std::map<int, int> winners_;  // by the number of an object
  std::uint64_t degraded_before_ = 0;
  bool goes_on_ = false;
};

SimMount& AloneRun::new_mount(std::size_t host) {
  return *mounts_.emplace_back(std::make_unique<SimMount>(
      world_, host, [](const RowKey&, const Row&) {}, mounts_.size()));
}

void AloneRun::complain(const std::string& words) {
  world_.trace("VIOLATION: " + words);
  world_.complaints.insert(words + " in " + folder_);
}

int AloneRun::done() const {
  const auto is_done = [](const Commit& one) { return !one.queue || one.queue->is_done(one.end); };
  return static_cast<int>(std::ranges::find_if_not(commits_, is_done) - commits_.begin());
}

Task<Result<Unit>> AloneRun::make_object(SimMount& mount, std::uint64_t folder, int number) {
  const auto made = co_await mount.make(folder, fmt::format("object{}", number), caller());
  const bool is_promised = mishap_ <= Mishap::kOtherRestarts && !mount.client().roams() && !was_degraded();
  if (made && ++winners_[number] > 1 && is_promised) complain(fmt::format("object {} has two winners", number));
  co_return made || made.error().code == Errc::kExists ? Unit{} : made;
}

Task<Result<Unit>> AloneRun::commit(std::uint64_t folder, int number) {
  const std::string lock = "branch.lock", branch = "branch";
  const auto git = caller();
  const fs::RenameFlags flags;
  auto done = co_await make_object(*worker_, folder, number);
  if (!done) co_return done;
  auto saved = co_await worker_->save(folder, lock, std::to_string(number), git);
  if (!saved) co_return pass(std::move(saved));
  co_return co_await worker_->files().rename(folder, lock, folder, branch, flags, git);
}

Task<Unit> AloneRun::work() {
  auto& client = worker_->client();
  (void)co_await worker_->mkdir(fs::kRootNode, folder_, caller());
  const auto folder = (co_await worker_->find(fs::kRootNode, folder_, caller())).value_or(0);
  co_await rest(world_, world_.between(0, 600'000));
  while (goes_on_ && folder != 0 && std::ssize(commits_) < kMostCommits) {
    const auto ahead = client.puts_ahead();
    const auto committed = co_await commit(folder, static_cast<int>(commits_.size()) + 1);
    if (!committed || client.is_dead()) break;
    ++result_.operations;
    const auto queue = client.puts_ahead() != ahead ? world_.queue_of(client.home()) : nullptr;
    commits_.push_back({queue, queue ? queue->state().head : 0});
    world_.trace(fmt::format("{} has made commit {}{}", client.host(), commits_.size(), queue ? ", ahead" : ""));
    co_await rest(world_, world_.between(50, world_.chance() < 0.9 ? 5000 : 50'000));
    if (world_.chance() < 0.3) (void)co_await check_branch(*worker_, static_cast<int>(commits_.size()));
  }
  co_return Unit{};
}

/// Returns the number of the branch. Fails if a read has failed, or has reached too few owners.
Task<Result<int>> AloneRun::check_branch(SimMount& mount, int least) {
  const std::string name = "branch";
  auto& client = mount.client();
  const auto doubts = client.unsure_reads();
  const auto is_sure = [&] { return (client.roams() || client.unsure_reads() == doubts) && !client.is_dead(); };
  const auto folder = co_await mount.find(fs::kRootNode, folder_, caller());
  if (!folder) co_return tl::unexpected(folder.error());
  Result<Bytes> text = Bytes("0");
  if (*folder != 0) text = co_await mount.read(*folder, name, caller());
  if (!text && text.error().code != Errc::kNotFound) co_return pass(std::move(text));
  const int seen = std::stoi(text.value_or("0"));
  Result<std::uint64_t> object = 1;
  if (seen != 0) object = co_await mount.find(*folder, fmt::format("object{}", seen), caller());
  if (!object || !is_sure()) co_return fail(Errc::kUnavailable, "too few owners have answered");
  ++result_.lines;
  if (seen < least) complain(fmt::format("{} has read branch {} after {}", client.host(), seen, least));
  if (*object == 0) complain(fmt::format("{} has branch {} without its object", client.host(), seen));
  co_return seen;
}

Task<Unit> AloneRun::visit(std::size_t host) {
  const auto home = worker_->client().home();
  const bool is_reached = mishap_ <= Mishap::kFull && (host == home || !world_.roams(home));
  const int all = static_cast<int>(commits_.size());
  const int least = is_reached && mishap_ != Mishap::kFull ? all : world_.roams(home) || was_degraded() ? 0 : done();
  auto& mount = new_mount(host);
  const auto seen = co_await check_branch(mount, least);
  const auto folder = (co_await mount.find(fs::kRootNode, folder_, caller())).value_or(0);
  for (int number = all; seen && is_reached && folder != 0 && number < all + 3; ++number)
    (void)co_await make_object(mount, folder, number + 1);
  (void)co_await mount.client().flush();
  mount.die();
  co_return Unit{};
}

/// A program wakes another mount of the worker's host, which remembers the folder.
Task<Unit> AloneRun::look_again(SimMount& mount) {
  co_await rest(world_, world_.between(0, 4000));
  (void)co_await check_branch(mount, static_cast<int>(commits_.size()));
  co_return Unit{};
}

void AloneRun::strike() {
  const auto home = worker_->client().home(), other = (home + 1) % world_.hosts();
  world_.trace(fmt::format("mishap {} for host{}", static_cast<int>(mishap_), home + 1));
  if (mishap_ == Mishap::kKillBoth || mishap_ == Mishap::kPowerCut) worker_->die();
  if (mishap_ >= Mishap::kKill && mishap_ <= Mishap::kPowerCut) world_.crash(home, mishap_ == Mishap::kPowerCut);
  if (mishap_ == Mishap::kFull) world_.fill_disk(home, true);
  if (mishap_ == Mishap::kCut) world_.isolate(home);
  if (mishap_ == Mishap::kStop) world_.pause(home, true);
  if (mishap_ != Mishap::kOtherRestarts || other == home) return;
  world_.crash(other, /*power_cut=*/false);
  world_.restart(other);
}

void AloneRun::play_round(int round) {
  const auto pass_ms = [this](std::int64_t most) {
    world_.run_until(world_.now_us() + world_.between(0, most * 1000));
  };
  const auto await_programs = [this](std::size_t left) {
    if (!world_.run_until([&] { return programs_ <= left; }, 60'000'000)) complain("a call has no end");
  };
  const auto home = world_.random()() % world_.hosts();
  worker_ = &new_mount(home);
  folder_ = fmt::format("round{}", round);
  mishap_ = Mishap::kNone;
  commits_.clear();
  winners_.clear();
  degraded_before_ = world_.counters().degraded_puts;
  auto& neighbour = new_mount(home);
  if (world_.chance() < 0.3) {
    (void)run_to_end(world_, neighbour.mkdir(fs::kRootNode, folder_, caller()));
    (void)run_to_end(world_, check_branch(neighbour, 0));
    world_.run_until(world_.now_us() + 8'000'000);  // its lease ends
  }
  goes_on_ = true;
  start(work());
  const auto commits = world_.between(1, kMostCommits / 2);
  world_.run_until([&] { return std::ssize(commits_) >= commits || programs_ == 0; }, 10'000'000);
  // Later messages overtake earlier ones.
  for (const std::int64_t most_us : {150'000, 0}) {
    for (std::size_t to = 0; to < world_.hosts(); ++to) world_.link(home, to).delay_us = world_.between(0, most_us);
    pass_ms(40);
  }
  mishap_ = static_cast<Mishap>(world_.random()() % static_cast<int>(Mishap::kKinds));
  const int kept = mishap_ != Mishap::kPowerCut ? 0 : world_.write_quorum() > 1 && !world_.roams(home) ? done() : 0;
  strike();
  for (int program = 0; mishap_ == Mishap::kNone && program < 6; ++program) start(look_again(neighbour));
  const auto guest = world_.chance() < 0.7 ? (home + 1) % world_.hosts() : world_.random()() % world_.hosts();
  if (guest == home ? mishap_ <= Mishap::kFull : !world_.roams(guest)) start(visit(guest));
  pass_ms(100);
  await_programs(worker_->client().is_dead() ? 0 : 1);
  goes_on_ = false;
  await_programs(mishap_ == Mishap::kFull || mishap_ >= Mishap::kKill ? 2 : 0);
  if (mishap_ >= Mishap::kFull) world_.run_until(world_.now_us() + 2'500'000);
  world_.calm();
  await_programs(0);
  (void)run_to_end(world_, worker_->files().publish_all());
  worker_->die();
  neighbour.die();
  world_.run_until(world_.now_us() + 3'000'000);
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    const auto since_us = world_.now_us();
    world_.run_until([&] { return world_.idle() && world_.services_idle() && world_.catch_up(host, since_us); },
                     60'000'000);
  }
  auto& judge = new_mount(world_.random()() % world_.hosts());
  const int least = mishap_ == Mishap::kPowerCut ? kept : static_cast<int>(commits_.size());
  if (!run_to_end(world_, check_branch(judge, least))) complain("the branch cannot be read in the end");
  had_power_cut_ |= mishap_ == Mishap::kPowerCut;
  if (!had_power_cut_ && world_.counters().unknown_own_dots != 0) complain("a host takes its disk for an old copy");
  judge.die();
  world_.run_until(world_.now_us() + 4'000'000);  // all leases end
}

RunResult AloneRun::run() {
  world_.run_until(4'000'000);
  for (int round = 0; round < kAloneRounds && world_.complaints.empty(); ++round) play_round(round);
  result_.counters = world_.counters();
  result_.violations.assign(world_.complaints.begin(), world_.complaints.end());
  result_.violations.insert(result_.violations.end(), world_.malformed.begin(), world_.malformed.end());
  result_.faults = world_.faults;
  result_.hosts = world_.hosts();
  result_.reached = world_.reached;
  return result_;
}

}  // namespace

RunResult run_alone(const RunOptions& options) {
  WorldOptions world;
  world.seed = options.seed;
  world.roaming = options.seed % 3 == 0 ? 1 : 0;
  world.hosts = world.roaming + std::array<std::size_t, 5>{3, 2, 3, 1, 3}.at(options.seed % 5);
  world.bug = options.bug;
  world.trace = options.trace;
  world.leases = world.has_files = true;
  world.drift_percent = 4;
  world.rule = kLatestRule;
  world.compare_interval_ms = 60'000;
  world.sync_after_ms = cluster::NodeConfig().sync_after_ms;
  world.repeat = 0.02;
  return AloneRun(world).run();
}

}  // namespace kinfs::sim
