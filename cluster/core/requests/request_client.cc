#include "cluster/core/requests/request_client.h"

#include <algorithm>

namespace kinfs::cluster {

Bytes row_name(const PutRequest& put, const RowPut& row) {
  Bytes name;
  append_be32(name, static_cast<std::uint32_t>(put.volume));
  append_be32(name, static_cast<std::uint32_t>(put.partition_key.size()));
  return name + put.partition_key + row.sort_key;
}

bool is_used_up(const EventId& event, const Row& row) {
  return std::ranges::any_of(row.context.clients(), [&](const auto& seen) {
    return seen.key == ClientBoot{event.client, event.boot} && seen.last >= event.sequence;
  });
}

// g++ 12 destroys an aggregate twice that is made inside a co_await expression. So each request has a name.

/// A clock that stayed a year ahead would give this client's edits the plain name in all conflicts of that year.
Hlc RequestClient::next_hlc() {
  constexpr std::int64_t kSetBackMs = 50 * 60'000L;  // less than a wrong time zone
  const auto now_ms = wall_ms();
  if (clock_.last().physical_ms() > now_ms + kSetBackMs) clock_ = HlcClock();
  return clock_.next(now_ms);
}

void RequestClient::saw(VolumeId, const Bytes&, const Bytes&, const Row& row) {
  const auto now_ms = wall_ms();
  for (const auto& version : row.versions) clock_.observe(version.hlc, now_ms);
  leave_used_boot(boot_, row);
}

bool RequestClient::leave_used_boot(std::uint64_t boot, const Row& row) {
  if (!is_used_up({id_, boot, sequence_ + 1}, row)) return false;
  if (boot == boot_) boot_ = std::max(boot_ + 1, static_cast<std::uint64_t>(wall_ms()));
  return true;
}

Task<Result<GetResult>> RequestClient::get(VolumeId volume, Bytes partition_key, Bytes sort_key) {
  Request request = GetRequest{volume, partition_key, sort_key};
  auto got = part_of<GetResult>(co_await read(std::move(request)));
  if (got) saw(volume, partition_key, sort_key, got->row);
  co_return got;
}

Task<Result<ScanResult>> RequestClient::scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) {
  Request request = ScanRequest{volume, partition_key, std::move(from), limit};
  auto page = part_of<ScanResult>(co_await read(std::move(request)));
  if (!page) co_return page;
  for (const auto& [sort_key, row] : page->rows) saw(volume, partition_key, sort_key, row);
  co_return page;
}

bool RequestClient::vouch(PutRequest& put) {
  bool is_first_try = true;
  for (auto& row : put.rows) {
    row.previous.clear();
    const auto name = row_name(put, row);
    for (const auto& version : row.add) {
      is_first_try &= own_events_.is_new(name, version.event);
      row.previous.push_back(own_events_.previous(name, version.event, row.base.context));
    }
  }
  return is_first_try;
}

Task<Result<PutResult>> RequestClient::put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                           PutOptions options) {
  PutRequest put{volume, partition_key, std::move(rows), options};
  auto boot = boot_;
  for (const auto& row : put.rows) {
    for (const auto& version : row.add) boot = std::min(boot, version.event.boot);
  }
  const bool is_first_try = vouch(put);
  auto asked = put.has_blocks() ? commit(std::move(put)) : ask(std::move(put));
  auto done = part_of<PutResult>(co_await asked);
  if (!done) co_return done;
  for (const auto& [sort_key, row] : done->unseen) saw(volume, partition_key, sort_key, row);
  for (auto& row : done->rows) {
    if (std::ranges::count(row.added, Dot{}) == 0) continue;
    if (is_first_try) row.reuse = done->was_repeated ? PutRowResult::Reuse::kPossible : PutRowResult::Reuse::kProved;
    if (leave_used_boot(boot, {row.context})) row.reuse = PutRowResult::Reuse::kProved;
  }
  co_return done;
}

