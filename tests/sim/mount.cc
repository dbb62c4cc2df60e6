#include "sim/mount.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <variant>

#include "fs/format/space_call.h"
#include "sim/local_host.h"
#include "sim/reach.h"
#include "storage/model/local_volume.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kPatienceUs = 10'000'000;  // of a system call
constexpr std::int64_t kSilenceUs = 3'000'000;    // then another host is asked
constexpr std::int64_t kPauseUs = 100'000;
constexpr std::int64_t kMountTickUs = 250'000;

bool is_unsure_read(const cluster::Answer& answer) {
  const auto* get = std::get_if<GetResult>(&answer);
  const auto* scan = std::get_if<ScanResult>(&answer);
  return (get != nullptr && get->degraded) || (scan != nullptr && scan->degraded);
}

/// Most disks have no size, and their runs need no such calls.
Task<Result<Bytes>> ask_for_space(World* world, std::size_t host, const MountClient* client,
                                  std::vector<Bytes> arguments) {
  const auto is_small = [&] {
    for (std::size_t one = 0; one < world->hosts(); ++one) {
      if (const auto bytes = world->usage(one).total_bytes; bytes != 0 && bytes < 1ULL << 40) return true;
    }
    return false;
  };
  if (client->is_dead() || !world->up(host) || !is_small()) co_return fail(Errc::kUnavailable, "no daemon is asked");
  auto asking = ask_daemon(*world, host, fs::SpaceCall::kName, std::move(arguments));
  co_return co_await asking;
}

}  // namespace

Task<Unit> rest(World& world, std::int64_t delay_us) {
  const Promise<Unit> rested;
  world.after(delay_us, [rested] { rested.set(Unit{}); });
  co_return co_await rested;
}

std::size_t MountClient::host_to_ask(std::size_t attempt) const {
  if (world_.roams(host_) && world_.bug() != PlantedBug::kAskElsewhere) return host_;
  const auto other = (host_ + attempt) % world_.hosts();
  const bool is_reached = other == host_ || (!world_.is_cut(host_, other) && !world_.is_cut(other, host_));
  return is_reached && world_.up(other) && !world_.roams(other) ? other : host_;
}

NodeId MountClient::host_id() const {
  if (world_.bug() == kMixOwnFiles) return world_.member(0).node;
  if (world_.bug() == kShowRemovedFolders) return fs::kAllHosts;
  return world_.bug() == kHideLocalFiles ? NodeId{UINT64_MAX} : world_.member(host_).node;
}

Task<cluster::Answer> MountClient::ask(cluster::Request request) {
  const auto until_us = world_.now_us() + kPatienceUs;
  const auto* lock = std::get_if<LockCall>(&request);
  const bool follows = std::holds_alternative<cluster::ChangesRequest>(request) ||
                       (lock != nullptr && lock->verb == LockCall::Verb::kListen);
  if (world_.bug() == kShareLocalFolders && is_for_local_volume(request)) *volume_in(request) = kVolumeHome;
  const bool is_local = is_for_local_volume(request);
  bool tried_before = false;
  for (std::size_t attempt = 0;; ++attempt) {
    if (is_dead_) co_return Error{Errc::kTimeout, "the mount has ended"};
    // A real daemon gives signs of life while it waits for a sync.
    const auto silence_us = world_.has_slow_disk() ? 2 * kSilenceUs : kSilenceUs;
    const auto wait_us = std::min(silence_us, until_us - world_.now_us());
    const Promise<std::optional<cluster::Answer>> answered;
    const auto reply = [answered](std::optional<cluster::Answer> answer) { answered.set(std::move(answer)); };
    const auto asked = is_local || (follows && !roams()) ? host_ : host_to_ask(attempt);
    if (is_local) spawn(local_->ask(request), reply);
    if (!is_local) world_.request(asked, request, static_cast<std::uint32_t>(wait_us / 1000), reply);
    auto answer = co_await answered;
    // A power cut takes the queue, and on a real host the mount too.
    if (std::holds_alternative<cluster::FlushRequest>(request) && world_.losses(host_) != losses_) {
      drop_tail();
      co_return PutResult{.degraded = true};
    }
    detours_ += answer && asked != host_ ? 1 : 0;
    unsure_reads_ += answer && is_unsure_read(*answer) ? 1 : 0;
    const auto* error = answer ? std::get_if<Error>(&*answer) : nullptr;
    if (error != nullptr && error->code != Errc::kBusy) co_return *error;
    if (answer && error == nullptr) {
      if (tried_before) co_return cluster::leave_open(std::move(*answer));
      co_return std::move(*answer);
    }
    tried_before |= !answer;
    if (world_.now_us() + 2 * kPauseUs > until_us) co_return Error{Errc::kTimeout, "no host answers"};
    // A mount may find its restarted daemon late, and miss changes meanwhile.
    const auto most_us = std::min(kReconnectUs, until_us - world_.now_us() - kPauseUs);
    co_await rest(world_, follows ? world_.between(kPauseUs, most_us) : kPauseUs);
  }
}

