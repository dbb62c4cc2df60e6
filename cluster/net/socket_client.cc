// See socket_client.h, and socket_client_impl.h for who owns what.
#include "cluster/net/socket_client.h"

#include <fmt/format.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "cluster/net/awake_clock.h"
#include "cluster/net/event_loop.h"
#include "cluster/net/socket_client_impl.h"
#include "storage/model/local_volume.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kMostCalls = 20'000;  // that wait for answers
constexpr std::int64_t kLookMs = 200;       // how often the daemon's silence is looked at, while something waits for it
constexpr std::int64_t kSlowLookMs = 2500;  // the same, while all calls await news
constexpr std::size_t kAgainAtALook = 8;    // of the requests that were refused for now

std::optional<Error> check_key(ByteView key) {
  if (key.size() <= kMaxKeyBytes) return std::nullopt;
  return Error{Errc::kNameTooLong, fmt::format("a key of {} bytes; at most {} are allowed", key.size(), kMaxKeyBytes)};
}

/// Finds requests that the daemon's decoder would refuse, and close the connection for.
struct LimitCheck {
  std::optional<Error> operator()(const GetRequest& r) const {
    if (auto error = check_key(r.partition_key)) return error;
    return check_key(r.sort_key);
  }
  std::optional<Error> operator()(const ScanRequest& r) const {
    if (auto error = check_key(r.partition_key)) return error;
    return check_key(r.from);
  }
  std::optional<Error> operator()(const PutRequest& r) const {
    if (auto error = check_key(r.partition_key)) return error;
    if (r.rows.empty()) return Error{Errc::kInvalid, "a put without rows"};
    for (const auto& row : r.rows) {
      if (auto error = check_key(row.sort_key)) return error;
      for (const auto& version : row.add) {
        if (version.value.size() > kMaxValueBytes) {
          return Error{Errc::kTooLarge, fmt::format("a value of {} bytes; at most {} are allowed", version.value.size(),
                                                    kMaxValueBytes)};
        }
      }
    }
    return std::nullopt;
  }
  std::optional<Error> operator()(const PutBlockRequest& r) const {
    if (r.bytes == nullptr) return Error{Errc::kInvalid, "a block without bytes"};
    if (r.bytes->size() > kMaxBlockBytes) {
      return Error{Errc::kTooLarge,
                   fmt::format("a block of {} bytes; at most {} are allowed", r.bytes->size(), kMaxBlockBytes)};
    }
    return check_file_id(r.key);
  }
  std::optional<Error> operator()(const GetBlockRequest& r) const { return check_file_id(r.key); }
  std::optional<Error> operator()(const SyncBlocksRequest& r) const {
    if (r.blocks.hashes.empty() || r.blocks.hashes.size() > kMaxBlocksOfSet) {
      return Error{Errc::kInvalid,
                   fmt::format("a set of {} blocks; allowed are 1 to {}", r.blocks.hashes.size(), kMaxBlocksOfSet)};
    }
    return check_file_id(r.blocks.key({}));
  }
  std::optional<Error> operator()(const HoldTreesRequest& r) const {
    if (r.trees.size() <= kMaxTreesHeld) return std::nullopt;
    return Error{Errc::kInvalid, fmt::format("{} trees; at most {} are allowed", r.trees.size(), kMaxTreesHeld)};
  }
  std::optional<Error> operator()(const LockCall& r) const {
    if (std::max(r.held.size(), r.awaited.size()) <= kMaxLockRanges) return check_key(r.file_id);
    return Error{Errc::kTooLarge, fmt::format("more than {} locks on one file", kMaxLockRanges)};
  }
  std::optional<Error> operator()(const UsageRequest&) const { return std::nullopt; }
  std::optional<Error> operator()(const ChangesRequest&) const { return std::nullopt; }
  std::optional<Error> operator()(const FlushRequest&) const { return std::nullopt; }
  std::optional<Error> operator()(const AdminRequest&) const { return std::nullopt; }
  std::optional<Error> operator()(const AdmitRequest&) const { return std::nullopt; }
  std::optional<Error> operator()(const ChangeMemberRequest&) const { return std::nullopt; }
  std::optional<Error> operator()(const VolumesRequest&) const { return std::nullopt; }

  static std::optional<Error> check_file_id(const BlockKey& key) {
    if (key.file_id.size() <= kMaxFileIdBytes) return std::nullopt;
    return Error{Errc::kNameTooLong,
                 fmt::format("a file id of {} bytes; at most {} are allowed", key.file_id.size(), kMaxFileIdBytes)};
  }
};

bool awaits_news(const Request& request) {
  const auto* lock = std::get_if<LockCall>(&request);
  return std::holds_alternative<ChangesRequest>(request) || (lock != nullptr && lock->verb == LockCall::Verb::kListen);
}

