#include "daemon/host/past/space_requests.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/base/status.h"
#include "storage/disk/disk_room.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kSpaceAnswerMs = 1000, kSpaceAskedAgainMs = 2000;
constexpr std::int64_t kLongestCountMs = 30'000;  // then a write goes by the account as it is
constexpr std::uint64_t kMostSpaceStep = 256 << 20;

std::uint64_t block_reserve_of(const StoreUsage& disk) { return kBlockReserves * reserve_of(disk.total_bytes); }

}  // namespace

void SpaceRequests::serve(const Call& call, const fs::SpaceRequest& request, const Respond<fs::SpaceCall>& respond) {
  using enum fs::SpaceRequest::Verb;
  if (request.verb == kAllowOverwrites) {
    if (call.caller == Caller::kUser)
      return respond(fail(Errc::kAccess, "that ends the protection of all users' files; run it with sudo"));
    const auto is_new = history_.overwrites().allow_for(request.for_ns);
    if (is_new.value_or(false)) told_.clear();
    return respond(is_new.map([](bool /*is_new*/) { return fs::SpaceResponse(); }));
  }
  if (call.caller == Caller::kPeer) return respond(fail(Errc::kRefused, "each host makes space for its own mounts"));
  if (request.verb == kOverwrite) return respond(fs::SpaceResponse{judge_overwrite(request), overwrite_bytes(1)});
  if (request.verb != kWrite) return respond(fail(Errc::kUnsupported, "this request for space is not known here"));
  // Each step takes some syncs, so a large file gets larger ones.
  const auto disk = store_.usage();
  const auto slack = slack_of(disk.total_bytes),
             least = block_reserve_of(disk) + std::min(request.bytes, kMostSpaceStep);
  want(least, least + 2 * slack + std::min(request.file_bytes / 4, kMostSpaceStep));
  waiters_.push_back({least + slack + slack / 4, env_.mono_ms() + kSpaceAnswerMs, respond});
}

void SpaceRequests::want(std::uint64_t least_bytes, std::uint64_t goal_bytes) {
  if (!wait_) has_news_ = true, wait_.emplace();
  wait_->least_bytes = least_bytes;
  wait_->goal_bytes = std::max(wait_->goal_bytes, goal_bytes);
  wait_->until_ms = env_.mono_ms() + kSpaceAskedAgainMs;
  if (std::exchange(has_news_, false)) count_again();
}

/// The pass that is under way may have missed the news.
void SpaceRequests::count_again() {
  const auto passes = node_.space().passes;
  if (passes >= wait_->counted_at) wait_->counting_since_ms = env_.mono_ms();
  wait_->counted_at = passes + 2;
}

void SpaceRequests::tick() {
  look_at_peers();
  // Smaller removals hardly change df, and show within minutes.
  constexpr std::uint64_t kCountedPart = 64;
  constexpr std::int64_t kCountMs = 20'000;  // files are closed after five seconds, and other hosts hear of that later
  if (gone_bytes_ != std::exchange(judged_bytes_, gone_bytes_) &&
      gone_bytes_ > store_.usage().free_bytes / kCountedPart && store_.usage().total_bytes != 0) {
    gone_bytes_ = judged_bytes_ = 0;
    counts_until_ms_ = env_.mono_ms() + kCountMs;
  }
  if (const bool is_full = node_.is_full(); !std::exchange(was_full_, is_full) && is_full)
    counts_until_ms_ = env_.mono_ms() + kCountMs;
  if (node_.room().has_waiting_put) {
    const auto disk = store_.usage();
    want(block_reserve_of(disk) + kMaxBlockBytes, block_reserve_of(disk) + 2 * slack_of(disk.total_bytes));
  }
  const auto now_ms = env_.mono_ms();
  if (wait_ && waiters_.empty() && now_ms > wait_->until_ms) {
    wait_.reset();
    history_.demand() = {};
  }
  if (!wait_) return;
  follow_order();
  const auto disk = store_.usage();
  is_space_coming_ = make_space(disk);
  for (auto& one : std::exchange(waiters_, {})) {
    const auto otherwise = is_space_coming_ ? Space::kComing : Space::kNone;
    const auto space = disk.free_bytes >= one.free_bytes ? Space::kThere : otherwise;
    if (space == Space::kComing && now_ms < one.until_ms) {
      waiters_.push_back(std::move(one));
    } else {
      one.respond(fs::SpaceResponse{space});
    }
  }
}

