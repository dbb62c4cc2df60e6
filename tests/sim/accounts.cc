#include "sim/accounts.h"

#include <fmt/format.h>

#include "fs/past/requests.h"
#include "sim/disk_truth.h"

namespace kinfs::sim {
namespace {

constexpr fs::Caller kClerk{1000, 1000, 41};
constexpr std::int64_t kSurePauseUs = 2'000'000;

std::string books_of(std::size_t host) { return fmt::format("books{}", host); }
std::string other_tray(const std::string& tray) { return tray == "in" ? "out" : "in"; }

}  // namespace

Result<Unit> Accounts::set_up(SimMount& mount) {
  Result<Unit> done;
  for (std::size_t host = 0; done && host < std::min<std::size_t>(books_.size(), 3); ++host)
    done = run_to_end(world_, mount.mkdir(fs::kRootNode, books_of(host), kClerk));
  return done;
}

Task<Result<std::uint64_t>> Accounts::create(Books& books, std::string tray, std::string name) {
  books.states.push_back(books.states.back());
  books.states.back()[tray + "/" + name];
  const fs::OpenFlags flags{.write = true};
  const auto made = co_await books.mount->files().create(books.trays.at(tray), name, 0644, flags, kClerk);
  co_return made.map([](const fs::Created& one) { return one.opened.handle; });
}

Task<Result<Unit>> Accounts::write(Books& books, std::string path, std::uint64_t handle, Bytes text) {
  books.states.push_back(books.states.back());
  auto& content = books.states.back()[path];
  const auto offset = content.size();
  content += text;
  const auto written = co_await books.mount->files().write(handle, offset, text, /*append=*/false, kClerk);
  co_return written.map([](std::size_t) { return Unit{}; });
}

Task<Result<Unit>> Accounts::move(Books& books, std::string tray, std::string name) {
  const auto from = tray + "/" + name, to = other_tray(tray) + "/" + name;
  Texts next;
  for (const auto& [path, text] : books.states.back())
    next[path == from || path.starts_with(from + "/") ? to + path.substr(from.size()) : path] = text;
  books.states.push_back(std::move(next));
  auto found = co_await books.mount->find(books.trays.at(tray), name, kClerk);
  if (!found) co_return pass(std::move(found));
  const fs::RenameFlags flags;
  const auto old_tray = books.trays.at(tray), new_tray = books.trays.at(other_tray(tray));
  co_return co_await books.mount->files().rename(old_tray, name, new_tray, name, flags, kClerk);
}

Task<Result<Unit>> Accounts::open_books(Books& books) {
  auto& mount = *books.mount;
  auto node = co_await mount.find(fs::kRootNode, books_of(mount.client().home()), kClerk);
  if (node.value_or(0) == 0) co_return fail(Errc::kNotFound, "the books are not there");
  books.top = *node;
  const std::vector<std::string> trays{"in", "out", "in/box"};
  for (const auto& path : trays) {
    const auto parent = path == "in/box" ? books.trays.at("in") : books.top;
    auto made = co_await mount.files().mkdir(parent, path.substr(path.find('/') + 1), 0755, kClerk);
    if (!made) co_return pass(std::move(made));
    books.trays[path] = made->attr.node;
  }
  const std::vector<std::pair<std::string, std::string>> files{{"in", "debit"}, {"out", "credit"}, {"in/box", "label"}};
  for (const auto& [tray, name] : files) {
    auto handle = co_await create(books, tray, name);
    if (!handle) co_return pass(std::move(handle));
    books.handles[fs::joined_path(tray, name)] = *handle;
  }
  co_return co_await mount.files().flush(books.handles.at("in/box/label"));
}

Task<Result<Unit>> Accounts::step(Books& books) {
  auto& files = books.mount->files();
  const auto name = fmt::format("receipt{}", world_.between(1, 3)), line = fmt::format("<entry {}>", ++count_);
  const std::string box = "box", tray = books.states.back().contains("in/" + name) ? "in" : "out";
  const auto path = tray + "/" + name;
  const auto dice = world_.between(0, 9);
  if (dice < 3) {
    const std::string debit = "in/debit", credit = "out/credit";
    auto done = co_await write(books, debit, books.handles.at(debit), line);
    if (done) done = co_await write(books, credit, books.handles.at(credit), line);
    co_return done;
  }
  if (dice < 5) co_return co_await move(books, std::exchange(books.box, other_tray(books.box)), box);
  if (!books.states.back().contains(path)) {
    auto handle = co_await create(books, tray, name);
    if (!handle) co_return pass(std::move(handle));
    const auto text = line + Bytes(world_.chance() < 0.2 ? 17 << 10 : 0, '.');
    auto done = co_await write(books, path, *handle, text);
    if (done) done = co_await files.flush(*handle);
    files.release(*handle);
    co_return done;
  }
  if (dice < 9) co_return co_await move(books, tray, name);
  books.states.push_back(books.states.back());
  books.states.back().erase(path);
  (void)co_await books.mount->find(books.trays.at(tray), name, kClerk);
  co_return co_await files.unlink(books.trays.at(tray), name, kClerk);
}

Task<Unit> Accounts::keep_books(SimMount& mount) {
  auto& books = books_.at(mount.client().home());
  Result<Unit> done;
  if (books.mount == nullptr) {
    books.mount = &mount;
    done = co_await open_books(books);
  }
  books.has_failed |= books.mount != &mount;
  for (auto left = world_.between(1, 40); left > 0 && done && !books.has_failed; --left) {
    co_await rest(world_, world_.between(0, 20'000));
    done = co_await step(books);
  }
  books.has_failed |= !done;
  co_return Unit{};
}

Task<Result<Bytes>> Accounts::ask(std::size_t host, std::string command, std::vector<std::string> arguments) {
  auto question = fs::unpack<fs::InstantQuestion>(arguments.at(0)).value();
  if (world_.bug() == kSnapshotLiveRows && question.verb == fs::InstantQuestion::Verb::kScan) {
    co_await rest(world_, 30'000);  // as between the folders of a large tree
    fs::Instant now(std::bind_front(ask_daemon, std::ref(world_), host));
    (void)co_await now.catch_up();
    (void)co_await now.freeze();
    question.number = now.number();
    arguments.at(0) = fs::pack(question);
    auto answer = co_await ask_daemon(world_, host, command, arguments);
    (void)co_await now.end();
    co_return answer;
  }
  co_return co_await ask_daemon(world_, host, command, arguments);
}

Task<Unit> Accounts::make(SimMount& mount) {
  const auto host = mount.client().home();
  const auto& books = books_.at(host);
  settle::HistoryCall call;
  call.set_path(books_of(host));
  call.set_create_snapshot(fmt::format("audit{}", ++count_));
  const auto first = std::max<std::ptrdiff_t>(std::ssize(books.states) - 2, 0);
  const auto began_us = world_.now_us();
  const auto ask_own = std::bind_front(&Accounts::ask, this, host);
  fs::Filesystem idle(mount.client(), mount.files().shared().env, kVolumeHome);
  auto& paused = world_.bug() == kSkipPause ? idle : mount.files();
  const auto made = co_await fs::create_snapshot(album_.past_of(mount), paused, ask_own, call, user_with(0));
  world_.trace(fmt::format("a program on {} makes the snapshot {}{}", mount.client().host(), call.create_snapshot(),
                           made ? "" : ", and fails: " + made.error().text));
  if (!made) co_return Unit{};
  auto& noted = made_[made->name];
  noted.host = host;
  if (books.mount == &mount && !books.has_failed && mount.client().detours() == 0 &&
      world_.now_us() - began_us < kSurePauseUs)
    noted.states.assign(books.states.begin() + first, books.states.end());
  co_return Unit{};
}

Task<Unit> Accounts::audit(SimMount& mount) {
  if (made_.empty() || world_.chance() < 0.7) co_return co_await make(mount);
  settle::HistoryCall call;
  call.set_remove_snapshot(made_.extract(std::next(made_.begin(), world_.between(0, std::ssize(made_) - 1))).key());
  const auto done = co_await fs::answer_history_call(album_.past_of(mount), fs::kPastBit, call, user_with(0));
  world_.trace(fmt::format("a program on {} removes the snapshot {}{}", mount.client().host(), call.remove_snapshot(),
                           done ? "" : ", and fails"));
  co_return Unit{};
}

bool Accounts::has_garbage() const {
  const auto& store = world_.store(0);
  std::map<Bytes, std::set<Bytes>> needed;
  fs::SnapshotIndex index(store);
  return std::ranges::any_of(store.row_keys(), [&](const RowKey& key) {
    if (!key.partition_key.starts_with(fs::kSnapshotPrefix) || !store.get(key).value_or(Row{}).is_live()) return false;
    const auto [keys, is_new] = needed.try_emplace(key.partition_key);
    const auto all = is_new ? fs::snapshots_in(store, key.partition_key).value() : std::vector<fs::Snapshot>();
    for (const auto& one : all) {
      const auto members = fs::at_once(index.members(one.key, one.root, "", &keys->second));
      for (const auto& member : members.value_or(fs::SnapshotMembers())) keys->second.insert(member.key);
    }
    return !keys->second.contains(key.sort_key);
  });
}

void Accounts::judge(SimMount& mount, bool had_full_disks) {
  auto& snapshots = album_.past_of(mount).reader().snapshots();
  for (const auto& one : run_to_end(world_, snapshots.list(std::nullopt)).value_or(std::vector<fs::Snapshot>())) {
    if (!made_.contains(one.name)) (void)run_to_end(world_, snapshots.remove(one));
  }
  int waits = 0;
  for (; waits < 40 && has_garbage(); ++waits) world_.run_until(world_.now_us() + 5'000'000);
  if (waits == 40 && !had_full_disks) world_.complaints.insert("rows of removed snapshots stay");
  for (const auto& [name, made] : made_) {
    const auto top = fmt::format("at/{}/{}", name, books_of(made.host));
    const auto texts = read_history(world_, mount, 0, {top});
    const auto listed = run_to_end(world_, snapshots.find(fs::root_directory(), name));
    if (!texts || !listed || !listed->is_whole) {
      world_.complaints.insert(
          fmt::format("the snapshot {} cannot be read: {}", name, texts ? "" : texts.error().text));
      continue;
    }
    if (made.states.empty() || had_full_disks) continue;
    Texts found;
    for (const auto& [path, text] : *texts) found[path.substr(top.size() + 1)] = text;
    if (made.states.size() > 2) world_.reached.insert(Case::kSnapshotBesideWriter);
    if (std::ranges::count(made.states, found) != 0) continue;
    for (const auto& [path, text] : found) world_.trace(fmt::format("{} has {}: {} bytes", name, path, text.size()));
    world_.complaints.insert(fmt::format("the snapshot {} is no state that its books have had", name));
  }
}

}  // namespace kinfs::sim
