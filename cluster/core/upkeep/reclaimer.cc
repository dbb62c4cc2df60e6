#include "cluster/core/upkeep/reclaimer.h"

#include <algorithm>
#include <utility>

#include "cluster/core/upkeep/clones.h"
#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "storage/model/block_marks.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kStepsPerRound = 16;  // each reads a block that is a node, or a page of keys
constexpr std::size_t kBlocksPerStep = 32;  // that are erased
constexpr std::size_t kItemsOfGlance = 8;   // where the blocks may be those of files that have not changed
constexpr std::size_t kRefsPerAnswer = 512;
constexpr std::size_t kMostBlocksOfWork = 128 << 10;  // 10 MiB
constexpr std::size_t kMostUpperNodeBytes = 16 << 20;
constexpr std::int64_t kHurriedPauseMs = 250;
constexpr std::int64_t kPauseForWriteMs = 100;  // the history measures the disk meanwhile
constexpr std::int64_t kPauseForCountMs = 1000;
constexpr std::int64_t kPassesPerTime = 2;
constexpr std::int64_t kMostPauseTimes = 4;  // between two looks at unsettled files
constexpr std::int64_t kRestPerPass = 3;     // times as long as the pass
constexpr std::int64_t kFirstPassIn = 16;    // that part of the time after a start: some hosts never run for long

}  // namespace

std::vector<NodeId> Reclaimer::away() const {
  std::vector<NodeId> out;
  for (const auto node : ring_.placement.hosts()) {
    if (!ring_.peers.healthy(node)) out.push_back(node);
  }
  return out;
}

/// A disk that has lost rows may have lost references for members that are away.
bool Reclaimer::bears_absence() const {
  return contacts_.are_kept() && !disk_.dots.lacks_any() && disk_.has_compared_with_all();
}

/// The inventory of one machine does not name the needs of its clone. No host relies on the blocks of a roaming one.
bool Reclaimer::keeps_all_for_clone() const { return !ring_.roams() && has_clone(run_, ring_, disk_); }

bool Reclaimer::may_go_on() const {
  const auto& history = ring_.placement.history();
  if (!history.is_member(run_.config.self) || refs_.has_just_woken() || keeps_all_for_clone()) return false;
  // A change of members lasts for as long as a near host is away. A host that joins has not all rows yet.
  if (bears_absence()) return ring_.placement.reading().keeps(run_.config.self, ItemKind::kRow, file_shard(0));
  return !history.changing() && away().empty() && run_.now.mono_ms >= settled_ms_;
}

/// Among the owners in reach.
bool Reclaimer::is_first_owner(std::uint16_t partition) const {
  const auto owners = ring_.placement.reading().owners(partition);
  const auto first = std::ranges::find_if(owners, [this](NodeId node) { return ring_.peers.healthy(node); });
  return first != owners.end() && *first == run_.config.self;
}

bool Reclaimer::looks_at(std::uint16_t partition) const {
  if (disk_.store.sum(ItemKind::kBlock, partition).items == 0) return false;
  if (is_first_owner(partition) || shedding_.sheds(partition)) return true;
  if (ring_.is_full(ring_.placement.reading().owners(partition).front())) return true;  // it may lack these blocks
  if (ring_.is_short_of_room()) return !run_.bug(PlantedBug::kKeepWhenShort);
  return contacts_.are_kept();  // also a stand-in, which keeps blocks for as long as their owner is away
}

SpaceView Reclaimer::view() const {
  SpaceView out;
  for (const auto& [file_id, members] : kept_) {
    for (const auto& [node, bytes] : members) {
      if (ring_.placement.hosts().contains(node) && !ring_.peers.healthy(node)) out.kept_bytes[node] += bytes;
    }
  }
  if (!bears_absence() && run_.config.reclaim_after_ms != 0) out.waits_for = away();
  out.passes = passes_;
  out.can_erase = run_.config.reclaim_after_ms != 0 && may_go_on();
  if (!out.can_erase) return out;
  const auto sum = account_.sum(run_.now.mono_ms);
  out.spare_bytes = sum.spare_bytes;
  out.past_bytes = sum.past_bytes;
  out.coming_bytes = sum.coming_bytes;
  out.past_files = past_files_;
  return out;
}

std::uint64_t Reclaimer::ready_bytes() const {
  const auto& sum = account_.ready();
  const auto bytes = sum.spare_bytes + sum.past_bytes - std::min(sum.past_bytes, shedding_.duty().protected_bytes);
  return bytes != 0 && may_go_on() ? bytes : 0;
}

