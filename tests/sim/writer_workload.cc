#include "sim/writer_workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fs/format/keys.h"
#include "sim/enemy.h"
#include "sim/local_host.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kWritingUs = 6'000'000;
constexpr std::array<const char*, 2> kBookNames{"book", "volume"};  // the file has one of them

/// The programs of one mount. Only one of them overwrites the file: two would overwrite each other, as on any disk.
class Desk {
 public:
  /// `saved`: gets each line that must stay.
  Desk(World& world, std::size_t host, std::vector<Bytes>& saved)
      : world_(world), host_(host), mount_(world, host, [](const RowKey&, const Row&) {}), saved_(saved) {
    if (world.bug() == PlantedBug::kForgetWriters) mount_.files().forget_writers();
  }

  void run_until(std::int64_t end_us) {
    end_us_ = end_us;
    running_ = 2;
    spawn(keep_writing(), [this](Unit) { --running_; });
    spawn(keep_looking(), [this](Unit) { --running_; });
  }
  /// Call it after run_until().
  void add_imports() {
    mount_.client().use(local_);
    ++running_;
    spawn(keep_importing(), [this](Unit) { --running_; });
  }
  bool done() const { return running_ == 0; }
  SimMount& mount() { return mount_; }

 private:
  static constexpr fs::Caller kWriter{1000, 1000, 1};
  static constexpr fs::Caller kBystander{1000, 1000, 2};
  static constexpr fs::Caller kImporter{1000, 1000, 3};

  struct Book {
    std::size_t name = 0;  // in kBookNames
    std::uint64_t node = 0;
  };
  Task<std::optional<Book>> find(fs::Caller caller) {
    for (std::size_t name = 0; name < kBookNames.size(); ++name) {
      const auto node = co_await mount_.find(fs::kRootNode, kBookNames[name], caller);
      if (node && *node != 0) co_return Book{name, *node};
    }
    co_return std::nullopt;
  }

  Task<Unit> keep_writing() {
    while (world_.now_us() < end_us_) {
      co_await rest(world_, world_.between(1'000, 500'000));
      const auto book = co_await find(kWriter);
      if (!book) continue;
      // A program may open a file for appending, and overwrite it all the same.
      const fs::OpenFlags flags{.read = true, .write = true, .append = world_.chance() < 0.2};
      const auto opened = co_await mount_.files().open(book->node, flags, kWriter);
      if (!opened) continue;
      co_await edit(book->node, opened->handle);
      mount_.files().release(opened->handle);
    }
    co_return Unit{};
  }

