#include "sim/album.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/host/host.h"
#include "daemon/host/past/history.h"
#include "fs/past/requests.h"

namespace kinfs::sim {
namespace {

constexpr fs::Caller kCollector{1000, 1000, 11};
const std::string kAlbum = "album";

Task<Result<Bytes>> ask_history(World& world, std::size_t host, Bytes question) {
  const bool is_list = fs::unpack<fs::PastQuestion>(question)->verb == fs::PastQuestion::Verb::kList;
  auto asking = ask_daemon(world, host, fs::kPastCommand, {std::move(question)});
  auto answer = co_await asking;
  if (!answer || !is_list || (world.bug() == PlantedBug::kNone && !world.tracing())) co_return answer;
  auto page = fs::unpack<std::vector<fs::PastVersion>>(*answer).value();
  for (auto& record : page) {
    const auto& event = record.version.event;
    world.trace(fmt::format("a history has {} {}.{}, fate {}, came {}, went {}, received {}", record.name,
                            static_cast<std::uint64_t>(event.client), event.sequence, static_cast<int>(record.fate),
                            fs::came_ns(record.version), record.went_ns, record.received_ns));
    const bool is_hidden =
        (world.bug() == kHideGaps && record.is_gap()) || (world.bug() == kHideMoves && record.fate == fs::Fate::kTrace);
    if (is_hidden) record.fate = fs::Fate::kEarly;
    if (is_hidden || world.bug() == kTrustWriters) record.received_ns = 0;
  }
  co_return fs::pack(page);
}

bool has_conflict(const Texts& tree) {
  return std::ranges::any_of(tree, [](const auto& one) { return one.first.find(".+") != std::string::npos; });
}

/// If a further version has joined a conflict since, the history may not know which had the plain name.
std::map<std::string, std::multiset<Bytes>> by_plain_path(const Texts& tree) {
  std::map<std::string, std::multiset<Bytes>> out;
  for (const auto& [path, text] : tree) {
    std::string plain;
    for (const auto& name : fs::names_in_path(path)) plain += "/" + name.substr(0, name.find(".+"));
    out[plain].insert(text);
  }
  return out;
}

settle::RestoreCall call_for(const std::string& path, std::int64_t time_ns) {
  settle::RestoreCall out;
  out.set_path(path);
  out.set_at_ns(time_ns);
  out.set_is_exact(true);
  return out;
}

}  // namespace

Album::Commands::Commands(World& world, SimMount& mount)
    : past(mount.client(), mount.files().shared().env, mount.files().shared().rows,
           std::bind_front(ask_history, std::ref(world), mount.client().home()), 0, 0, 0),
      restores(mount.files(), &past) {}

Album::Commands& Album::commands_of(SimMount& mount) {
  return commands_.try_emplace(&mount, world_, mount).first->second;
}

Result<Unit> Album::set_up(SimMount& mount) {
  auto done = run_to_end(world_, mount.mkdir(fs::kRootNode, kAlbum, kCollector));
  for (int i = 0; done && i < 8; ++i) done = run_to_end(world_, change(mount, nullptr));
  return done;
}

std::string Album::any_name(char kind) { return fmt::format("{}{}", kind, world_.between(1, kind == 'd' ? 2 : 3)); }

Task<std::uint64_t> Album::any_folder(SimMount& mount, std::string* path) {
  std::uint64_t out = 0;
  for (auto name = kAlbum; out == 0 || world_.chance() < 0.6; name = any_name('d')) {
    const auto found = co_await mount.find(out == 0 ? fs::kRootNode : out, name, kCollector);
    if (found.value_or(0) == 0) break;
    out = *found;
    *path += name + "/";
  }
  co_return out;
}

Task<Result<Unit>> Album::remove_all(SimMount& mount, std::uint64_t folder, std::string name) {
  const auto node = co_await mount.find(folder, name, kCollector);
  if (node.value_or(0) == 0) co_return Unit{};
  if (name != kAlbum && !name.starts_with('d')) co_return co_await mount.files().unlink(folder, name, kCollector);
  auto inside = co_await mount.list(*node);
  if (!inside) co_return pass(std::move(inside));
  for (const auto& one : *inside) {
    if (!one.name.starts_with('.')) (void)co_await remove_all(mount, *node, one.name);
  }
  co_return co_await mount.files().rmdir(folder, name);
}

Task<Result<Unit>> Album::change(SimMount& mount, std::vector<Bytes>* confirmed) {
  auto& files = mount.files();
  std::string path, other_path;
  const auto folder = co_await any_folder(mount, &path);
  const auto other = co_await any_folder(mount, &other_path);
  if (folder == 0 || other == 0) co_return Unit{};
  constexpr std::array kDeeds{"saves",   "saves",   "saves by a rename",   "commits", "makes", "renames",
                              "renames", "removes", "changes the mode of", "links"};
  const auto dice = world_.between(0, has_links_ ? 9 : 8);
  const char kind = dice == 4 || (dice > 4 && dice < 9 && world_.chance() < 0.35) ? 'd' : 'f';
  const auto name = dice != 3               ? any_name(kind)
                    : world_.chance() < 0.5 ? "index"
                                            : "index-wal",
             new_name = any_name(kind);
  const auto line = fmt::format("<photo {}>", ++lines_), temporary = fmt::format("new{}", lines_);
  world_.trace(fmt::format("a program on {} {} {}{} ({}, {}{})", mount.client().host(), kDeeds.at(dice), path, name,
                           line, other_path, new_name));
  const fs::RenameFlags flags;
  if (dice <= 3) {
    auto text = line;
    text.resize(world_.chance() < 0.2 ? 17 << 10 : dice == 3 ? 512 : line.size(), dice == 3 ? '\0' : '.');
    const auto first_name = dice == 2 ? temporary : name;
    const auto has_name = co_await mount.save(folder, first_name, text, kCollector);
    if (has_name.value_or(false) && confirmed != nullptr) confirmed->push_back(line);
    if (has_name && dice == 2) (void)co_await files.rename(folder, temporary, folder, name, flags, kCollector);
    co_return Unit{};
  }
  if (dice == 4) (void)co_await mount.mkdir(folder, name, kCollector);
  const auto node = co_await mount.find(folder, name, kCollector);
  const auto target = co_await mount.find(other, new_name, kCollector);
  if (node.value_or(0) == 0) co_return Unit{};
  const auto mode = (kind == 'd' ? 0700 : 0600) | static_cast<std::uint32_t>(world_.between(0, 077));
  if ((dice == 5 || dice == 6) && target.value_or(*node) != *node)
    (void)co_await files.rename(folder, name, other, new_name, flags, kCollector);
  if (dice == 7) (void)co_await remove_all(mount, folder, name);
  if (dice == 8) (void)co_await mount.chmod(folder, name, mode, kCollector);
  if (dice == 9) (void)co_await files.link(*node, other, new_name, kCollector);
  co_return Unit{};
}

Task<Unit> Album::restore_blindly(SimMount& mount, std::string path, std::int64_t time_ns) {
  constexpr std::int64_t kEnoughCalls = 100;
  const auto call = call_for(path, time_ns);
  (void)co_await restore(mount, call, kEnoughCalls);
  co_return Unit{};
}

Task<Result<Album::Outcome>> Album::restore(SimMount& mount, settle::RestoreCall call, std::int64_t most_calls) {
  world_.trace(fmt::format("a program on {} restores {}", mount.client().host(), call.ShortDebugString()));
  const auto user = user_with(kCollector.uid);
  for (Outcome out;; --most_calls) {
    auto told = co_await commands_of(mount).restores.answer(call, user);
    if (!told) co_return pass(std::move(told));
    for (const auto& line : told->lines()) {
      world_.trace("a program hears " + line.ShortDebugString());
      if (line.kind() == settle::RestoreLine::MISSING || line.kind() == settle::RestoreLine::REFUSED)
        out.obstacles += line.path() + ": " + line.words() + "; ";
    }
    out.undo = call_for(told->undo_path(), told->undo_ns());
    if (told->plan() == 0 || most_calls == 0) co_return out;
    call.set_plan(told->plan());
  }
}

Task<Unit> Album::browse(SimMount& mount, std::vector<Bytes>* confirmed) {
  if (world_.chance() < 0.85) {
    (void)co_await change(mount, confirmed);
    co_return Unit{};
  }
  auto call = call_for(kAlbum, mount.files().shared().env.wall_ns() - world_.between(0, 3000) * fs::kMillisecondNs);
  call.set_is_exact(world_.chance() < 0.5);
  if (!call.is_exact() && world_.chance() < 0.5) call.clear_at_ns();
  (void)co_await restore(mount, call, world_.between(1, 3));
  co_return Unit{};
}

void Album::rest_a_while() {
  world_.run_until(world_.now_us() + 1'500'000);
  world_.run_until([this] { return world_.idle(); }, 60'000'000);
  world_.run_until(world_.now_us() + 1'200'000);
}

Texts Album::look() {
  rest_a_while();
  auto tree = read_tree(world_, *judge_, kAlbum);
  if (!tree) world_.complaints.insert("the judge cannot read " + tree.error().text);
  return tree.value_or(Texts{});
}

void Album::change_some(const Trial& trial) {
  for (int hosts = 0; hosts < 2; ++hosts) {
    auto& mount = *trial.mounts.at(world_.between(0, std::ssize(trial.mounts) - 1));
    if (hosts > 0) rest_a_while();
    for (auto left = world_.between(1, 8); left > 0; --left) {
      world_.run_until(world_.now_us() + world_.between(1'000, 150'000));
      (void)run_to_end(world_, change(mount, nullptr));
    }
  }
}

/// The judge's clock is right. An edit by a clock that is behind looks like an early one that arrives late, so the
/// other clocks are only ahead.
void Album::prepare(const Trial& trial) {
  judge_ = trial.mounts.at(world_.between(0, std::ssize(trial.mounts) - 1));
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (world_.gone(host)) continue;
    const bool is_wrong = host != judge_->client().home() && world_.chance() < 0.5;
    if (trial.clock_ms != 0)
      world_.set_clock(host, trial.clock_ms + 120'000 + (is_wrong ? world_.between(0, trial.clock_ms) : 0));
    auto& history = world_.daemon_of(host).history();
    if (trial.is_short) (void)history.set_limits({.room_mib = 1});
    if (world_.bug() == kDropOldest) history.ignore_sizes();
  }
  rest_a_while();
  change_some(trial);
}

std::optional<settle::RestoreCall> Album::expect(const settle::RestoreCall& call, const Texts& wanted, bool may_fail) {
  const auto first = run_to_end(world_, restore(*judge_, call, world_.between(0, 2)));
  const bool is_over = first && !call.has_at_ns() && !call.has_snapshot() && look() == wanted;
  const auto last = is_over ? first : run_to_end(world_, restore(*judge_, call, INT64_MAX));
  const auto obstacles = last ? last->obstacles : last.error().text;
  if (!obstacles.empty() && !may_fail) world_.complaints.insert("a restore fails: " + obstacles);
  if (!obstacles.empty() || !first) return std::nullopt;
  const auto found = look();
  if (has_conflict(wanted) && by_plain_path(found) == by_plain_path(wanted)) return first->undo;
  const auto in = [](const Texts& tree, const std::string& path) {
    return tree.contains(path) ? tree.at(path) : "none";
  };
  for (const auto* tree : {&found, &wanted}) {
    for (const auto& [path, text] : *tree) {
      if (in(found, path) == in(wanted, path)) continue;
      world_.complaints.insert(fmt::format("a restore succeeds, and {} is {:?} instead of {:?}", path,
                                           in(found, path).substr(0, 15), in(wanted, path).substr(0, 15)));
    }
  }
  return first->undo;
}

void Album::judge_rename() {
  const auto top = run_to_end(world_, judge_->find(fs::kRootNode, kAlbum, kCollector)).value_or(0);
  if (top == 0 || !run_to_end(world_, judge_->save(top, "sketch", "good", kCollector))) return;
  auto wanted = look();
  const auto call = call_for("album/final", judge_->files().shared().env.wall_ns() - 1);
  wanted[call.path()] = wanted.extract("album/sketch").mapped();
  (void)run_to_end(world_, judge_->files().rename(top, "sketch", top, "final", {}, kCollector));
  (void)run_to_end(world_, judge_->save(top, "final", "spoilt", kCollector));
  expect(call, wanted, /*may_fail=*/false);
}

void Album::judge(const Trial& trial) {
  prepare(trial);
  const auto top = run_to_end(world_, judge_->find(fs::kRootNode, kAlbum, kCollector)).value_or(0);
  if (top == 0) return;
  const auto films = trial.is_short ? std::vector<std::string>{"thesis", "film1", "film2"} : std::vector<std::string>();
  for (const auto& name : films)
    (void)run_to_end(world_, judge_->save(top, name, Bytes(name == "thesis" ? 10 : 600'000, '.'), kCollector));
  const auto wanted = look();
  auto call = call_for(kAlbum, judge_->files().shared().env.wall_ns() - 1);
  if (world_.chance() < 0.25) {
    settle::HistoryCall making;
    making.set_path(kAlbum);
    making.set_create_snapshot("kept");
    call.set_snapshot("kept");
    const auto daemon = std::bind_front(ask_daemon, std::ref(world_), judge_->client().home());
    (void)run_to_end(world_, fs::create_snapshot(past_of(*judge_), judge_->files(), daemon, making, user_with(0)));
  }
  const bool removes_all = call.has_at_ns() && !has_conflict(wanted) && world_.chance() < 0.25;
  if (removes_all) world_.run_until(world_.now_us() + fs::kRemovalPauseNs / 1000);
  for (const auto& name : films) (void)run_to_end(world_, remove_all(*judge_, top, name));
  if (removes_all) {
    (void)run_to_end(world_, remove_all(*judge_, fs::kRootNode, kAlbum));
    call.clear_at_ns();
    call.clear_is_exact();
  } else {
    change_some(trial);
  }
  const auto before = look();
  const bool has_conflicts = has_conflict(wanted) || has_conflict(before);
  const auto undo = expect(call, wanted, has_conflicts || (trial.is_short && !call.has_snapshot()));
  if (trial.is_short && !look().contains("album/thesis"))
    world_.complaints.insert("the films have pushed the thesis out of the history");
  if (undo && world_.complaints.empty()) expect(*undo, before, has_conflicts || trial.is_short);
  if (world_.complaints.empty() && world_.chance() < 0.2) judge_rename();
}

}  // namespace kinfs::sim
