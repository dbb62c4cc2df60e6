#include "cluster/queue/queue_client.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// Gives the versions of `put` their dots from `counter` on, and returns the row as PutCoordinator will make it of
/// `known`.
Row foresee(const Row& known, RowPut& put, const QueueTerms& terms, std::uint64_t* counter) {
  auto row = merge(known, put.base);
  const auto mark = terms.first.counter / Dot::kFirstUndated * Dot::kFirstUndated;
  for (std::size_t i = 0; i < put.add.size(); ++i) {
    auto& version = put.add[i];
    version.dot = {terms.first.node, (*counter)++};
    const auto dot_after = std::max(mark + row.context.counter_of(terms.first.node), terms.vouches_from);
    add_version(row, version, version.dot, std::min(dot_after, version.dot.counter - 1),
                std::min(put.previous[i], version.event.sequence - 1));
  }
  return row;
}

}  // namespace

bool QueueClient::has_tail() {
  while (!tail_.empty() && queue_->is_done(tail_.front().end)) tail_.pop_front();
  return !tail_.empty();
}

bool QueueClient::may_put_ahead() {
  if (!wants_queue_ || !has_daemon()) return false;
  if (has_tail()) {
    if (way() != tail_way_ || std::abs(wall_ms() - tail_.front().added_ms) >= kMostTailMs) return false;
  } else if (!queue_ || queue_->is_retired()) {
    queue_ = find_queue();
    // An earlier process with this id may have used dots of the present epoch.
    if (queue_ && queue_->owner() == id()) queue_->close();
    epoch_ = 0;
  }
  return queue_ && queue_->owner() == id() && queue_->state().is_open();
}

std::optional<PutResult> QueueClient::put_ahead(VolumeId volume, const Bytes& partition_key, std::vector<RowPut>& rows,
                                                const std::vector<const Row*>& known) {
  if (!may_put_ahead()) return std::nullopt;
  const auto state = queue_->state();
  const auto terms = queue_->terms();
  auto counter = state.epoch == epoch_ ? next_dot_ : terms.first.counter;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto is_plain = [&](const Version& one) {
      return one.hlc > terms.clock_limit && !known[i]->context.covers(one.event);
    };
    if (rows[i].add.empty() || !rows[i].blocks.empty() || !std::ranges::all_of(rows[i].add, is_plain)) return {};
  }
  PutRequest put{volume, partition_key, std::move(rows), {}};
  vouch(put);
  PutResult out;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < put.rows.size(); ++i) {
    auto row = foresee(*known[i], put.rows[i], terms, &counter);
    bytes += scan_weight(put.rows[i].sort_key, row);
    auto& result = out.rows.emplace_back(PutRowResult{.context = std::move(row.context), .gone = row.gone});
    for (const auto& version : row.versions) result.live.push_back(version.dot);
    for (const auto& version : put.rows[i].add) {
      result.added.push_back(version.dot);
      result.clocks.push_back(version.hlc);
    }
  }
  const auto end = counter <= terms.end && bytes <= kMostQueuedBytes ? queue_->add(state, put) : std::nullopt;
  if (!end) {
    rows = std::move(put.rows);
    for (auto& row : rows) std::ranges::for_each(row.add, [](Version& one) { one.dot = {}; });
    return std::nullopt;
  }
  epoch_ = state.epoch;
  next_dot_ = counter;
  if (tail_.empty()) tail_way_ = way();
  tail_.push_back({++added_, *end, wall_ms(), std::move(put)});
  begin_to_watch();
  if (*end - queue_->done() > PutQueue::kBytes / 4 && !std::exchange(is_hurrying_, true))
    spawn(flush(), [this](const Result<Unit>&) { is_hurrying_ = false; });
  return out;
}

void QueueClient::begin_to_watch() {
  if (has_tail() && !std::exchange(is_watching_, true)) spawn(watch_tail(), [this](Unit) { is_watching_ = false; });
}

/// Keeps one request open, which wakes the daemon, and shows if that has died.
Task<Unit> QueueClient::watch_tail() {
  for (bool goes_on = true; goes_on;) {
    const auto done = co_await finish_tail(/*is_urgent=*/false);
    goes_on = done && has_tail();
  }
  co_return Unit{};
}

Task<Result<Unit>> QueueClient::flush() { return finish_tail(/*is_urgent=*/true); }

/// Ends when the present tail is done.
Task<Result<Unit>> QueueClient::finish_tail(bool is_urgent) {
  if (!has_tail()) co_return Unit{};
  const auto last = added_;
  Request request = FlushRequest{is_urgent};
  auto flushed = part_of<PutResult>(co_await ask(std::move(request)));
  if (!flushed || flushed->degraded) tail_was_unsure();
  if (!flushed) co_return pass(std::move(flushed));
  const auto guard = co_await sending_.lock();
  if (!has_tail() || tail_.front().number > last) co_return Unit{};
  tail_was_unsure();
  queue_->close();
  while (has_tail()) {
    const auto number = tail_.front().number;
    request = tail_.front().put;
    auto sent = part_of<PutResult>(co_await ask(std::move(request)));
    if (!sent) co_return pass(std::move(sent));
    if (!tail_.empty() && tail_.front().number == number) tail_.pop_front();
  }
  queue_.reset();
  co_return Unit{};
}

Task<Result<PutResult>> QueueClient::put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                         PutOptions options) {
  auto flushed = co_await flush();
  if (!flushed) {
    // The caller may repeat these events, so no later one may vouch for them.
    PutRequest unsent{volume, std::move(partition_key), std::move(rows), options};
    vouch(unsent);
    co_return pass(std::move(flushed));
  }
  auto putting = RequestClient::put(volume, std::move(partition_key), std::move(rows), options);
  co_return co_await putting;
}

bool QueueClient::meets_tail(const Request& read) const {
  const auto* get = std::get_if<GetRequest>(&read);
  const auto& partition_key = get != nullptr ? get->partition_key : std::get<ScanRequest>(read).partition_key;
  // The own row of a directory comes with the time of its last change.
  const auto is_read = [get](const RowPut& row) {
    return get == nullptr || get->sort_key.empty() || get->sort_key == row.sort_key;
  };
  return std::ranges::any_of(tail_, [&](const Queued& one) {
    return one.put.partition_key == partition_key && std::ranges::any_of(one.put.rows, is_read);
  });
}

Task<Answer> QueueClient::read(Request request) {
  if (!has_tail()) co_return co_await ask(std::move(request));
  if (!meets_tail(request)) {
    if (auto* get = std::get_if<GetRequest>(&request)) get->passes_queue = true;
    if (auto* scan = std::get_if<ScanRequest>(&request)) scan->passes_queue = true;
    co_return co_await ask(std::move(request));
  }
  const auto tail_way = tail_way_;
  auto answer = co_await ask(request);
  if (way() == tail_way) co_return answer;
  const auto flushed = co_await flush();
  if (!flushed) co_return flushed.error();
  co_return co_await ask(std::move(request));
}

Task<Result<Changes>> QueueClient::changes(std::uint64_t after, bool wants_lease) {
  begin_to_watch();  // again, after an error
  Request request = ChangesRequest{id(), after, wants_lease, wants_queue_};
  co_return part_of<Changes>(co_await ask(std::move(request)));
}

}  // namespace kinfs::cluster