/// 0 is not known, and what a start that was not clean has forgotten of the age counts as no time.
bool Reclaimer::is_old(std::uint64_t put_at) const {
  if (run_.bug(PlantedBug::kReclaimYoung)) return put_at != 0;
  return put_at != 0 && put_at + run_.config.reclaim_after_ms <= disk_.age_ms();
}

void Reclaimer::resume(const UpkeepState& state) {
  changed_files_ = ChangedFiles(state.to_reclaim);
  layouts_ = state.owners;
}

void Reclaimer::add_to(UpkeepState& state) const {
  auto files = changed_files_;
  if (files_) files.add(*files_);
  for (const auto& file_id : unsettled_) files.add(file_id);
  for (const auto& [file_id, members] : kept_) files.add(file_id);  // to count them again
  if (run_.bug(PlantedBug::kCheckpointNoWork)) (void)files.take();
  state.to_reclaim = files.to_save();
  state.owners = layouts_;
}

void Reclaimer::tick() {
  const std::int64_t after_ms = run_.config.reclaim_after_ms;
  if (after_ms == 0) return;
  const bool is_changing = ring_.placement.history().changing();
  if (is_changing || !away().empty()) settled_ms_ = run_.now.mono_ms + refs_.settle_ms();
  // Then this host may become the one that looks at a block, without any change to the file.
  const UpkeepState::Owners layouts{ring_.placement.head().id(), ring_.placement.reading().id(), is_changing};
  if (std::exchange(layouts_, layouts) != layouts || !contacts_.are_kept()) changed_files_.add_all();
  if (book_ != disk_.dots.contacts()) {
    book_ = disk_.dots.contacts();
    unsettled_ms_ = unsettled_pause_ms_ = 0;
  }
  if (next_ms_ == 0) next_ms_ = run_.now.mono_ms + after_ms / kFirstPassIn;
  if (!std::exchange(was_counting_, is_counting()) && is_counting()) next_ms_ = run_.now.mono_ms;
  if (work_ && !may_go_on()) give_up();
  go_on();
  if (files_ && may_go_on()) run_.tick_soon();
}

void Reclaimer::hurry() {
  constexpr std::int64_t kHurryMs = 30'000;
  hurries_until_ms_ = run_.now.mono_ms + kHurryMs;
  next_ms_ = unsettled_ms_ = run_.now.mono_ms;
}

void Reclaimer::go_on() {
  for (steps_ = kStepsPerRound; steps_ > 0 && !syncs_ && shedding_.idle();) {
    if (!work_ && (!may_go_on() || !next_work())) return;
    if (!work_) continue;
    if (work_->unmet.empty() && (work_->asked || work_->lists.empty())) {
      // All of them are needed. A reference here says when that ends, and one on another host does not.
      if (work_->asked) unsettled_.insert(work_->of.file_id);
      shed();
      work_.reset();
    } else if (!work_->fetch.empty() || (work_->paths.empty() && !work_->lists.empty())) {
      return;
    } else if (!work_->paths.empty()) {
      follow_path();
    } else if (!work_->asked) {
      ask_all();
    } else if (!work_->last_trees.empty()) {
      if (work_->sheds) work_->to_shed = unmet_blocks();
      for (const auto& [tree, claim] : std::exchange(work_->last_trees, {})) add(tree, claim);
    } else {
      shed();
      finish();
    }
  }
}

// --- What may be old ---

/// False: there is nothing to do now.
bool Reclaimer::next_work() {
  while (queue_.size() <= (may_grow_ ? 1 : 0)) {
    if (run_.now.mono_ms < next_ms_ || steps_ == 0) return false;
    if (!files_ && !begin_pass()) return false;
    if (partition_ == kPartitions) {
      end_pass();
      return false;
    }
    const auto partition = static_cast<std::uint16_t>(partition_);
    const bool looks = looks_at(partition);
    if (looks) --steps_;
    const auto limit = files_->is_all() || is_in_changed_file_ ? kPageItems : kItemsOfGlance;
    const auto page = looks ? disk_.store.items(ItemKind::kBlock, partition, after_, limit) : ItemPage{};
    is_in_changed_file_ = false;
    may_grow_ = false;
    if (page) take(page->items);
    if (!page) changed_files_.add_all();
    if (page && !page->complete) {
      go_on_after(page->items.back().key);
      const auto last = parse_block_key(page->items.back().key);
      may_grow_ = last && fits_last_work(*last);
    } else {
      ++partition_;
      after_.clear();
    }
  }
  begin(std::move(queue_.front()));
  queue_.pop_front();
  return true;
}

