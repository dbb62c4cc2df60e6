#include "cluster/core/rows/left_entries.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kLeftPatienceMs = 3 * LineLag::kMostMs;
constexpr std::int64_t kAskOwnersMs = 1000;  // after a block that had not arrived
constexpr std::size_t kLeftAskedAtOnce = 8;
}  // namespace

bool LeftEntries::can_deliver(NodeId node) const {
  const auto is_near = [this](NodeId other) { return !ring_.placement.head().roams(other); };
  return ring_.roams() && ring_.peers.healthy(node) && std::ranges::any_of(ring_.peers.reached_by(node), is_near);
}

LeftEntries::Sender* LeftEntries::sender_for(NodeId node) {
  if (!senders_.contains(node)) {
    if (!can_deliver(node) || run_.bug(PlantedBug::kSendCarriedToo)) return nullptr;
    senders_[node].moved_ms = run_.now.mono_ms;
  }
  return &senders_.at(node);
}

void LeftEntries::add(NodeId sender, const BlockHint& entry) {
  auto* known = sender_for(sender);
  if (known == nullptr) return;
  if (known->blocks.empty()) known->moved_ms = known->front_ms = run_.now.mono_ms;
  known->blocks.emplace(entry.sequence, entry.key);
  ++known->blocks_of_files[entry.key.file_id];
}

void LeftEntries::add(NodeId sender, const Hint& entry) {
  forget(entry.key);
  if (sender_for(sender) == nullptr) return;
  rows_.emplace(entry.sequence, LeftRow{entry.key, sender});
  numbers_.emplace(entry.key, entry.sequence);
}

void LeftEntries::forget(const RowKey& key) {
  if (const auto known = numbers_.extract(key)) rows_.erase(known.mapped());
}

std::uint64_t LeftEntries::first() const {
  auto out = rows_.empty() ? UINT64_MAX : rows_.begin()->first;
  for (const auto& [node, sender] : senders_) {
    if (!sender.blocks.empty()) out = std::min(out, sender.blocks.begin()->first);
  }
  return out;
}

bool LeftEntries::has(std::uint64_t sequence) const {
  return rows_.contains(sequence) ||
         std::ranges::any_of(senders_, [sequence](const auto& one) { return one.second.blocks.contains(sequence); });
}

/// A put of this host gives the entry of a row a new number.
bool LeftEntries::is_stored(std::uint64_t sequence) const {
  const auto stored = disk_.store.hints(kJournal, sequence - 1, 1);
  return stored && !stored->empty() && stored->front().sequence == sequence;
}

bool LeftEntries::has_own_entry(const RowKey& key) const {
  const auto known = numbers_.find(key);
  return disk_.store.has_hint(kJournal, key) && (known == numbers_.end() || !is_stored(known->second));
}

bool LeftEntries::has_blocks_of(const Row& row) const {
  return std::ranges::any_of(row.versions, [this](const Version& version) {
    const auto has_some = [&](const auto& one) { return one.second.blocks_of_files.contains(version.tree->file_id); };
    return version.tree && std::ranges::any_of(senders_, has_some);
  });
}

void LeftEntries::arrived(const std::vector<RowsOfKey>& writes) {
  if (rows_.empty()) return;
  Batch batch;
  for (const auto& write : writes) {
    for (const auto& [sort_key, row] : write.rows) {
      const RowKey key{write.volume, write.partition_key, sort_key};
      const auto known = numbers_.find(key);
      if (known == numbers_.end()) continue;
      auto& sender = senders_.at(rows_.at(known->second).sender);
      if (sender.blocks.empty() && known->second == rows_.begin()->first) sender.moved_ms = run_.now.mono_ms;
      backlog_.journal_moves();
      const auto stored = disk_.row(key);
      if (!stored || merge(*stored, row) != row) continue;
      batch.drop_hints.push_back({kJournal, known->second, key});
      forget(key);
    }
  }
  effects_.save(run_.new_id(), std::move(batch));
}

void LeftEntries::end(Sender& sender, const BlockHint& entry) {
  sender.moved_ms = run_.now.mono_ms;
  backlog_.journal_moves();
  if (sender.blocks.begin()->first == entry.sequence) sender.front_ms = run_.now.mono_ms;
  sender.last_ended = std::max(sender.last_ended, entry.sequence);
  sender.blocks.erase(entry.sequence);
  if (--sender.blocks_of_files.at(entry.key.file_id) == 0) sender.blocks_of_files.erase(entry.key.file_id);
}

void LeftEntries::ask_owners(Sender& sender) {
  std::vector<BlockHint> first;
  for (auto it = sender.blocks.begin(); it != sender.blocks.end() && first.size() < kLeftAskedAtOnce; ++it)
    first.push_back({kJournal, it->first, it->second});
  for (const auto& entry : first) {
    const auto& key = entry.key;
    const auto owners = ring_.placement.head().owners(partition_of(key.volume, block_partition_key(key)));
    const auto owner =
        std::ranges::find_if(owners, [this](NodeId node) { return ring_.peers.healthy(node) && !ring_.is_full(node); });
    if (owner == owners.end()) continue;
    const auto then = [this, &sender, entry](const Response<SyncBlocksReply>& got) {
      if (got && got->all) {
        Batch batch{.drop_block_hints = {entry}};
        spared_.delivered(entry, batch);
        effects_.save(run_.new_id(), std::move(batch));
      } else if (!spared_.spare(entry)) {  // else the sender spares it too
        sender.next_ms = run_.now.mono_ms + kAskOwnersMs;
        return;
      }
      end(sender, entry);
    };
    net_.calls.ask(sender.asked, *owner, SyncBlocks{{key.volume, key.file_id, key.span, {key.hash}}}, {}, then);
  }
}

bool LeftEntries::tick() {
  while (!rows_.empty() && !is_stored(rows_.begin()->first)) forget(RowKey(rows_.begin()->second.key));
  auto ended = std::erase_if(senders_, [this](const auto& one) {
    return !ring_.roams() || ring_.needs_carriers() || !ring_.peers.healthy(one.first) ||
           run_.now.mono_ms - one.second.moved_ms > kLeftPatienceMs;
  });
  for (auto& [node, sender] : senders_) {
    if (!sender.asked.empty()) continue;
    // The sender has spared the blocks that later ones have passed long ago.
    const auto until = run_.now.mono_ms - sender.front_ms > kLeftPatienceMs ? sender.last_ended : 0;
    for (; !sender.blocks.empty() && sender.blocks.begin()->first < until; ++ended)
      end(sender, {kJournal, sender.blocks.begin()->first, sender.blocks.begin()->second});
    if (run_.now.mono_ms >= sender.next_ms) ask_owners(sender);
  }
  if (ended == 0) return false;
  std::erase_if(rows_, [this](const auto& one) { return !senders_.contains(one.second.sender); });
  std::erase_if(numbers_, [this](const auto& one) { return !rows_.contains(one.second); });
  return true;
}

}  // namespace kinfs::cluster
