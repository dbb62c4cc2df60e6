#include "sim/nat_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim/mount.h"
#include "sim/reach.h"
#include "sim/scenario_meeting.h"
#include "sim/verdict.h"

namespace kinfs::sim {
namespace {

constexpr int kEvents = 4;
constexpr std::size_t kMachines = 3 + 2 * kEvents;
constexpr std::size_t kAtWork = 1, kHoliday = 2;  // the first two laptops
constexpr std::int64_t kPatienceUs = 60'000'000;
constexpr fs::Caller kPerson{1000, 1000, 1};

class Team {
 public:
  Team(World& world, RunResult& result) : world_(world), result_(result) {}
  void run();

 private:
  using Change = cluster::ChangeMemberRequest::Change;
  /// Returns what is wrong; nothing if all is well.
  using Check = std::function<std::string()>;

  bool has_failed() const { return !world_.complaints.empty(); }
  void wait(std::int64_t us) { world_.run_until(world_.now_us() + us); }
  void await(const Check& check, std::int64_t pause_us = 250'000);
  std::set<std::size_t> running() const;
  void connect();
  void close(std::size_t laptop);
  void open(std::size_t laptop);
  void mount(std::size_t host);

  std::vector<Member> ask(std::size_t host, const cluster::Request& request);
  std::size_t admit(std::size_t by, bool roams);
  void change(std::size_t host, Change what, std::size_t by);
  void give_code(std::size_t laptop);
  void await_leave(std::size_t host);

  void write(std::size_t host, Texts& expected);
  void remove(std::size_t host, const std::string& path);
  Task<Unit> keep_writing();
  std::string lacks_names(std::size_t host, const Texts& files);
  std::string differs(std::size_t host);
  std::string is_unsettled(std::size_t host, const Texts& files);
  void await_files();
  void await_calm(const Texts& files);
  void check_status();

  void reboot(std::size_t host);
  void renew_disk();
  void replace_server(bool is_lost);
  void damage_row();
  void draw_event();
  void begin_holiday();
  void end_holiday();

  World& world_;
  RunResult& result_;
  const std::int64_t line_us_ = world_.chance() < 0.5 ? 0 : 40'000;  // between a laptop and the server, each way
  std::size_t server_ = 0, machines_ = 1;
  std::set<std::size_t> near_{0}, closed_;
  std::map<std::size_t, std::unique_ptr<SimMount>> mounts_;
  std::vector<std::unique_ptr<SimMount>> dead_;
  Texts files_;   // that each running host must show
  Texts hidden_;  // that only the absent laptop may have
  std::string removed_on_holiday_;
  bool wants_writes_ = false, is_writing_ = false;
  int texts_ = 0;
};

void Team::await(const Check& check, std::int64_t pause_us) {
  const auto end_us = world_.now_us() + kPatienceUs;
  while (!has_failed()) {
    const auto wrong = check();
    if (wrong.empty()) return;
    if (world_.now_us() > end_us) world_.complaints.insert("after a minute, " + wrong);
    wait(pause_us);
  }
}

std::set<std::size_t> Team::running() const {
  std::set<std::size_t> out;
  for (std::size_t host = 0; host < machines_; ++host) {
    if (world_.up(host) && !closed_.contains(host)) out.insert(host);
  }
  return out;
}

void Team::connect() {
  for (std::size_t from = 0; from < kMachines; ++from) {
    for (std::size_t to = 0; to < kMachines; ++to) {
      const bool is_line = near_.contains(from) || near_.contains(to);
      world_.link(from, to).delay_us = near_.contains(from) != near_.contains(to) ? line_us_ : 0;
      world_.link(from, to).cut = !is_line || closed_.contains(from) || closed_.contains(to);
    }
  }
}

void Team::close(std::size_t laptop) {
  closed_.insert(laptop);
  connect();
}

void Team::open(std::size_t laptop) {
  closed_.erase(laptop);
  connect();
}

void Team::mount(std::size_t host) {
  if (mounts_[host]) dead_.emplace_back(std::move(mounts_[host]))->die();
  mounts_[host] = std::make_unique<SimMount>(
      world_, host, [](const RowKey&, const Row&) {}, dead_.size());
}

// --- Commands ---

/// Asks for a change of members until the host is not busy any more. Returns the members.
std::vector<Member> Team::ask(std::size_t host, const cluster::Request& request) {
  std::vector<Member> members;
  await([&]() -> std::string {
    std::optional<std::string> wrong;
    world_.request(host, request, 5000, [&](std::optional<cluster::Answer> answer) {
      const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
      wrong = error != nullptr ? "a change is refused: " + error->text : answer ? "" : "a change has no answer";
      if (answer && error == nullptr) members = std::get<cluster::Admitted>(*answer).members;
    });
    world_.run_until([&] { return wrong.has_value(); }, kPatienceUs);
    return wrong.value();
  });
  return members;
}

std::size_t Team::admit(std::size_t by, bool roams) {
  const auto host = machines_++;
  if (!roams) near_.insert(host);
  connect();
  const auto members = ask(by, cluster::AdmitRequest{world_.member(host), roams});
  if (has_failed()) return by;
  world_.join(host, members);
  mount(host);
  return host;
}

void Team::change(std::size_t host, Change what, std::size_t by) {
  ask(by, cluster::ChangeMemberRequest{world_.member(host).name, what, true, 1, ""});
}

/// `kinfs join CODE` on a laptop that has never heard of the server.
void Team::give_code(std::size_t laptop) {
  if (has_failed() || world_.node(laptop).layouts().is_member(world_.id_of(server_))) return;
  if (const auto met = meet(world_, laptop, server_); !met) world_.complaints.insert(met.error().text);
}

void Team::await_leave(std::size_t host) {
  await([&] {
    world_.retire_who_left();
    return world_.gone(host) ? "" : fmt::format("host{} has not left:{}", host + 1, world_.why_not_idle());
  });
}

// --- Files ---

void Team::write(std::size_t host, Texts& expected) {
  const auto name = fmt::format("file{}", ++texts_);
  auto text = fmt::format("<{}>", texts_);
  if (world_.chance() < 0.5) text.resize(40 << 10, '.');
  const auto saved = run_to_end(world_, mounts_[host]->save(fs::kRootNode, name, text, kPerson));
  if (!saved) world_.complaints.insert(fmt::format("host{} cannot save: {}", host + 1, saved.error().text));
  expected["/" + name] = text;
  ++result_.operations;
}

void Team::remove(std::size_t host, const std::string& path) {
  auto& mount = *mounts_[host];
  (void)run_to_end(world_, mount.find(fs::kRootNode, path.substr(1), kPerson));
  const auto removed = run_to_end(world_, mount.files().unlink(fs::kRootNode, path.substr(1)));
  if (!removed) world_.complaints.insert(fmt::format("host{} cannot remove: {}", host + 1, removed.error().text));
}

Task<Unit> Team::keep_writing() {
  is_writing_ = true;
  while (wants_writes_) {
    const auto text = fmt::format("<{}>", ++texts_), name = fmt::format("busy{}", texts_ % 8);
    const auto saved = co_await mounts_[kAtWork]->save(fs::kRootNode, name, text, kPerson);
    if (!saved) world_.complaints.insert("a laptop cannot work on: " + saved.error().text);
    files_["/" + name] = text;
    co_await rest(world_, 50'000);
  }
  is_writing_ = false;
  co_return Unit{};
}

/// A listing may fail while the host fills, but must not be short.
std::string Team::lacks_names(std::size_t host, const Texts& files) {
  const auto listed = run_to_end(world_, mounts_[host]->list(fs::kRootNode));
  if (!listed) return fmt::format("host{} lists nothing: {}", host + 1, listed.error().text);
  for (const auto& [path, text] : files) {
    const bool is_listed = std::ranges::count(*listed, path.substr(1), &fs::Listed::name) != 0;
    if (!is_listed && !path.starts_with("/busy"))
      world_.complaints.insert(fmt::format("host{} lists the folder without {}", host + 1, path));
  }
  return "";
}

std::string Team::differs(std::size_t host) {
  auto shown = read_files(world_, *mounts_[host], 0);
  if (!shown) return fmt::format("host{} cannot read: {}", host + 1, shown.error().text);
  for (const auto& [path, text] : files_) {
    const auto one = shown->extract(path);
    if (!one || one.mapped() != text) return fmt::format("host{} lacks {}", host + 1, path);
    ++result_.lines;
  }
  std::erase_if(*shown, [this](const auto& one) { return hidden_.contains(one.first); });
  return shown->empty() ? "" : fmt::format("host{} shows {}", host + 1, shown->begin()->first);
}

std::string Team::is_unsettled(std::size_t host, const Texts& files) {
  const auto& node = world_.node(host);
  if (!node.knows_members()) return fmt::format("host{} does not know the members", host + 1);
  if (auto wrong = lacks_names(host, files); !wrong.empty()) return wrong;
  if (node.layouts().changing() || node.layout() != world_.node(server_).layout())
    return "the members are still changing:" + world_.why_not_idle();
  if (node.incomplete() != 0 || node.lacks_blocks()) return fmt::format("host{} is still filling", host + 1);
  const bool roams = !near_.contains(host);
  if (node.roams(node.self()) != roams || node.has_first_copy() != roams)
    return fmt::format("host{} has another role than it was given", host + 1);
  return "";
}

void Team::await_files() {
  for (const auto host : running()) await([&] { return differs(host); });
}

/// `files`: those that each running host had before the event.
void Team::await_calm(const Texts& files) {
  const auto hosts = running();
  await(
      [&] {
        std::string wrong;
        for (const auto host : hosts) wrong = std::max(wrong, is_unsettled(host, files));
        return wrong;
      },
      100'000);
  wants_writes_ = false;
  world_.run_until([this] { return !is_writing_; }, kPatienceUs);
  await_files();
  if (has_failed()) return;
  world_.isolate(server_);
  wait(2'000'000);
  await([this] { return differs(server_); });
  write(server_, files_);
  connect();
  for (const auto host : hosts) write(host, files_);
  const auto old = *std::next(files.begin(), world_.between(0, std::ssize(files) - 1));
  if (old.first != removed_on_holiday_ && files_.erase(old.first) != 0) remove(kAtWork, old.first);
  await_files();
  check_status();
}

void Team::check_status() {
  for (const auto host : running()) {
    await([&]() -> std::string {
      const auto status = fresh_status(world_, host);
      if (!status) return status.error().text;
      return status->problems.empty() ? "" : fmt::format("host{} says: {}", host + 1, status->problems.front().words);
    });
  }
}

// --- Events ---

void Team::reboot(std::size_t host) {
  mounts_[host]->die();
  world_.write_back(host);
  world_.crash(host, /*power_cut=*/true);
  wait(world_.between(100'000, 5'000'000));
  world_.restart(host);
  mount(host);
  if (world_.node(host).lacks_blocks()) world_.complaints.insert("a host says after its boot that data is missing");
}

void Team::renew_disk() {
  mounts_[server_]->die();
  world_.renew_disk(server_);
  wait(world_.between(100'000, 5'000'000));
  world_.restart(server_);
  mount(server_);
}

void Team::replace_server(bool is_lost) {
  const auto old = server_;
  if (is_lost) {
    mounts_[old]->die();
    world_.lose_for_good(old);
    wait(world_.between(100'000, 5'000'000));
    change(old, Change::kExcuse, kAtWork);
    wait(world_.between(0, 3'000'000));
  }
  server_ = admit(is_lost ? kAtWork : old, /*roams=*/false);
  if (has_failed()) return;
  if (!is_lost) {
    wait(world_.between(0, 5'000'000));
    mounts_[old]->die();
    change(old, Change::kLeave, server_);
    await_leave(old);
  }
  await([this] { return world_.node(server_).knows_members() ? "" : "the new server does not know the members"; });
  for (const auto host : running()) give_code(host);
}

void Team::damage_row() {
  const auto& store = world_.store(server_);
  auto keys = store.row_keys();
  std::erase_if(
      keys, [&](const RowKey& key) { return key.volume != kVolumeHome || !store.get(key).value_or(Row()).is_live(); });
  world_.damage_row(server_, keys.at(static_cast<std::size_t>(world_.between(0, std::ssize(keys) - 1))));
}

void Team::draw_event() {
  const auto files = files_;
  wants_writes_ = world_.chance() < 0.5;
  if (wants_writes_) spawn(keep_writing(), [](Unit) {});
  const auto dice = world_.between(0, 8);
  world_.trace(fmt::format("event {}{}", dice, wants_writes_ ? ", while a laptop writes" : ""));
  if (dice == 0) reboot(server_);
  if (dice == 1 || dice == 2) renew_disk();
  if (dice >= 3 && dice <= 5) replace_server(/*is_lost=*/dice != 5);
  if (dice == 6 && world_.bit_flips()) damage_row();
  if (dice == 6) {
    const auto hosts = running();
    const auto guest = std::ranges::find_if(hosts, [this](auto host) { return host > kHoliday && host != server_; });
    if (guest != hosts.end()) {
      mounts_[*guest]->die();
      change(*guest, Change::kLeave, *guest);
      await_leave(*guest);
    }
  }
  if (dice >= 7) {
    const auto first = admit(server_, /*roams=*/true);
    wait(world_.between(0, 1'500'000));
    if (dice == 8 && !has_failed()) close(first);
    admit(server_, /*roams=*/true);
  }
  await_calm(files);
}

/// The laptop may leave with the only other copy of a file, which the server then loses.
void Team::begin_holiday() {
  const bool takes_last_copy = world_.chance() < 0.3;
  if (takes_last_copy) {
    close(kAtWork);
    write(server_, files_);
    await_files();
    hidden_.insert(files_.extract(fmt::format("/file{}", texts_)));
  }
  close(kHoliday);
  write(kHoliday, hidden_);
  removed_on_holiday_ = files_.begin()->first;
  remove(kHoliday, removed_on_holiday_);
  if (!takes_last_copy) return;
  const auto files = files_;
  renew_disk();
  wait(world_.between(0, 5'000'000));
  open(kAtWork);
  await_calm(files);
}

void Team::end_holiday() {
  files_.merge(hidden_);
  files_.erase(removed_on_holiday_);
  for (const auto laptop : std::set(closed_)) {
    open(laptop);
    give_code(laptop);
  }
  await_files();
  await([this] { return world_.node(server_).not_compared_with().empty() ? "" : "the server still awaits a laptop"; });
  check_status();
}

void Team::run() {
  connect();
  mount(server_);
  wait(1'000'000);
  for (int i = 0; i < 6; ++i) write(server_, files_);
  const auto files = files_;
  admit(server_, /*roams=*/true);
  admit(server_, /*roams=*/true);
  if (!has_failed()) await_calm(files);
  if (!has_failed()) begin_holiday();
  for (int i = 0; i < kEvents && !has_failed(); ++i) draw_event();
  if (!has_failed()) end_holiday();
  for (auto& [host, mount] : mounts_) mount->die();
  wait(15'000'000);  // until their last calls have ended
}

}  // namespace

RunResult run_behind_nat(const RunOptions& options) {
  auto world = world_with_mounts(options, kMachines);
  world.joins = world.keeps_history = true;
  world.roaming = 1;
  world.bit_flips = options.seed % 4 == 1;
  const bool forgets = options.seed % 5 == 0;
  if (!forgets) world.compare_interval_ms = cluster::NodeConfig().compare_interval_ms;
  world.reap_after_ms = forgets ? 2000 : 0;
  world.reclaim_after_ms = 12'000;
  return run_in_world(world, [](World& made, RunResult* result) { Team(made, *result).run(); });
}

}  // namespace kinfs::sim