  /// Reads the file once, and saves it several times, each with one more line.
  Task<Unit> edit(std::uint64_t node, std::uint64_t handle) {
    auto& files = mount_.files();
    auto text = co_await files.read(handle, 0, 1 << 20);
    for (auto saves = world_.between(0, 3); text && saves > 0; --saves) {
      co_await rest(world_, world_.between(1'000, 1'000'000));
      const auto line = fmt::format("<line {} of host{}>", ++lines_, host_ + 1);
      *text += line;
      auto written = co_await files.write(handle, 0, *text, false);
      auto flushed = co_await files.flush(handle);
      const auto attr = co_await files.getattr(node);
      const bool is_saved = written && flushed && attr && attr->links > 0;
      tell(fmt::format("saves {}{}", line, is_saved ? "" : ", and fails"));
      if (is_saved) saved_.push_back(line);
    }
    co_return Unit{};
  }

  Task<Unit> keep_importing() {
    const std::vector<fs::LocalRule> rules(1, fs::LocalRule{.name = "cache*", .is_pattern = true});
    const fs::LocalFolders::ActsFor anybody = [](std::uint32_t) { return true; };
    while (world_.now_us() < end_us_) {
      co_await rest(world_, world_.between(1'000, 400'000));
      (void)co_await mount_.files().local_folders().set_rules(fs::kRootNode, rules, true, anybody);
      const auto line = fmt::format("<line {} of host{}>", ++lines_, host_ + 1);
      const auto dice = world_.chance();
      auto job = dice < 0.3 ? import_version(line) : dice < 0.6 ? make_cache(line) : append_in_cache(line);
      const bool is_saved = co_await job;
      if (is_saved) saved_.push_back(line);
    }
    co_return Unit{};
  }

  /// These three return whether the line was confirmed. It must stay whether the move that follows succeeds or not.
  Task<bool> import_version(Bytes line) {
    tell("imports " + line);
    const fs::RowId copy{fs::root_directory(), "copy " + line};
    const auto saved = co_await mount_.save(fs::kRootNode, copy.name, line, kImporter);
    co_await rest(world_, world_.between(1'000, 300'000));  // so the book may be the newer one
    const auto book = co_await find(kImporter);
    const auto row = co_await mount_.files().shared().rows.row(copy, fs::Freshness::kNow);
    if (book && row && (*row)->view.plain() != nullptr) {
      const fs::Revival from{copy, (*row)->view.plain()->version.event};
      (void)co_await mount_.files().reviver().move_beside(from, kBookNames[book->name]);
    }
    co_return saved.value_or(false);
  }

  Task<bool> make_cache(Bytes line) {
    tell("makes a cache with " + line);
    const auto name = "new " + line, final_name = "cache " + line;
    (void)co_await mount_.mkdir(fs::kRootNode, name, kImporter);
    const auto folder = co_await mount_.find(fs::kRootNode, name, kImporter);
    if (folder.value_or(0) == 0) co_return false;
    const auto saved = co_await mount_.save(*folder, "tag", line, kImporter);
    co_await rest(world_, world_.between(1'000, 200'000));
    const fs::RenameFlags flags;
    (void)co_await mount_.files().rename(fs::kRootNode, name, fs::kRootNode, final_name, flags, kImporter);
    co_return saved.value_or(false);
  }

  Task<bool> append_in_cache(Bytes line) {
    const auto listed = co_await mount_.list(fs::kRootNode);
    const auto names = listed.value_or(std::vector<fs::Listed>());
    const auto found = std::ranges::find_if(names, [](const fs::Listed& one) { return one.name.starts_with("new "); });
    if (found == names.end()) co_return false;
    tell("appends " + line + " in " + found->name);
    const auto folder = co_await mount_.find(fs::kRootNode, found->name, kImporter);
    if (folder.value_or(0) == 0) co_return false;
    const auto saved = co_await mount_.append(*folder, "tag", line, kImporter);
    co_return saved.value_or(false);
  }

  Task<Unit> keep_looking() {
    while (world_.now_us() < end_us_) {
      co_await rest(world_, world_.between(1'000, 600'000));
      const auto book = co_await find(kBystander);
      if (book) co_await look(*book);
    }
    co_return Unit{};
  }

  Task<Unit> look(Book book) {
    const std::string name = kBookNames[book.name];
    const auto dice = world_.chance();
    if (dice < 0.5) {
      tell("reads " + name);
      (void)co_await mount_.read(fs::kRootNode, name, kBystander);
    } else if (dice < 0.75) {
      tell("changes the mode of " + name);
      fs::Change change;
      change.mode = world_.chance() < 0.5 ? 0644 : 0664;
      (void)co_await mount_.files().setattr(book.node, change, 0, kBystander);
    } else if (dice < 0.9) {
      tell("appends to " + name);
      (void)co_await mount_.append(fs::kRootNode, name, ".", kBystander);
    } else {
      tell("renames " + name);
      const std::string other = kBookNames[1 - book.name];
      const fs::RenameFlags flags{.no_replace = true};
      (void)co_await mount_.files().rename(fs::kRootNode, name, fs::kRootNode, other, flags, kBystander);
    }
    co_return Unit{};
  }

  void tell(const std::string& what) {
    if (world_.tracing()) world_.trace(fmt::format("a program on host{} {}", host_ + 1, what));
  }

  World& world_;
  const std::size_t host_;
  LocalHost local_{world_, host_};
  SimMount mount_;
  std::vector<Bytes>& saved_;
  std::int64_t end_us_ = 0;
  int running_ = 0;
  int lines_ = 0;
};

/// Returns the texts of all files in and below the directory, one after the other.
Task<Result<Bytes>> all_texts(SimMount& mount, std::uint64_t directory) {
  constexpr fs::Caller kNobody{};
  auto names = co_await mount.list(directory);
  if (!names) co_return pass(std::move(names));
  Bytes out;
  for (const auto& name : *names) {
    auto found = co_await mount.files().lookup(directory, name.name, kNobody);
    if (!found) co_return pass(std::move(found));
    auto reading = found->attr.type == fs::FileType::kDirectory ? all_texts(mount, found->attr.node)
                                                                : mount.read(directory, name.name, kNobody);
    auto text = co_await reading;
    if (!text) co_return text;
    out += *text;
  }
  co_return out;
}

/// Ends every fault, and returns the lines of `saved` that none of the first `readers` hosts has, in words.
std::vector<std::string> find_overwritten(World& world, const std::vector<std::unique_ptr<Desk>>& desks,
                                          const std::vector<Bytes>& saved, std::size_t readers) {
  world.calm();
  const auto have_ended = [&] { return std::ranges::all_of(desks, [](const auto& desk) { return desk->done(); }); };
  if (!world.run_until(have_ended, 120'000'000)) return {"a system call of a long-lived writer has no end"};
  world.run_until([&] { return world.idle(); }, 60'000'000);
  for (const auto& desk : desks) spawn(desk->mount().files().publish_all());
  world.run_until(world.now_us() + 5'000'000);
  world.run_until([&] { return world.services_idle(); }, 600'000'000);
  world.run_until(world.now_us() + 2'000'000);
  Bytes texts;
  for (std::size_t host = 0; host < readers; ++host) {
    const auto seen = run_to_end(world, all_texts(desks[host]->mount(), fs::kRootNode));
    if (!seen) return {"the files of the long-lived writers cannot be read: " + seen.error().text};
    texts += *seen;
  }
  std::vector<std::string> out;
  for (const auto& line : saved) {
    if (texts.find(line) == Bytes::npos) out.push_back(line + " was overwritten by a program that had not seen it");
  }
  return out;
}

}  // namespace

RunResult with_writers(RunResult result, const RunOptions& options) {
  WorldOptions w;
  w.has_files = true;
  w.seed = options.seed;
  w.hosts = 3;
  w.bug = options.bug;
  w.leases = options.takes_leases();
  w.trace = options.trace;
  w.rule = kLatestRule;
  w.compare_interval_ms = 4000;
  w.roaming = options.roaming || (options.imports && options.seed % 5 < 2) ? 1 : 0;
  World world(w);
  std::vector<Bytes> saved;
  std::vector<std::unique_ptr<Desk>> desks;
  desks.reserve(w.hosts);
  for (std::size_t host = 0; host < w.hosts; ++host) desks.push_back(std::make_unique<Desk>(world, host, saved));
  spawn(desks.front()->mount().save(fs::kRootNode, kBookNames.front(), "<first line>", {}));
  for (const auto& desk : desks) {
    desk->run_until(kWritingUs);
    if (options.imports) desk->add_imports();
  }
  Enemy enemy(world, /*cuts_power=*/false);
  if (options.seed % 2 == 0) enemy.run_until(kWritingUs);  // hosts overwrite each other without any fault too
  world.run_until(kWritingUs);
  for (auto& loss : find_overwritten(world, desks, saved, options.imports ? desks.size() : 1))
    result.violations.push_back(std::move(loss));
  if (options.imports) result.lines = saved.size();
  for (const auto& desk : desks) desk->mount().unmount();
  world.run_until(world.now_us() + 1'100'000);
  result.violations.insert(result.violations.end(), world.complaints.begin(), world.complaints.end());
  return result;
}

}  // namespace kinfs::sim