bool is_for_own_daemon(const Request& request) {
  const auto* volumes = std::get_if<VolumesRequest>(&request);
  return std::holds_alternative<AdminRequest>(request) || std::holds_alternative<ChangeMemberRequest>(request) ||
         awaits_news(request) || (volumes != nullptr && volumes->change != VolumesRequest::Change::kNone);
}

}  // namespace

Result<void> SocketClient::Impl::start() {
  auto connected = connect_to(options_.socket_path);
  if (!connected) return pass(std::move(connected));
  const int fd = *connected;
  epoll_fd_ = ::epoll_create1(EPOLL_CLOEXEC);
  wake_fd_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  timer_fd_ = ::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
  epoll_event wake{EPOLLIN, {.u64 = kWakeEvent}};
  epoll_event timer{EPOLLIN, {.u64 = kTimerEvent}};
  if (epoll_fd_ < 0 || wake_fd_ < 0 || timer_fd_ < 0 || ::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, wake_fd_, &wake) != 0 ||
      ::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, timer_fd_, &timer) != 0) {
    const int error = errno;
    ::close(fd);
    return fail(Errc::kIo, fmt::format("cannot watch the connection to kinfsd: {}", std::strerror(error)));
  }
  elsewhere_.emplace(epoll_fd_, kLineEvent, kMonitorEvent);
  used_ms_ = EventLoop::mono_ms();
  attach(fd);
  thread_ = std::thread([this] { run(); });
  return {};
}

SocketClient::Impl::~Impl() {
  if (thread_.joinable()) {
    {
      std::lock_guard lock(strand_);
      stopping_ = true;
    }
    quit_ = true;
    const std::uint64_t one = 1;
    [[maybe_unused]] const auto n = ::write(wake_fd_, &one, sizeof one);
    thread_.join();
    std::lock_guard lock(strand_);
    writer_.reset();
    away_ = false;
    while (!calls_.empty()) finish(calls_.first_id(), Error{Errc::kCancelled, "the client was closed"});
  }
  elsewhere_.reset();
  for (const int fd : {io_.fd, io_.trial_fd, epoll_fd_, wake_fd_, timer_fd_}) {
    if (fd >= 0) ::close(fd);
  }
}

// --- Calls, inside the strand ---

Promise<Answer> SocketClient::Impl::call(Request request) {
  Promise<Answer> promise;
  if (stopping_) {
    promise.set(Error{Errc::kCancelled, "the client was closed"});
    return promise;
  }
  if (calls_.size() >= kMostCalls) {
    promise.set(Error{Errc::kBusy, fmt::format("{} requests of this program wait for kinfsd already", kMostCalls)});
    return promise;
  }
  if (auto error = std::visit(LimitCheck{}, request)) {
    promise.set(std::move(*error));
    return promise;
  }
  auto call = std::make_shared<Call>();
  count(request);
  call->id = next_id_++;
  call->rows = row_names(request);
  call->cost = answer_bytes(request);
  call->is_command = is_for_own_daemon(request);
  call->at_home = call->is_command || is_for_local_volume(request);
  call->awaits_news = awaits_news(request);
  const auto [now_ms, slept_ms] = awake_time();
  const auto* lock = std::get_if<LockCall>(&request);
  if (!call->at_home && (lock == nullptr || lock->verb != LockCall::Verb::kHold)) used_ms_ = now_ms + slept_ms;
  call->waits_for_disk = options_.waits_for_disk && options_.waits_for_disk(request);
  call->began_ms = now_ms;
  call->deadline_ms = now_ms + options_.timeout_ms;
  call->promise = promise;
  auto encoded = encode(ClientFrame{call->id, options_.timeout_ms, clock_.last(), std::move(request)});
  if (encoded.header.size() > kMaxHeaderBytes) {
    promise.set(Error{Errc::kTooLarge, fmt::format("a request of {} bytes; at most {} can be sent at once",
                                                   encoded.header.size(), kMaxHeaderBytes)});
    return promise;
  }
  call->header = share(std::move(encoded.header));
  call->payload = std::move(encoded.payload);
  call->cost += call->header->size() + (call->payload ? call->payload->size() : 0);
  if (calls_.empty()) {
    waiting_since_ms_ = now_ms;
    slept_ms_ = slept_ms;
  }
  const bool send_now = calls_.add(call);
  if (!timer_armed_ || timer_is_slow_) arm();
  if (send_now) {
    send_in_turn(*call);
    flush();
  }
  return promise;
}

void SocketClient::Impl::count(const Request& request) {
  if (const auto* put = std::get_if<PutRequest>(&request)) {
    ++sent_.puts;
    sent_.put_rows += put->rows.size();
  }
  if (const auto* flush = std::get_if<FlushRequest>(&request)) sent_.flushes += flush->is_urgent ? 1 : 0;
  sent_.gets += std::holds_alternative<GetRequest>(request);
  sent_.scans += std::holds_alternative<ScanRequest>(request);
  sent_.blocks_put += std::holds_alternative<PutBlockRequest>(request);
  sent_.blocks_got += std::holds_alternative<GetBlockRequest>(request);
}