/// Passes over the blocks of the files that have not changed. Keys ascend by partition, volume and file.
void Reclaimer::go_on_after(const Bytes& last) {
  after_ = last;
  const auto key = parse_block_key(last);
  if (!key) return;
  const auto* next = files_->first_from(key->file_id);
  is_in_changed_file_ = next != nullptr && *next == key->file_id;
  if (is_in_changed_file_) return;
  const Bytes beyond_all(kMaxFileIdBytes + 1, '\xff');
  after_ = block_key_prefix(static_cast<std::uint16_t>(partition_), key->volume, next != nullptr ? *next : beyond_all);
}

bool Reclaimer::is_pass_due() {
  // The account is not stored. Most hosts have so much free space that a history which is left out does not matter.
  if (!has_counted_all_ && shedding_.duty().is_large) changed_files_.add_all();
  if (!is_write_waiting()) past_files_.reset();
  if (!is_counting()) {
    awaited_sweeps_.reset();
    return !changed_files_.empty() || (!unsettled_.empty() && run_.now.mono_ms >= unsettled_ms_);
  }
  if (!awaited_sweeps_) {
    awaited_sweeps_ = refs_.sweeps() + 1;
    refs_.sweep_for_count();
    began_ms_ = run_.now.mono_ms;  // the rest after the pass makes up for the sweep too
  }
  return refs_.sweeps() >= *awaited_sweeps_;
}

/// False: there is nothing to look at now.
bool Reclaimer::begin_pass() {
  if (!effects_.is_carried_out()) return false;  // the store must show each change that the pass takes over
  if (!is_pass_due()) return false;
  awaited_sweeps_.reset();
  yielding_ = account_.files_with(&Yield::spare_bytes, shedding_.duty().lacking_bytes.value_or(0));
  for (const auto& file_id : yielding_) changed_files_.add(file_id);
  account_.begin_pass();
  const std::int64_t after_ms = run_.config.reclaim_after_ms;
  const auto doubled_ms = std::clamp(2 * unsettled_pause_ms_, after_ms / kPassesPerTime, kMostPauseTimes * after_ms);
  unsettled_pause_ms_ = changed_files_.empty() ? doubled_ms : 0;
  unsettled_ms_ = run_.now.mono_ms + unsettled_pause_ms_;
  for (const auto& file_id : std::exchange(unsettled_, {})) changed_files_.add(file_id);
  files_ = changed_files_.take();
  has_counted_all_ |= files_->is_all();
  if (files_->empty()) partition_ = kPartitions;
  if (!is_counting()) began_ms_ = run_.now.mono_ms;
  return true;
}

void Reclaimer::end_pass() {
  std::erase_if(kept_, [this](const auto& entry) { return files_->contains(entry.first); });
  kept_.merge(std::exchange(kept_in_pass_, {}));
  const std::int64_t after_ms = run_.config.reclaim_after_ms;
  account_.end_pass(*files_, run_.now.mono_ms + after_ms + after_ms / 2);  // other hosts notice an end later
  ++passes_;
  files_.reset();
  upper_nodes_ = {};
  partition_ = 0;
  const auto rest_ms = std::min((run_.now.mono_ms - began_ms_) * kRestPerPass, after_ms);
  next_ms_ = run_.now.mono_ms + std::max({std::int64_t{1}, after_ms / kPassesPerTime, rest_ms});
  if (run_.now.mono_ms < hurries_until_ms_) next_ms_ = unsettled_ms_ = run_.now.mono_ms + kHurriedPauseMs;
  if (is_counting()) next_ms_ = std::min(next_ms_, run_.now.mono_ms + std::max(kPauseForCountMs, rest_ms));
  if (!is_write_waiting()) return;
  next_ms_ = run_.now.mono_ms + std::clamp(run_.now.mono_ms - began_ms_, kPauseForWriteMs, kHurriedPauseMs * 4);
  past_files_ = std::make_shared<const std::set<Bytes>>(account_.files_with(&Yield::past_bytes));
}

bool Reclaimer::fits_last_work(const BlockKey& key) const {
  return !queue_.empty() && queue_.back().of.key(key.hash) == key && queue_.back().unmet.size() < kMostBlocksOfWork;
}

void Reclaimer::take(const std::vector<Item>& items) {
  for (const auto& item : items) {
    auto key = parse_block_key(item.key);
    if (!key || item.put_at == 0 || !files_->contains(key->file_id)) continue;
    if (!is_old(item.put_at)) {
      changed_files_.add(key->file_id);
      if (!is_short() && item.put_at > account_.end_of(key->file_id)) continue;
    }
    if (!fits_last_work(*key)) queue_.push_back({.of = {key->volume, std::move(key->file_id), key->span, {}}});
    queue_.back().unmet.emplace(key->hash, Block{item.bytes, item.put_at});
  }
}

