#include "fs/files/block_holder.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kinfs::fs {
namespace {

constexpr std::int64_t kHoldAgainMs = 1'000;  // after holding failed, and until a daemon has said how long it lasts
constexpr std::int64_t kNewsMs = 1'000;       // a file that is open for a shorter time costs no call
constexpr std::size_t kCopyBytes = 1 << 20;
constexpr std::int64_t kSyncedAfterNs = 120'000'000'000;  // hosts sync unasked long before, and so do their kernels

/// Returns the tree that keeps a file open, if the file may have blocks. A root that no host has would keep all blocks
/// of its file, since nobody could tell where it leads.
std::optional<BlockTree> open_tree_of(const OpenFile& file) {
  if (file.entry().type != FileType::kRegular) return std::nullopt;
  const auto& id = file.entry().file_id;
  const auto tree = tree_of({.file_id = id, .root = file.content()->stored_root()});
  return tree || file.size() <= kInlineBytes ? tree : BlockTree{Bytes(bytes_view(id)), 0, {}};
}

}  // namespace

std::int64_t BlockHolder::hold_every_ms() const {
  const std::int64_t for_ms = held_for_ms_.value_or(kHoldMs);
  return for_ms == 0 ? kHoldMs : std::min(kHoldMs, for_ms / 8);
}

void BlockHolder::tick() {
  const auto now_ms = shared_.env.real_ms();
  if (next_news_ms_ <= now_ms && !std::exchange(is_telling_, true)) {
    next_news_ms_ = now_ms + kNewsMs;
    spawn(tell_news(), [this](Result<Unit>&&) { is_telling_ = false; });
  }
  if (holding_ || next_hold_ms_ > now_ms) return;
  holding_ = true;
  spawn(hold_open(), [this](Result<Unit>&& done) {
    holding_ = false;
    next_hold_ms_ = shared_.env.real_ms() + (done && held_for_ms_ ? hold_every_ms() : kHoldAgainMs);
  });
}

std::shared_ptr<const BlockTree> BlockHolder::hold_past(BlockTree tree) {
  auto out = std::make_shared<const BlockTree>(std::move(tree));
  past_.push_back(out);
  seen_open_.insert(out->file_id);
  held_open_.insert(out->file_id);
  spawn(shared_.client.hold_trees(shared_.volume, {*out}, Hold::kOpen));
  return out;
}

Task<Result<Unit>> BlockHolder::tell_news() {
  std::vector<BlockTree> opened, closed;
  const auto seen_before = std::exchange(seen_open_, {});
  std::erase_if(past_, [](const auto& one) { return one.expired(); });
  for (const auto& one : past_) seen_open_.insert(one.lock()->file_id);
  for (const auto& [node, file] : files_.all()) {
    auto tree = open_tree_of(*file);
    if (!tree) continue;
    seen_open_.insert(tree->file_id);
    if (seen_before.contains(tree->file_id) && !held_open_.contains(tree->file_id) && opened.size() < kMaxTreesHeld)
      opened.push_back(std::move(*tree));
  }
  if (!opened.empty()) {
    const auto held = co_await shared_.client.hold_trees(shared_.volume, opened, Hold::kOpen);
    if (!held) co_return tl::unexpected<Error>(held.error());
    for (const auto& tree : opened) held_open_.insert(tree.file_id);
  }
  for (const auto& id : held_open_) {
    if (!seen_open_.contains(id) && closed.size() < kMaxTreesHeld) closed.push_back({id, 0, {}});
  }
  // After an error the holds run out by themselves.
  for (const auto& tree : closed) held_open_.erase(tree.file_id);
  if (!closed.empty()) (void)co_await shared_.client.hold_trees(shared_.volume, std::move(closed), Hold::kClosed);
  co_return Unit{};
}

