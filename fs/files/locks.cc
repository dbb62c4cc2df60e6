#include "fs/files/locks.h"

#include <algorithm>

#include "fs/files/own_files.h"
#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

using LockVerb = LockCall::Verb;
using LockVerdict = LockResult::Verdict;

constexpr std::int64_t kRenewLeaseMs = 2'000;
constexpr std::int64_t kTrustLeaseMs = kLockLeaseMs - 1'000;  // clocks differ in their rates
constexpr std::int64_t kUndecidedMs = kLockLeaseMs + 2'000;   // then a request that does not wait is refused
constexpr std::int64_t kKeepUnpublishedMs = 60'000;  // then others get the range, and the changes may become a sibling
constexpr int kTakesToReserve = 6;                   // within one tick

bool is_denial(LockVerdict verdict) { return verdict == LockVerdict::kRefused || verdict == LockVerdict::kUndecided; }

}  // namespace

void Locks::resume(const std::map<std::uint64_t, Bytes>& kept, Keep keep) {
  keep_ = std::move(keep);
  for (const auto& [node, bytes] : kept) {
    auto locks = decode_locks(bytes);
    if (!locks) continue;
    auto& one = *(files_[node] = std::make_shared<LockedFile>());
    static_cast<KeptLocks&>(one) = std::move(*locks);
    one.node = node;
    one.leased = one.table.ranges();
  }
}

Locks::Locked Locks::locked(const FilePtr& file) {
  auto& out = files_[file->node()];
  if (!out) {
    out = std::make_shared<LockedFile>();
    out->node = file->node();
    out->file_id = file->entry().file_id;
    // SQLite locks the index of its log several times for each query, to guard memory that other hosts cannot see.
    const auto names = file->base() ? names_of(file->at(), file->base()->view) : std::vector{file->at()};
    if (std::ranges::none_of(names, [](const RowId& at) { return at.name.ends_with(kLogIndexEnding); }))
      out->holder = read_be64(bytes_view(file_id(shared_.client.next_event()))) | 1;
  }
  out->file = file;
  out->directory = file->at().directory;
  return out;
}

bool Locks::is_sure(const LockedFile& locked) const {
  return locked.lease == Lease::kSure && shared_.env.mono_ms() < locked.sure_until_ms;
}

int Locks::takes_to_reserve() const { return shared_.client.roams() ? 1 : kTakesToReserve; }

LockCall Locks::new_call(const LockedFile& locked, LockVerb verb, const LockWish& wish) {
  // The clock goes on in the process that takes the mount over.
  last_sequence_ = std::max(last_sequence_ + 1, static_cast<std::uint64_t>(shared_.env.mono_us()));
  return {shared_.volume, Bytes(bytes_view(locked.file_id)), locked.holder, last_sequence_, verb, wish};
}

Task<std::vector<RowKey>> Locks::rows_of(Locked locked) {
  std::vector<RowKey> out;
  const auto rows = co_await coherence_.rows_under_lock(locked->file);
  for (const auto& at : rows.value_or(std::vector{locked->file->at()})) {
    if (out.size() < kMaxLockRows && !is_local(at.directory))
      out.push_back({shared_.volume, partition_key(at.directory), sort_key(at.name)});
  }
  co_return out;
}

Task<Result<LockResult>> Locks::call(Locked locked, LockVerb verb, LockWish wish) {
  if (locked->holder == 0 || locked->is_offline) co_return LockResult{};
  const bool takes = verb == LockVerb::kTake;
  std::vector<RowKey> rows;
  if (takes && shared_.client.roams()) rows = co_await rows_of(locked);
  const auto sent_ms = shared_.env.mono_ms();
  locked->is_reserved &= verb == LockVerb::kHold && is_sure(*locked);
  auto call = new_call(*locked, verb, wish);
  call.rows = std::move(rows);
  call.held = locked->leased;
  // Other hosts then wait for the next call, and are not refused a range that a program has unlocked.
  const bool releases = (locked->owed != Released::kNothing || locked->is_narrowing) && !locked->failing_ms;
  if (verb == LockVerb::kHold && (locked->is_reserved || (releases && is_sure(*locked))))
    call.held.push_back(kReservation);
  for (const auto& request : locked->requests) {
    if (locked->table.obstacle(request->lock_) == nullptr)
      call.awaited.push_back({request->lock_.range, request->ticket_});
  }
  if (takes) locked->is_taking = true;
  auto result = co_await shared_.client.lock(partition_key(locked->directory), call);
  if (takes) locked->is_taking = false;
  if (result) note_verdict(*locked, call, result->verdict, sent_ms);
  if (locked->lease != Lease::kNone) listen();
  co_return result;
}