// --- Who needs it ---

void Reclaimer::begin(Work work) {
  work_ = std::move(work);
  work_->began_ms = run_.now.mono_ms;
  work_->sheds = shedding_.sheds(partition_of(work_->of.volume, block_partition_key(work_->of.key({}))));
  work_->yields = yielding_.contains(work_->of.file_id);
  // This host's own references are enough for most files that exist.
  std::vector<TreeRef> unused;
  const auto ended_at = account_.end_of(work_->of.file_id);
  bool has_version = false, is_closed = ended_at == 0 || ended_at + refs_.closed_after_ms() <= disk_.age_ms();
  for (Bytes after;;) {
    const auto page =
        disk_.store.tree_refs(tree_ref_prefix(work_->of.volume, work_->of.file_id), after, kRefsPerAnswer);
    if (!page) return give_up();
    for (const auto& ref : page->refs) {
      if (work_->yields) work_->known.push_back(ref);
      has_version |= ref.holder.empty() || is_of_past(ref);
      work_->has_live |= ref.holder.empty() && ref.unused_since == 0;
      is_closed &= !refs_.is_open(ref) && !is_named_as_open(ref);
      const bool may_go = ref.unused_since == 0 && shedding_.is_beyond_room(ref);
      if (may_go && !work_->sheds) unsettled_.insert(work_->of.file_id);  // another owner may get more room
      if (ref.unused_since != 0) {
        unused.push_back(ref);
      } else if (may_go && work_->sheds) {
        work_->last_trees.emplace_back(ref.tree, Claim::kPast);
      } else {
        add(ref.tree, is_of_past(ref) ? Claim::kPast : Claim::kLive);
      }
    }
    if (page->complete) break;
    after = tree_ref_key(page->refs.back());
  }
  // The end is forgotten once the blocks are old, but these may still stay for the laptop that has sent them.
  const auto old_until = disk_.age_ms() - std::min<std::uint64_t>(disk_.age_ms(), run_.config.reclaim_after_ms);
  if (is_closed) work_->released_until = std::max(ended_at, has_version || work_->yields ? old_until : 0);
  add_unused(std::move(unused), is_closed);
  std::ranges::stable_sort(work_->paths, {}, &Path::claim);
  if (is_closed && !work_->has_live && is_short() && ask_for_end()) return;
  if (!work_->paths.empty() && work_->paths.back().claim != Claim::kLive) return;
  if (ended_at != 0 && !work_->has_live) return;  // its young blocks are about to be released
  std::erase_if(work_->unmet,
                [this](const auto& one) { return !is_old(one.second.put_at) && !is_released(one.second.put_at); });
}

/// A laptop also sends the blocks of removed files, for its history. They may come after the last row, or without any,
/// so their senders are asked. Returns false if there are none.
bool Reclaimer::ask_for_end() {
  std::set<NodeId> senders;
  for (const auto& [hash, block] : work_->unmet) {
    if (!is_old(block.put_at) && !is_released(block.put_at))
      std::ranges::copy(contacts_.senders_of(block.put_at), std::inserter(senders, senders.end()));
  }
  std::erase_if(senders, [this](NodeId node) { return !ring_.peers.healthy(node); });
  const auto answered = [this](const Response<ListTreesReply>& got) {
    if (got && got->past_trees != 0 && got->past_trees == got->trees.size() && got->after.empty() && !got->is_open)
      account_.note_end(work_->of.file_id, disk_.age_ms());
    go_on();
  };
  const ListTrees list{work_->of.volume, work_->of.file_id, {}, run_.config.reclaim_after_ms, {}, is_counting()};
  for (const auto node : senders) net_.calls.ask(work_->lists, node, list, {}, answered);
  return !senders.empty();
}

/// A laptop that has left in the middle of sending a save will not send its first blocks again. So these are given up
/// only with the whole file.
bool Reclaimer::is_released(std::uint64_t put_at) const {
  const auto can_do_without = [this](NodeId node) {
    return ring_.peers.healthy(node) || (ring_.placement.head().roams(node) && !work_->has_live);
  };
  return put_at != 0 && put_at <= work_->released_until &&
         std::ranges::all_of(contacts_.senders_of(put_at), can_do_without);
}

