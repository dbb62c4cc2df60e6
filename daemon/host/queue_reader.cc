#include "daemon/host/queue_reader.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "cluster/core/planted_bug.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kQueueRetryMs = 200;
constexpr std::int64_t kMakeQueueAgainMs = 60'000;

bool closes(QueueReader::Until until) {
  return until == QueueReader::Until::kClosed || until == QueueReader::Until::kGivenUp;
}

bool may_pass(Errc code) {
  return code == Errc::kBusy || code == Errc::kTimeout || code == Errc::kUnavailable || code == Errc::kNoSpace ||
         code == Errc::kIo;
}

}  // namespace

QueueReader::QueueReader(cluster::Node& node, Platform& platform, Ask ask, std::shared_ptr<cluster::PutQueue> last,
                         cluster::PlantedBug bug)
    : node_(node), platform_(platform), ask_(std::move(ask)), bug_(bug), queue_(std::move(last)) {
  if (!queue_) return;
  queue_->close();
  taken_ = bug_ == cluster::PlantedBug::kForgetQueue ? queue_->state().head : queue_->done();
  queue_->finish(taken_);
}

bool QueueReader::holds(Until until, Position end) const {
  if (!queue_) return true;
  if (until == Until::kTaken || until == Until::kClosed) return end - taken_ - 1 >= cluster::PutQueue::kBytes;
  return queue_->is_done(end);
}

bool QueueReader::reaches(Until until) {
  if (!queue_) return true;
  if (until == Until::kTaken && bug_ == cluster::PlantedBug::kReadPastQueue) return true;
  const auto end = queue_->state().head;
  if (until != Until::kDoneSoon) take();
  if (!closes(until)) return holds(until, end);
  // The mount waits for each put while the queue is closed, so most of the work comes before that.
  queue_->close();
  take();
  if (holds(Until::kClosed, queue_->state().head)) node_.take_dots_back();
  return holds(until, queue_->state().head);
}

void QueueReader::wait(Until until, Then then) {
  waiting_.push_back({until, queue_ ? queue_->state().head : 0, degraded_, std::move(then)});
}

/// Takes the puts that are there now. The mount may add more all the time.
void QueueReader::take() {
  if (stuck_ && platform_.now().mono_ms < retry_ms_) return;
  for (const auto head = queue_->state().head; !is_asking_ && !holds(Until::kTaken, head);) {
    auto end = taken_;
    auto put = queue_->read(&end);
    has_asked_ = true;
    if (!put) {
      answered(end, put.error());
      continue;
    }
    put->is_queued = true;
    for (const auto& row : put->rows) next_dot_ += row.add.size();
    is_asking_ = true;
    ask_(std::move(*put), std::bind_front(&QueueReader::answered, this, end));
    if (stuck_) return;
  }
}

void QueueReader::answered(Position end, const cluster::Answer& answer) {
  is_asking_ = false;
  has_asked_ = true;
  const auto* error = std::get_if<Error>(&answer);
  if (error != nullptr && may_pass(error->code)) {
    if (!stuck_) spdlog::warn("a change that a program has made waits, and is tried again: {}", error->text);
    stuck_ = *error;
    retry_ms_ = platform_.now().mono_ms + kQueueRetryMs;
    return queue_->close();
  }
  if (error != nullptr) spdlog::error("a change that a program has made is lost: {}", error->text);
  degraded_ += error != nullptr || std::get<PutResult>(answer).degraded ? 1 : 0;
  stuck_.reset();
  taken_ = end;
}

void QueueReader::flush() {
  if (!has_asked_ || (is_flushing_ && bug_ != cluster::PlantedBug::kFlushAtOnce)) return;
  has_asked_ = false;
  is_flushing_ = true;
  ask_(cluster::FlushRequest{}, [this, queue = queue_, end = taken_](const cluster::Answer& answer) {
    is_flushing_ = false;
    const auto* result = std::get_if<PutResult>(&answer);
    degraded_ += result == nullptr || result->degraded ? 1 : 0;
    if (!queue->is_done(end)) queue->finish(end);
  });
}

bool QueueReader::release_one() {
  const auto ready = std::ranges::find_if(waiting_, [this](const Waiting& one) {
    // A reader on another host must find all of the puts that are on their way, or none.
    const bool may_fail = stuck_ && (one.until != Until::kGivenUp || queue_->is_done(taken_));
    return holds(one.until, one.end) || (may_fail && !holds(Until::kTaken, one.end));
  });
  if (ready == waiting_.end()) return false;
  const auto one = std::move(*ready);
  waiting_.erase(ready);
  if (!holds(one.until, one.end)) {
    one.then(tl::unexpected(*stuck_));
    return true;
  }
  if (closes(one.until)) node_.take_dots_back();
  one.then(degraded_ != one.degraded);
  return true;
}

void QueueReader::go_on() {
  if (std::exchange(is_busy_, true)) return;
  const auto is_urgent = [this](const Waiting& one) {
    return one.until != Until::kDoneSoon && !holds(Until::kTaken, one.end);
  };
  do {
    if (queue_ && queue_->state().is_open() && node_.queue_owner() != queue_->owner()) queue_->close();
    if (queue_ && (!queue_->state().is_open() || std::ranges::any_of(waiting_, is_urgent))) take();
    flush();
  } while (release_one());
  offer(/*renews=*/false);
  is_busy_ = false;
}

/// Opens the queue if the node allows that. With `renews`, also brings the terms of an open one up to date.
void QueueReader::offer(bool renews) {
  const bool is_open = queue_ && queue_->state().is_open();
  if (is_open && !renews) return;
  if (!is_open && queue_ && !holds(Until::kTaken, queue_->state().head)) return;
  if (!is_open) node_.take_dots_back();
  if (is_stopped_ || platform_.now().mono_ms < retry_ms_) return;
  if (std::ranges::any_of(waiting_, closes, &Waiting::until)) return;
  const auto terms = node_.lend_dots();
  if (is_open) return terms && terms->first.counter == next_dot_ ? queue_->renew(*terms) : queue_->close();
  if (terms && queue_ && queue_->owner() != terms->owner && idle()) std::exchange(queue_, nullptr)->retire();
  if (terms && !queue_) {
    auto made = platform_.make_queue(terms->owner);
    if (!made) {
      spdlog::warn("programs wait for kinfsd at each change: {}", made.error().text);
      retry_ms_ = platform_.now().mono_ms + kMakeQueueAgainMs;
    }
    queue_ = made.value_or(nullptr);
    taken_ = 0;
  }
  if (!terms || !queue_ || queue_->owner() != terms->owner) return node_.take_dots_back();
  next_dot_ = terms->first.counter;
  queue_->open(*terms);
}

void QueueReader::tick() {
  if (!queue_) return;
  take();
  if (queue_->state().is_open()) offer(/*renews=*/true);
}

void QueueReader::stop() {
  is_stopped_ = true;
  (void)reaches(Until::kClosed);
  go_on();
}

}  // namespace kinfs::daemon
