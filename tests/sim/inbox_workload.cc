#include "sim/inbox_workload.h"

#include <fmt/format.h>

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/orphans.h"
#include "sim/enemy.h"
#include "sim/mount.h"
#include "sim/tree_menders.h"

namespace kinfs::sim {
namespace {

class InboxRun {
 public:
  explicit InboxRun(World& world) : world_(world), menders_(world, world.bug()) {
    menders_.on_save = [this](std::size_t host, const Batch& batch) { saved(host, batch); };
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      mounts_.push_back(std::make_unique<SimMount>(world, host, [](const RowKey&, const Row&) {}));
      const auto bound = [&] { return static_cast<std::size_t>(world.chance() < 0.5 ? 0 : 1 << 20); };
      mounts_.back()->files().shared().rows.history().set_limits({bound(), bound()});
    }
  }
  /// Returns the number of lines.
  std::uint64_t run();

 private:
  static constexpr std::int64_t kInboxUs = 8'000'000;
  static constexpr fs::Caller kScanner{1000, 1000, 1}, kSweeper{1000, 1000, 2}, kEditor{1000, 1000, 3};
  static constexpr const char* kEnd = "<end>";
  using Program = Task<Unit> (InboxRun::*)(SimMount& mount);

  Task<Unit> repeat(Program program, SimMount& mount) {
    while (world_.now_us() < end_us_) {
      co_await rest(world_, world_.between(1'000, 900'000));
      co_await (this->*program)(mount);
    }
    co_return Unit{};
  }
  Task<Unit> scan(SimMount& mount);
  Task<Unit> sweep(SimMount& mount);
  Task<Unit> edit(SimMount& mount);
  void saved(std::size_t host, const Batch& batch);
  void judge();
  void tell(SimMount& mount, const std::string& what) {
    if (world_.tracing()) world_.trace(fmt::format("a program on {} {}", mount.client().host(), what));
  }