void MountClient::show_put(VolumeId volume, const Bytes& partition_key, const std::vector<RowPut>& rows,
                           const PutResult& done) {
  for (std::size_t i = 0; i < done.rows.size(); ++i) {
    auto row = rows[i].base;
    for (std::size_t k = 0; k < rows[i].add.size(); ++k) {
      if (const auto dot = done.rows[i].added[k]; dot != Dot{}) add_version(row, rows[i].add[k], dot);
    }
    shows_({volume, partition_key, rows[i].sort_key}, row);
  }
}

std::optional<PutResult> MountClient::put_ahead(VolumeId volume, const Bytes& partition_key, std::vector<RowPut>& rows,
                                                const std::vector<const Row*>& known) {
  if (std::exchange(losses_, world_.losses(host_)) != losses_) drop_tail();
  const auto meant = rows;
  auto done = QueueClient::put_ahead(volume, partition_key, rows, known);
  if (!done) return done;
  ++puts_ahead_;
  world_.reached.insert(roams() ? Case::kPutAheadOnLaptop : Case::kPutAheadWithLease);
  unsure_puts_ += roams() ? 1 : 0;  // see World::roams()
  show_put(volume, partition_key, meant, *done);
  return done;
}

Task<Result<PutResult>> MountClient::put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                         PutOptions options) {
  const auto meant = rows;
  const auto extra = bugs_.spoil(partition_key, &rows);
  bugs_.judge_by_clock(wall_ms(), &rows);
  auto done = co_await QueueClient::put(volume, partition_key, std::move(rows), options);
  unsure_puts_ += !done || done->degraded;
  if (done) show_put(volume, partition_key, meant, *done);
  if (extra && (!done || done->unseen.empty())) {
    std::vector<RowPut> more(1, extra->second);
    for (auto& version : more.front().add) version.event = next_event(), version.hlc = next_hlc();
    options.exclusive = false;
    (void)co_await RequestClient::put(volume, extra->first, std::move(more), options);
  }
  if (done && bugs_.denies(meant)) co_return fail(Errc::kInvalid, "refused");
  co_return done;
}

Task<Result<Changes>> MountClient::changes(std::uint64_t after, bool wants_lease) {
  if ((!roams() && !world_.has_leases()) || is_unmounted_) co_return Changes{};
  auto changes = co_await QueueClient::changes(after, wants_lease);
  if (hears_from_us_ > world_.now_us()) co_await rest(world_, hears_from_us_ - world_.now_us());
  co_return changes;
}

Task<Result<LockResult>> MountClient::lock(Bytes partition_key, LockCall call) {
  if (world_.bug() == PlantedBug::kSkipRenewals && call.verb == LockCall::Verb::kHold && !call.held.empty()) {
    co_return LockResult{LockResult::Verdict::kGranted};
  }
  if (call.verb == LockCall::Verb::kListen) {
    if (is_unmounted_) co_return LockResult{};
    co_return co_await RequestClient::lock(std::move(partition_key), std::move(call));
  }
  const auto has_ended = std::make_shared<bool>(false);
  world_.after(kLockLeaseMs * 1000 / 2, [this, has_ended] { unsure_locks_ += !*has_ended; });
  auto result = co_await RequestClient::lock(std::move(partition_key), std::move(call));
  *has_ended = true;
  const bool is_offline = result && result->verdict == LockResult::Verdict::kNotShared;
  unsure_locks_ += !result || result->verdict == LockResult::Verdict::kAlone || is_offline;
  if (is_offline) offline_until_us_ = world_.now_us() + kMountTickUs;
  co_return result;
}