/// No host relies on the blocks of a roaming one, so on its own disk these give way whoever is away.
Reclaimer::Claim Reclaimer::claim_of(const TreeRef& ref, bool is_closed, bool is_for_own_disk) const {
  if (ref.unused_since == 0) return is_of_past(ref) ? Claim::kPast : Claim::kLive;
  if (is_named_as_open(ref)) return ring_.peers.healthy(ref.kept_for) ? Claim::kEnding : Claim::kHeld;
  const auto can_do_without = [&](NodeId node) {
    return ring_.peers.healthy(node) || ring_.placement.head().roams(node) || (is_for_own_disk && ring_.roams());
  };
  if (!std::ranges::all_of(contacts_.keepers_of(ref), can_do_without)) return Claim::kHeld;
  return is_closed || refs_.has_ended(ref) ? Claim::kSpare : Claim::kEnding;
}

/// Members that are away come last: only the blocks that nothing else needs count as kept for them.
void Reclaimer::add_unused(std::vector<TreeRef> refs, bool is_closed) {
  std::map<BlockTree, std::set<NodeId>> kept;
  // A program may keep a removed file open for weeks, so a write waits for it only just after the removal.
  const auto is_open = [](const TreeRef& ref) { return is_held_by_client(ref) || is_named_as_open(ref); };
  const auto awaited_until = account_.end_of(work_->of.file_id) + std::uint64_t{3} * refs_.closed_after_ms();
  const bool stays_open = std::ranges::any_of(refs, is_open) && awaited_until < disk_.age_ms() && !work_->has_live;
  for (auto& ref : refs) {
    const auto claim = claim_of(ref, is_closed, /*is_for_own_disk=*/true);
    if (claim == Claim::kSpare && work_->yields) {
      work_->spare.push_back(std::move(ref));
      continue;
    }
    if (claim != Claim::kSpare) add(ref.tree, stays_open ? Claim::kHeld : claim, {}, /*only_marks=*/true);
    if (claim == Claim::kSpare) kept.try_emplace(ref.tree);
    for (const auto node : contacts_.keepers_of(ref)) {
      if (ring_.peers.healthy(node)) continue;
      kept[ref.tree].insert(node);
      if (claim == Claim::kEnding) unsettled_.insert(work_->of.file_id);  // no save tells when it becomes spare
    }
  }
  for (const bool is_for_members : {true, false}) {
    for (const auto& [tree, members] : kept) {
      if (members.empty() != is_for_members) add(tree, Claim::kSpare, {members.begin(), members.end()});
    }
  }
}

/// df has promised the blocks that were to yield, so a write waits for the next try.
void Reclaimer::give_up() {
  for (const auto& [hash, block] : work_->unmet) {
    if (work_->yields) count(hash, block, Claim::kEnding);
  }
  unsettled_.insert(work_->of.file_id);
  work_.reset();
}

void Reclaimer::add(const BlockTree& tree, Claim claim, std::vector<NodeId> kept_for, bool only_marks) {
  if (tree.root != kHole) work_->paths.push_back({tree.level, 0, tree.root, std::move(kept_for), claim, only_marks});
}

/// The block is needed.
void Reclaimer::meet(const Digest256& hash, const Path& path) {
  const auto it = work_->unmet.find(hash);
  if (it == work_->unmet.end()) return;
  auto& block = it->second;
  if (path.only_marks) {
    block.mark = block.mark.value_or(path.claim);
    return;
  }
  if (is_old(block.put_at)) {
    for (const auto node : path.kept_for) kept_in_pass_[work_->of.file_id][node] += block.bytes;
  }
  count(hash, block, path.claim);
  work_->unmet.erase(it);
}

/// Only blocks to which no tree of this host leads are left after this: old ones, and released ones that yield.
void Reclaimer::keep_marked() {
  std::erase_if(work_->unmet, [this](const auto& one) {
    const auto& [hash, block] = one;
    if (block.mark) {
      count(hash, block, *block.mark);
      return true;
    }
    if (is_recent(block.put_at) && is_released(block.put_at)) {
      if (work_->yields) return false;
      count(hash, block, Claim::kSpare);
      if (!is_old(block.put_at)) return true;
      for (const auto node : contacts_.senders_of(block.put_at)) kept_in_pass_[work_->of.file_id][node] += block.bytes;
      return true;
    }
    if (is_old(block.put_at)) return false;
    if (!work_->has_live && block.put_at <= account_.end_of(work_->of.file_id)) count(hash, block, Claim::kEnding);
    return true;
  });
}

