#include "cluster/core/upkeep/tree_refs.h"

#include <algorithm>
#include <utility>

#include "cluster/core/upkeep/tree_shape.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kRefsPerTick = 64;  // of which each reads a row
constexpr std::int64_t kSweepsPerTime = 8;
constexpr std::int64_t kRestPerSweep = 3;  // times as long as the sweep: a large store must not keep its disk busy
constexpr std::uint64_t kSleptMs = 10'000;   // between two ticks
constexpr std::int64_t kSettleMs = 300'000;  // mounts hold what they have open each minute
constexpr std::int64_t kHurriedSweepMs = 500;
constexpr ByteView kHolder = "client";        // followed by the client's id if that will say when it is done
constexpr ByteView kClosedHolder = "closed";  // it has said so
}  // namespace

std::optional<std::set<Digest256>> blocks_of_trees(const Reader& store, const std::set<BlockTree>& trees,
                                                   const BlockKey& span) {
  std::vector<Subtree> left;
  for (const auto& tree : trees) {
    if (tree.root != kHole) left.push_back({tree.level, 0, tree.root});
  }
  std::set<Digest256> out;
  while (!left.empty()) {
    const auto top = left.back();
    left.pop_back();
    out.insert(top.hash);
    if (top.level == 0 || top.index != span.span / spans_below(top.level)) continue;
    const auto node = store.get_block({span.volume, span.file_id, span_of(top.level, top.index), top.hash});
    if (!node) return std::nullopt;
    std::ranges::copy(children(top, **node), std::back_inserter(left));
  }
  return out;
}

std::optional<std::set<Digest256>> referenced_blocks(const Reader& store, const BlockKey& key) {
  constexpr std::size_t kMostRefs = 4096;  // it runs on the daemon's loop
  const auto page = store.tree_refs(tree_ref_prefix(key.volume, key.file_id), {}, kMostRefs);
  if (!page || !page->complete) return std::nullopt;
  std::set<BlockTree> trees;
  for (const auto& ref : page->refs) trees.insert(ref.tree);
  return blocks_of_trees(store, trees, key);
}

std::optional<std::set<Digest256>> blocks_in_use(const Reader& store, const BlockKey& key, bool with_past) {
  const auto page = store.tree_refs(tree_ref_prefix(key.volume, key.file_id), {}, SIZE_MAX);
  if (!page) return std::nullopt;
  std::set<BlockTree> trees;
  for (const auto& ref : page->refs) {
    if (ref.named_by != ref.kept_for || ref.has_ended) continue;
    if (!is_of_past(ref) || (with_past && ref.unused_since == 0)) trees.insert(ref.tree);
  }
  return blocks_of_trees(store, trees, key);
}

bool is_held_by_client(const TreeRef& ref) { return ref.holder.starts_with(kHolder); }

Result<TreeRefPage> refs_of_files(const Reader& store, const ChangedFiles& files, ByteView after, std::size_t limit) {
  if (files.is_all()) return store.tree_refs({}, after, limit);
  TreeRefPage out;
  const Bytes first(after.substr(0, after.size() - std::min(after.size(), sizeof(Digest128))));
  for (const auto* file = files.first_from(first); file != nullptr && out.complete;
       file = files.first_from(*file + '\0')) {
    auto page = store.tree_refs(*file, *file == first ? after : ByteView(), limit - out.refs.size());
    if (!page) return page;
    std::ranges::move(page->refs, std::back_inserter(out.refs));
    out.complete = page->complete;
  }
  return out;
}

bool TreeRefs::in_use(const TreeRef& ref) const { return is_named_by_row(ref).value_or(true); }

/// Returns nullopt if the row cannot be read, or may be missing.
std::optional<bool> TreeRefs::is_named_by_row(const TreeRef& ref) const {
  if (!ref.holder.empty()) return false;
  if (disk_.lacks(shard_of(ref.row.volume, ref.row.partition_key))) return std::nullopt;
  const auto row = disk_.row(ref.row);
  if (!row) return std::nullopt;
  return std::any_of(row->versions.begin(), row->versions.end(), [&](const Version& v) { return v.tree == ref.tree; });
}

