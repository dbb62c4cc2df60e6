#include "cluster/core/guards/guard_rows.h"

#include <algorithm>
#include <utility>

#include "storage/model/record_codec.h"
#include "storage/model/without_event.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kMostGuardTags = 10'000;
constexpr std::size_t kMostGuardBytes = 1 << 20;  // of one message, about
constexpr std::uint64_t kNoRun = 2;               // real ones are odd

/// Calls `take` with the key and the state of each row of a file that the receiver of `body` may save.
template <class Take>
void for_each_row(const Body& body, const Body* asked, Take take) {
  const auto take_all = [&](const auto& part, const std::vector<std::pair<Bytes, Row>>& rows) {
    if (part.volume != kVolumeHome) return;
    for (const auto& [sort_key, row] : rows) take(RowKey{part.volume, part.partition_key, sort_key}, row);
  };
  if (const auto* write = std::get_if<WriteRows>(&body)) take_all(*write, write->rows);
  if (const auto* batch = std::get_if<HandOver>(&body); batch != nullptr) {
    for (const auto& part : batch->writes) take_all(part, part.rows);
  }
  if (const auto* read = std::get_if<ReadPage>(asked)) take_all(*read, std::get<ReadPageReply>(body).page.rows);
  if (const auto* read = std::get_if<ReadRow>(asked)) take(read->key, std::get<ReadRowReply>(body).row);
  const auto* forward = std::get_if<Forward>(&body);
  const auto* put = forward != nullptr ? std::get_if<PutRequest>(&forward->request) : nullptr;
  if (put == nullptr || put->volume != kVolumeHome) return;
  for (const auto& one : put->rows) {
    Row row{.versions = one.base.versions};
    row.versions.insert(row.versions.end(), one.add.begin(), one.add.end());
    take(RowKey{put->volume, put->partition_key, one.sort_key}, row);
  }
}

}  // namespace

std::uint64_t GuardRows::own_run() const { return read_be64(bytes_view(md5(run_.config.run))) | 1; }

std::uint64_t GuardRows::tag_of(const RowKey& key) {
  if (const auto known = tags_.find(key); known != tags_.end()) return known->second;
  const auto row = disk_.store.get(key);  // a save of this round may still fail
  if (!row) return 0;
  std::uint64_t tag = 0;
  if (!row->empty())
    tag = read_be64(bytes_view(short_sha256(row_key_bytes(key).append(bytes_view(row->fingerprint()))))) | 1;
  if (tags_.size() >= kMostGuardTags) tags_.clear();
  if (!disk_.may_change(key)) tags_.emplace(key, tag);
  return tag;
}

void GuardRows::add_to(Message& message, const Body* asked) {
  if (const auto peer = peers_.find(message.to); peer != peers_.end() && peer->second.owed) {
    message.guards.taken = *std::exchange(peer->second.owed, std::nullopt);
    message.guards.run = own_run();
  }
  auto* rule = backlog_.withholding.rule();
  if (rule == nullptr) return;
  std::map<RowKey, std::optional<CausalContext>> guards;  // with the context that they have in the body
  for_each_row(message.body, asked, [&](const RowKey& key, const Row& row) {
    openings.add_to(message, key, row);
    if (row.versions.empty() || run_.bug(PlantedBug::kSendUnguarded)) return;
    for (auto& guard : rule->guards_of(key, row, /*with_names=*/true)) guards.try_emplace(std::move(guard));
  });
  if (guards.empty()) return;
  for_each_row(message.body, asked, [&](const RowKey& key, const Row& row) {
    if (const auto guard = guards.find(key); guard != guards.end()) guard->second = row.context;
  });
  std::size_t bytes = 0;
  for (const auto& [key, in_body] : guards) add_guard(key, in_body ? &*in_body : nullptr, message, bytes);
}