SimMount::SimMount(World& world, std::size_t host, MountClient::Shows shows, std::size_t number)
    : world_(world),
      client_(world, host, ClientId{1000 + host + (world.bug() == PlantedBug::kReuseEvents ? 0 : 10'000 * number)},
              std::move(shows)),
      env_(world, host),
      files_(routes_, env_, kVolumeHome) {
  files_.ask_for_space_by(std::bind_front(ask_for_space, &world, host, &client_));
  tick();
}

void SimMount::tick() {
  world_.after(kMountTickUs, [this] {
    if (client_.is_dead()) return;
    files_.tick();
    tick();
  });
}

Task<Result<std::uint64_t>> SimMount::find(std::uint64_t directory, std::string name, fs::Caller caller) {
  auto found = co_await files_.lookup(directory, std::move(name), caller);
  if (!found) co_return pass(std::move(found));
  co_return found->attr.node;
}

Task<Result<Unit>> SimMount::mkdir(std::uint64_t directory, std::string name, fs::Caller caller) {
  auto made = co_await files_.mkdir(directory, std::move(name), 0755, caller);
  if (!made) co_return pass(std::move(made));
  co_return Unit{};
}

Task<Result<Unit>> SimMount::make(std::uint64_t directory, std::string name, fs::Caller caller) {
  auto created = co_await files_.create(directory, std::move(name), 0644, {.write = true, .exclusive = true}, caller);
  if (!created) co_return pass(std::move(created));
  auto flushed = co_await files_.flush(created->opened.handle);
  files_.release(created->opened.handle);
  co_return flushed;
}

Task<Result<SimMount::Open>> SimMount::open(std::uint64_t directory, std::string name, fs::OpenFlags flags,
                                            fs::Caller caller) {
  for (int attempt = 0;; ++attempt) {
    auto node = co_await find(directory, name, caller);
    if (!node) co_return pass(std::move(node));
    if (*node == 0) co_return fail(Errc::kNotFound, name);
    auto opened = co_await files_.open(*node, flags, caller);
    if (opened) co_return Open{*node, opened->handle};
    if (opened.error().code != Errc::kNotFound || attempt > 0) co_return pass(std::move(opened));
  }
}

Task<Result<bool>> SimMount::write_and_close(Open file, Bytes text, bool append) {
  auto written = co_await files_.write(file.handle, 0, std::move(text), append);
  auto flushed = co_await files_.flush(file.handle);
  const auto attr = co_await files_.getattr(file.node);
  files_.release(file.handle);
  if (!written) co_return pass(std::move(written));
  if (!flushed) co_return pass(std::move(flushed));
  co_return attr && attr->links > 0;
}

Task<Result<bool>> SimMount::save(std::uint64_t directory, std::string name, Bytes text, fs::Caller caller,
                                  std::uint32_t mode) {
  const fs::OpenFlags flags{.write = true, .truncate = true};
  auto file = co_await open(directory, name, flags, caller);
  if (!file && file.error().code == Errc::kNotFound) {
    auto created = co_await files_.create(directory, std::move(name), mode, flags, caller);
    if (!created) co_return pass(std::move(created));
    file = Open{created->found.attr.node, created->opened.handle};
  }
  if (!file) co_return pass(std::move(file));
  co_return co_await write_and_close(*file, std::move(text), false);
}

Task<Result<Unit>> SimMount::save_sparse(std::string name, std::uint64_t pieces, std::uint64_t stride) {
  const fs::OpenFlags flags{.write = true, .exclusive = true};
  const fs::Caller root{0, 0, 1};
  auto made = co_await files_.create(fs::kRootNode, name, 0644, flags, root);
  if (!made) co_return pass(std::move(made));
  const auto handle = made->opened.handle;
  Result<Unit> done;
  for (std::uint64_t piece = 0; done && piece < pieces; ++piece) {
    const auto text = fmt::format("piece {} of {}", piece, name);
    auto written = co_await files_.write(handle, piece * stride, text, false);
    if (!written) done = pass(std::move(written));
  }
  if (done) done = co_await files_.fsync(handle);
  if (done) done = co_await files_.flush(handle);
  files_.release(handle);
  co_return done;
}

Task<Result<bool>> SimMount::append(std::uint64_t directory, std::string name, Bytes text, fs::Caller caller) {
  auto file = co_await open(directory, std::move(name), {.read = true, .write = true}, caller);
  if (!file) co_return pass(std::move(file));
  co_return co_await write_and_close(*file, std::move(text), true);
}

Task<Result<Unit>> SimMount::chmod(std::uint64_t directory, std::string name, std::uint32_t mode, fs::Caller caller) {
  auto node = co_await find(directory, name, caller);
  if (!node) co_return pass(std::move(node));
  if (*node == 0) co_return fail(Errc::kNotFound, name);
  const fs::Change change{.mode = mode};
  auto changed = co_await files_.setattr(*node, change, 0, caller);
  if (!changed) co_return pass(std::move(changed));
  co_return Unit{};
}

Task<Result<Bytes>> SimMount::read(std::uint64_t directory, std::string name, fs::Caller caller) {
  auto file = co_await open(directory, std::move(name), {.read = true}, caller);
  if (!file) co_return pass(std::move(file));
  auto bytes = co_await files_.read(file->handle, 0, 1 << 20);
  files_.release(file->handle);
  co_return bytes;
}

Task<Result<std::vector<fs::Listed>>> SimMount::list(std::uint64_t directory) {
  std::vector<fs::Listed> all;
  const auto handle = files_.opendir(directory);
  if (!handle) co_return fail(handle.error().code, handle.error().text);
  for (std::uint64_t cookie = 0;;) {
    auto page = co_await files_.readdir(*handle, cookie, 4096, false);
    if (!page) {
      files_.releasedir(*handle);
      co_return pass(std::move(page));
    }
    if (page->empty()) break;
    cookie = page->back().cookie;
    for (auto& name : *page) {
      if (name.name != "." && name.name != "..") all.push_back(std::move(name));
    }
  }
  files_.releasedir(*handle);
  co_return all;
}

bool had_majorities(World& world, const std::vector<std::unique_ptr<SimMount>>& mounts) {
  const auto counters = world.counters();
  return counters.degraded_reads + counters.degraded_puts == 0 && std::ranges::all_of(mounts, [](const auto& mount) {
           const auto& client = mount->client();
           const auto doubts = client.unsure_locks() + (client.roams() ? 0 : client.unsure_puts());
           return client.offline_until_us() < 0 && (client.is_dead() || doubts == 0);
         });
}

}  // namespace kinfs::sim