void SpaceRequests::follow_order() {
  auto& demand = history_.demand();
  if (demand.to_drop_bytes == 0) return;
  const bool is_slow = env_.mono_ms() - wait_->counting_since_ms > kLongestCountMs;
  count_again();
  if (!demand.is_exhausted && !is_slow) return;
  if (std::exchange(demand.to_drop_bytes, 0) == wait_->ordered_bytes) wait_->stuck_bytes += wait_->ordered_past_bytes;
}

/// Returns whether a write should go on waiting.
bool SpaceRequests::make_space(const StoreUsage& disk) {
  auto& demand = history_.demand();
  demand.lacking_bytes = 0;
  const auto account = node_.space();
  const bool is_late = has_late_space(disk);
  if (!account.can_erase || disk.frees_in_vain) return is_late;
  const auto now_ms = env_.mono_ms();
  const bool is_counted = account.passes >= wait_->counted_at;
  const auto protected_bytes = history_.overwrites().protected_bytes();
  const auto all_past = beyond(account.past_bytes, wait_->stuck_bytes), past = beyond(all_past, protected_bytes);
  const auto coming = beyond(all_past + account.coming_bytes, protected_bytes) - past;
  const auto lack = beyond(wait_->goal_bytes, free_soon(disk));
  const bool takes_protected = now_ms <= wait_->laptop_until_ms.value_or(INT64_MIN) && protected_bytes != 0 &&
                               account.spare_bytes + past + coming < slack_of(disk.total_bytes);
  const auto ready = account.spare_bytes + (takes_protected ? all_past : past);
  const bool helps = free_soon(disk) + ready + coming >= wait_->least_bytes;
  if (helps) demand.lacking_bytes = lack;
  if (helps && is_counted && lack > account.spare_bytes && ready > account.spare_bytes && account.past_files) {
    demand = {lack, lack - account.spare_bytes, account.past_files, takes_protected};
    wait_->ordered_bytes = demand.to_drop_bytes;
    wait_->ordered_past_bytes = ready - account.spare_bytes;
    count_again();
  }
  const bool is_counting = !is_counted && now_ms - wait_->counting_since_ms < kLongestCountMs;
  // A few replaced nodes of a growing file are not worth a wait of minutes.
  return is_late || is_counting || (helps && (ready != 0 || coming >= slack_of(disk.total_bytes) / 2));
}

