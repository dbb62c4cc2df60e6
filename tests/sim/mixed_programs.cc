#include "sim/mixed_programs.h"

#include <fmt/format.h>

#include "fs/control/service.h"
#include "fs/past/requests.h"
#include "fs/settle/auto_merge.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

constexpr auto kUser = Programs::kOwner;
constexpr fs::Caller kScanner{kUser, kUser, 1}, kSweeper{kUser, kUser, 2}, kEditor{kUser, kUser, 3},
    kDiarist{kUser, kUser, 4};
constexpr std::size_t kPaddingBytes = 17 << 10;  // more than a row holds

std::string paragraph_of(std::size_t host) { return fmt::format("paragraph {}:", host + 1); }

}  // namespace

Bytes Programs::new_line(const char* kind) { return fmt::format("<{} {}>", kind, ++steps_); }

void Programs::tell(SimMount& mount, const std::string& what) {
  if (world_.tracing()) world_.trace(fmt::format("a program on {} {}", mount.client().host(), what));
}

Result<Unit> Programs::set_up(SimMount& mount, bool merges) {
  auto& files = mount.files();
  Bytes plan;
  for (std::size_t host = 0; host < world_.hosts(); ++host) plan += paragraph_of(host) + "\none\ntwo\nthree\n";
  Result<Unit> done;
  const auto run = [&](auto task) {
    if (done) done = run_to_end(world_, std::move(task)).map([](const auto&) { return Unit{}; });
  };
  run(files.setattr(fs::kRootNode, {.mode = 0755, .uid = kUser, .gid = kUser}, 0, {}));
  run(mount.save(fs::kRootNode, "plan", plan, kDiarist));
  run(mount.save(fs::kRootNode, "notes", "notes", kDiarist));
  run(mount.mkdir(fs::kRootNode, "archive", kDiarist));
  run(mount.mkdir(fs::kRootNode, "diary", kDiarist));
  if (merges) run(files.setxattr(fs::kRootNode, {fs::kAutoMerge, "1"}, kDiarist));
  run(files.fsync_directory(fs::kRootNode));
  return done;
}

Task<std::uint64_t> Programs::folder_of(SimMount& mount, const Promises::Scan& scan, fs::Caller caller) {
  if (scan.folder.empty()) co_return fs::kRootNode;
  const auto found = co_await mount.find(fs::kRootNode, scan.folder, caller);
  co_return found.value_or(0);
}

