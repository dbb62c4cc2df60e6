#include "cluster/core/upkeep/reclaimer.h"

#include <algorithm>
#include <utility>

#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "storage/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kStepsPerRound = 16;  // each reads a block that is a node, or a page of keys
constexpr std::size_t kBlocksPerStep = 32;  // that are erased
constexpr std::size_t kRefsPerAnswer = 512;
constexpr std::int64_t kPassesPerTime = 2;
constexpr std::int64_t kRestPerPass = 3;     // times as long as the pass
constexpr std::int64_t kFirstPassIn = 16;    // that part of the time after a start: some hosts never run for long
constexpr std::int64_t kSleptMs = 10'000;    // between two ticks
constexpr std::int64_t kSettleMs = 300'000;  // mounts hold what they have open each minute

}  // namespace

bool Reclaimer::all_here() const {
  const auto& history = core_.placement.history();
  const auto& hosts = core_.placement.hosts();
  return !history.changing() && history.is_member(core_.config.self) &&
         std::all_of(hosts.begin(), hosts.end(),
                     [&](NodeId node) { return node == core_.config.self || core_.peers.healthy(node); });
}

bool Reclaimer::is_first_owner(std::uint16_t partition) const {
  const auto owners = core_.placement.head().owners(partition);
  return !owners.empty() && owners.front() == core_.config.self;
}

/// 0 is not known, and what a start that was not clean has forgotten of the age counts as no time.
bool Reclaimer::is_old(std::uint64_t put_at) const {
  if (core_.bug(PlantedBug::kReclaimYoung)) return put_at != 0;
  return put_at != 0 && put_at + core_.config.reclaim_after_ms <= core_.age_ms();
}

void Reclaimer::tick() {
  const std::int64_t after_ms = core_.config.reclaim_after_ms;
  if (after_ms == 0) return;
  // The age goes on while a machine sleeps, and what its mounts hold runs out: they come first when it wakes.
  const auto now_ms = core_.now.mono_ms;
  const bool slept = now_ms - std::exchange(last_tick_ms_, now_ms) > kSleptMs;
  if (slept || !all_here()) settled_ms_ = now_ms + std::min(kSettleMs, after_ms / 4);
  if (next_ms_ == 0) next_ms_ = core_.now.mono_ms + after_ms / kFirstPassIn;
  if (work_ && !may_go_on()) give_up();
  if (work_ && work_->deadline_ms != 0 && work_->deadline_ms <= core_.now.mono_ms) {
    if (!work_->fetch) {
      give_up();
    } else {
      fetch_next();
    }
  }
  go_on();
}

void Reclaimer::go_on() {
  for (steps_ = kStepsPerRound; steps_ > 0 && !syncs_;) {
    if (!work_ && (!may_go_on() || !next_work())) return;
    if (!work_) continue;
    if (work_->unmet.empty()) {
      give_up();  // all of them are needed
    } else if (work_->fetch) {
      return;
    } else if (!work_->paths.empty()) {
      follow_path();
    } else if (!work_->lists.empty()) {
      return;
    } else if (!work_->asked_all) {
      ask_all();
    } else {
      finish();
    }
  }
}

// --- What may be old ---

/// False: there is nothing to do now.
bool Reclaimer::next_work() {
  while (queue_.empty()) {
    if (core_.now.mono_ms < next_ms_ || steps_ == 0) return false;
    if (partition_ == kPartitions) {
      partition_ = 0;
      const std::int64_t after_ms = core_.config.reclaim_after_ms;
      const auto rest_ms = std::min((core_.now.mono_ms - began_ms_) * kRestPerPass, after_ms);
      next_ms_ = core_.now.mono_ms + std::max({std::int64_t{1}, after_ms / kPassesPerTime, rest_ms});
      return false;
    }
    if (partition_ == 0 && after_.empty()) began_ms_ = core_.now.mono_ms;
    const auto partition = static_cast<std::uint16_t>(partition_);
    const bool looks = is_first_owner(partition) || (core_.is_short_of_room && !core_.bug(PlantedBug::kKeepWhenShort) &&
                                                     core_.store.sum(ItemKind::kBlock, partition).items != 0);
    if (looks) --steps_;
    const auto page = looks ? core_.store.items(ItemKind::kBlock, partition, after_, kPageItems) : ItemPage{};
    if (page) take(page->items);
    if (page && !page->complete) {
      after_ = page->items.back().key;
    } else {
      ++partition_;
      after_.clear();
    }
  }
  begin(std::move(queue_.front()));
  queue_.pop_front();
  return true;
}