void Locks::note_verdict(LockedFile& locked, const LockCall& call, LockVerdict verdict, std::int64_t sent_ms) const {
  const bool takes = call.verb == LockVerb::kTake;
  if (verdict == LockVerdict::kNotShared) {
    if (!takes && is_sure(locked)) return;  // a lease outlasts a short cut
    locked.lease = Lease::kNone;
    locked.is_offline = shared_.client.roams();
  } else if (verdict == LockVerdict::kGranted && ((takes && call.held.empty()) || is_sure(locked))) {
    locked.lease = Lease::kSure;
    locked.sure_until_ms = std::max(locked.sure_until_ms, sent_ms + kTrustLeaseMs);
  } else if (!is_sure(locked) || (verdict == LockVerdict::kAlone && takes)) {
    locked.lease = Lease::kLapsed;
  }
}

void Locks::listen() {
  if (!std::exchange(is_listening_, true)) spawn(hear_recalls(), [this](Unit) { is_listening_ = false; });
}

/// The kernel has told of a close(2) before another host can know of it, so the answer to a recall is up to date.
Task<Unit> Locks::hear_recalls() {
  const auto has_lease = [](const auto& entry) {
    const LockedFile& one = *entry.second;
    return one.lease != Lease::kNone && (one.is_reserved || !one.leased.empty());
  };
  do {
    auto question = new_call(LockedFile(), LockVerb::kListen, {});
    const auto heard = co_await shared_.client.lock(Bytes(), std::move(question));
    if (!heard || heard->verdict != LockVerdict::kGranted) break;
    std::vector<Locked> recalled;
    for (const auto& [node, one] : files_) {
      if (!one->is_taking && std::ranges::count(heard->recalled, one->holder) != 0) recalled.push_back(one);
    }
    for (const auto& one : recalled) spawn(one->is_reserved ? end_reservation(one) : renew(one));
  } while (std::ranges::any_of(files_, has_lease));
  co_return Unit{};
}

Task<Unit> Locks::renew(Locked locked) {
  const LockWish none;
  locked->renewed_ms = shared_.env.mono_ms();
  (void)co_await call(locked, LockVerb::kHold, none);  // after an error, the next call or the lease's end does the same
  co_return Unit{};
}

Task<Unit> Locks::reserve(Locked locked) {
  const LockWish all{kReservation};
  locked->renewed_ms = shared_.env.mono_ms();
  const auto result = co_await call(locked, LockVerb::kTake, all);
  locked->is_reserved = result && result->verdict == LockVerdict::kGranted;
  if (!locked->is_reserved) co_await renew(locked);
  co_return Unit{};
}

Task<Unit> Locks::end_reservation(Locked locked) {
  const auto turn = co_await locked->turn.lock();
  if (!std::exchange(locked->is_reserved, false)) co_return Unit{};
  locked->owed = std::max(locked->owed, Released::kShared);
  co_return co_await narrow(locked);
}

Task<Result<LockVerdict>> Locks::take(Locked locked, LockWish wish) {
  // SQLite leaves its commits in the log if it sees another user of the database. A user on another host shares no
  // memory with it, does not know these commits, and would remove the log.
  const bool has_log = co_await coherence_.has_open_log(locked->file->at());
  const bool is_user = std::ranges::any_of(locked->table.ranges(), is_sqlite_shared_lock);
  if (has_log && is_user) co_return LockVerdict::kNotShared;
  // No other host knows a file that has no row yet.
  const bool is_unknown = locked->file->created() && locked->holder != 0 && !is_local(locked->directory);
  if (shared_.client.roams() && is_unknown && locked->leased.empty() && !locked->is_reserved) {
    locked->lease = Lease::kSure;
    locked->sure_until_ms = shared_.env.mono_ms() + kTrustLeaseMs;
    locked->is_reserved = true;
    spawn(renew(locked));
  }
  if (locked->is_reserved && is_sure(*locked) && locked->leased.size() < kMaxLockRanges / 4) {
    if (std::ranges::count(locked->leased, wish.range) == 0) locked->leased.push_back(wish.range);
    co_return LockVerdict::kGranted;
  }
  if (std::exchange(locked->is_reserved, false)) co_await narrow(locked);
  co_return co_await take_from_owners(locked, wish);
}