void TreeRefs::hold(const Asker& asker, HoldTreesRequest request) {
  const auto origin = run_.new_id();
  Batch batch;
  Bytes holder(kHolder);
  if (request.why != Hold::kForWork) append_be64(holder, static_cast<std::uint64_t>(request.client));
  for (auto& tree : request.trees) {
    if (run_.config.reclaim_after_ms == 0) break;
    if (request.why == Hold::kClosed) {
      close(request.volume, tree.file_id, holder, batch);
    } else {
      batch.put_refs.push_back({std::move(tree), {request.volume, {}, {}}, holder, disk_.age_ms()});
    }
  }
  for (const auto& ref : batch.put_refs) {
    runs_out(ref);
    // Another member may have just heard that the file is closed here.
    needs_stamp_ += disk_.store.tree_refs(tree_ref_key(ref), {}, 1).value_or(TreeRefPage()).refs.empty();
  }
  effects_.on_save_failure(origin, [this, asker](const Error& error) { net_.answer(run_.new_id(), asker, error); });
  effects_.save(origin, std::move(batch));
  net_.answer(origin, asker, TreesHeld{run_.config.reclaim_after_ms});
}

/// The last put of the file may still be on its way to some hosts. So a tree stays held unless a version here has it.
void TreeRefs::close(VolumeId volume, const Bytes& file_id, const Bytes& holder, Batch& batch) {
  const auto refs = disk_.store.tree_refs(tree_ref_prefix(volume, file_id), {}, SIZE_MAX).value_or(TreeRefPage()).refs;
  std::set<BlockTree> live;
  for (const auto& ref : refs) {
    if (ref.unused_since == 0 && is_named_by_row(ref) == true) live.insert(ref.tree);
  }
  for (const auto& ref : refs) {
    if (ref.holder != holder) continue;
    batch.drop_refs.push_back(ref);
    ++needs_stamp_;
    if (!live.contains(ref.tree) && (live.empty() || ref.tree.root != kHole))
      batch.put_refs.push_back({ref.tree, ref.row, Bytes(kClosedHolder), disk_.age_ms()});
  }
}

std::int64_t TreeRefs::settle_ms() const { return std::min<std::int64_t>(kSettleMs, run_.config.reclaim_after_ms / 4); }

/// The age goes on while a machine sleeps, and what its mounts hold runs out: they come first when it wakes.
void TreeRefs::notice_sleep() {
  const auto before = std::exchange(tick_at_, disk_.age_ms());
  if (before != 0 && tick_at_ - before > kSleptMs) {
    asleep_at_ = asleep_at_.value_or(before);
    settled_ms_ = run_.now.mono_ms + settle_ms();
  }
  if (run_.now.mono_ms >= settled_ms_) asleep_at_.reset();
  if (blocks_put_ != run_.counters.blocks_put) block_put_ms_ = run_.now.mono_ms;
  blocks_put_ = run_.counters.blocks_put;
}

bool TreeRefs::has_just_woken() const { return asleep_at_ || (tick_at_ != 0 && disk_.age_ms() - tick_at_ > kSleptMs); }

/// Time::mono_ms does not count the sleep.
bool TreeRefs::may_have_slept_in_a_write() const {
  const bool put_lately = block_put_ms_ && run_.now.mono_ms - *block_put_ms_ < run_.config.reclaim_after_ms;
  return has_just_woken() && (put_lately || blocks_put_ != run_.counters.blocks_put);
}

/// For how long after its end a reference may stand for an open file. A mount that has not held a file for half of the
/// time puts its blocks again (fs/files/block_holder.h).
std::uint64_t TreeRefs::open_for_ms(const TreeRef& ref) const {
  return ref.holder.empty() ? run_.config.reclaim_after_ms / 2 : run_.config.reclaim_after_ms;
}