void SpaceRequests::look_at_peers() {
  constexpr std::int64_t kLaptopWaitsMs = 5000;  // rows that need no blocks have arrived by then
  constexpr std::uint32_t kTellMs = 10'000;
  const auto allowed_ns = history_.overwrites().allowed_for_ns();
  const bool is_full = node_.is_full() && !node_.roams(node_.self());
  bool has_waiting_laptop = false, has_other_way = false;
  for (const auto& peer : is_full || allowed_ns != 0 ? node_.peers() : std::vector<cluster::PeerView>()) {
    const auto id = peer.member.node;
    if (id == node_.self() || peer.suspected || peer.last_heard_ms < 0) continue;
    has_waiting_laptop |= node_.roams(id) && peer.owes != 0;
    has_other_way |= !node_.roams(id) && !peer.full;
    if (allowed_ns == 0 || !node_.shows_to(id) || !told_.insert(id).second) continue;
    const fs::SpaceRequest request{.verb = fs::SpaceRequest::Verb::kAllowOverwrites, .for_ns = allowed_ns};
    calls_.call<fs::SpaceCall>(id, request, kTellMs, [this, id](const auto& answer) {
      if (!answer || (!*answer && answer->error().code == Errc::kBusy)) told_.erase(id);
    });
  }
  const auto now_ms = env_.mono_ms();
  if (!is_full || !has_waiting_laptop || has_other_way) return laptop_waits_since_ms_.reset();
  laptop_waits_since_ms_ = laptop_waits_since_ms_.value_or(now_ms);
  const auto waited_ms = now_ms - *laptop_waits_since_ms_;
  // A disk may stay full for weeks, and is then looked at once a minute.
  if (waited_ms < kLaptopWaitsMs || (!is_space_coming_ && waited_ms % 60'000 > 2 * kLaptopWaitsMs)) return;
  const auto disk = store_.usage();
  const auto least = free_when_not_full(disk.total_bytes);
  want(least, least + slack_of(disk.total_bytes));
  wait_->laptop_until_ms = wait_->until_ms;
}

/// Returns how many more bytes may be held, until these take so many quarters of the margin that a history leaves free.
/// A laptop goes by the disk of its server, on which its overwrites will arrive.
std::uint64_t SpaceRequests::overwrite_bytes(std::uint64_t margin_quarters) const {
  auto others = history_.owners().roomier();
  std::erase_if(others, [](const PastOwner& one) { return one.room.full_bytes == UINT64_MAX; });  // not heard from
  const auto room = others.empty() ? history_.owners().own().room : others.front().room;
  // A limit that a person has set drops any version.
  if (room.bytes >= room.full_bytes || history_.overwrites().allowed_for_ns() != 0) return UINT64_MAX;
  const auto out =
      beyond(room.bytes + free_margin(room.full_bytes) / 4 * margin_quarters, history_.overwrites().protected_bytes());
  if (!others.empty()) return out;
  const auto account = node_.space();
  const auto past = beyond(account.past_bytes, history_.overwrites().protected_bytes());
  return std::min(out, free_for_programs(store_.usage(), account.spare_bytes + past));
}

/// A file that is much smaller than the protected ones is likely another program's save, and gets more of the margin.
SpaceRequests::Space SpaceRequests::judge_overwrite(const fs::SpaceRequest& request) {
  const auto& overwrites = history_.overwrites();
  const bool would_protect =
      request.file_bytes <= overwrites.largest_protected() && overwrites.would_hold(request.place);
  if (overwrites.protected_bytes() == 0 || !would_protect) return Space::kThere;
  const bool is_small = request.file_bytes < overwrites.protected_bytes() / overwrites.files() / 4;
  if (request.file_bytes <= overwrite_bytes(is_small ? 2 : 1)) return Space::kThere;
  refused_ms_ = env_.mono_ms();
  return Space::kNone;
}

void SpaceRequests::report(Status& status) const {
  constexpr std::int64_t kRefusalShownMs = 3'600'000;
  const auto& overwrites = history_.overwrites();
  if (overwrites.protected_bytes() == 0) return;
  const bool has_refused = refused_ms_ && env_.mono_ms() - *refused_ms_ < kRefusalShownMs;
  if (!has_refused && overwrite_bytes(1) >= overwrites.protected_bytes() / overwrites.files()) return;
  status.add_own(Problem::Kind::kManyOverwrites,
                 fmt::format("keeps the earlier versions of {} overwritten files for a day, and has no space for more",
                             overwrites.files()),
                 "if a program has damaged them, stop it and use `kinfs restore --at TIME`; otherwise run: "
                 "sudo kinfs history --allow-overwrites");
}

void SpaceRequests::close() {
  for (const auto& one : std::exchange(waiters_, {})) one.respond(fail(Errc::kCancelled, "the daemon is stopping"));
}

}  // namespace kinfs::daemon
