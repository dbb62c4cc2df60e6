#include "daemon/host/past/instants.h"

#include <algorithm>

#include "storage/model/local_volume.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostInstants = 64;
constexpr std::int64_t kCatchUpWaitMs = 3000;
constexpr std::int64_t kLongestTickMs = 2000;  // a machine that sleeps must not end a backup
constexpr std::int64_t kHoldAgainMs = 2000;    // after a failure

Error instant_is_gone() {
  return {Errc::kUnavailable, "kinfsd has restarted, or has waited too long for this command; run it again"};
}

bool names_tree(const Row& row, const BlockTree& tree) {
  return std::ranges::any_of(row.versions, [&](const Version& one) { return one.tree == tree; });
}

}  // namespace

/// The programs of a near host read from other hosts too, so its disk may lack what they have just seen.
Instants::Hooks Instants::hooks_for(cluster::Node& node) {
  const auto catch_up = [&node](std::int64_t since_ms) {
    std::vector<std::string> out;
    if (node.roams(node.self())) return out;
    for (const auto host : node.catch_up(since_ms).left) out.push_back(node.name_of(host));
    return out;
  };
  return {catch_up, std::bind_front(&cluster::Node::has_rows, &node), std::bind_front(&cluster::Node::roams, &node),
          node.self()};
}

std::vector<Command> Instants::commands() {
  const auto handler = std::bind_front(&Instants::serve, this);
  return {{fs::kBeginInstantCommand, Access::kUsers, handler},
          {fs::kInstantCommand, Access::kUsers, handler, Command::When::kAtOnce}};
}

void Instants::serve(const Call& call, const Reply& reply) {
  using enum fs::InstantQuestion::Verb;
  auto question = fs::unpack<fs::InstantQuestion>(call.arguments.size() == 1 ? call.arguments.front() : Bytes());
  if (!question) return reply(Error{Errc::kInvalid, "instant takes one question"});
  if (question->number == 0 && question->verb == kCatchUp) {
    if (all_.size() == kMostInstants)
      return reply(Error{Errc::kRefused, "too many snapshots and backups are being made; try again in a minute"});
    question->number = next_number_++;
    all_[question->number].began_ms = env_.mono_ms();
  }
  const auto instant = all_.find(question->number);
  if (instant == all_.end()) return reply(instant_is_gone());
  instant->second.idle_ms = 0;
  if (question->verb == kCatchUp) {
    const Waiting one{question->number, env_.mono_ms() + kCatchUpWaitMs, reply};
    if (!has_answered(one)) waiting_.push_back(one);
    return;
  }
  const auto given = answer(*question, instant->second);
  if (question->verb == kEnd) all_.erase(instant);
  reply(to_answer(given.map(fs::pack<fs::InstantAnswer>)));
}

bool Instants::has_answered(const Waiting& one) {
  const auto instant = all_.find(one.number);
  if (instant == all_.end()) return one.reply(instant_is_gone()), true;
  fs::InstantAnswer out{one.number, hooks_.catch_up(instant->second.began_ms)};
  if (is_removing_) out.awaited.push_back(client_.host());
  if (!out.awaited.empty() && env_.mono_ms() < one.until_ms) return false;
  one.reply(to_answer(fs::pack(out)));
  return true;
}

Result<fs::InstantAnswer> Instants::answer(const fs::InstantQuestion& question, Kept& instant) {
  using enum fs::InstantQuestion::Verb;
  if (question.verb == kFreeze && is_removing_)
    return fail(Errc::kUnavailable, "the rows of an old snapshot are still being removed; run the command again");
  if (question.verb == kFreeze && !instant.shared) {
    instant.shared = freeze();
    instant.local = local_().map([](Instants* local) { return local != nullptr ? local->freeze() : nullptr; });
  }
  if (question.verb != kGet && question.verb != kScan)
    return fs::InstantAnswer{.has_hints = !std::ranges::all_of(store_.hint_targets(), hooks_.roams),
                             .host = hooks_.host};
  if (!instant.shared || question.keys.empty()) return fail(Errc::kInvalid, "a read needs a frozen instant and a key");
  if (question.volume != kVolumeLocal) return read(question, *instant.shared);
  return instant.local.and_then([&](const std::shared_ptr<Frozen>& local) -> Result<fs::InstantAnswer> {
    if (local) return read(question, *local);
    fs::InstantAnswer nothing;
    if (question.verb == kGet) nothing.rows.push_back({question.keys.front()});
    return nothing;
  });
}