/// Asks for a sweep when `ref` is named in no inventory any more, or else when it can be dropped.
void TreeRefs::runs_out(const TreeRef& ref) {
  const auto at = ref.unused_since + (may_be_open(ref) ? open_for_ms(ref) : run_.config.reclaim_after_ms);
  runs_out_at_ = std::min(runs_out_at_.value_or(at), at);
}

bool TreeRefs::has_run_out(const TreeRef& ref, std::uint64_t after_ms) const {
  return ref.unused_since != 0 && ref.unused_since + after_ms <= asleep_at_.value_or(tick_at_);
}

bool TreeRefs::may_be_open(const TreeRef& ref) const {
  return ref.kept_for == NodeId{} && !has_run_out(ref, open_for_ms(ref));
}

bool TreeRefs::has_ended(const TreeRef& ref) const {
  return ref.kept_for != NodeId{} || has_run_out(ref, run_.config.reclaim_after_ms);
}

bool TreeRefs::is_open(const TreeRef& ref) const {
  if (ref.unused_since == 0 || is_of_past(ref) || has_ended(ref)) return false;
  if (ref.row.volume != kVolumeHome) return true;  // only mounts say what they have open
  if (is_held_by_client(ref)) return !run_.bug(PlantedBug::kYieldOpenFiles);
  return !has_run_out(ref, closed_after_ms());
}

void TreeRefs::hurry() {
  if (std::exchange(hurries_until_ms_, run_.now.mono_ms + kClosedAfterMs) <= run_.now.mono_ms) next_ms_ = 0;
  is_wanted_ = true;
  run_.tick_soon();
}

void TreeRefs::sweep_for_count() {
  counts_ = true;
  counts_until_ms_ = run_.now.mono_ms + kClosedAfterMs;
  sweep_again(/*at_once=*/true);
}

void TreeRefs::sweep_again(bool at_once) {
  is_wanted_ = true;
  if (!at_once) return;
  next_ms_ = 0;
  run_.tick_soon();
}

void TreeRefs::released(const Bytes& file_id) { unswept_.add(tree_ref_prefix(kVolumeHome, file_id)); }

std::optional<ChangedFiles> TreeRefs::unsettled() const {
  constexpr std::size_t kMostFiles = 2048;
  if (unswept_.has_more_than(kMostFiles) || (sweep_ && sweep_->files.has_more_than(kMostFiles))) return std::nullopt;
  return all_unsettled();
}

ChangedFiles TreeRefs::all_unsettled() const {
  auto out = unswept_;
  if (sweep_) out.add(sweep_->files);
  return out;
}

void TreeRefs::resume(const UpkeepState& state) { unswept_ = ChangedFiles(state.to_sweep); }

void TreeRefs::add_to(UpkeepState& state) const { state.to_sweep = all_unsettled().to_save(); }

void TreeRefs::listed(NodeId node, bool has_changed) {
  kept_.replaced.erase(node);
  needs_stamp_ += has_changed;
  is_wanted_ = true;
}

void TreeRefs::tick() {
  if (run_.config.reclaim_after_ms == 0) return;
  notice_sleep();
  if (!sweep_) {
    if (syncs_ || run_.now.mono_ms < next_ms_) return;
    const auto& book = disk_.dots.contacts();
    const bool some_run_out = runs_out_at_ && *runs_out_at_ <= tick_at_;
    needs_stamp_ += some_run_out;
    if (!is_wanted_ && !some_run_out && saves_ == disk_.changes.tree_saves() && book == swept_book_) return;
    sweep_ = Sweep{{}, run_.now.mono_ms, book.departures != swept_book_.departures, {}, unswept_.take()};
    is_wanted_ = false;
    runs_out_at_.reset();
    saves_ = disk_.changes.tree_saves();
    swept_book_ = book;
  }
  auto page = refs_of_files(disk_.store, sweep_->files, sweep_->after, kRefsPerTick);
  if (!page) {
    unswept_.add(sweep_->files);
    is_wanted_ = true;
    return end_sweep();
  }
  if (!page->complete) sweep_->after = tree_ref_key(page->refs.back());
  Batch batch;
  for (auto& ref : page->refs) sweep(std::move(ref), batch);
  is_wanted_ |= !batch.empty();  // the save may fail
  needs_stamp_ += !batch.empty();
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) { unswept_.add_all(); });
  effects_.save(origin, std::move(batch));
  if (!page->complete) return run_.tick_soon();
  end_sweep();
}