  World& world_;
  TreeMenders menders_;
  std::vector<std::unique_ptr<SimMount>> mounts_;
  std::vector<std::string> scans_ = std::vector<std::string>(world_.hosts());  // the last name of each host
  std::vector<Bytes> synced_, edited_;
  std::set<Bytes> stored_, closed_;
  std::set<std::pair<std::size_t, RowKey>> rows_;
  std::uint64_t folder_ = 0, lines_ = 0;
  std::int64_t end_us_ = 0;
};

Task<Unit> InboxRun::scan(SimMount& mount) {
  auto& files = mount.files();
  const auto name = scans_[mount.client().home()] = fmt::format("scan{}", ++lines_);
  const fs::OpenFlags flags{.write = true, .append = world_.chance() < 0.5};
  const auto made = co_await files.create(fs::kRootNode, name, 0644, flags, kScanner);
  if (!made) co_return Unit{};
  const auto handle = made->opened.handle;
  std::uint64_t size = 0;
  for (auto left = world_.between(1, 6); left > 0; --left) {
    const auto line = fmt::format("<scanned {}>{}", ++lines_, left == 1 ? kEnd : "");
    const auto written = co_await files.write(handle, size, line, flags.append);
    size += written.value_or(0);
    const auto synced = co_await files.fsync(handle);
    tell(mount, fmt::format("writes {} to {}{}", line, name, written && synced ? "" : ", and fails"));
    if (written && synced) synced_.push_back(line);
    co_await rest(world_, world_.between(1'000, 1'200'000));
  }
  (void)co_await files.flush(handle);
  files.release(handle);
  tell(mount, "closes " + name);
  co_return Unit{};
}

Task<Unit> InboxRun::sweep(SimMount& mount) {
  auto& files = mount.files();
  const auto step = world_.between(1, std::ssize(scans_) - 1);
  const auto name = scans_[(mount.client().home() + step) % scans_.size()];
  if (name.empty()) co_return Unit{};
  const auto other = fmt::format("other{}", ++lines_);
  const fs::RenameFlags flags;
  const auto dice = world_.between(0, 5);
  constexpr std::array kDeeds{"removes", "replaces", "renames", "moves", "changes the mode of", "reads"};
  tell(mount, fmt::format("{} {} ({})", kDeeds.at(dice), name, other));
  if (dice == 0) (void)co_await files.unlink(fs::kRootNode, name, kSweeper);
  if (dice == 1) (void)co_await mount.save(fs::kRootNode, other, other, kSweeper);
  if (dice == 1) (void)co_await files.rename(fs::kRootNode, other, fs::kRootNode, name, flags, kSweeper);
  if (dice == 2) (void)co_await files.rename(fs::kRootNode, name, fs::kRootNode, other, flags, kSweeper);
  if (dice == 3) (void)co_await files.rename(fs::kRootNode, name, folder_, other, flags, kSweeper);
  if (dice == 4) (void)co_await mount.chmod(fs::kRootNode, name, 0664, kSweeper);
  if (dice == 5) (void)co_await mount.read(fs::kRootNode, name, kSweeper);
  co_return Unit{};
}

Task<Unit> InboxRun::edit(SimMount& mount) {
  const std::string plan = "plan", notes = "notes", temporary = fmt::format("new{}", ++lines_);
  auto text = co_await mount.read(fs::kRootNode, plan, kEditor);
  for (auto saves = world_.between(1, 2); text && saves > 0; --saves) {
    (void)co_await mount.read(fs::kRootNode, notes, kEditor);
    co_await rest(world_, world_.between(1'000, 1'500'000));
    const auto line = fmt::format("<typed {}>", ++lines_);
    *text += line;
    const auto name = world_.chance() < 0.5 ? plan : temporary;
    const auto has_name = co_await mount.save(fs::kRootNode, name, *text, kEditor);
    auto done = has_name.map([](bool) { return Unit{}; });
    const fs::RenameFlags flags;
    if (done && name != plan)
      done = co_await mount.files().rename(fs::kRootNode, name, fs::kRootNode, plan, flags, kEditor);
    tell(mount, fmt::format("saves {} as {}{}", *text, name, done ? "" : ", and fails"));
    if (done) edited_.push_back(line);
  }
  co_return Unit{};
}

void InboxRun::saved(std::size_t host, const Batch& batch) {
  for (const auto& [key, row] : batch.rows) {
    if (key.volume != kVolumeHome || fs::name_of(key.sort_key).empty()) continue;
    rows_.emplace(host, key);
    for (const auto& version : row.versions) {
      if (version.tombstone) continue;
      const auto text = fs::decode_entry(version.value).value_or(fs::Entry{}).content;
      stored_.insert(text);
      if (!fs::facts_of(version).writer) closed_.insert(text);
      const bool is_unfinished = text.starts_with("<scanned") && !text.ends_with(kEnd);
      if (is_unfinished && !fs::orphaned_name(key) && !fs::facts_of(version).writer)
        world_.complaints.insert(text + " counts as closed, and its program writes on");
    }
  }
}

void InboxRun::judge() {
  Bytes shown;
  for (const auto& [host, key] : rows_) {
    const auto row = world_.store(host).get(key).value_or(Row{});
    for (const auto& one : fs::view_of(row, fs::name_of(key.sort_key)).names) {
      if (fs::orphaned_name(key)) world_.complaints.insert("an orphan of " + one.name + " has not reached the history");
      if (one.name.starts_with("scan") && one.entry.content.ends_with(kEnd) && !closed_.contains(one.entry.content))
        world_.complaints.insert("the close of " + one.name + " is never told");
      if (host == 0) shown += one.entry.content;
    }
  }
  for (const auto& line : synced_) {
    if (std::ranges::none_of(stored_, [&](const Bytes& text) { return text.find(line) != Bytes::npos; }))
      world_.complaints.insert(line + " was confirmed, and no host has stored it");
  }
  for (const auto& line : edited_) {
    if (shown.find(line) == Bytes::npos) world_.complaints.insert(line + " was overwritten by an editor unseen");
  }
}

std::uint64_t InboxRun::run() {
  const auto has_level = [](const auto& mount) { return mount->client().level() == kLatestLevel; };
  auto& first = *mounts_.front();
  bool is_ready = world_.run_until([&] { return std::ranges::all_of(mounts_, has_level); }, 60'000'000);
  for (const auto* name : {"plan", "notes"})
    is_ready &= run_to_end(world_, first.save(fs::kRootNode, name, name, {})).has_value();
  folder_ = run_to_end(world_, first.files().mkdir(fs::kRootNode, "archive", 0755, {})).value_or(fs::Found{}).attr.node;
  if (!is_ready || folder_ == 0) world_.complaints.insert("the inbox cannot be set up");
  world_.run_until(world_.now_us() + 1'000'000);
  end_us_ = world_.now_us() + kInboxUs;
  std::size_t running = 0;
  for (auto& mount : mounts_) {
    (void)run_to_end(world_, mount->find(fs::kRootNode, "archive", {}));
    for (const auto program : {&InboxRun::scan, &InboxRun::sweep, &InboxRun::edit}) {
      ++running;
      spawn(repeat(program, *mount), [&running](Unit) { --running; });
    }
  }
  Enemy enemy(world_, /*cuts_power=*/false);
  enemy.run_until(end_us_);
  world_.run_until(end_us_);
  world_.calm();
  if (!world_.run_until([&] { return running == 0; }, 120'000'000)) world_.complaints.insert("a call has no end");
  for (int round = 0; round < 2; ++round) {
    world_.run_until(world_.now_us() + 6'000'000);
    if (!world_.run_until([&] { return world_.idle() && menders_.idle(); }, 600'000'000))
      world_.complaints.insert("mending of the inbox has no end");
  }
  judge();
  for (auto& mount : mounts_) mount->die();
  world_.run_until(world_.now_us() + 4'000'000);
  return lines_;
}

}  // namespace

RunResult run_inbox(const RunOptions& options) {
  return run_with_mounts(options, 3, [](World& world) { return InboxRun(world).run(); });
}

}  // namespace kinfs::sim