Task<Result<Unit>> BlockHolder::hold_open() {
  const auto from_ms = shared_.env.real_ms();
  std::vector<BlockTree> past;
  for (const auto& one : past_) {
    if (const auto tree = one.lock(); tree && past.size() < kMaxTreesHeld) past.push_back(*tree);
  }
  if (!past.empty()) spawn(shared_.client.hold_trees(shared_.volume, std::move(past), Hold::kOpen));
  std::vector<FilePtr> files;
  for (const auto& [node, file] : files_.all()) {
    if (file->entry().type == FileType::kRegular) files.push_back(file);
  }
  while (!files.empty()) {
    std::vector<std::pair<FilePtr, std::optional<TreeRoot>>> held;
    std::vector<BlockTree> trees;
    const auto add = [&trees](std::optional<BlockTree> tree) {
      if (tree) trees.push_back(std::move(*tree));
    };
    for (; !files.empty() && trees.size() + 2 <= kMaxTreesHeld; files.pop_back()) {
      const auto& file = files.back();
      // No row has a file without a name, so only holding its sealed tree keeps its new blocks.
      if (!file->attached() && file->content()->needs_seal()) {
        const Use use(file);
        const auto guard = co_await file->lock_content();
        (void)co_await file->seal(SyncedBlocks::kNone);  // after an error, the next round tries again
      }
      add(open_tree_of(*file));
      if (const auto* put = file->draft().offered(); put != nullptr && put->change.put.blocks.empty())
        add(tree_of(put->entry));
      held.emplace_back(file, file->content()->stored_root());
    }
    if (trees.empty() && held_for_ms_) continue;
    const auto for_ms = co_await shared_.client.hold_trees(shared_.volume, trees, Hold::kOpen);
    if (!for_ms) co_return tl::unexpected<Error>(for_ms.error());
    for (const auto& tree : trees) held_open_.insert(tree.file_id);
    held_for_ms_ = *for_ms;
    for (const auto& [file, root] : held) {
      // After a gap, blocks may be gone, and holding does not bring them back: see keep().
      const bool unbroken = *for_ms == 0 || from_ms - file->blocks_ms() <= *for_ms / 2;
      if (unbroken && file->entry().root == root) file->confirm_blocks(from_ms);
    }
  }
  co_return Unit{};
}

Task<Result<Unit>> BlockHolder::confirm_anew(FilePtr file, Entry entry, bool is_put, std::vector<NewBlock> unsent) {
  const auto before = file->connections();
  const bool is_last_seal = entry.root == file->entry().root;
  if (entry.root && is_in_doubt(*file)) {
    auto done = co_await shared_.client.put_synced(unsent);
    if (!done) co_return done;
    const bool has_base = file->shown() && file->shown()->entry.file_id == entry.file_id;
    FileContent content(shared_.client, shared_.blocks, shared_.volume, entry);
    auto putting = content.put_missing(has_base ? &file->shown()->entry : nullptr);
    done = co_await putting;
    if (!done) co_return done;
  }
  // Only from the put on does a count of copies protect the blocks.
  if (is_put && is_last_seal) file->connections().confirmed = before.sealed;
  co_return Unit{};
}

Task<Result<Unit>> BlockHolder::keep(FilePtr file, Entry entry, std::vector<NewBlock> unsent) {
  const auto now_ms = shared_.env.real_ms();
  const std::int64_t for_ms = held_for_ms_.value_or(kHoldMs);
  if (!entry.root || for_ms == 0 || now_ms - file->blocks_ms() <= for_ms / 2) co_return Unit{};
  auto sent = co_await shared_.client.put_synced(std::move(unsent));
  if (!sent) co_return sent;
  FileContent whole(shared_.client, shared_.blocks, shared_.volume, entry);
  // The version that was opened keeps its own blocks while the row has it. A roaming host may not have them.
  RowPtr row;
  if (shared_.rows.follows()) {
    const auto now = co_await shared_.rows.row(file->at(), Freshness::kNow);
    row = now.value_or(nullptr);
  }
  const auto* base = row && file->shown() ? shown_with(*row, file->shown()->version.event) : nullptr;
  const auto* live = base != nullptr && base->entry.file_id == entry.file_id ? &base->entry : nullptr;
  auto put = co_await whole.put_again(live);
  if (!put && put.error().code == Errc::kUnavailable && live == nullptr && file->shown() &&
      file->draft().fit() != Draft::Fit::kAnywhere) {
    // The hosts that are out of reach keep what this host needed. So waiting for the unchanged blocks saves none of
    // them, and puts the changes at risk. Some may be gone if this process alone was stopped:
    // see "Known gaps" in man/internals/upkeep.md.
    const Entry opened = file->shown()->entry;
    FileContent changed(shared_.client, shared_.blocks, shared_.volume, entry);
    if (opened.file_id == entry.file_id) put = co_await changed.put_again(&opened);
  }
  if (put) file->confirm_blocks(now_ms);
  co_return put;
}