void TreeRefs::sweep(TreeRef ref, Batch& batch) {
  if (is_of_past(ref)) {
    if (ref.unused_since != 0) batch.drop_refs.push_back(std::move(ref));
    return;
  }
  const auto is_used = is_named_by_row(ref);
  const auto since = is_used.value_or(true) ? 0 : ref.unused_since == 0 ? disk_.age_ms() : ref.unused_since;
  const bool has_changed = std::exchange(ref.unused_since, since) != since;
  const bool is_named = ref.kept_for != NodeId{};
  if (since != 0 && (ref.holder.empty() || ref.holder == kClosedHolder) && !has_ended(ref))
    disk_.changes.account(this).note_end(ref.tree.file_id, since);
  const auto keepers = contacts_.keepers_of(ref);
  const bool has_time = !has_ended(ref);
  if (!has_time && keepers.empty()) return batch.drop_refs.push_back(std::move(ref));
  if (has_time && since != 0) runs_out(ref);
  // A short inventory compares only the rows of files (inventory.h), so it must name the trees of any other rows.
  const bool settles = is_used == true && ref.row.volume == kVolumeHome;
  if (!settles && !run_.bug(PlantedBug::kSettleUnused)) unswept_.add(tree_ref_prefix(ref.row.volume, ref.tree.file_id));
  // A row that is missing here counts as in use, and may turn out to be removed without any save.
  is_wanted_ |= disk_.dots.lacks_any();
  (is_named ? sweep_->kept.named : sweep_->kept.replaced).insert(keepers.begin(), keepers.end());
  if (is_named) sweep_->kept.named.insert(ref.named_by);
  // The reclaimer counts what is kept for members that are away.
  if (!keepers.empty() && (has_changed || sweep_->has_departure)) disk_.changes.note_changed_file(ref.tree.file_id);
  const bool may_end_soon = is_named ? ref.named_by == ref.kept_for : has_time && since != 0;
  if (counts_ && may_end_soon) disk_.changes.note_changed_file(ref.tree.file_id);
  if (has_changed) batch.put_refs.push_back(std::move(ref));
}

void TreeRefs::end_sweep() {
  const std::int64_t after_ms = run_.config.reclaim_after_ms;
  const auto rest_ms = std::min((run_.now.mono_ms - sweep_->began_ms) * kRestPerSweep, after_ms);
  const auto usual_ms = after_ms / kSweepsPerTime;
  const auto pause_ms = run_.now.mono_ms < hurries_until_ms_ ? std::min(usual_ms, kHurriedSweepMs) : usual_ms;
  next_ms_ = run_.now.mono_ms + std::max({std::int64_t{1}, pause_ms, rest_ms});
  disk_.changes.account(this).forget_ends(disk_.age_ms() - std::min<std::uint64_t>(disk_.age_ms(), after_ms));
  kept_ = std::move(sweep_->kept);
  sweep_.reset();
  ++sweeps_;
  counts_ = false;
  if (!is_wanted_) return;  // it has marked nothing, and the disk may sleep
  syncs_ = true;
  effects_.after_sync(run_.new_id(), [this] { syncs_ = false; });
}

}  // namespace kinfs::cluster
