#include "sim/file_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "fs/format/entry.h"
#include "fs/format/keys.h"
#include "fs/merge/siblings.h"
#include "sim/branch_checker.h"
#include "sim/enemy.h"
#include "sim/ledger.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kLeastLoadUs = 5'000'000;
constexpr std::int64_t kMostLoadUs = 15'000'000;
constexpr std::uint64_t kLeastCalls = 200;
constexpr std::size_t kPrograms = 2;  // on each host
constexpr std::size_t kDirectories = 3;
constexpr std::array<const char*, 3> kNames{"a", "b.c", "d.tar.gz"};

/// One program: one call at a time.
class Program {
 public:
  /// `variants`: of each name. The fewer there are, the more programs meet.
  Program(World& world, Ledger& ledger, const std::unique_ptr<SimMount>& mount, std::size_t host, std::uint32_t thread,
          std::int64_t variants, RunResult& result)
      : world_(world),
        ledger_(ledger),
        living_(mount),
        host_(host),
        caller_{1000, 1000, thread},
        variants_(variants),
        result_(result) {}

  void run_until(std::int64_t end_us) {
    end_us_ = end_us;
    spawn(work(), [this](Unit) { done_ = true; });
  }
  bool done() const { return done_; }

 private:
  Task<Unit> work() {
    while (world_.now_us() < end_us_ || result_.operations < kLeastCalls) {
      co_await rest(world_, world_.between(1'000, 180'000));
      ++result_.operations;
      mount_ = living_.get();
      began_ = ledger_.begin();
      const auto done = co_await operate();
      if (done) ++result_.answered;
      if (!done && !may_have_worked(done) && done.error().code != Errc::kNotFound) {
        result_.violations.push_back("a call fails, and no fault explains it: " + done.error().text);
      }
    }
    co_return Unit{};
  }

  /// Wants a name that others want at about the same time, every second one for a directory.
  Task<Result<Unit>> take_lock() {
    constexpr std::int64_t kEachUs = 150'000;
    const auto number = world_.now_us() / kEachUs;
    const auto name = fmt::format("lock{}", number);
    const auto unsure = mount_->unsure_puts();
    auto taking =
        number % 2 == 0 ? mount_->mkdir(fs::kRootNode, name, caller_) : mount_->make(fs::kRootNode, name, caller_);
    auto taken = co_await taking;
    tell("takes " + name, taken);
    if (taken && mount_->unsure_puts() == unsure) ledger_.won(name);
    if (!taken && taken.error().code != Errc::kExists) co_return taken;
    co_return Unit{};
  }

  Task<Result<Unit>> operate() {
    if (world_.chance() < 0.1) co_return co_await take_lock();
    const auto number = static_cast<std::size_t>(world_.between(0, kDirectories - 1));
    auto directory = co_await directory_of(number);
    if (!directory) co_return pass(std::move(directory));
    const auto name = some_name(number);
    const auto dice = world_.chance();
    if (dice < 0.1) co_return co_await look(*directory, name);
    if (dice < 0.15) co_return co_await chmod(*directory, name);
    if (dice < 0.2) co_return co_await settle_sibling(*directory);
    // A file that nobody replaces must be there in the end.
    if (dice < 0.25) co_return co_await save(*directory, fmt::format("{}once{}-{}", number, caller_.thread, lines_));
    if (dice < 0.5) co_return co_await save(*directory, name);
    if (dice < 0.75) co_return co_await append(*directory, name);
    if (dice < 0.84) co_return co_await remove(*directory, name);
    if (dice < 0.94 || number == 0) co_return co_await move(*directory, name);
    if (dice < 0.97) co_return co_await move_directory(number);
    co_return co_await remove_directory(number);
  }

  static Bytes name_of(std::size_t directory) { return fmt::format("directory{}", directory); }