void GuardRows::add_guard(const RowKey& key, const CausalContext* in_body, Message& message, std::size_t& bytes) {
  auto& note = message.guards;
  const auto tag = tag_of(key);
  if (tag == 0) return;
  // The receiver of a forwarded put may save it in a later round, which obstacle() does not reach.
  if (const auto& peer = peers_[message.to]; peer.has.contains(tag) && !is_one_of<Forward>(message.body)) {
    if (note.assumed_run == 0) note.assumed_run = peer.run;
    return;
  }
  // A journal sends its own entries ahead, and nothing else may bring them to a near host.
  const bool is_news = backlog_.has_news() && disk_.store.has_hint(kJournal, key);
  const bool is_left_to_journal = is_one_of<HandOver>(message.body) || !ring_.placement.head().roams(message.to);
  if (backlog_.withholding.covers(key) || (is_news && is_left_to_journal)) return;
  auto row = disk_.store.get(key);
  const auto is_in_body = [in_body](const Version& one) { return in_body != nullptr && in_body->has_seen(one); };
  if (!row || std::ranges::all_of(row->versions, is_in_body)) return;
  if (bytes > kMostGuardBytes) {
    note.assumed_run = kNoRun;  // the receiver takes the other guards, and refuses the rows
    return;
  }
  for (const auto& event : is_news ? backlog_.withholding.rule()->openings_in(key, *row) : std::vector<EventId>())
    row->context = without_event(row->context, event);
  openings.add_to(message, key, *row);
  bytes += scan_weight(key.sort_key, *row);
  note.rows.push_back({key, std::move(*row), tag, is_news});
}

Batch GuardRows::take(Message& message) {
  auto& note = message.guards;
  if (note.run != 0) {
    auto& peer = peers_[message.from];
    if (std::exchange(peer.run, note.run) != note.run || peer.has.size() >= kMostGuardTags) peer.has.clear();
    peer.has.insert(note.taken.begin(), note.taken.end());
  }
  Batch batch;
  const auto is_stolen = [this](const Version& one) { return ring_.bans.is_stolen(one.dot.node); };
  for (auto& guard : note.rows) {
    const auto shard = shard_of(guard.key.volume, guard.key.partition_key);
    const auto stored = disk_.row_for_round(guard.key);
    if (!stored || !ring_.keeps(ItemKind::kRow, shard) ||
        (guard.is_news && std::ranges::any_of(guard.row.versions, is_stolen))) {
      guard.tag = 0;
      continue;
    }
    disk_.observe(guard.row);
    auto merged = merge(FlooredRow{*stored, disk_.floor(shard)}, FlooredRow{guard.row, {}}, disk_.dots.dates());
    if (merged == *stored) continue;
    if (guard.is_news && guard.row.has_blocks()) {  // the journal brings it, after its blocks
      guard.tag = 0;
      note.assumed_run = kNoRun;
      continue;
    }
    batch.rows.emplace_back(guard.key, std::move(merged));
    if (!guard.is_news) continue;
    backlog_.begin_hints_of_put();
    backlog_.keep_hint(batch, kJournal, guard.key);
  }
  if (batch.empty()) {
    conclude(message, std::nullopt);
  } else {
    waiting_ = Waiting{std::move(message), std::nullopt};
  }
  return batch;
}

Message GuardRows::release() {
  auto waited = std::exchange(waiting_, std::nullopt).value();
  conclude(waited.message, std::move(waited.failure));
  return std::move(waited.message);
}

void GuardRows::conclude(const Message& message, std::optional<Error> failure) {
  const auto& note = message.guards;
  const bool lacks_some = note.assumed_run != 0 && note.assumed_run != own_run();
  if (!lacks_some && note.rows.empty()) return;
  auto& owed = peers_[message.from].owed;
  if (!owed) owed.emplace();
  for (const auto& guard : note.rows) {
    if (!failure && guard.tag != 0 && owed->size() < kMostGuardTags) owed->push_back(guard.tag);
  }
  if (lacks_some && !failure)
    failure = Error{Errc::kBusy, "the rights of a folder have not reached this host yet; try again in a moment"};
  obstacle_ = std::move(failure);
  obstacle_round_ = run_.round();
}

std::optional<Error> GuardRows::obstacle() const { return obstacle_round_ == run_.round() ? obstacle_ : std::nullopt; }

}  // namespace kinfs::cluster