Task<Result<LockVerdict>> Locks::take_from_owners(Locked locked, LockWish wish) {
  const FilePtr file = locked->file;
  // The own files of two hosts may have one id, and must not lock each other.
  auto is_own = co_await is_own_file(shared_, file->at());
  if (!is_own) co_return pass(std::move(is_own));
  const auto lock_id = [&] {
    const auto& id = file->entry().file_id;
    const auto host = static_cast<std::uint64_t>(shared_.client.host_id());
    return *is_own ? md5(CanonicalWriter().bytes(bytes_view(id)).u64(host).out()) : id;
  };
  const bool is_first = locked->leased.empty();
  for (;;) {
    if (is_first) locked->file_id = lock_id();
    if (is_first) locked->renewed_ms = shared_.env.mono_ms();
    auto result = co_await call(locked, LockVerb::kTake, wish);
    if (!result) co_return pass(std::move(result));
    const auto verdict = result->verdict;
    if (is_denial(verdict)) co_return verdict;
    locked->leased.push_back(wish.range);
    if (verdict == LockVerdict::kNotShared || (!is_first && !is_sure(*locked))) co_return verdict;
    if (++locked->takes == takes_to_reserve() && is_sure(*locked)) co_await reserve(locked);
    auto read = co_await coherence_.after_locking(file);
    // Two hosts may have made equal files apart, which now show as one, under the id of the other.
    const bool has_other_id = is_first && locked->file_id != lock_id();
    // A program that frees space may need a lock. The file stays on its version then.
    if (read ? !has_other_id : verdict == LockVerdict::kAlone || read.error().code == Errc::kNoSpace) co_return verdict;
    locked->leased.pop_back();
    locked->is_reserved = false;
    if (!read) co_return pass(std::move(read));
    co_await renew(locked);
  }
}

bool Locks::would_deadlock(const LockedFile& locked, const Lock& wish) const {
  constexpr int kLongestChain = 10;  // as in Linux
  const auto obstacle_of = [this](std::uint64_t owner) -> const Lock* {
    for (const auto& [node, file] : files_) {
      for (const auto& request : file->requests) {
        const auto& lock = request->lock_;
        if (request->waits_ && lock.owner == owner && lock.range.first != kFlockByte) return file->table.obstacle(lock);
      }
    }
    return nullptr;
  };
  const auto* obstacle = wish.range.first == kFlockByte ? nullptr : locked.table.obstacle(wish);
  for (int step = 0; obstacle != nullptr && step < kLongestChain; ++step) {
    if (obstacle->owner == wish.owner) return true;
    obstacle = obstacle_of(obstacle->owner);
  }
  return false;
}

Task<Result<LockOutcome>> Locks::contend(Locked locked, LockRequestPtr request) {
  const Lock lock = request->lock_;
  LockWish wish{lock.range, request->ticket_};
  const auto until_ms = shared_.env.mono_ms() + kUndecidedMs;
  while (!request->is_interrupted_) {
    auto turn = co_await locked->turn.lock();
    if (request->is_interrupted_) break;
    const Promise<Unit> woken = request->woken_ = Promise<Unit>();
    if (locked->table.obstacle(lock) != nullptr) {
      if (!request->waits_) co_return LockOutcome::kHeldByOther;
      if (would_deadlock(*locked, lock)) co_return LockOutcome::kDeadlock;
    } else {
      Result<LockVerdict> verdict = LockVerdict::kGranted;
      if (!locked->table.covers(lock.range)) {
        request->has_asked_ = true;
        if (!locked->is_reserved) wish.range = co_await coherence_.range_between_hosts(locked->file, lock.range);
        verdict = co_await take(locked, wish);
      }
      if (!verdict) co_return pass(std::move(verdict));
      if (!is_denial(*verdict)) {
        locked->owed = std::max(locked->owed, locked->table.set(lock));
        if (locked->owed == Released::kNothing) locked->leased = locked->table.ranges();
        co_return LockOutcome::kLocked;
      }
      // The holder's program may have closed its file, and the kernel tells of that only afterwards.
      const bool asks = !request->waits_ && *verdict == LockVerdict::kRefused;
      const bool is_final = asks ? std::exchange(request->has_recalled_, true) : shared_.env.mono_ms() >= until_ms;
      if (is_final && !request->waits_) co_return LockOutcome::kHeldByOther;
      spawn(call(locked, asks ? LockVerb::kAsk : LockVerb::kAwait, wish),
            [woken](const Result<LockResult>&) { woken.set(Unit{}); });
    }
    turn.release();
    co_await woken;
  }
  co_return LockOutcome::kInterrupted;
}