  struct Place {
    std::uint64_t parent = 0;
    std::uint64_t node = 0;  // 0: it is nowhere
  };
  /// A directory may be in the mounted one, or in one that is there.
  Task<Result<Place>> place_of(std::size_t number) {
    const auto name = name_of(number);
    auto node = co_await mount_->find(fs::kRootNode, name, caller_);
    if (!node) co_return pass(std::move(node));
    if (*node != 0) co_return Place{fs::kRootNode, *node};
    for (std::size_t other = 1; other < kDirectories; ++other) {
      if (other == number) continue;
      auto parent = co_await mount_->find(fs::kRootNode, name_of(other), caller_);
      if (!parent) co_return pass(std::move(parent));
      if (*parent == 0) continue;
      node = co_await mount_->find(*parent, name, caller_);
      if (!node) co_return pass(std::move(node));
      if (*node != 0) co_return Place{*parent, *node};
    }
    co_return Place{};
  }
  /// The first is the mounted one, in which the others are made.
  Task<Result<std::uint64_t>> directory_of(std::size_t number) {
    if (number == 0) co_return fs::kRootNode;
    auto place = co_await place_of(number);
    if (!place) co_return pass(std::move(place));
    if (place->node != 0) co_return place->node;
    const auto name = name_of(number);
    auto node = Result<std::uint64_t>(0);
    auto made = co_await mount_->mkdir(fs::kRootNode, name, caller_);
    if (!made && made.error().code != Errc::kExists) co_return pass(std::move(made));
    node = co_await mount_->find(fs::kRootNode, name, caller_);
    if (node && *node == 0) co_return fail(Errc::kNotFound, name);
    co_return node;
  }
  Bytes some_name(std::size_t directory) {
    const auto name = kNames[static_cast<std::size_t>(world_.between(0, kNames.size() - 1))];
    return fmt::format("{}{}{}", directory, world_.between(1, variants_), name);
  }
  Bytes new_line() { return fmt::format("line {} of {}", ++lines_, caller_.thread); }

  Task<Result<Unit>> look(std::uint64_t directory, Bytes name) {
    if (world_.chance() < 0.5) {
      auto listed = co_await mount_->list(directory);
      if (!listed) co_return pass(std::move(listed));
      co_return Unit{};
    }
    auto text = co_await mount_->read(directory, std::move(name), caller_);
    if (!text && text.error().code != Errc::kNotFound) co_return pass(std::move(text));
    co_return Unit{};
  }
  /// Whether a call that ended so may have changed something. No program hears the answer of a mount that has died.
  template <class T>
  bool may_have_worked(const Result<T>& done) const {
    const auto code = done || mount_ != living_.get() ? Errc::kTimeout : done.error().code;
    return code == Errc::kTimeout || code == Errc::kUnavailable || code == Errc::kNoSpace;
  }
  Task<Result<Unit>> chmod(std::uint64_t directory, Bytes name) {
    auto done =
        co_await mount_->chmod(directory, name, static_cast<std::uint32_t>(world_.between(0600, 0677)), caller_);
    tell("changes the mode of " + name, done);
    co_return answered(std::move(done));
  }
  /// Removes a sibling, or makes it a file of its own.
  Task<Result<Unit>> settle_sibling(std::uint64_t directory) {
    auto names = co_await mount_->list(directory);
    if (!names) co_return pass(std::move(names));
    for (const auto& one : *names) {
      if (one.type == fs::FileType::kDirectory || !fs::parse_sibling_name(one.name)) continue;
      if (std::isdigit(static_cast<unsigned char>(one.name.front())) == 0) continue;  // of another checker
      auto settling = world_.chance() < 0.3 ? remove(directory, one.name) : move(directory, one.name);
      co_return co_await settling;
    }
    co_return Unit{};
  }
  /// Returns whether the file still had a name when it was closed.
  Task<Result<bool>> write(std::uint64_t directory, Bytes name, Bytes line, bool appends) {
    const fs::OpenFlags flags{.read = appends, .write = true, .truncate = !appends};
    auto& files = mount_->files();
    auto file = co_await mount_->open(directory, name, flags, caller_);
    if (!appends && !file && file.error().code == Errc::kNotFound) {
      const auto made = co_await files.create(directory, name, 0644, flags, caller_);
      file = made.map([](const auto& one) { return SimMount::Open{one.found.attr.node, one.opened.handle}; });
    }
    if (!file) co_return pass(std::move(file));
    if (!appends) ledger_.truncated(host_, file->node);
    ledger_.writes_to(host_, file->node, line);
    const auto written = co_await files.write(file->handle, 0, line + "\n", appends);
    const auto flushed = co_await files.flush(file->handle);
    const auto attr = co_await files.getattr(file->node);
    files.release(file->handle);
    ledger_.closed(line);
    if (!written || !flushed) co_return tl::unexpected<Error>(written ? flushed.error() : written.error());
    co_return attr.has_value() && attr->links > 0;
  }

