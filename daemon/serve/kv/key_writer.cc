#include "daemon/serve/kv/key_writer.h"

#include <fmt/format.h>
#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kGroupChanges = 64;  // a forwarded put may add no more versions to a row
constexpr std::size_t kGroupBytes = 256 << 10;

bool has_condition(const KeyChange& change) { return change.condition != KeyChange::Condition::kNone; }

/// A condition is certain only with a majority of the owners. W = 1 says that one host may decide.
bool needs_majority(const KeyChange& change) { return has_condition(change) && change.quorums.w != 1; }

bool is_left_open(const Error& error) { return error.code == Errc::kTimeout || error.code == Errc::kUnavailable; }

bool is_of_one_change(const Error& error) {
  return error.code == Errc::kTooLarge || error.code == Errc::kInvalid || error.code == Errc::kRefused;
}

/// Fails if the put has failed, or has not reached the hosts that `change` asks for.
Result<void> check_put(const KeyChange& change, const Result<PutResult>& done) {
  if (!done) return fail(is_left_open(done.error()) ? Errc::kTimeout : done.error().code, done.error().text);
  if (done->perhaps_put) {
    return fail(Errc::kTimeout,
                "another write came at the same time, and this one may stand beside it; read the key again");
  }
  if (done->degraded && (change.quorums.w > 1 || needs_majority(change))) {
    return fail(Errc::kTimeout,
                "the write is stored, but on fewer hosts than it asks for; the others get it when they are back");
  }
  return {};
}

}  // namespace

Task<Result<KeyWritten>> KeyWriter::write(crdt::Type type, RowKey key, KeyChange change) {
  const Promise<Result<KeyWritten>> done;
  const auto [queue, is_new] = queues_.try_emplace(key);
  queue->second.push_back({type, std::move(change), done, cluster::awake_ms() + kQueueMs});
  if (is_new) spawn(drain(std::move(key)));
  co_return co_await done;
}

Task<Unit> KeyWriter::drain(RowKey key) {
  for (auto& queue = queues_.at(key); !queue.empty();) {
    co_await slots_.acquire();
    for (; queue.size() > 1 && !in_time(queue.front().until_ms); queue.pop_front()) queue.front().done.set(too_late());
    std::vector<KeyChange> changes;
    std::vector<Promise<Result<KeyWritten>>> writers;
    Group group{queue.front().type, key, {}, queue.front().until_ms};
    for (std::size_t bytes = 0; !queue.empty() && changes.size() < kGroupChanges && bytes < kGroupBytes;
         queue.pop_front()) {
      auto& next = queue.front().change;
      if (!changes.empty() && (has_condition(next) || has_condition(changes[0]) || next.quorums != changes[0].quorums))
        break;
      bytes += next.bytes.size();
      changes.push_back(std::move(next));
      writers.push_back(queue.front().done);
    }
    group.changes = changes;
    auto outcome = co_await write_group(group);
    // A change that does not fit must not fail the others.
    const bool goes_singly = changes.size() > 1 && !outcome && is_of_one_change(outcome.error());
    for (std::size_t i = 0; i < changes.size(); ++i) {
      group.changes = {&changes[i], 1};
      if (goes_singly) outcome = co_await write_group(group);
      writers[i].set(outcome.map([&](const auto& all) { return all[goes_singly ? 0 : i]; }));
    }
    slots_.release();
  }
  queues_.erase(key);
  co_return Unit{};
}

Task<Result<KeyWriter::Base>> KeyWriter::read(const Group& group) {
  const auto& node = access_.node();
  const std::tuple era(node.layout(), node.layouts().changing(), node.counters().rows_damaged);
  if (std::exchange(era_, era) != era) events_.doubt_all();
  const auto& first = group.changes.front();
  const bool keeps = node.has_rows(partition_of(group.key.volume, group.key.partition_key));
  auto own = access_.store().get(group.key);
  Base base;
  base.is_own_copy = base.is_whole = keeps && own.has_value();
  const auto is_enough = [&](const KeyChange& change) { return suffices_for(group.type, *own, change); };
  if (base.is_own_copy && std::ranges::all_of(group.changes, is_enough)) {
    base.row = std::move(*own);
    co_return base;
  }
  auto got = co_await get_row(access_, group.key, first.quorums.r);
  // A change that replaces nothing needs no owner.
  own = Row{};
  if (!got && std::ranges::all_of(group.changes, is_enough)) co_return Base{};
  if (!got) co_return pass(std::move(got));
  if (needs_majority(first) && (got->degraded || node.roams(node.self()))) {
    co_return fail(Errc::kUnavailable,
                   "this host roams or reaches too few others, so it cannot check the condition. Ask another host, or "
                   "add w=1 to let this one decide");
  }
  if (got->degraded && first.quorums.r > 1) {
    co_return fail(Errc::kUnavailable, fmt::format("fewer than r={} hosts have answered", first.quorums.r));
  }
  const auto misses = [&](const KeyChange& c) {
    return c.verb == KeyChange::Verb::kRemove && c.shown && !can_replace(got->row, *c.shown);
  };
  if ((got->degraded || node.roams(node.self()) || first.quorums.r == 1) &&
      std::ranges::any_of(group.changes, misses)) {
    co_return fail(Errc::kRefused,
                   "this host has not seen the values that the context names; try later, or another host");
  }
  base.is_degraded = got->degraded;
  base.row = std::move(got->row);
  if (!keeps) base.is_whole = !got->degraded && (first.quorums.r == 0 || first.quorums.r >= node.quorum().r);
  co_return base;
}