/// Asks for a commit. If the host cannot make one, puts first the blocks and then the rows.
Task<Answer> RequestClient::commit(PutRequest put) {
  constexpr std::uint32_t kPutsOfPause = 32;  // in a larger cluster each commit is refused
  std::optional<Answer> refusal;
  bool perhaps_put = false;
  if (commit_pause_ == 0) {
    Request request = put;
    std::get<PutRequest>(request).options.sync = true;
    auto answer = co_await ask(std::move(request));
    const auto* result = std::get_if<PutResult>(&answer);
    if (result == nullptr || !result->rows.empty()) co_return answer;
    perhaps_put = result->perhaps_put;
    if (result->wants_blocks_first) {
      commit_pause_ = kPutsOfPause;
    } else {
      refusal = std::move(answer);
    }
  } else {
    --commit_pause_;
  }
  auto stored = co_await put_synced(put.take_blocks());
  if (!stored) {
    // The other codes would tell the caller that its rows are refused for good.
    const bool is_certain = !perhaps_put && stored.error().code == Errc::kNoSpace;
    co_return Error{is_certain ? Errc::kNoSpace : Errc::kTimeout, stored.error().text};
  }
  if (refusal) co_return std::move(*refusal);
  Request request = std::move(put);
  auto answer = co_await ask(std::move(request));
  if (perhaps_put) co_return leave_open(std::move(answer));
  co_return answer;
}

Task<Result<Unit>> RequestClient::put_block(BlockKey key, SharedBytes bytes, PutOptions options) {
  return put_new_block({std::move(key), std::move(bytes)}, options);
}

Task<Result<Unit>> RequestClient::put_new_block(NewBlock block, PutOptions options) {
  Request request =
      PutBlockRequest{std::move(block.key), std::move(block.bytes), options, std::move(block.patch), block.checksum};
  auto stored = part_of<BlockStored>(co_await ask(std::move(request)));
  if (!stored) co_return pass(std::move(stored));
  if (stored->is_elsewhere) ++blocks_elsewhere_;
  co_return Unit{};
}

Task<Result<bool>> RequestClient::sync_blocks(BlockSet blocks) {
  Request request = SyncBlocksRequest{std::move(blocks)};
  auto synced = part_of<BlocksSynced>(co_await ask(std::move(request)));
  if (!synced) co_return pass(std::move(synced));
  co_return synced->all;
}

Task<Result<SharedBytes>> RequestClient::get_block(BlockKey key) {
  Request request = GetBlockRequest{std::move(key)};
  auto found = part_of<BlockFound>(co_await ask(std::move(request)));
  if (!found) co_return pass(std::move(found));
  co_return found->bytes;
}

Task<Result<BlockPart>> RequestClient::get_range(BlockKey key, BlockRange range) {
  Request request = GetBlockRequest{std::move(key), range};
  auto found = part_of<BlockFound>(co_await ask(std::move(request)));
  if (!found) co_return pass(std::move(found));
  co_return BlockPart{std::move(found->bytes), found->is_range};
}

Task<Result<std::uint32_t>> RequestClient::hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) {
  Request request = HoldTreesRequest{volume, std::move(trees), why, id_};
  auto held = part_of<TreesHeld>(co_await ask(std::move(request)));
  if (!held) co_return pass(std::move(held));
  co_return held->for_ms;
}

Task<Result<StoreUsage>> RequestClient::usage() {
  Request request = UsageRequest{};
  co_return part_of<StoreUsage>(co_await ask(std::move(request)));
}

void RequestClient::note_uses(const Bytes& notes) { spawn(ask(AdminRequest{kUsesCommand, {notes}})); }

Task<Result<Changes>> RequestClient::changes(std::uint64_t after, bool wants_lease) {
  Request request = ChangesRequest{id_, after, wants_lease};
  co_return part_of<Changes>(co_await ask(std::move(request)));
}

Task<Result<LockResult>> RequestClient::lock(Bytes, LockCall call) {
  Request request = std::move(call);
  co_return part_of<LockResult>(co_await ask(std::move(request)));
}

}  // namespace kinfs::cluster
