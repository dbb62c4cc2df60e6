// The part of Programs in which hosts contend for one file: by locks, beside a log, or about its mode. Also their work
// in a local folder.
#include <fmt/format.h>

#include "fs/format/keys.h"
#include "sim/mixed_programs.h"

namespace kinfs::sim {
namespace {

constexpr fs::Caller kRival{Programs::kOwner, Programs::kOwner, 5};
constexpr fs::OpenFlags kInPlace{.read = true, .write = true};
constexpr std::size_t kAllBytes = 1 << 20;
constexpr ByteView kDatabaseHead("SQLite format 3\0", 16);
const std::string kTally = "tally", kBuild = "build", kCatalogue = "catalogue.db", kLog = "catalogue.db-wal",
                  kSafe = "safe", kLetter = "letter";

Task<Unit> close_file(SimMount& mount, std::uint64_t handle) {
  (void)co_await mount.files().flush(handle);
  mount.files().release(handle);
  co_return Unit{};
}

}  // namespace

Result<Unit> Programs::set_up_rivals(SimMount& mount) {
  auto& files = mount.files();
  Result<Unit> done;
  const auto run = [&](auto task) {
    if (done) done = run_to_end(world_, std::move(task)).map([](const auto&) { return Unit{}; });
  };
  run(mount.save(fs::kRootNode, kTally, "tally", kRival));
  run(mount.save(fs::kRootNode, kLetter, "letter", kRival));
  run(mount.save(fs::kRootNode, kCatalogue, Bytes(kDatabaseHead), kRival));
  run(mount.mkdir(fs::kRootNode, kSafe, kRival));
  run(files.local_folders().set_rules(fs::kRootNode, {{kBuild}}, true, [](std::uint32_t) { return true; }));
  run(mount.mkdir(fs::kRootNode, kBuild, kRival));
  run(files.fsync_directory(fs::kRootNode));
  return done;
}

void Programs::shows(std::size_t host, const RowKey& key, const Row& row) {
  for (const auto& version : row.versions) {
    if (version.tombstone) continue;
    const bool is_keepers = version.host == world_.member(keeper_among(world_.hosts())).name;
    if (version.value.find(kDatabaseHead) != Bytes::npos && (is_keepers || fs::facts_of(version).is_logged))
      knows_log_.insert(host);
    if (!has_closed_ || (!key.sort_key.empty() && fs::name_of(key.sort_key) != kLetter)) continue;
    const auto mode = key.sort_key.empty() ? fs::decode_attributes(version.value).map(&fs::DirectoryAttributes::mode)
                                           : fs::decode_entry(version.value).map(&fs::Entry::mode);
    if (mode && (*mode & 077) == 0) knows_closing_.insert(host);
  }
}

Task<bool> Programs::commit(SimMount& mount, std::uint64_t handle, std::uint64_t offset, const char* kind) {
  const auto line = new_line(kind);
  const auto written = co_await mount.files().write(handle, offset, line, false);
  const auto synced = co_await mount.files().fsync(handle);
  tell(mount, fmt::format("writes {}{}", line, written && synced ? "" : ", and fails"));
  if (written && synced) promises_.confirmed.push_back(line);
  co_return written.has_value() && synced.has_value();
}

Task<Unit> Programs::tally(SimMount& mount) {
  const auto file = co_await mount.open(fs::kRootNode, kTally, kInPlace, kRival);
  if (!file) co_return Unit{};
  const LockRange whole{0, kLastLockByte, true};
  const auto request = std::make_shared<fs::LockRequest>(fs::Lock{whole, 1, file->handle, 1}, /*waits=*/true);
  const auto doubts = mount.client().unsure_locks();
  const auto asked_us = world_.now_us();
  const auto outcome = co_await mount.files().locks().lock(request);
  if (outcome == fs::LockOutcome::kLocked) {
    lock_holders_[&mount] = {doubts, asked_us};
    const auto is_sure = [](const auto& holder) {
      const auto& client = holder.first->client();
      const auto [doubts_then, since_us] = holder.second;
      return !client.is_dead() && client.unsure_locks() == doubts_then && client.offline_until_us() < since_us;
    };
    if (std::ranges::count_if(lock_holders_, is_sure) > 1) world_.complaints.insert("two hosts hold one lock");
    const auto text = co_await mount.files().read(file->handle, 0, kAllBytes);
    co_await rest(world_, world_.between(0, 300'000));
    bool is_confirmed = false;
    if (text) is_confirmed = co_await commit(mount, file->handle, text->size(), "tallied");
    if (is_confirmed) promises_.edited.push_back(promises_.confirmed.back());
    lock_holders_.erase(&mount);
  }
  co_await mount.files().locks().unlock(file->node, 1, whole);
  co_return co_await close_file(mount, file->handle);
}

Task<Unit> Programs::build(SimMount& mount) {
  const auto folder = co_await mount.find(fs::kRootNode, kBuild, kRival);
  if (folder.value_or(0) == 0) co_return Unit{};
  const auto name = fmt::format("object{}", ++steps_);
  const auto made = co_await mount.files().create(*folder, name, 0644, kInPlace, kRival);
  if (!made) co_return Unit{};
  const auto offset = habits_.large_files && world_.chance() < 0.2 ? fs::kInlineBytes : 0;
  const bool is_confirmed = co_await commit(mount, made->opened.handle, offset, "built");
  if (is_confirmed) {
    promises_.built[promises_.confirmed.back()] = mount.client().home();
    promises_.confirmed.pop_back();
  }
  co_return co_await close_file(mount, made->opened.handle);
}

Task<Unit> Programs::keep_catalogue(SimMount& mount) {
  if (world_.chance() < 0.8 || std::exchange(has_begun_log_, true)) co_return Unit{};
  const auto database = co_await mount.open(fs::kRootNode, kCatalogue, kInPlace, kRival);
  if (!database) co_return Unit{};
  const auto text = co_await mount.files().read(database->handle, 0, kAllBytes);
  const auto log = co_await mount.files().create(fs::kRootNode, kLog, 0644, kInPlace, kRival);
  tell(mount, "begins a log");
  if (log) {
    const bool is_confirmed = co_await commit(mount, log->opened.handle, 0, "logged");
    if (is_confirmed && text && !has_parted_log_) promises_.logged_database = *text;
    co_await rest(world_, world_.between(0, 3'000'000));
    co_await close_file(mount, log->opened.handle);
  }
  co_return co_await close_file(mount, database->handle);
}

Task<Unit> Programs::relink_catalogue(SimMount& mount, std::uint64_t node) {
  const auto other = fmt::format("catalogue{}.db", ++steps_);
  // A program that finds its database gone is not protected, as on a local disk.
  const auto gone = promises_.logged_database && world_.chance() < 0.5 ? kCatalogue : other;
  tell(mount, fmt::format("links the catalogue as {}, and removes {}", other, gone));
  const auto linked = co_await mount.files().link(node, fs::kRootNode, other, kRival);
  co_await rest(world_, world_.between(0, 300'000));
  if (linked) (void)co_await mount.files().unlink(fs::kRootNode, gone, kRival);
  if (gone == kCatalogue && knows_log_.contains(mount.client().home())) promises_.logged_database.reset();
  co_return Unit{};
}

Task<Unit> Programs::visit_catalogue(SimMount& mount) {
  const auto database = co_await mount.open(fs::kRootNode, kCatalogue, kInPlace, kRival);
  if (!database) co_return Unit{};
  const auto text = co_await mount.files().read(database->handle, 0, kAllBytes);
  const bool links = habits_.links && world_.chance() < 0.3;
  if (text && !links && !knows_log_.contains(mount.client().home())) {
    co_await rest(world_, world_.between(0, 500'000));
    co_await commit(mount, database->handle, text->size(), "catalogued");
  }
  co_await close_file(mount, database->handle);
  if (links) co_await relink_catalogue(mount, database->node);
  co_return Unit{};
}

Task<Unit> Programs::lock_away(SimMount& mount) {
  if (world_.chance() < 0.8 || std::exchange(has_closed_, true)) co_return Unit{};
  const auto name = world_.chance() < 0.5 ? kSafe : kLetter;
  const auto line = new_line("locked away");
  tell(mount, "closes " + name);
  const auto is_closed = co_await mount.chmod(fs::kRootNode, name, 0700, kRival);
  const auto safe = co_await mount.find(fs::kRootNode, kSafe, kRival);
  if (!is_closed || safe.value_or(0) == 0) co_return Unit{};
  const auto folder = name == kSafe ? *safe : fs::kRootNode;
  const auto is_secure = co_await secure(mount, folder);
  if (!is_secure) co_return Unit{};
  if (!has_opened_) promises_.locked_away.push_back(line);
  (void)co_await mount.save(folder, kLetter, line, kRival);
  co_return Unit{};
}

Task<Unit> Programs::tidy_modes(SimMount& mount) {
  const auto name = world_.chance() < 0.5 ? kSafe : kLetter;
  const auto found = co_await mount.files().lookup(fs::kRootNode, name, kRival);
  if (!found || found->attr.node == 0 || knows_closing_.contains(mount.client().home())) co_return Unit{};
  tell(mount, "changes the mode of " + name);
  (void)co_await mount.chmod(fs::kRootNode, name, found->attr.mode ^ 020, kRival);
  // On a local disk too, the closing may come between stat(2) and chmod(2).
  if (knows_closing_.contains(mount.client().home())) has_opened_ = true, promises_.locked_away.clear();
  co_return Unit{};
}

}  // namespace kinfs::sim