void SocketClient::Impl::send(Call& call) {
  call.again = call.was_stalled = false;
  if (!writer_) {
    // attach() sends it, or the I/O thread, which may have to look for another daemon now.
    if (away_ && !call.at_home) {
      outbox_.push_back({call.id, call.header, call.payload, call.deadline_ms, call.cost});
    }
    return wake();
  }
  const auto now_us = mono_us();
  const auto left_ms = call.deadline_ms - awake_ms();
  if (left_ms <= 0) return;  // expire() is about to end it
  const auto ttl_ms = static_cast<std::uint32_t>(std::min<std::int64_t>(left_ms, options_.timeout_ms));
  ++call.sent;
  call.asked.clear();
  writer_->queue(call.header, encode_hop({boot_, now_us, ttl_ms}), call.payload);
}

void SocketClient::Impl::send_all() {
  calls_.each([this](Call& call) { send(call); });
}

void SocketClient::Impl::wake() {
  if (std::exchange(woken_, true)) return;
  const std::uint64_t one = 1;
  [[maybe_unused]] const auto n = ::write(wake_fd_, &one, sizeof one);
}

void SocketClient::Impl::flush() {
  if (!writer_) return;
  const auto done = writer_->flush();
  if (done) return want_output(!*done);
  writer_.reset();
  ::shutdown(fd_, SHUT_RDWR);  // the I/O thread sees the end and connects anew
}

void SocketClient::Impl::want_output(bool wanted) {
  if (wanted == output_wanted_) return;
  output_wanted_ = wanted;
  epoll_event event{EPOLLIN | (wanted ? EPOLLOUT : 0u), {.u64 = kSocketEvent}};
  ::epoll_ctl(epoll_fd_, EPOLL_CTL_MOD, fd_, &event);
}

void SocketClient::Impl::finish(std::uint64_t id, Answer answer) {
  const auto call = calls_.take(id, [this](Call& next) { send_in_turn(next); });
  if (!call) return;  // its deadline passed before the answer came
  flush();
  call->promise.set(std::move(answer));
}

void SocketClient::Impl::send_in_turn(Call& call) {
  if (again_.empty() || call.at_home) return send(call);
  call.again = true;
  again_.insert(call.id);
}

void SocketClient::Impl::send_those_in_turn(std::size_t most) {
  for (; most > 0 && !again_.empty(); --most) {
    auto* call = calls_.find(*again_.begin());
    again_.erase(again_.begin());
    // Unless a new connection has taken it along.
    if (call != nullptr && call->again) send(*call);
  }
}

/// Another host's daemon may also lack something that the own one has on its disk.
bool SocketClient::Impl::failed_by_stall(const Call& call, const Error& error) const {
  if (error.code == Errc::kTimeout) return call.was_stalled;
  return error.code == Errc::kUnavailable && call.waits_for_disk && !call.asked.empty() && disk_.stalls();
}

/// A request that the daemon refused for now, or that failed by a stalled disk, is sent again while there is time.
bool SocketClient::Impl::ask_again(Call& call, const Answer& answer) {
  const auto* error = std::get_if<Error>(&answer);
  if (error == nullptr) return false;
  const bool is_refused = error->code == Errc::kBusy && !call.is_command;
  if (!is_refused && !failed_by_stall(call, *error)) return false;
  if (awake_ms() + 2 * kLookMs >= call.deadline_ms) return false;
  if (is_refused) --call.sent;  // it was not done
  call.again = true;
  again_.insert(call.id);
  return true;
}

void SocketClient::Impl::arm() {
  timer_is_slow_ = !calls_.has_older(INT64_MAX);
  const auto left_ms = calls_.first_deadline_ms() - awake_ms();
  const auto in_ms = std::clamp<std::int64_t>(left_ms, 1, timer_is_slow_ ? kSlowLookMs : kLookMs);
  will_wait(in_ms);
  itimerspec when{};
  when.it_value = {in_ms / 1000, in_ms % 1000 * 1'000'000};
  ::timerfd_settime(timer_fd_, 0, &when, nullptr);
  timer_armed_ = true;
}

void SocketClient::Impl::look_at_disk() {
  const auto now_ms = awake_ms();
  const auto last_ms = std::exchange(looked_at_disk_ms_, now_ms);
  disk_.look(now_ms, calls_.has_older(now_ms - kLookMs));
  if (disk_.stalls()) calls_.leave_out(last_ms, now_ms);
}