/// The history of a roaming host does not give way on demand, since it may have the only copies.
void Reclaimer::count(const Digest256& hash, const Block& block, Claim claim) {
  if (claim == Claim::kLive) return work_->live.push_back(hash);
  if (claim == Claim::kHeld || block.mark == Claim::kHeld || (claim == Claim::kPast && ring_.roams())) return;
  const auto senders = contacts_.senders_of(block.put_at);
  const bool is_coming =
      claim == Claim::kEnding || block.mark || (is_recent(block.put_at) && !is_released(block.put_at));
  if (!senders.empty()) unsettled_.insert(work_->of.file_id);
  if (is_coming && !is_write_waiting()) return;
  const auto is_present = [this](NodeId node) { return ring_.peers.healthy(node); };
  if (!is_released(block.put_at) && !std::ranges::all_of(senders, is_present)) return;
  if (!frees_its_bytes(hash)) return;
  auto& yield = account_.count(work_->of.file_id);
  (is_coming ? yield.coming_bytes : claim == Claim::kPast ? yield.past_bytes : yield.spare_bytes) += block.bytes;
}

/// Equal blocks share their bytes, a patch has hardly any, and the base of a patch stays with it.
bool Reclaimer::frees_its_bytes(const Digest256& hash) {
  const auto is_patch = [this](const Digest256& one) { return disk_.store.patch_of(work_->of.key(one)) != nullptr; };
  if (!work_->has_live_patch) work_->has_live_patch = std::ranges::any_of(work_->live, is_patch);
  if (*work_->has_live_patch) return false;
  if (++looks_ % kBlocksPerStep == 0 && steps_ > 1) --steps_;
  return !is_patch(hash) && disk_.store.marked(mark_of(hash), UINT64_MAX).size() <= 1;
}

BlockSet Reclaimer::unmet_blocks(const Digest256& from, std::size_t limit) const {
  auto out = work_->of;
  for (auto it = work_->unmet.lower_bound(from); it != work_->unmet.end() && out.hashes.size() < limit; ++it)
    out.hashes.push_back(it->first);
  return out;
}

void Reclaimer::ask_all() {
  const auto partition = partition_of(work_->of.volume, block_partition_key(work_->of.key({})));
  keep_marked();
  if (work_->unmet.empty()) return;
  work_->asked.emplace();
  for (const auto& hash : unmet_blocks().hashes) {
    const auto put_at = disk_.put_at(work_->of.key(hash));
    const auto senders = contacts_.senders_of(put_at);
    if (!senders.empty() && !is_released(put_at)) meet(hash, {.kept_for = senders, .claim = Claim::kEnding});
  }
  for (const auto node : ring_.placement.hosts()) {
    if (node == run_.config.self || !ring_.peers.healthy(node) || work_->unmet.empty()) continue;
    work_->asked->push_back(node);
    if (ring_.placement.owns(node, partition) || !run_.bug(PlantedBug::kReclaimAsksOwners))
      ask_for_trees(node, {}, Digest256{});
  }
}

void Reclaimer::ask_for_trees(NodeId node, Bytes after, const std::optional<Digest256>& from) {
  ListTrees list{work_->of.volume, work_->of.file_id, std::move(after), run_.config.reclaim_after_ms};
  list.is_urgent = is_counting();
  std::optional<Digest256> next;
  if (from) list.blocks = unmet_blocks(*from, kMaxBlocksOfSet + 1);
  if (list.blocks.hashes.size() > kMaxBlocksOfSet) {
    next = list.blocks.hashes.back();
    list.blocks.hashes.pop_back();
  }
  net_.calls.ask(work_->lists, node, std::move(list), {}, std::bind_front(&Reclaimer::listed, this, next));
}

void Reclaimer::listed(const std::optional<Digest256>& from, const Response<ListTreesReply>& got) {
  if (!got) {  // a write waits for the next try
    for (const auto& [hash, block] : std::exchange(work_->unmet, {})) count(hash, block, Claim::kEnding);
    return give_up();
  }
  for (std::size_t i = 0; i < got->trees.size(); ++i) {
    const BlockTree tree{work_->of.file_id, got->trees[i].level, got->trees[i].root};
    // No version here needs these blocks, so the other host is about to hear of that.
    if (i >= got->past_trees) add(tree, Claim::kEnding);
    if (i < got->past_trees && !work_->yields) work_->last_trees.emplace_back(tree, Claim::kSpare);
  }
  if (got->is_open) work_->released_until = 0;
  // The other host keeps these itself, so this one may do without its copies of a closed file.
  for (const auto& hash : got->kept) {
    const auto block = work_->unmet.find(hash);
    const bool may_yield = block != work_->unmet.end() && is_released(block->second.put_at);
    if (!may_yield || !work_->yields) meet(hash, {.claim = may_yield ? Claim::kSpare : Claim::kEnding});
  }
  for (const auto& hash : got->is_open ? unmet_blocks().hashes : std::vector<Digest256>()) {
    if (is_recent(work_->unmet.at(hash).put_at)) meet(hash, {.claim = Claim::kEnding});
  }
  const auto beyond_all = tree_ref_prefix(work_->of.volume, work_->of.file_id).append(sizeof(Digest128), '\xff');
  if (!got->after.empty() || from) ask_for_trees(got.from, got->after.empty() ? beyond_all : got->after, from);
  go_on();
}