Task<Result<LockOutcome>> Locks::lock(LockRequestPtr request) {
  const Lock wish = request->lock_;
  auto file = file_of_(wish.handle);
  if (!file) co_return pass(std::move(file));
  auto claimed = co_await coherence_.before_locking(*file);
  if (!claimed && claimed.error().code != Errc::kNoSpace) co_return pass(std::move(claimed));
  const auto one = locked(*file);
  // As in Linux, flock gives up its shared lock first. Else two programs that upgrade would wait for each other.
  if (wish.range.first == kFlockByte && !one->table.covers(wish.range))
    co_await unlock(one->node, wish.owner, wish.range);
  // The other half is left for unlocks, which may split a range.
  if (one->table.all().size() + one->requests.size() >= kMaxLockRanges / 2) {
    co_return fail(Errc::kTooLarge, (*file)->name() + " has too many locks");
  }
  request->ticket_ = shared_.client.next_hlc().value;
  one->requests.push_back(request);
  auto outcome = co_await contend(one, request);
  std::erase(one->requests, request);
  if (outcome == LockOutcome::kLocked) {
    if (one->lease != Lease::kNone) (*file)->note_seen(wish.handle);
    co_await changed(one, Released::kNothing);
  } else if (request->has_asked_) {
    // Some owners may have granted the range, or keep a place in their queue.
    const auto turn = co_await one->turn.lock();
    if (outcome) co_await renew(one);
    if (!outcome) spawn(renew(one));
  }
  co_return outcome;
}

Task<Result<std::optional<Lock>>> Locks::test(Lock wish) {
  auto file = file_of_(wish.handle);
  if (!file) co_return pass(std::move(file));
  auto claimed = co_await coherence_.before_locking(*file);
  if (!claimed && claimed.error().code != Errc::kNoSpace) co_return pass(std::move(claimed));
  const auto one = locked(*file);
  const auto turn = co_await one->turn.lock();
  if (const auto* own = one->table.obstacle(wish)) co_return *own;
  if (one->is_reserved && is_sure(*one)) co_return std::nullopt;
  const LockWish asked{wish.range};
  const auto until_ms = shared_.env.mono_ms() + kUndecidedMs;
  auto result = co_await call(one, LockVerb::kTest, asked);
  for (bool has_asked = false; result && is_denial(result->verdict) && shared_.env.mono_ms() < until_ms;) {
    const bool awaits = result->obstacle == kReservation;
    if (!awaits && std::exchange(has_asked, true)) break;
    (void)co_await call(one, awaits ? LockVerb::kAwait : LockVerb::kAsk, asked);
    result = co_await call(one, LockVerb::kTest, asked);
  }
  if (!result) co_return pass(std::move(result));
  if (result->obstacle == kReservation) co_return Lock{{0, kLastLockByte, true}};
  if (result->verdict != LockVerdict::kRefused) co_return std::nullopt;
  co_return Lock{result->obstacle};
}

Task<bool> Locks::hand_over(Locked locked, Released owed) {
  auto published = co_await coherence_.before_release(locked->file, owed == Released::kExclusive);
  if (published) published = co_await shared_.client.flush();
  auto verdict = published ? LockVerdict::kGranted : LockVerdict::kRefused;
  if (published && shared_.client.roams()) {
    auto delivery = new_call(*locked, LockVerb::kDeliver, {{.is_exclusive = owed == Released::kExclusive}});
    delivery.rows = co_await rows_of(locked);
    const auto delivered = co_await shared_.client.lock(partition_key(locked->directory), std::move(delivery));
    verdict = delivered ? delivered->verdict : LockVerdict::kRefused;
  }
  const auto now_ms = shared_.env.mono_ms();
  const auto since_ms = locked->failing_ms.value_or(now_ms);
  locked->failing_ms = verdict == LockVerdict::kRefused ? std::optional(since_ms) : std::nullopt;
  if (verdict == LockVerdict::kRefused) co_return now_ms - since_ms >= kKeepUnpublishedMs;
  co_return verdict == LockVerdict::kGranted || (verdict == LockVerdict::kNotShared && !is_sure(*locked));
}