void Reclaimer::take(const std::vector<Item>& items) {
  for (const auto& item : items) {
    if (!is_old(item.put_at)) continue;
    auto key = parse_block_key(item.key);
    if (!key) continue;
    const bool fits = !queue_.empty() && queue_.back().volume == key->volume && queue_.back().span == key->span &&
                      queue_.back().file_id == key->file_id && queue_.back().hashes.size() < kMaxBlocksOfSet;
    if (!fits) queue_.push_back({key->volume, std::move(key->file_id), key->span, {}});
    queue_.back().hashes.push_back(key->hash);
  }
}

// --- Who needs it ---

void Reclaimer::begin(BlockSet set) {
  work_.emplace();
  work_->unmet.insert(set.hashes.begin(), set.hashes.end());
  set.hashes.clear();
  work_->of = std::move(set);
  // This host's own references are enough for most files that exist.
  for (Bytes after;;) {
    const auto page =
        core_.store.tree_refs(tree_ref_prefix(work_->of.volume, work_->of.file_id), after, kRefsPerAnswer);
    if (!page) return give_up();
    for (const auto& ref : page->refs) add(ref.tree);
    if (page->complete) return;
    after = tree_ref_key(page->refs.back());
  }
}

void Reclaimer::add(const BlockTree& tree) {
  if (tree.root != kHole && work_->trees.insert(tree).second) work_->paths.push_back({tree.level, 0, tree.root});
}

void Reclaimer::ask_all() {
  work_->asked_all = true;
  auto asked = core_.placement.hosts();
  if (core_.bug(PlantedBug::kReclaimAsksOwners)) {
    const auto owners = core_.placement.owners(partition_of(work_->of.volume, block_partition_key(work_->of.key({}))));
    asked = {owners.begin(), owners.end()};
  }
  for (const auto node : asked) {
    if (node != core_.config.self) ask_for_trees(node, {});
  }
}

void Reclaimer::ask_for_trees(NodeId node, Bytes after) {
  const auto id = core_.new_id();
  work_->lists.insert({id, node});
  work_->deadline_ms = core_.now.mono_ms + core_.config.request_timeout_ms;
  core_.send(id, node, id, core_.config.request_timeout_ms,
             ListTrees{work_->of.volume, work_->of.file_id, std::move(after), core_.config.reclaim_after_ms});
}

void Reclaimer::replied(std::uint64_t id, NodeId from, const ListTreesReply& reply) {
  if (!work_ || work_->lists.erase({id, from}) == 0) return;
  for (const auto& tree : reply.trees) add({work_->of.file_id, tree.level, tree.root});
  if (!reply.after.empty()) ask_for_trees(from, reply.after);
  if (work_->lists.empty() && !work_->fetch) work_->deadline_ms = 0;
  go_on();
}

void Reclaimer::refused(std::uint64_t id, NodeId from) {
  if (!work_) return;
  if (work_->fetch == Asked{id, from}) return fetch_next();
  if (work_->lists.contains({id, from})) give_up();
}

/// One step down.
void Reclaimer::follow_path() {
  const auto path = work_->paths.front();
  const auto span = span_of(path.level, path.index);
  if (span == work_->of.span) work_->unmet.erase(path.hash);
  if (path.level == 0 || work_->unmet.empty()) return work_->paths.pop_front();
  --steps_;
  const BlockKey key{work_->of.volume, work_->of.file_id, span, path.hash};
  if (const auto node = core_.store.get_block(key)) return follow(**node);
  work_->left.clear();
  for (const auto owner : core_.placement.owners(partition_of(key.volume, block_partition_key(key)))) {
    if (owner != core_.config.self) work_->left.push_back(owner);
  }
  fetch_next();
}

void Reclaimer::follow(const Bytes& node) {
  const auto path = work_->paths.front();
  work_->paths.pop_front();
  const auto span = work_->of.span;
  if (path.level == 1) {
    if (path.index != span) return;
    for (std::uint64_t i = 0; i < BlockTree::kFanOut; ++i) work_->unmet.erase(child(node, i));
    return;
  }
  const auto index = span / spans_below(static_cast<std::uint8_t>(path.level - 1));
  if (index / BlockTree::kFanOut != path.index) return;
  const auto hash = child(node, index % BlockTree::kFanOut);
  if (hash != kHole) work_->paths.push_front({static_cast<std::uint8_t>(path.level - 1), index, hash});
}