void KeyWriter::note_outcome(const Group& group, const Base& base, const EventId& last, const Result<PutResult>& done) {
  const bool is_refused = done ? !done->unseen.empty() && !done->perhaps_put : !is_left_open(done.error());
  if (is_refused) return;
  const auto& first = group.changes.front();
  bool is_sure = done && !done->perhaps_put;
  if (!base.is_own_copy) {
    is_sure = is_sure && !done->degraded && (first.quorums.w == 0 || first.quorums.w >= access_.node().quorum().w);
  } else if (has_condition(first)) {  // another host may have coordinated it
    is_sure = is_sure && access_.store().get(group.key).value_or(Row{}).context.covers(last);
  }
  events_.wrote(group.key, last, is_sure);
}

Task<KeyWriter::Outcome> KeyWriter::put(const Group& group, Base& base) {
  const auto& first = group.changes.front();
  std::vector<KeyWritten> written(group.changes.size(), {{}, base.is_degraded});
  const Author author{events_.next(group.key, base.row, base.is_whole, written.size()), host_,
                      access_.node().time_ms()};
  auto row = pace_.charge([&] { return put_for(group.type, base.row, group.changes, author); });
  if (!row) co_return pass(std::move(row));
  if (row->add.empty() && row->base.empty()) {
    if (!base.is_degraded || first.quorums.w <= 1) co_return written;
    co_return fail(Errc::kUnavailable, "this host has no such key, and is cut off from the hosts that may have it");
  }
  std::vector<EventId> events;
  for (const auto& version : row->add) events.push_back(version.event);
  cluster::PutRequest request{
      group.key.volume, group.key.partition_key, {}, {first.quorums.sync, has_condition(first), first.quorums.w}};
  request.is_contested = true;
  request.rows.push_back(std::move(*row));
  // The node hashes, saves and sends the row before the call returns. That is most of the work of a large put.
  const Promise<Result<PutResult>> putting;
  pace_.charge([&] {
    spawn(ask_node<PutResult>(access_, std::move(request)),
          [putting](Result<PutResult> outcome) { putting.set(std::move(outcome)); });
    return Unit{};
  });
  const auto done = co_await putting;
  if (!events.empty()) note_outcome(group, base, events.back(), done);
  if (auto good = check_put(first, done); !good) co_return pass(std::move(good));
  for (const auto& unseen : done->unseen) base.row = merge(base.row, unseen.second);
  if (done->rows.empty()) co_return std::vector<KeyWritten>();
  const auto& result = done->rows.front();
  for (std::size_t i = 0; i < written.size(); ++i) {
    const auto at = static_cast<std::size_t>(
        std::ranges::find(events, author.first.event.sequence + i, &EventId::sequence) - events.begin());
    const bool has_value =
        group.changes[i].verb == KeyChange::Verb::kPut && at < result.added.size() && result.added[at].counter != 0;
    written[i] = {shown_after(result, has_value ? std::optional(result.added[at]) : std::nullopt),
                  base.is_degraded || done->degraded};
  }
  co_return written;
}

Task<KeyWriter::Outcome> KeyWriter::write_group(const Group& group) {
  const auto& first = group.changes.front();
  if (!in_time(group.until_ms)) co_return too_late();
  auto base = co_await read(group);
  if (!base) co_return pass(std::move(base));
  auto bytes = scan_weight({}, base->row);
  for (const auto& change : group.changes) bytes += change.bytes.size();
  while (meets_condition(group.type, base->row, first)) {
    auto turn = co_await pace_.turn(bytes, group.until_ms);
    if (!turn) co_return pass(std::move(turn));
    auto written = co_await put(group, *base);
    if (!written || !written->empty()) co_return written;
    if (!in_time(group.until_ms)) co_return too_late();
  }
  if (first.condition == KeyChange::Condition::kNoneOf)
    co_return fail(Errc::kExists, "the key has a value that If-None-Match names");
  co_return fail(Errc::kExists, first.condition == KeyChange::Condition::kAbsent
                                    ? "the key exists already"
                                    : "the key was changed or removed meanwhile; read it again");
}

}  // namespace kinfs::daemon