Task<Unit> Locks::narrow(Locked locked) {
  if (locked->is_reserved) {  // end_reservation() does the rest, and repeats a put that fails here
    if (!shared_.client.roams()) (void)co_await coherence_.before_release(locked->file, /*with_maps=*/false);
    co_return Unit{};
  }
  // Ranges that leave the table during the put may have writes that it lacks.
  auto ranges = locked->table.ranges();
  const auto owed = std::exchange(locked->owed, Released::kNothing);
  if (owed == Released::kNothing) co_return Unit{};
  if (locked->file && locked->lease != Lease::kNone) {
    locked->is_narrowing = true;
    const bool may_go = co_await hand_over(locked, owed);
    locked->is_narrowing = false;
    if (!may_go) {
      locked->owed = std::max(locked->owed, owed);
      co_return Unit{};
    }
  }
  if (ranges.size() < kMaxLockRanges) locked->leased = std::move(ranges);
  co_return co_await renew(locked);
}

Task<Unit> Locks::changed(Locked locked, Released released) {
  locked->used_ms = shared_.env.mono_ms();
  if (locked->file)
    locked->file->note_locks(locked->lease == Lease::kNone ? std::vector<LockRange>() : locked->table.ranges());
  if (keep_) keep_(locked->node, encode_locks(*locked));
  locked->owed = std::max(locked->owed, released);
  if (locked->owed == Released::kNothing) co_return Unit{};
  const auto turn = co_await locked->turn.lock();
  co_await narrow(locked);
  const auto requests = locked->requests;
  for (const auto& request : requests) {
    if (locked->table.obstacle(request->lock_) == nullptr) request->wake();
  }
  co_return Unit{};
}

Task<Unit> Locks::unlock(std::uint64_t node, std::uint64_t owner, LockRange range) {
  if (!has_any(node)) co_return Unit{};
  const auto one = files_.at(node);
  const auto released = one->table.clear(owner, range);
  if (released != Released::kNothing) co_await changed(one, released);
  co_return Unit{};
}

void Locks::release(std::uint64_t node, std::uint64_t handle) {
  if (!has_any(node)) return;
  const auto one = files_.at(node);
  const auto released = one->table.clear_handle(handle);
  if (released != Released::kNothing) spawn(changed(one, released));
  if (one->is_reserved && !shared_.client.roams()) spawn(end_reservation(one));
}

Task<Unit> Locks::end_reservations() {
  std::vector<Task<Unit>> ends;
  for (const auto& [node, one] : files_) {
    if (one->is_reserved) ends.push_back(end_reservation(one));
  }
  (void)co_await when_all(std::move(ends));
  co_return Unit{};
}

bool Locks::guards_part(std::uint64_t node, std::uint64_t offset, std::size_t size) const {
  const auto it = files_.find(node);
  if (it == files_.end() || size == 0 || !is_sure(*it->second)) return false;
  const auto& table = it->second->table;
  return table.covers({offset, offset + size - 1, true}) && !table.covers({0, kLastLockByte, true});
}

void Locks::tick() {
  const auto now_ms = shared_.env.mono_ms();
  const auto reserved_ms = shared_.client.roams() ? kLockLeaseMs : 0;
  const auto renew_ms = shared_.client.roams() ? 2 * kRenewLeaseMs : kRenewLeaseMs;  // for its battery
  std::vector<Locked> due, ended, owing;
  std::erase_if(files_, [&](const auto& entry) {
    const Locked& one = entry.second;
    one->takes = one->is_reserved ? takes_to_reserve() - 1 : 0;
    one->is_offline = false;
    const bool ends = one->is_reserved && (now_ms - one->used_ms >= reserved_ms || !is_sure(*one));
    const bool is_due = now_ms / renew_ms != one->renewed_ms / renew_ms;  // all at once, to wake less often
    if (ends) ended.push_back(one);
    if (is_due && !ends && (one->is_reserved || !one->leased.empty())) due.push_back(one);
    if (!one->is_reserved && one->owed != Released::kNothing && (is_due || !one->failing_ms)) owing.push_back(one);
    const bool is_unused = one->leased.empty() && !one->is_reserved && now_ms - one->renewed_ms >= kRenewLeaseMs;
    return is_unused && one.use_count() == 1;  // no call is under way
  });
  for (const auto& one : ended) spawn(end_reservation(one));
  for (const auto& one : due) {
    if (!one->is_taking) spawn(renew(one));
  }
  for (const auto& one : owing) {
    if (one->turn.idle()) spawn(changed(one, Released::kNothing));
  }
}

}  // namespace kinfs::fs