  Task<Result<Unit>> save(std::uint64_t directory, Bytes name) {
    const auto line = new_line();
    ledger_.writes(host_, name, line);
    ledger_.takes(name);
    auto has_name = co_await write(directory, name, line, /*appends=*/false);
    if (may_have_worked(has_name)) ledger_.replaced(host_, name, began_, line);
    co_return ended("saves ", name, line, std::move(has_name));
  }
  Task<Result<Unit>> append(std::uint64_t directory, Bytes name) {
    const auto line = new_line();
    ledger_.writes(host_, name, line);
    auto has_name = co_await write(directory, name, line, /*appends=*/true);
    co_return ended("appends to ", name, line, std::move(has_name));
  }
  Result<Unit> ended(const char* what, const Bytes& name, const Bytes& line, Result<bool> has_name) {
    if (has_name && *has_name) ledger_.wrote(line);
    tell(what + name + ": " + line, has_name);
    return answered(std::move(has_name));
  }
  Task<Result<Unit>> remove(std::uint64_t directory, Bytes name) {
    auto there = co_await mount_->find(directory, name, caller_);  // as the kernel does
    if (!there || *there == 0) co_return answered(std::move(there));
    auto removed = co_await mount_->files().unlink(directory, name);
    if (may_have_worked(removed)) ledger_.replaced(host_, name, began_);
    tell("removes " + name, removed);
    co_return answered(std::move(removed));
  }
  /// mv, into another directory, or out of one.
  Task<Result<Unit>> move_directory(std::size_t number) {
    auto place = co_await place_of(number);
    if (!place) co_return pass(std::move(place));
    auto to = Result<std::uint64_t>(fs::kRootNode);
    if (place->parent == fs::kRootNode) to = co_await directory_of(number % (kDirectories - 1) + 1);
    if (!to || place->node == 0) co_return Unit{};
    // Some jobs rename a directory more often than its place remembers.
    auto name = name_of(number);
    for (auto steps = world_.chance() < 0.3 ? fs::kMostMoves + 1 : 0; steps > 0; --steps) {
      const auto next = fmt::format("step{}-{}", caller_.thread, ++steps_);
      const auto stepped = co_await mount_->files().rename(place->parent, name, place->parent, next, {}, caller_);
      tell(fmt::format("renames {} to {}", name, next), stepped);
      if (!stepped) co_return answered(stepped);
      name = next;
    }
    auto moved = co_await mount_->files().rename(place->parent, name, *to, name_of(number), {}, caller_);
    tell("moves " + name_of(number) + (*to == fs::kRootNode ? " out" : " into another"), moved);
    co_return answered(std::move(moved));
  }
  /// rm -rf
  Task<Result<Unit>> remove_directory(std::size_t number) {
    const auto place = co_await place_of(number);
    if (!place || place->node == 0) co_return Unit{};
    auto names = co_await mount_->list(place->node);
    if (!names) co_return pass(std::move(names));
    for (const auto& name : *names) {
      if (name.type == fs::FileType::kDirectory) co_return Unit{};
      auto removed = co_await remove(place->node, name.name);
      if (!removed) co_return removed;
    }
    auto removed = co_await mount_->files().rmdir(place->parent, name_of(number));
    tell("removes " + name_of(number), removed);
    co_return answered(std::move(removed));
  }
  Task<Result<Unit>> move(std::uint64_t directory, Bytes name) {
    const auto number = static_cast<std::size_t>(world_.between(0, kDirectories - 1));
    auto to = co_await directory_of(number);
    if (!to) co_return pass(std::move(to));
    const auto new_name = some_name(number);
    const auto sibling = fs::parse_sibling_name(name);
    if (new_name == (sibling ? sibling->plain_name : name)) co_return Unit{};  // day_workload.h resolves conflicts
    const auto file = co_await mount_->find(directory, name, caller_);
    if (!file || *file == 0) co_return Unit{};
    const auto there = co_await mount_->find(*to, new_name, caller_);  // as the kernel does
    if (!there) co_return Unit{};
    ledger_.takes(new_name);
    ledger_.moves_to(host_, new_name);
    auto moved = co_await mount_->files().rename(directory, name, *to, new_name, {}, caller_);
    const bool has_replaced = *there != 0 || ledger_.has_met_file(host_, new_name, name);
    if (may_have_worked(moved)) ledger_.replaced(host_, new_name, began_);
    if (may_have_worked(moved)) ledger_.moved(host_, name, new_name, began_, !moved || has_replaced);
    tell("moves " + name + " to " + new_name, moved);
    co_return answered(std::move(moved));
  }
  /// That a name is not there is an answer too.
  template <class T>
  static Result<Unit> answered(Result<T> done) {
    const auto code = done ? Errc::kNotFound : done.error().code;
    if (code != Errc::kNotFound && code != Errc::kNotEmpty && code != Errc::kInvalid) return pass(std::move(done));
    return Unit{};
  }

