#include "fs/watch/relay.h"

#include <poll.h>
#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <future>
#include <iterator>
#include <utility>

namespace kinfs::fs {
namespace {

constexpr std::int64_t kLeastRedialMs = 100, kMostRedialMs = 4000;
constexpr std::int64_t kLeastLookMs = 100, kMostLookMs = 2000;  // between two looks into /proc
constexpr std::int64_t kLookShare = 100;                        // these take a hundredth of a processor
constexpr std::int64_t kReplayUs = 1000;
constexpr std::int64_t kRemovalWaitsMs = 500;
constexpr std::int64_t kTakeoverMs = 5000;
constexpr std::size_t kMostReceived = 4096;  // at once, which bounds the time in the strand
constexpr std::chrono::milliseconds kEndCheck{50};

dev_t parse_device(const std::string& text) {
  const auto number = [&](std::size_t at) { return static_cast<unsigned>(std::strtoul(&text[at], nullptr, 10)); };
  return makedev(number(0), number(text.find(':') + 1));
}

std::int64_t thread_time_us() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::int64_t{used.tv_sec} * 1'000'000 + used.tv_nsec / 1000;
}

}  // namespace

Relay::Relay(Filesystem& filesystem, Stage& stage, std::mutex& strand, Env& env, const Replayer& replayer,
             RelayOptions options)
    : filesystem_(filesystem),
      stage_(stage),
      strand_(strand),
      env_(env),
      replayer_(replayer),
      options_(std::move(options)),
      device_(parse_device(options_.device)),
      since_ms_(env.mono_ms() - (options_.continues ? kTakeoverMs : 0)),
      watched_{{}, options_.replays_all},
      ending_(::eventfd(0, EFD_CLOEXEC)),
      thread_([this] { run(); }) {}

Relay::~Relay() {
  ends_ = true;
  ::eventfd_write(ending_.get(), 1);
  thread_.join();
}

/// Returns whether `fd` is readable. A negative timeout has no end.
bool Relay::wait(int fd, std::int64_t timeout_ms) const {
  std::array<pollfd, 2> both{{{fd, POLLIN, 0}, {ending_.get(), POLLIN, 0}}};
  return ::poll(both.data(), both.size(), static_cast<int>(timeout_ms)) > 0 && both[0].revents != 0;
}

void Relay::run() {
  while (ending_ && !ends_) {
    const auto now_ms = env_.mono_ms();
    auto timeout_ms = feed_ ? -1 : std::clamp((now_ms - since_ms_) / 8, kLeastRedialMs, kMostRedialMs);
    if (!removals_.empty()) timeout_ms = std::max<std::int64_t>(removals_due_ms_ - now_ms, 0);
    if (needs_look_) timeout_ms = std::max<std::int64_t>(next_look_ms_ - now_ms, 0);
    const bool is_readable = wait(feed_.get(), due_.empty() ? timeout_ms : 0);
    if (!feed_) connect();
    if (is_readable) receive();
    if (!removals_.empty() && env_.mono_ms() >= removals_due_ms_) {
      const std::lock_guard lock(strand_);
      release_removals();
    }
    if (needs_look_ && env_.mono_ms() >= next_look_ms_) look_for_watchers();
    if (due_.empty()) continue;
    const auto began_us = env_.mono_us();
    replay(due_.pop());
    std::this_thread::sleep_for(std::chrono::microseconds(began_us + kReplayUs - env_.mono_us()));
  }
}