/// One step down.
void Reclaimer::follow_path() {
  const auto path = work_->paths.front();
  const auto span = span_of(path.level, path.index);
  if (span == work_->of.span) meet(path.hash, path);
  if (path.level == 0 || work_->unmet.empty() ||
      !work_->followed.emplace(path.level, path.index, path.hash, path.only_marks).second)
    return work_->paths.pop_front();
  --steps_;
  if (const auto* node = upper_nodes_.use(Bytes(bytes_view(path.hash)))) return follow(*node);
  const BlockKey key{work_->of.volume, work_->of.file_id, span, path.hash};
  if (const auto node = disk_.store.get_block(key)) return follow(*node);
  work_->left.clear();
  for (const auto owner : ring_.placement.owners(partition_of(key.volume, block_partition_key(key)))) {
    if (owner != run_.config.self && ring_.peers.healthy(owner)) work_->left.push_back(owner);
  }
  fetch_next();
}

void Reclaimer::follow(const SharedBytes& node) {
  const auto path = work_->paths.front();
  work_->paths.pop_front();
  const auto span = work_->of.span;
  if (path.level == 1) {
    if (path.index != span) return;
    for (std::uint64_t i = 0; i < BlockTree::kFanOut; ++i) meet(child(*node, i), path);
    return;
  }
  const auto index = span / spans_below(static_cast<std::uint8_t>(path.level - 1));
  if (index / BlockTree::kFanOut != path.index) return;
  const auto hash = child(*node, index % BlockTree::kFanOut);
  const auto level = static_cast<std::uint8_t>(path.level - 1);
  if (hash != kHole) work_->paths.push_front({level, index, hash, path.kept_for, path.claim, path.only_marks});
  constexpr std::size_t kEntryBytes = 256;
  upper_nodes_.put(Bytes(bytes_view(path.hash)), node, kEntryBytes + node->size());
  while (upper_nodes_.bytes() > kMostUpperNodeBytes) upper_nodes_.erase(upper_nodes_.oldest().key);
}

/// The node of the first path, from who may have it. What is nowhere may lead to all that there is.
void Reclaimer::fetch_next() {
  if (work_->left.empty()) {
    // The nodes of a tree that has yielded are gone, and other hosts may name it for as long as a laptop is away.
    if (work_->paths.front().claim == Claim::kSpare) {
      for (const auto& [hash, block] : std::exchange(work_->unmet, {})) {
        if (is_old(block.put_at)) count(hash, block, Claim::kSpare);
      }
    }
    return give_up();
  }
  const auto node = work_->left.back();
  work_->left.pop_back();
  const auto& path = work_->paths.front();
  const BlockKey key{work_->of.volume, work_->of.file_id, span_of(path.level, path.index), path.hash};
  net_.block_sender.fetch(work_->fetch, node, {key}, {}, [this](const BlockSender::Fetched& got) {
    if (!got || !got->bytes) return fetch_next();
    follow(got->bytes);
    go_on();
  });
}

void Reclaimer::shed() {
  std::erase_if(work_->to_shed.hashes, [this](const Digest256& hash) { return work_->unmet.contains(hash); });
  shedding_.shed(std::exchange(work_->to_shed, {}));
}

// --- Nobody ---

/// A restore may hold a tree again without a put of its blocks. Nothing but this look protects it from a yield.
bool Reclaimer::has_new_refs() const {
  const auto now = disk_.store.tree_refs(tree_ref_prefix(work_->of.volume, work_->of.file_id), {}, SIZE_MAX);
  auto known = work_->known.begin();
  return !now || std::ranges::any_of(now->refs, [&](const TreeRef& ref) {
    known = std::find(known, work_->known.end(), ref);
    return known == work_->known.end();
  });
}