Task<Unit> Programs::scan(SimMount& mount) {
  auto& files = mount.files();
  const auto name = last_scans_[mount.client().home()] = fmt::format("scan{}", ++steps_);
  auto& noted = promises_.scans[name];
  noted.mount = &mount;
  if (world_.chance() < 0.5) noted.folder = fmt::format("box{}", steps_);
  if (!noted.folder.empty()) (void)co_await mount.mkdir(fs::kRootNode, noted.folder, kScanner);
  const auto home = co_await folder_of(mount, noted, kScanner);
  if (home == 0) co_return Unit{};
  const fs::OpenFlags flags{.write = true, .append = world_.chance() < 0.5};
  const auto made = co_await files.create(home, name, 0644, flags, kScanner);
  if (!made) co_return Unit{};
  const auto handle = made->opened.handle;
  std::uint64_t size = 0;
  for (auto left = world_.between(1, 6); left > 0; --left) {
    const auto line = new_line("scanned");
    const Bytes padding(habits_.large_files && world_.chance() < 0.2 ? kPaddingBytes : 0, '.');
    const auto bytes = line + padding + (left == 1 ? kEndOfScan : "");
    const auto written = co_await files.write(handle, size, bytes, flags.append);
    size += written.value_or(0);
    const auto synced = co_await files.fsync(handle);
    tell(mount, fmt::format("writes {} to {}{}", line, name, written && synced ? "" : ", and fails"));
    if (written && synced) promises_.confirmed.push_back(line);
    co_await rest(world_, world_.between(1'000, 1'200'000));
  }
  noted.is_written = false;
  (void)co_await files.flush(handle);
  files.release(handle);
  tell(mount, "closes " + name);
  co_return Unit{};
}

Task<Unit> Programs::sweep(SimMount& mount) {
  auto& files = mount.files();
  const auto step = world_.between(1, std::ssize(last_scans_) - 1);
  const auto name = last_scans_[(mount.client().home() + step) % last_scans_.size()];
  const std::string archive = "archive";
  const auto folder = co_await mount.find(fs::kRootNode, archive, kSweeper);
  if (name.empty() || folder.value_or(0) == 0) co_return Unit{};
  auto& noted = promises_.scans.at(name);
  const auto home = co_await folder_of(mount, noted, kSweeper);
  if (home == 0) co_return Unit{};
  const auto other = fmt::format("other{}", ++steps_);
  const fs::RenameFlags flags;
  const auto dice = world_.between(0, habits_.links ? 7 : 5);
  constexpr std::array kDeeds{"removes", "replaces", "renames",          "moves", "changes the mode of",
                              "reads",   "links",    "links and unlinks"};
  tell(mount, fmt::format("{} {} ({})", kDeeds.at(dice), name, other));
  noted.is_replaced |= dice == 1 || dice >= 6;
  if (dice == 0) (void)co_await files.unlink(home, name, kSweeper);
  if (dice == 1) (void)co_await mount.save(home, other, other, kSweeper);
  if (dice == 1) (void)co_await files.rename(home, other, home, name, flags, kSweeper);
  if (dice == 2) (void)co_await files.rename(home, name, home, other, flags, kSweeper);
  if (dice == 3) (void)co_await files.rename(home, name, *folder, other, flags, kSweeper);
  if (dice == 4) (void)co_await mount.chmod(home, name, 0664, kSweeper);
  if (dice == 5) (void)co_await mount.read(home, name, kSweeper);
  if (!noted.folder.empty() && world_.chance() < 0.7) {
    const bool moves = world_.chance() < 0.2;
    tell(mount, fmt::format("{} {}", moves ? "moves" : "removes", noted.folder));
    if (moves) (void)co_await files.rename(fs::kRootNode, noted.folder, *folder, noted.folder, flags, kSweeper);
    if (!moves) (void)co_await files.rmdir(fs::kRootNode, noted.folder);
  }
  if (dice < 6) co_return Unit{};
  const auto node = co_await mount.find(home, name, kSweeper);
  if (node.value_or(0) != 0) (void)co_await files.link(*node, *folder, other, kSweeper);
  if (dice == 7) (void)co_await files.unlink(*folder, other, kSweeper);
  co_return Unit{};
}

Task<Unit> Programs::edit(SimMount& mount) {
  const std::string plan = "plan", notes = "notes", temporary = fmt::format("new{}", ++steps_);
  const auto paragraph = paragraph_of(mount.client().home());
  auto text = co_await mount.read(fs::kRootNode, plan, kEditor);
  for (auto saves = world_.between(1, 2); text && saves > 0; --saves) {
    (void)co_await mount.read(fs::kRootNode, notes, kEditor);
    co_await rest(world_, world_.between(1'000, 1'500'000));
    const auto line = new_line("typed");
    const auto at = text->find(paragraph);
    text->insert(at == Bytes::npos ? 0 : at + paragraph.size(), line);
    const auto name = world_.chance() < 0.5 ? plan : temporary;
    const auto has_name = co_await mount.save(fs::kRootNode, name, *text, kEditor);
    auto done = has_name.map([](bool) { return Unit{}; });
    const fs::RenameFlags flags;
    if (done && name != plan)
      done = co_await mount.files().rename(fs::kRootNode, name, fs::kRootNode, plan, flags, kEditor);
    tell(mount, fmt::format("saves {} as {}{}", line, name, done ? "" : ", and fails"));
    if (!done || habits_.needs_fsync) continue;
    promises_.confirmed.push_back(line);
    promises_.edited.push_back(line);
  }
  co_return Unit{};
}

Task<Unit> Programs::resolve(SimMount& mount) {
  auto& files = mount.files();
  fs::ControlService service(files, nullptr, std::bind_front(ask_daemon, std::ref(world_), mount.client().home()));
  const auto user = user_with(kUser);
  settle::Request request;
  request.mutable_search();
  const auto found = co_await service.answer(fs::kRootNode, request, user, false);
  if (!found || found->findings().conflicts().empty()) co_return Unit{};
  const auto& all = found->findings().conflicts();
  const auto& file = all.at(static_cast<int>(world_.between(0, all.size() - 1))).files(0);
  if (Office::has(file.plain())) co_return Unit{};
  const auto kept = file.siblings(static_cast<int>(world_.between(0, file.siblings_size() - 1))).name();
  co_await rest(world_, world_.between(0, 300'000));
  *request.mutable_decision()->mutable_file() = file;
  request.mutable_decision()->set_keep(kept);
  if (file.plain().starts_with("catalogue")) has_parted_log_ = true, promises_.logged_database.reset();
  const auto done = co_await service.answer(fs::kRootNode, request, user, false);
  ++steps_;
  tell(mount, fmt::format("keeps {}{}", kept, done ? "" : ", and fails: " + done.error().text));
  co_return Unit{};
}

Task<Unit> Programs::regret(SimMount& mount) {
  if (world_.chance() < 0.7) co_return Unit{};
  const auto line = new_line("regretted");
  const std::string name = fmt::format("draft{}", steps_), versions = "versions";
  const auto text = line + Bytes(world_.chance() < 0.5 ? kPaddingBytes : 0, '.');
  const auto is_saved = co_await mount.save(fs::kRootNode, name, text, kDiarist);
  if (!is_saved) co_return Unit{};
  co_await rest(world_, world_.between(0, 1'200'000));
  if (world_.chance() < 0.5) {
    const auto is_replaced = co_await mount.save(fs::kRootNode, name, name, kDiarist);
    if (!is_replaced) co_return Unit{};
  } else {
    const auto is_removed = co_await mount.files().unlink(fs::kRootNode, name, kDiarist);
    if (!is_removed) co_return Unit{};
  }
  auto& past = album_.past_of(mount);
  const auto user = user_with(kUser);
  auto found = co_await past.lookup(fs::kPastBit, versions, user);
  if (found) found = co_await past.lookup(found->attr.node, name, user);
  if (!found || found->attr.node == 0) co_return Unit{};
  settle::HistoryCall call;
  call.set_forgets(true);
  call.set_path(name);
  const auto done = co_await fs::answer_history_call(past, found->attr.node, call, user);
  tell(mount, fmt::format("forgets {} in {}{}", line, name, done ? "" : ", and fails"));
  if (done && done->forgotten() != 0) promises_.forgotten.push_back(line);
  co_return Unit{};
}

Task<Result<Unit>> Programs::secure(SimMount& mount, std::uint64_t folder) {
  if (!habits_.needs_fsync) co_return Unit{};
  co_return co_await mount.files().fsync_directory(folder);
}

Task<Result<Unit>> Programs::set_diary_mode(SimMount& mount, std::uint32_t mode) {
  tell(mount, fmt::format("sets the mode of diary to {:o}", mode));
  return mount.chmod(fs::kRootNode, "diary", mode, kDiarist);
}

Task<Unit> Programs::keep_diary(SimMount& mount) {
  const std::string diary = "diary", note = "note", secret = fmt::format("secret{}", steps_ % 2);
  const auto folder = co_await mount.find(fs::kRootNode, diary, kDiarist);
  if (folder.value_or(0) == 0 || std::exchange(has_diary_failed_, true)) co_return Unit{};
  const auto noted = promises_.notes.emplace_back(new_line("noted"));
  const auto has_note = co_await mount.save(*folder, note, noted, kDiarist);
  if (!has_note) co_return Unit{};
  auto is_closed = co_await set_diary_mode(mount, 0700);
  if (is_closed) is_closed = co_await secure(mount, *folder);
  if (!is_closed) co_return Unit{};
  for (auto left = world_.between(1, 2); left > 0; --left) {
    co_await rest(world_, world_.between(0, 1'200'000));
    const auto line = promises_.secrets.emplace_back(new_line("secret"));
    tell(mount, fmt::format("writes {} to {}", line, secret));
    const auto is_saved = co_await mount.save(*folder, secret, line, kDiarist);
    if (!is_saved) co_return Unit{};
  }
  co_await rest(world_, world_.between(0, 1'200'000));
  const fs::Change touch{.mtime_ns = world_.wall_ms(mount.client().home()) * 1'000'000};
  if (world_.chance() < 0.5) (void)co_await mount.files().setattr(*folder, touch, 0, kDiarist);
  auto is_removed = co_await mount.files().unlink(*folder, secret, kDiarist);
  if (is_removed) is_removed = co_await secure(mount, *folder);
  if (!is_removed) co_return Unit{};
  const auto is_open = co_await set_diary_mode(mount, 0755);
  has_diary_failed_ = !is_open;
  co_return Unit{};
}

Result<Unit> Programs::close_diary(SimMount& mount) { return run_to_end(world_, set_diary_mode(mount, 0700)); }

void Programs::watch(const fs::NameChange& change) {
  using enum fs::NameChange::Kind;
  const auto scan = promises_.scans.find(change.name);
  if (scan == promises_.scans.end() || change.is_open || (change.kind != kMade && change.kind != kWritten)) return;
  if (scan->second.is_written && !scan->second.is_replaced && !scan->second.mount->client().is_dead())
    world_.complaints.insert("a watcher hears of the close of " + change.name + ", and its program writes on");
}

}  // namespace kinfs::sim