void Relay::connect() {
  const auto path = options_.socket + kFeedEnding;
  sockaddr_un address{AF_UNIX, {}};
  if (path.copy(address.sun_path, sizeof address.sun_path - 1) != path.size()) return;  // the daemon logs that
  Descriptor feed(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!feed || ::connect(feed.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return;
  const auto hello = encode(FeedHello{options_.client, since_ms_});
  if (::send(feed.get(), hello.data(), hello.size(), MSG_NOSIGNAL) > 0) feed_ = std::move(feed);
}

void Relay::receive() {
  std::vector<NameChange> changes;
  Bytes packet(kMaxPacketBytes, '\0');
  while (changes.size() < kMostReceived) {
    const auto size = ::recv(feed_.get(), packet.data(), packet.size(), 0);
    if (size == 0 || (size < 0 && errno != EAGAIN)) {
      feed_ = Descriptor();
      since_ms_ = env_.mono_ms();
    }
    if (size <= 0) break;
    std::ranges::move(decode_name_changes({packet.data(), static_cast<std::size_t>(size)}),
                      std::back_inserter(changes));
  }
  changes = join_moves(std::move(changes));
  const WatchedNodes any{{}, true};
  const std::lock_guard lock(strand_);
  for (auto& change : changes) {
    if (!stage_.concerns(change, any)) continue;
    if (removals_.contains(change.at) || (change.to && removals_.contains(*change.to))) release_removals();
    if (change.kind == NameChange::Kind::kRemoved && change.leads_to && !change.to) {
      if (removals_.empty()) removals_due_ms_ = env_.mono_ms() + kRemovalWaitsMs;
      removals_.emplace(change.at, change);
    } else {
      enqueue(std::move(change));
    }
  }
}

/// Call it inside the strand.
void Relay::release_removals() {
  std::multimap<std::size_t, NameChange, std::greater<>> by_depth;
  for (auto& [at, change] : std::exchange(removals_, {}))
    by_depth.emplace(stage_.depth_of(at.directory), std::move(change));
  for (auto& [depth, change] : by_depth) enqueue(std::move(change));
}

/// Call it inside the strand.
void Relay::enqueue(NameChange change) {
  needs_look_ = !options_.replays_all;
  // A name that goes takes the watches at and below it along, so all of these must be known first.
  const bool goes = change.kind == NameChange::Kind::kRemoved || change.kind == NameChange::Kind::kMoved;
  const bool must_wait = needs_look_ && ((goes && change.leads_to) || unsure_.has(change.at.directory, change.name));
  (!must_wait && stage_.concerns(change, watched_) ? due_ : unsure_).push(std::move(change));
}

void Relay::look_for_watchers() {
  const auto began_us = thread_time_us();
  watched_ = find_watched_nodes(device_);
  const auto pause_ms = (thread_time_us() - began_us) * kLookShare / 1000;
  next_look_ms_ = env_.mono_ms() + std::clamp(pause_ms, kLeastLookMs, kMostLookMs);
  needs_look_ = false;
  if (!watched_.all && watched_.nodes.empty()) due_ = unsure_ = ChangeQueue();
  while (!unsure_.empty()) {
    auto change = unsure_.pop();
    const std::lock_guard lock(strand_);
    if (stage_.concerns(change, watched_)) due_.push(std::move(change));
  }
}

void Relay::replay(const NameChange& change) {
  const auto fetched = std::make_shared<std::promise<Stage::Rows>>();
  auto rows = fetched->get_future();
  std::unique_lock lock(strand_);
  spawn(Stage::fetch(&filesystem_, change), [fetched](Stage::Rows got) { fetched->set_value(std::move(got)); });
  lock.unlock();
  while (rows.wait_for(kEndCheck) != std::future_status::ready) {
    if (ends_) return;
  }
  lock.lock();
  const auto now = rows.get();
  auto scenes = stage_.plan(change, now, watched_, due_);
  lock.unlock();
  for (auto& scene : scenes) {
    scene.order.closes = !change.is_open && !now.is_open;
    play(std::move(scene));
  }
}

void Relay::play(Scene scene) {
  // Hiding a name would unmount what is mounted there, and getcwd(3) would fail below it for a moment.
  const auto target = scene.order.to.empty() ? scene.order.path : scene.order.to;
  if (scene.hides_known && is_occupied(options_.directory + target.substr(1), scene.order.is_directory)) {
    scene = {{ReplayOrder::Call::kTouch, false, target}, {}, scene.folders};
  }
  const auto show = [this](Scene next) {
    const std::lock_guard lock(strand_);
    stage_.show(std::move(next));
  };
  show(scene);
  const auto serial = static_cast<std::uint64_t>(env_.mono_us());
  if (!ends_ && !replayer_.send(serial, device_, scene.order)) {
    spdlog::error(
        "the process kinfs-replay has ended: watchers miss the changes of other hosts until {} is mounted again",
        options_.directory);
    ends_ = true;
    feed_ = Descriptor();
  }
  while (!ends_ && !(wait(replayer_.answers(), -1) && replayer_.has_ended(serial))) {
  }
  show({});
}

}  // namespace kinfs::fs