Task<Result<Unit>> BlockHolder::sync_before_move(Shown moving) {
  auto& entry = moving.entry;
  if (!entry.root || entry.blocks_synced || synced_before_put(true) == SyncedBlocks::kNone) co_return Unit{};
  // Owners read old blocks to vouch for them. For a huge file that would take minutes, and gain nothing.
  if (entry.size > kSpanBytes && shared_.env.wall_ns() - moving.version.time_ns > kSyncedAfterNs) co_return Unit{};
  FileContent content(shared_.client, shared_.blocks, shared_.volume, entry);
  auto synced = co_await content.seal(entry, SyncedBlocks::kAll);
  if (!synced && synced.error().code == Errc::kUnavailable) co_return Unit{};  // a cut must not prevent the move
  co_return synced;
}

Task<Result<Entry>> BlockHolder::copy(Entry entry, FileId id) {
  const auto since = shared_.client.connections();
  auto made = co_await copy_blocks(entry, id);
  if (!made) co_return made;
  auto confirmed = co_await confirm_copy(std::move(entry), *made, since);
  if (!confirmed) co_return pass(std::move(confirmed));
  co_return made;
}

Task<Result<Unit>> BlockHolder::confirm_copy(Entry from, Entry made, std::uint64_t since) {
  if (!from.root || !made.root || made.file_id == from.file_id || since == shared_.client.connections())
    co_return Unit{};
  FileContent content(shared_.client, shared_.blocks, shared_.volume, made);
  auto done = co_await content.put_missing(nullptr);
  if (done) co_return done;
  auto again = co_await copy_blocks(std::move(from), made.file_id);
  if (!again) co_return pass(std::move(again));
  content = FileContent(shared_.client, shared_.blocks, shared_.volume, made);
  co_return co_await content.put_missing(nullptr);
}

Task<Result<Entry>> BlockHolder::copy_blocks(Entry entry, FileId id) {
  if (entry.type == FileType::kDirectory || entry.file_id == id) co_return entry;
  const Entry from = entry;
  entry.file_id = id;
  if (!from.root) co_return entry;
  entry.root.reset();
  entry.blocks_synced = false;
  entry.size = 0;
  const Entry nothing = entry;
  FileContent source(shared_.client, shared_.blocks, shared_.volume, from);
  FileContent blocks(shared_.client, shared_.blocks, shared_.volume, nothing);
  auto held_ms = shared_.env.real_ms();
  bool has_held = false;
  std::int64_t for_ms = held_for_ms_.value_or(kHoldMs);  // 0: the ring never reclaims blocks
  // Whether some blocks may be gone, for example because this process was stopped.
  const auto is_late = [&] { return for_ms != 0 && shared_.env.real_ms() - held_ms > for_ms / 2; };
  for (std::uint64_t at = 0;;) {
    if (at < source.size()) {
      auto bytes = co_await source.read(at, kCopyBytes);
      if (!bytes) co_return pass(std::move(bytes));
      if (bytes->empty()) co_return fail(Errc::kCorrupt, "a file ended before its size");
      const auto size = bytes->size();
      auto written = co_await blocks.write(at, std::move(*bytes));
      if (!written) co_return pass(std::move(written));
      at += size;
    }
    const bool is_whole = at >= source.size();
    // The first hold comes soon, since both files may count as closed until then.
    if (!is_whole && shared_.env.real_ms() - held_ms < (has_held ? hold_every_ms() : kNewsMs)) continue;
    auto sealed = co_await blocks.seal(entry, synced_before_put(true));  // the copy replaces the sibling
    if (!sealed) co_return pass(std::move(sealed));
    if (is_whole && !is_late()) break;
    std::vector<BlockTree> trees;
    if (auto tree = tree_of(from)) trees.push_back(std::move(*tree));
    if (auto tree = tree_of(entry)) trees.push_back(std::move(*tree));
    const auto asked_ms = shared_.env.real_ms();
    const auto held = co_await shared_.client.hold_trees(shared_.volume, std::move(trees), Hold::kForWork);
    if (!held) co_return tl::unexpected<Error>(held.error());
    for_ms = *held;
    has_held = true;
    if (is_late()) {
      blocks = FileContent(shared_.client, shared_.blocks, shared_.volume, nothing);
      at = 0;
    }
    held_ms = asked_ms;
  }
  co_return entry;
}

}  // namespace kinfs::fs
