#include "sim/lease_workload.h"

#include <fmt/format.h>

#include <array>
#include <memory>

#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kLeasingUs = 12'000'000;
constexpr std::int64_t kMostDelayUs = 1'200'000;
constexpr int kRemovedStep = 3;  // steps 1 and 2 write their number

enum class LeaseFaults : std::uint8_t { kSlowness, kOneHost, kAll, kMembers };

class LeaseRun {
 public:
  LeaseRun(const WorldOptions& options, LeaseFaults faults) : world_(options), faults_(faults) {}
  RunResult run();

 private:
  /// A name, which one program takes through its steps.
  struct Name {
    std::string text;
    int begun = 0, completed = 0;
  };
  struct Looker {
    std::unique_ptr<SimMount> mount;
    std::int64_t idle_until_us = 0;
  };
  void mount(std::size_t host);
  void start(Task<Unit> program) {
    ++programs_;
    spawn(std::move(program), [this](Unit) { --programs_; });
  }
  Task<Unit> write_names(std::size_t number);
  Task<bool> take_step(SimMount* mount, std::shared_ptr<Name> name);
  void look_everywhere(const std::shared_ptr<Name>& name);
  Task<Unit> look(SimMount* mount, std::shared_ptr<Name> name);
  void pass_time(std::int64_t least_ms, std::int64_t most_ms) {
    world_.run_until(world_.now_us() + 1000 * world_.between(least_ms, most_ms));
  }
  std::size_t any_host() { return world_.random()() % world_.hosts(); }
  void slow_down();
  void trouble(std::size_t host);
  void doze(std::size_t host);
  void end_troubles();
  void admit(std::size_t host);

  World world_;
  const LeaseFaults faults_;
  std::vector<Looker> lookers_;
  std::size_t programs_ = 0;
  std::uint32_t last_thread_ = 0;
  RunResult result_;
};

void LeaseRun::mount(std::size_t host) {
  for (int more = world_.chance() < 0.3 ? 2 : 1; more > 0; --more) {
    lookers_.push_back({std::make_unique<SimMount>(
        world_, host, [](const RowKey&, const Row&) {}, lookers_.size())});
    start(write_names(lookers_.size() - 1));
  }
}

