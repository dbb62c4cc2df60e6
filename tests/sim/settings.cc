#include "sim/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "fs/merge/parts.h"
#include "fs/rows/own_rows.h"

namespace kinfs::sim {
namespace {

constexpr fs::Caller kTinkerer{1000, 1000, 12};
const std::string kSteady = "steady", kChanging = "changing", kDrawer = "drawer", kSettingsFile = "settings",
                  kFirstSettings = "<unset>";

}  // namespace

Task<Result<Unit>> Settings::set_rule(SimMount& mount, std::string folder, bool holds) {
  const auto node = co_await mount.find(fs::kRootNode, folder, kTinkerer);
  if (node.value_or(0) == 0) co_return fail(Errc::kNotFound, folder);
  const std::vector rules(1, fs::LocalRule{.name = kSettingsFile, .is_pattern = true, .is_of_files = true});
  const fs::LocalFolders::ActsFor anybody = [](std::uint32_t) { return true; };
  co_return co_await mount.files().local_folders().set_rules(*node, rules, holds, anybody);
}

Result<Unit> Settings::set_up(SimMount& mount) {
  Result<Unit> done;
  const auto run = [&](auto task) {
    if (done) done = run_to_end(world_, std::move(task)).map([](const auto&) { return Unit{}; });
  };
  for (const auto& folder : {kSteady, kChanging}) {
    run(mount.mkdir(fs::kRootNode, folder, kTinkerer));
    const auto node = run_to_end(world_, mount.find(fs::kRootNode, folder, kTinkerer)).value_or(0);
    if (world_.chance() < 0.5) run(mount.save(node, kSettingsFile, kFirstSettings, kTinkerer));
    if (folder == kSteady || world_.chance() < 0.5) run(set_rule(mount, folder, true));
    run(mount.files().fsync_directory(node));
  }
  return done;
}

Task<bool> Settings::save(SimMount& mount, std::uint64_t folder, Bytes line) {
  auto& files = mount.files();
  const auto way = world_.between(0, 2);
  const auto other = way == 1 ? fmt::format("settings{}.tmp", lines_) : kSettingsFile + "~";
  const fs::RenameFlags flags;
  if (world_.chance() < 0.2) line.resize(17 << 10, '.');
  if (way == 2) (void)co_await files.rename(folder, kSettingsFile, folder, other, flags, kTinkerer);
  const auto first_name = way == 1 ? other : kSettingsFile;
  const auto has_name = co_await mount.save(folder, first_name, line, kTinkerer);
  if (!has_name.value_or(false)) co_return false;
  if (way == 2) (void)co_await files.unlink(folder, other, kTinkerer);
  if (way != 1) co_return true;
  const auto moved = co_await files.rename(folder, other, folder, kSettingsFile, flags, kTinkerer);
  co_return moved.has_value();
}

bool Settings::is_set_on(const std::string& host, const Bytes& text) {
  return text.starts_with(fmt::format("<set on {}:", host));
}

void Settings::check_is_own(SimMount& mount, const Bytes& text) {
  if (text.empty() || text == kFirstSettings || is_set_on(mount.client().host(), text)) return;
  world_.complaints.insert(fmt::format("{} reads {} as its own", mount.client().host(), text.substr(0, 30)));
}

Task<Unit> Settings::use_drawer(SimMount& mount, std::uint64_t steady, std::vector<Bytes>* confirmed) {
  auto& files = mount.files();
  const auto host = mount.client().home();
  const bool removes = world_.chance() < 0.5;
  const auto line = fmt::format("<set on {}:{}>", mount.client().host(), ++lines_);
  world_.trace(
      fmt::format("a program on {} {} the drawer ({})", mount.client().host(), removes ? "removes" : "fills", line));
  last_in_drawer_.erase(host);
  if (!removes) (void)co_await mount.mkdir(steady, kDrawer, kTinkerer);
  const auto drawer = (co_await mount.find(steady, kDrawer, kTinkerer)).value_or(0);
  if (drawer == 0) co_return Unit{};
  if (!removes) {
    const auto has_name = co_await mount.save(drawer, kSettingsFile, line, kTinkerer);
    if (!has_name.value_or(false) || has_power_cuts_) co_return Unit{};
    confirmed->push_back(line);
    if (!mount.client().is_dead()) last_in_drawer_[host] = line;
    co_return Unit{};
  }
  (void)co_await files.unlink(drawer, kSettingsFile, kTinkerer);
  if (const auto id = files.shared().directory_of(drawer); id && world_.bug() == kTakeOwnFiles) {
    const fs::RowId at{*id, kSettingsFile};
    const auto row = co_await files.shared().rows.row(at, fs::Freshness::kNow);
    if (row) (void)co_await fs::remove_own_files(files.shared().rows, at, *row);
  }
  (void)co_await files.rmdir(steady, kDrawer);
  co_return Unit{};
}

Task<Unit> Settings::work(SimMount& mount, std::vector<Bytes>* confirmed) {
  const bool is_steady = world_.chance() < 0.5;
  const auto name = is_steady ? kSteady : kChanging;
  const auto folder = co_await mount.find(fs::kRootNode, name, kTinkerer);
  if (folder.value_or(0) == 0) co_return Unit{};
  const auto text = co_await mount.read(*folder, kSettingsFile, kTinkerer);
  if (text && is_steady) check_is_own(mount, *text);
  constexpr std::array kDeeds{
      "saves",  "saves", "saves", "saves", "removes", "restores", "sets the rule of", "withdraws the rule of",
      "removes"};
  const auto dice = world_.between(0, 8);
  if (is_steady && dice > 5) co_return co_await use_drawer(mount, *folder, confirmed);
  const auto host = mount.client().home();
  const auto line = fmt::format("<set on {}:{}>", mount.client().host(), ++lines_);
  world_.trace(fmt::format("a program on {} {} {}/settings ({})", mount.client().host(), kDeeds.at(dice), name, line));
  if (is_steady) last_saves_.erase(host);
  if (dice <= 3) {
    const bool is_saved = co_await save(mount, *folder, line);
    if (is_saved && !has_power_cuts_) confirmed->push_back(line);
    if (is_saved && !has_power_cuts_ && is_steady && !mount.client().is_dead()) last_saves_[host] = line;
  }
  if (dice == 4 || dice == 8) (void)co_await mount.files().unlink(*folder, kSettingsFile, kTinkerer);
  if (dice == 5) {
    const auto then_ns = (world_.wall_ms(host) - world_.between(0, 4000)) * 1'000'000;
    const auto path = name + "/" + kSettingsFile;
    co_await album_.restore_blindly(mount, path, then_ns);
  }
  if (dice == 6 || dice == 7) (void)co_await set_rule(mount, name, dice == 6);
  co_return Unit{};
}

Texts Settings::shown_by(SimMount& mount, const std::string& folder, std::string_view ending) {
  auto all = read_files(world_, mount, 0);
  if (!all) world_.complaints.insert("in the end, the judge cannot read " + all.error().text);
  auto out = std::move(all).value_or(Texts());
  const auto plain = fmt::format("/{}/{}{}", folder, kSettingsFile, ending);
  std::erase_if(out, [&](const auto& one) { return one.first != plain && !one.first.starts_with(plain + ".+"); });
  return out;
}

void Settings::drop_outdated_copies(SimMount& mount, Texts& shown) {
  auto& files = mount.files();
  const auto node = run_to_end(world_, mount.find(fs::kRootNode, kChanging, kTinkerer)).value_or(0);
  const auto id = files.shared().directory_of(node);
  if (!id) return;
  const auto row = run_to_end(world_, files.shared().rows.row({*id, kSettingsFile}, fs::Freshness::kNow));
  if (!row) return;
  const auto& versions = (*row)->row.versions;
  std::vector<Digest256> outdated;
  for (const auto& copy : versions) {
    const auto is_successor = [&](const Version& other) {
      const auto later = fs::facts_of(other), earlier = fs::facts_of(copy);
      return !other.tombstone && fs::has_seen_content(later, earlier) && !fs::has_seen_content(earlier, later) &&
             !later.has_seen(earlier.self);
    };
    if (!copy.tombstone && fs::own_host_of(copy) == fs::kAllHosts && std::ranges::any_of(versions, is_successor))
      outdated.push_back(fs::content_digest(fs::decode_entry(copy.value).value()));
  }
  for (const auto& one : (*row)->view.names) {
    if (std::ranges::count(outdated, fs::content_digest(one.entry)) != 0)
      shown.erase(fmt::format("/{}/{}", kChanging, one.name));
  }
}

void Settings::check_shows_last(SimMount& mount, const std::string& folder, const std::map<std::size_t, Bytes>& saves) {
  const auto own = shown_by(mount, folder);
  for (const auto& [path, text] : own) check_is_own(mount, text);
  const auto last = saves.find(mount.client().home());
  const auto has_last = [&](const auto& one) { return one.second.starts_with(last->second); };
  if (last != saves.end() && std::ranges::none_of(own, has_last))
    world_.complaints.insert(last->second + " was saved last, and its host does not show it");
}

void Settings::judge(const std::vector<SimMount*>& mounts, const std::function<void()>& settle) {
  std::set<Bytes> before;
  for (auto* mount : mounts) {
    check_shows_last(*mount, kSteady, last_saves_);
    check_shows_last(*mount, fmt::format("{}/{}", kSteady, kDrawer), last_in_drawer_);
    auto changing = shown_by(*mount, kChanging);
    drop_outdated_copies(*mount, changing);
    for (const auto& [path, text] : changing) before.insert(text);
  }
  before.erase(Bytes());  // a new and empty file gives way to any other
  if (!run_to_end(world_, set_rule(*mounts.front(), kChanging, false)))
    world_.complaints.insert("a file rule cannot be withdrawn");
  settle();
  const auto after = shown_by(*mounts.front(), kChanging);
  for (auto* mount : mounts) {
    if (shown_by(*mount, kChanging) != after) world_.complaints.insert("hosts show different files without a rule");
  }
  for (const auto& [path, text] : after) before.erase(text);
  // A mender now lets an edit follow its file to the name under which another host's editor had set it aside.
  for (const auto& [path, text] : shown_by(*mounts.front(), kChanging, "~")) before.erase(text);
  for (const auto& text : before) world_.complaints.insert(text.substr(0, 30) + " has gone with the end of its rule");
}

}  // namespace kinfs::sim