/// Erases one set of the unmet blocks.
void Reclaimer::finish() {
  // A block that was put again since the references were read must still be young when its turn comes.
  const bool is_late = run_.now.mono_ms - work_->began_ms > run_.config.reclaim_after_ms / 2;
  if (std::exchange(work_->has_erased, true) && is_late) return give_up();
  if (work_->yields && has_new_refs()) return give_up();
  effects_.save(run_.new_id(), {.drop_refs = std::exchange(work_->spare, {})});
  const auto set = unmet_blocks({}, kMaxBlocksOfSet);
  const auto asked = work_->yields ? std::vector<NodeId>() : *work_->asked;
  for (const auto& hash : set.hashes) work_->unmet.erase(hash);
  steps_ -= std::min(steps_, 1 + set.hashes.size() / kBlocksPerStep);
  const auto partition = partition_of(set.volume, block_partition_key(set.key({})));
  for (const auto keeper : ring_.placement.keepers(ItemKind::kBlock, partition)) {
    if (!contains(asked, keeper) || !is_first_owner(partition)) continue;
    const auto id = run_.new_id();
    net_.send(id, keeper, id, run_.config.request_timeout_ms, Reclaim{set});
  }
  erase(set, /*takes_released=*/work_->yields);
  if (work_->unmet.empty()) give_up();  // the next pass looks at the blocks that are left
}

void Reclaimer::erase(const BlockSet& set, bool takes_released) {
  Batch batch;
  for (const auto& hash : set.hashes) {
    auto key = set.key(hash);
    const auto put_at = disk_.put_at(key);
    if (!is_recent(put_at) || (takes_released && is_released(put_at))) batch.erase_blocks.push_back(std::move(key));
  }
  if (batch.empty()) return;
  run_.count(&Counters::blocks_reclaimed, batch.erase_blocks.size());
  effects_.save(run_.new_id(), std::move(batch));
  // Until then their room is not free, and a process that dies would forget that it is to be.
  syncs_ = true;
  effects_.after_sync(run_.new_id(), [this] { syncs_ = false; });
}

// --- Asked by another owner ---

void Reclaimer::list_trees(const Message& message, const ListTrees& of) {
  const auto& history = ring_.placement.history();
  const auto origin = run_.new_id();
  const auto answer = [&](Body body) {
    net_.send(origin, message.from, message.id, ring_.patience_ms(message.from), std::move(body));
  };
  if ((history.changing() && !contacts_.are_kept()) || history.head().id != message.layout) {
    return answer(Refusal{Error{Errc::kRefused, "the members are changing"}});
  }
  if (of.for_ms != run_.config.reclaim_after_ms) {
    return answer(Refusal{Error{Errc::kRefused, "references are kept for another time here"}});
  }
  auto page = disk_.store.tree_refs(tree_ref_prefix(of.volume, of.file_id), of.after, kRefsPerAnswer);
  if (!page) return answer(Refusal{page.error()});
  ListTreesReply reply;
  if (!page->complete) reply.after = tree_ref_key(page->refs.back());
  if (of.is_urgent) refs_.hurry();
  const bool is_paged = !of.after.empty() || !page->complete;
  reply.is_open = std::ranges::any_of(page->refs, std::bind_front(&TreeRefs::is_open, &refs_));
  const auto gives_way = [&](const TreeRef& ref) {
    if (is_of_past(ref) || (ref.kept_for == message.from && ref.named_by == message.from)) return true;
    return claim_of(ref, !reply.is_open && !is_paged, /*is_for_own_disk=*/false) == Claim::kSpare;
  };
  reply.past_trees = page->refs.size() - std::ranges::stable_partition(page->refs, gives_way).size();
  for (const auto& ref : page->refs) reply.trees.push_back({{}, ref.tree.level, ref.tree.root});
  // Else the asker would erase these, and anti-entropy would give them back, again and again.
  for (const auto& hash : of.blocks.hashes) {
    if (!contacts_.senders_of(disk_.put_at(of.blocks.key(hash))).empty()) reply.kept.push_back(hash);
  }
  answer(std::move(reply));
}

void Reclaimer::reclaim(const Message& message, const Reclaim& what) {
  const auto& history = ring_.placement.history();
  const auto partition = partition_of(what.blocks.volume, block_partition_key(what.blocks.key({})));
  const auto owners = ring_.placement.head().owners(partition);
  // While hosts may be away, any owner may be the first one in the sender's reach.
  const bool is_first =
      contacts_.are_kept() ? ring_.placement.owns(message.from, partition) : owners.front() == message.from;
  const bool knows = (!history.changing() || contacts_.are_kept()) && history.head().id == message.layout &&
                     !refs_.has_just_woken() && ring_.keeps(ItemKind::kBlock, partition) && is_first;
  if (knows && !keeps_all_for_clone() && disk_.has_compared_with_all()) erase(what.blocks, /*takes_released=*/false);
}

}  // namespace kinfs::cluster