  template <class T>
  void tell(const std::string& what, const Result<T>& done) {
    if (!world_.tracing()) return;
    world_.trace(fmt::format("program {} on host{} {}{}", caller_.thread, host_ + 1, what,
                             done ? "" : ", and fails: " + done.error().text));
  }

  World& world_;
  Ledger& ledger_;
  const std::unique_ptr<SimMount>& living_;
  SimMount* mount_ = nullptr;  // of the present call: it may have died
  std::uint64_t began_ = 0;    // Ledger::begin() of that call
  const std::size_t host_;
  const fs::Caller caller_;
  const std::int64_t variants_;
  RunResult& result_;
  std::uint64_t lines_ = 0, steps_ = 0;
  std::int64_t end_us_ = 0;
  bool done_ = false;
};

/// Each file with its text, as one mount shows them.
Task<Result<std::map<Bytes, Bytes>>> all_files(SimMount& mount) {
  constexpr fs::Caller kNobody{};
  constexpr std::ptrdiff_t kDeepest = 200;  // more than a run makes
  std::map<Bytes, Bytes> found;
  std::vector<std::pair<Bytes, std::uint64_t>> directories{{"", fs::kRootNode}};
  while (!directories.empty()) {
    const auto [path, directory] = std::move(directories.back());
    directories.pop_back();
    if (std::count(path.begin(), path.end(), '/') > kDeepest)
      co_return fail(Errc::kCorrupt, "a directory is in itself: " + path.substr(0, 80));
    auto names = co_await mount.list(directory);
    if (!names) co_return pass(std::move(names));
    for (const auto& name : *names) {
      if (name.type == fs::FileType::kDirectory) {
        auto node = co_await mount.find(directory, name.name, kNobody);
        if (!node) co_return pass(std::move(node));
        directories.emplace_back(path + name.name + "/", *node);
        continue;
      }
      auto text = co_await mount.read(directory, name.name, kNobody);
      if (!text) co_return pass(std::move(text));
      found[path + name.name] = std::move(*text);
    }
  }
  co_return found;
}

std::string in_words(const std::map<Bytes, Bytes>& files) {
  std::string out;
  for (const auto& [name, text] : files) {
    out += fmt::format("{}{}:", out.empty() ? "" : "; ", name);
    for (const auto& line : lines_of(text)) out += " " + line + ",";
  }
  return out;
}

/// Ends every fault, and compares what the mounts show.
void judge(World& world, const Ledger& ledger, std::vector<std::unique_ptr<SimMount>>& mounts, RunResult& result) {
  for (const auto& [name, winners] : ledger.winners()) {
    if (winners > 1) result.violations.push_back(fmt::format("{} programs have made {}", winners, name));
  }
  world.calm();
  if (!world.run_until([&] { return world.idle(); }, 60'000'000)) {
    result.violations.push_back("not settled within 60 s of healing:" + world.why_not_idle());
  }
  for (auto& mount : mounts) spawn(mount->files().publish_all());
  world.run_until(world.now_us() + 5'000'000);
  if (!world.run_until([&] { return world.services_idle(); }, 600'000'000)) {
    result.violations.push_back("mending has no end");
  }
  world.run_until(world.now_us() + 2'000'000);
  std::vector<std::optional<Result<std::map<Bytes, Bytes>>>> found(mounts.size());
  for (std::size_t i = 0; i < mounts.size(); ++i) {
    spawn(all_files(*mounts[i]), [&found, i](auto files) { found[i] = std::move(files); });
  }
  const auto has_ended = [](const auto& files) { return files.has_value(); };
  world.run_until([&] { return std::all_of(found.begin(), found.end(), has_ended); }, 60'000'000);
  for (std::size_t i = 0; i < mounts.size(); ++i) {
    if (!found[i]) return result.violations.push_back(fmt::format("host{} lists no files", i + 1));
    if (!*found[i]) {
      return result.violations.push_back(fmt::format("host{} lists no files: {}", i + 1, found[i]->error().text));
    }
    if (**found[i] != **found[0]) {
      result.violations.push_back(
          fmt::format("host1 shows {}, and host{} shows {}", in_words(**found[0]), i + 1, in_words(**found[i])));
    }
  }
  std::map<Bytes, std::set<Bytes>> there;  // line -> the files that have it; siblings are versions of one
  for (const auto& [path, text] : **found[0]) {
    const auto slash = path.rfind('/') + 1;
    const auto sibling = fs::parse_sibling_name(ByteView(path).substr(slash));
    for (const auto& line : lines_of(text))
      there[line].insert(sibling ? path.substr(0, slash) + sibling->plain_name : path);
  }
  for (const auto& [line, files] : there) {
    if (files.size() > 1 && !ledger.may_be_in_two_files(line)) {
      result.violations.push_back(fmt::format("{} is in {} and in {}", line, *files.begin(), *files.rbegin()));
    }
  }
  const auto lines = ledger.lines();
  result.lines = lines.size();
  for (const auto& line : lines) {
    if (!there.contains(line)) result.violations.push_back(line + " is lost");
  }
}