/// To the host of local folders, their rows are volume home.
Result<fs::InstantAnswer> Instants::read(const fs::InstantQuestion& question, const Frozen& frozen) {
  const auto& partition = question.partition;
  if (!frozen.is_whole[partition_of(kVolumeHome, partition)])
    return fail(Errc::kUnavailable,
                "this host is still being given names and small files; `kinfs sync` waits for them");
  const auto stat = frozen.rows->stat(kVolumeHome, partition);
  if (!stat) return tl::unexpected(stat.error());
  fs::InstantAnswer out{.stat = *stat};
  constexpr ScanLimit kMost;
  if (question.verb == fs::InstantQuestion::Verb::kScan) {
    const ScanLimit limit{std::min(question.limit.bytes, kMost.bytes), std::min(question.limit.rows, kMost.rows)};
    auto page = frozen.rows->scan(kVolumeHome, partition, question.keys.front(), limit);
    if (!page) return pass(std::move(page));
    for (auto& [key, row] : page->rows) out.rows.push_back({std::move(key), encode_row(row)});
    out.is_complete = page->complete;
    return out;
  }
  for (std::size_t bytes = 0; out.rows.size() < question.keys.size() && bytes < kMost.bytes;) {
    const auto& key = question.keys[out.rows.size()];
    auto row = frozen.rows->get({kVolumeHome, partition, key});
    if (!row) return pass(std::move(row));
    out.rows.push_back({key, row->empty() ? Bytes() : encode_row(*row)});
    bytes += out.rows.back().row.size();
  }
  return out;
}

std::shared_ptr<Instants::Frozen> Instants::freeze() {
  auto out = std::make_shared<Frozen>();
  out->rows = store_.freeze_rows();
  for (std::uint16_t partition = 0; partition < kPartitions; ++partition)
    out->is_whole[partition] = hooks_.has_rows(file_shard(partition));
  frozen_.push_back(out);
  return out;
}

void Instants::changing(const RowKey& key, const Row& before, const Row& after) {
  for (const auto& weak : frozen_) {
    const auto frozen = weak.lock();
    for (const auto& version : before.versions) {
      if (!frozen || !version.tree || names_tree(after, *version.tree)) continue;
      if (!names_tree(frozen->rows->get(key).value_or(before), *version.tree)) continue;
      if (frozen->trees.insert(*version.tree).second) frozen->unheld.insert(*version.tree);
      has_new_trees_ = true;
    }
  }
}

Task<Unit> Instants::hold_trees() {
  for (const auto& weak : std::vector(frozen_)) {
    const auto frozen = weak.lock();
    if (!frozen) continue;
    const auto now_ms = env_.mono_ms();
    const bool renews = now_ms >= frozen->hold_ms;
    if (renews) frozen->unheld = frozen->trees;
    for (auto left = std::exchange(frozen->unheld, {}); !left.empty();) {
      std::vector<BlockTree> some;
      while (!left.empty() && some.size() < kMaxTreesHeld) some.push_back(left.extract(left.begin()).value());
      const auto held_ms = co_await client_.hold_trees(kVolumeHome, std::move(some), Hold::kForWork);
      if (!held_ms) {
        frozen->hold_ms = std::min(renews ? INT64_MAX : frozen->hold_ms, now_ms + kHoldAgainMs);
        break;
      }
      if (renews) frozen->hold_ms = *held_ms == 0 ? INT64_MAX : now_ms + *held_ms / 3;
    }
  }
  co_return Unit{};
}

void Instants::tick() {
  const auto now_ms = env_.mono_ms();
  const auto passed_ms = std::min(now_ms - std::exchange(ticked_ms_, now_ms), kLongestTickMs);
  for (auto& [number, instant] : all_) instant.idle_ms += passed_ms;
  std::erase_if(all_, [](const auto& one) { return one.second.idle_ms > fs::kInstantIdleMs; });
  std::erase_if(frozen_, [](const auto& one) { return one.expired(); });
  for (auto& one : std::exchange(waiting_, {})) {
    if (!has_answered(one)) waiting_.push_back(std::move(one));
  }
  if (std::exchange(is_holding_, true)) return;
  has_new_trees_ = false;
  spawn(hold_trees(), [this](Unit) { is_holding_ = false; });
}

Task<Result<Unit>> Instants::before_next(Task<Result<Unit>> removal) {
  is_removing_ = true;
  auto done = co_await removal;
  is_removing_ = false;
  co_return done;
}

}  // namespace kinfs::daemon