void SocketClient::Impl::expire() {
  std::uint64_t count = 0;
  [[maybe_unused]] const auto n = ::read(timer_fd_, &count, sizeof count);
  timer_armed_ = false;
  look_at_disk();
  const auto late = calls_.late(awake_ms());
  if (!late.empty() && writer_ && !writer_->empty() && !disk_.stalls()) {
    // The daemon has not taken anything for a while: what is queued for it must not pile up here.
    writer_.reset();
    ::shutdown(fd_, SHUT_RDWR);
  }
  for (const auto& call : late) {
    if (call->again && call->sent == 0) {
      finish(call->id, Error{Errc::kBusy, fmt::format("{}: given up after {} ms: the daemon is overloaded",
                                                      options_.socket_path, options_.timeout_ms)});
      continue;
    }
    const auto* own = disk_.stalls() ? "kinfsd, which waits for its disk"
                      : fd_ >= 0     ? "kinfsd"
                                     : "kinfsd, which cannot be reached now";
    const auto why = call->rows_busy > 0 ? "an earlier put of the same row has not ended"
                     : call->sent > 0    ? fmt::format("no answer came from {}; whether it was done is not known",
                                                    call->asked.empty() ? own : call->asked)
                     : call->at_home     ? "kinfsd cannot be reached; is it running?"
                                         : "kinfsd cannot be reached, nor another host; is it running?";
    finish(call->id, Error{Errc::kTimeout, fmt::format("{}: given up after {} ms: {}", options_.socket_path,
                                                       options_.timeout_ms, why)});
  }
  send_those_in_turn(kAgainAtALook);
  flush();
  if (!timer_armed_ && !calls_.empty()) arm();
}

// --- The interface ---

SocketClient::SocketClient(SocketClientOptions options, std::mutex& strand)
    : QueueClient(options.client, options.host, options.boot),
      impl_(std::make_unique<Impl>(std::move(options), strand, clock())) {}
SocketClient::~SocketClient() = default;

Result<std::unique_ptr<SocketClient>> SocketClient::connect(SocketClientOptions options, std::mutex& strand) {
  std::unique_ptr<SocketClient> client(new SocketClient(std::move(options), strand));
  if (auto started = client->impl_->start(); !started) return pass(std::move(started));
  return client;
}

std::int64_t SocketClient::missed_ms() {
  const auto more_ms = pauses_.missed_ms(EventLoop::mono_ms());
  if (more_ms != 0) leap(1 + fresh_random() % UINT32_MAX);
  return missed_ms_ += more_ms;
}

EventId SocketClient::next_event() {
  missed_ms();
  return RequestClient::next_event();
}

Task<Answer> SocketClient::ask(Request request) {
  const auto promise = impl_->call(std::move(request));
  co_return co_await promise;
}

Task<Result<void>> SocketClient::change_member(ChangeMemberRequest change) {
  Request request = std::move(change);
  auto answer = part_of<Admitted>(co_await ask(std::move(request)));
  if (!answer) co_return pass(std::move(answer));
  co_return Result<void>();
}

Task<Result<Volumes>> SocketClient::volumes(VolumesRequest what) {
  Request request = std::move(what);
  auto answer = part_of<VolumesAre>(co_await ask(std::move(request)));
  if (!answer) co_return pass(std::move(answer));
  co_return std::move(answer->volumes);
}

Task<Result<std::string>> SocketClient::admin(std::string command, std::vector<std::string> arguments) {
  Request request = AdminRequest{std::move(command), std::move(arguments)};
  auto answer = part_of<AdminAnswer>(co_await ask(std::move(request)));
  if (!answer) co_return pass(std::move(answer));
  co_return std::move(answer->body);
}

Result<void> SocketClient::watch(int fd, std::function<bool()> readable) {
  return impl_->watch(fd, std::move(readable));
}

void SocketClient::unwatch() { impl_->unwatch(); }

std::int64_t SocketClient::wall_ms() { return EventLoop::wall_ms(); }

std::shared_ptr<PutQueue> SocketClient::find_queue() {
  return PutQueue::open_file(PutQueue::path_beside(impl_->options_.socket_path));
}

bool SocketClient::has_daemon() const { return impl_->is_at_home(); }

bool SocketClient::roams() const { return impl_->roams_; }

NodeId SocketClient::host_id() const { return impl_->host_id_; }
std::uint64_t SocketClient::detours() const { return impl_->detours_; }
std::uint64_t SocketClient::connections() const { return impl_->connections_ + RequestClient::connections(); }
bool SocketClient::is_elsewhere() const { return impl_->is_away(); }

SocketClient::Counters SocketClient::counters() const {
  const auto& s = impl_->sent_;
  return {s.gets, s.scans, s.puts, s.put_rows, s.blocks_put, s.blocks_got, s.flushes, s.went_over, s.came_back};
}

}  // namespace kinfs::cluster