/// Returns the world of a seed, and whether no fault is to touch its near hosts.
std::pair<WorldOptions, bool> plan_of(const RunOptions& options) {
  std::mt19937_64 dice(options.seed * 0x9E3779B97F4A7C15ull);
  const auto chance = [&] { return std::uniform_real_distribution<double>(0, 1)(dice); };
  WorldOptions w;
  w.has_files = true;
  w.seed = options.seed;
  w.hosts = 3 + (chance() < 0.3 ? dice() % 3 : 0);
  w.bug = options.bug;
  w.leases = options.takes_leases();
  w.trace = options.trace;
  w.loss = chance() < 0.5 ? 0 : chance() * 0.05;
  w.repeat = chance() < 0.5 ? 0 : chance() * 0.1;
  w.late = chance() < 0.5 ? 0 : chance() * 0.05;
  w.compare_interval_ms = 4000;
  if (chance() < 0.7) w.reap_after_ms = 2000;
  if (chance() < 0.5) w.rule = kLatestRule;
  const bool some_roam = chance() < 0.4 || options.roaming;
  const bool near_are_well = some_roam && chance() < 0.3;
  if (near_are_well) w.loss = w.late = 0;
  if (some_roam) {
    w.rule = kLatestRule;
    w.roaming = 1 + dice() % 2;
    w.roaming_line_us = static_cast<std::int64_t>(dice() % 50'000);
  }
  return {with_hosts(w, options), near_are_well};
}

}  // namespace

RunResult run_files(const RunOptions& options) {
  const auto [w, near_are_well] = plan_of(options);
  const bool some_roam = w.roaming > 0;
  World world(w);
  RunResult result;
  result.hosts = w.hosts;
  Ledger ledger(w.hosts);
  const std::int64_t variants = world.chance() < 0.3 ? 1 : 4;
  const auto load_us = world.between(kLeastLoadUs, kMostLoadUs);
  std::vector<std::unique_ptr<SimMount>> mounts(w.hosts);
  const auto new_mount = [&](std::size_t host, std::size_t number) {
    return std::make_unique<SimMount>(
        world, host, [&ledger, host](const RowKey& key, const Row& row) { ledger.shows(host, key, row); }, number);
  };
  std::unique_ptr<SimMount> dead;  // its calls still end
  world.after(world.between(load_us / 2, load_us), [&, host = options.seed / 3 % w.hosts] {
    world.trace(fmt::format("the mount of host{} dies", host + 1));
    // It may owe the undoing of a move over a file.
    for (const auto& name : mounts[host]->files().unpublished()) ledger.replaced(host, name, 0);
    mounts[host]->die();
    dead = std::exchange(mounts[host], new_mount(host, 1));
  });
  std::vector<std::unique_ptr<Program>> programs;
  for (std::size_t host = 0; host < w.hosts; ++host) {
    mounts[host] = new_mount(host, 0);
    for (std::size_t i = 0; i < kPrograms; ++i) {
      const auto thread = static_cast<std::uint32_t>(10 * (host + 1) + i);
      programs.push_back(std::make_unique<Program>(world, ledger, mounts[host], host, thread, variants, result));
      programs.back()->run_until(load_us);
    }
  }
  Enemy enemy(world, /*cuts_power=*/false);
  if (near_are_well) enemy.spare_near_hosts();
  enemy.run_until(load_us);
  BranchChecker branch(world, mounts, near_are_well, result.violations);
  if (some_roam) branch.run_until(load_us);
  world.after(world.between(0, load_us / 2), [&enemy] { enemy.cut_off(); });
  world.run_until(load_us);
  const auto is_done = [](const auto& program) { return program->done(); };
  if (!world.run_until([&] { return branch.done() && std::all_of(programs.begin(), programs.end(), is_done); },
                       120'000'000)) {
    result.violations.push_back("a system call has no end");
  }
  judge(world, ledger, mounts, result);
  for (auto& mount : mounts) mount->unmount();
  if (some_roam) world.run_until(world.now_us() + 1'100'000);
  result.faults = world.faults;
  result.counters = world.counters();
  result.violations.insert(result.violations.end(), world.complaints.begin(), world.complaints.end());
  return result;
}

}  // namespace kinfs::sim