/// The node of the first path, from who may have it. What is nowhere may lead to all that there is.
void Reclaimer::fetch_next() {
  if (work_->left.empty()) return give_up();
  const auto node = work_->left.back();
  work_->left.pop_back();
  const auto& path = work_->paths.front();
  const auto id = core_.new_id();
  work_->fetch = {id, node};
  work_->deadline_ms = core_.now.mono_ms + core_.config.request_timeout_ms;
  core_.send(id, node, id, core_.config.request_timeout_ms,
             ReadBlock{{work_->of.volume, work_->of.file_id, span_of(path.level, path.index), path.hash}});
}

bool Reclaimer::replied(std::uint64_t id, NodeId from, const ReadBlockReply& reply) {
  if (!work_ || work_->fetch != Asked{id, from}) return false;
  if (reply.bytes == nullptr || sha256(*reply.bytes) != work_->paths.front().hash) {
    fetch_next();
    return true;
  }
  work_->fetch.reset();
  work_->deadline_ms = work_->lists.empty() ? 0 : core_.now.mono_ms + core_.config.request_timeout_ms;
  follow(*reply.bytes);
  go_on();
  return true;
}

// --- Nobody ---

void Reclaimer::finish() {
  auto set = std::move(work_->of);
  set.hashes.assign(work_->unmet.begin(), work_->unmet.end());
  work_.reset();
  steps_ -= std::min(steps_, 1 + set.hashes.size() / kBlocksPerStep);
  const auto partition = partition_of(set.volume, block_partition_key(set.key({})));
  for (const auto keeper : core_.placement.head().keepers(ItemKind::kBlock, partition)) {
    if (keeper == core_.config.self || !is_first_owner(partition)) continue;
    const auto id = core_.new_id();
    core_.send(id, keeper, id, core_.config.request_timeout_ms, Reclaim{set});
  }
  erase(set);
}

void Reclaimer::erase(const BlockSet& set) {
  Batch batch;
  for (const auto& hash : set.hashes) {
    auto key = set.key(hash);
    if (is_old(core_.put_at(key))) batch.erase_blocks.push_back(std::move(key));
  }
  if (batch.empty()) return;
  core_.counters.blocks_reclaimed += batch.erase_blocks.size();
  core_.save(core_.new_id(), std::move(batch));
  // Until then their room is not free, and a process that dies would forget that it is to be.
  syncs_ = true;
  core_.after_sync(core_.new_id(), [this] { syncs_ = false; });
}

// --- Asked by another owner ---

void Reclaimer::list_trees(const Message& message, const ListTrees& of) {
  const auto& history = core_.placement.history();
  const auto origin = core_.new_id();
  const auto answer = [&](Body body) {
    core_.send(origin, message.from, message.id, core_.config.request_timeout_ms, std::move(body));
  };
  if (history.changing() || history.head().id != message.layout) {
    return answer(Refusal{Error{Errc::kRefused, "the members are changing"}});
  }
  if (of.for_ms != core_.config.reclaim_after_ms) {
    return answer(Refusal{Error{Errc::kRefused, "references are kept for another time here"}});
  }
  const auto page = core_.store.tree_refs(tree_ref_prefix(of.volume, of.file_id), of.after, kRefsPerAnswer);
  if (!page) return answer(Refusal{page.error()});
  ListTreesReply reply;
  for (const auto& ref : page->refs) reply.trees.push_back({{}, ref.tree.level, ref.tree.root});
  if (!page->complete) reply.after = tree_ref_key(page->refs.back());
  answer(std::move(reply));
}

void Reclaimer::reclaim(const Message& message, const Reclaim& what) {
  const auto& history = core_.placement.history();
  const auto partition = partition_of(what.blocks.volume, block_partition_key(what.blocks.key({})));
  const auto owners = core_.placement.head().owners(partition);
  const bool knows = !history.changing() && history.head().id == message.layout &&
                     core_.keeps(ItemKind::kBlock, partition) && owners.front() == message.from;
  if (knows) erase(what.blocks);
}

}  // namespace kinfs::cluster