Task<Unit> LeaseRun::write_names(std::size_t number) {
  auto* mount = lookers_[number].mount.get();
  co_await rest(world_, faults_ == LeaseFaults::kMembers ? 1000 : 1'000'000);
  for (int count = 0; world_.now_us() < kLeasingUs; ++count) {
    const auto name = std::make_shared<Name>(fmt::format("{}-{}", number, count));
    look_everywhere(name);
    while (name->begun < kRemovedStep) {
      co_await rest(world_, std::max(world_.between(1000, 500'000), lookers_[number].idle_until_us - world_.now_us()));
      const bool is_complete = co_await take_step(mount, name);
      if (!is_complete) break;
      name->completed = name->begun;
      world_.trace(fmt::format("{} has completed step {} of {}", mount->client().host(), name->completed, name->text));
      look_everywhere(name);
      world_.after(world_.between(0, 3'000'000), [this, name] { look_everywhere(name); });
    }
  }
  co_return Unit{};
}

/// Returns whether the next step of `name` has reached W owners.
Task<bool> LeaseRun::take_step(SimMount* mount, std::shared_ptr<Name> name) {
  const fs::Caller caller{0, 0, ++last_thread_};
  auto& client = mount->client();
  const auto doubts = client.unsure_puts() + client.unsure_reads();
  const auto began_us = world_.now_us();
  ++result_.operations;
  bool is_done = false;
  if (++name->begun == kRemovedStep) {
    is_done = (co_await mount->files().unlink(fs::kRootNode, name->text, caller)).has_value();
  } else {
    is_done = (co_await mount->save(fs::kRootNode, name->text, std::to_string(name->begun), caller)).has_value();
  }
  if (client.roams()) {  // as `kinfs sync` does
    is_done = (co_await client.flush()) && is_done;
    while (world_.node(client.home()).only_here() > 0) co_await rest(world_, 1000);
    co_return is_done;
  }
  is_done = is_done && client.unsure_puts() + client.unsure_reads() == doubts;
  if (is_done && faults_ == LeaseFaults::kOneHost && client.home() != 0 && world_.now_us() - began_us > kMostDelayUs) {
    world_.complaints.insert(
        fmt::format("host1 has delayed a write of {} by {} ms", name->text, (world_.now_us() - began_us) / 1000));
  }
  co_return is_done;
}

void LeaseRun::look_everywhere(const std::shared_ptr<Name>& name) {
  for (auto& [mount, idle_until_us] : lookers_) {
    if (world_.now_us() >= idle_until_us && !mount->client().roams()) start(look(mount.get(), name));
  }
}

Task<Unit> LeaseRun::look(SimMount* mount, std::shared_ptr<Name> name) {
  const fs::Caller caller{0, 0, ++last_thread_};
  const int completed = name->completed;
  const auto doubts = mount->client().unsure_reads();
  if (world_.chance() < 0.01) (void)co_await mount->list(fs::kRootNode);
  const auto text = co_await mount->read(fs::kRootNode, name->text, caller);
  if ((!text && text.error().code != Errc::kNotFound) || mount->client().unsure_reads() != doubts) co_return Unit{};
  ++result_.lines;
  const int if_absent = name->begun == kRemovedStep ? kRemovedStep : 0;
  // Only the writer's own mount shows a file between its truncation and its write.
  const int if_there = text && !text->empty() ? text->front() - '0' : name->begun;
  if (const int seen = text ? if_there : if_absent; seen < completed) {
    const auto words =
        fmt::format("{} has read step {} of {} after step {}", mount->client().host(), seen, name->text, completed);
    world_.trace("VIOLATION: " + words);
    world_.complaints.insert(words);
  }
  co_return Unit{};
}

/// No request runs out of time by this.
void LeaseRun::slow_down() {
  auto& looker = lookers_[world_.random()() % lookers_.size()];
  const auto dice = world_.chance();
  if (dice < 0.1) looker.idle_until_us = world_.now_us() + world_.between(4'000'000, 9'000'000);
  if (dice > 0.7) looker.mount->client().delay_changes(world_.now_us() + world_.between(0, 300'000));
  const auto from = any_host(), to = any_host();
  world_.link(from, to).delay_us = world_.between(0, world_.chance() < 0.5 ? 20'000 : 300'000);
}

void LeaseRun::trouble(std::size_t host) {
  const auto other = (host + 1 + world_.random()() % (world_.hosts() - 1)) % world_.hosts();
  const auto dice = world_.random()() % 7;
  world_.trace(fmt::format("trouble {} for host{}, with host{}", dice, host + 1, other + 1));
  if (dice == 0) world_.isolate(host);
  if (dice == 1) world_.cut(host, other);
  if (dice == 2) world_.cut(other, host);
  if (dice == 3) world_.pause(host, true);
  if (dice == 4) world_.fill_disk(host, true);
  if (dice >= 5) world_.crash(host, /*power_cut=*/false);
  if (dice == 6) world_.restart(host);
  world_.faults.cuts += dice <= 2 ? 1 : 0;
}

/// The host's leases end for want of use. It misses some writes, and is used again before it is given these.
void LeaseRun::doze(std::size_t host) {
  constexpr std::int64_t kDozeMs = 8500, kDeafMs = 400;
  for (auto& looker : lookers_) {
    if (looker.mount->client().home() == host) looker.idle_until_us = world_.now_us() + 1000 * kDozeMs;
  }
  pass_time(kDozeMs - kDeafMs, kDozeMs - kDeafMs);
  world_.isolate(host);
  pass_time(kDeafMs, kDeafMs);
  world_.heal();
}

void LeaseRun::end_troubles() {
  world_.trace("all troubles end");
  world_.heal();
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    world_.fill_disk(host, false);
    world_.pause(host, false);
    world_.restart(host);
  }
}

void LeaseRun::admit(std::size_t host) {
  world_.request(0, cluster::AdmitRequest{world_.member(host)}, 5000,
                 [this, host](std::optional<cluster::Answer> answer) {
                   auto* admitted = answer ? std::get_if<cluster::Admitted>(&*answer) : nullptr;
                   if (admitted == nullptr || world_.joined(host)) return;
                   world_.join(host, std::move(admitted->members));
                   mount(host);
                 });
}

RunResult LeaseRun::run() {
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (world_.joined(host)) mount(host);
  }
  pass_time(2000, 3000);
  if (faults_ == LeaseFaults::kAll && world_.chance() < 0.1) doze(any_host());
  while (world_.now_us() < kLeasingUs) {
    if (const auto host = any_host(); !world_.joined(host)) admit(host);
    if (faults_ != LeaseFaults::kOneHost) slow_down();
    pass_time(0, 1000);
    if (faults_ == LeaseFaults::kOneHost) trouble(0);
    for (auto count = faults_ == LeaseFaults::kAll ? world_.between(1, 3) : 0; count > 0; --count) {
      trouble(any_host());
      pass_time(0, world_.chance() < 0.5 ? 50 : 2500);
    }
    pass_time(faults_ == LeaseFaults::kOneHost ? 1500 : 100, 3000);
    end_troubles();
    pass_time(500, 3000);
  }
  if (!world_.run_until([this] { return programs_ == 0; }, 60'000'000)) world_.complaints.insert("a call has no end");
  for (const auto& looker : lookers_) looker.mount->die();
  pass_time(4000, 4000);  // the last calls end
  result_.counters = world_.counters();
  if (result_.counters.leased_reads == 0) world_.complaints.insert("no host has ever been current");
  result_.violations.assign(world_.complaints.begin(), world_.complaints.end());
  result_.violations.insert(result_.violations.end(), world_.malformed.begin(), world_.malformed.end());
  result_.faults = world_.faults;
  result_.hosts = world_.hosts();
  return result_;
}

}  // namespace

RunResult run_leases(const RunOptions& options) {
  using enum LeaseFaults;
  const auto faults = std::array{kAll, kSlowness, kAll, kOneHost, kAll, kMembers, kAll}[options.seed % 7];
  WorldOptions world;
  world.seed = options.seed;
  world.hosts = std::array<std::size_t, 5>{3, 2, 3, 4, 5}[options.seed % 5];
  if (faults == kOneHost) world.hosts = std::max<std::size_t>(world.hosts, 3);
  world.roaming = faults == kSlowness ? 1 : 0;
  world.bug = options.bug;
  world.trace = options.trace;
  world.leases = true;
  world.drift_percent = 4;
  world.rule = kLatestRule;
  world.compare_interval_ms = 60'000;
  world.joins = faults == kMembers;
  world.repeat = 0.02;
  if (faults == kAll && options.seed % 3 == 0) world.loss = world.late = 0.01;
  return LeaseRun(with_hosts(world, options), faults).run();
}

}  // namespace kinfs::sim
