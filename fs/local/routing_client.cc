#include "fs/local/routing_client.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "fs/format/keys.h"
#include "storage/model/local_volume.h"

namespace kinfs::fs {
namespace {

DirectoryId directory_in(ByteView partition_key) { return directory_of(partition_key).value_or(DirectoryId{}); }

bool is_local_row(const DirectoryId& directory, ByteView sort_key) {
  if (!is_local_top(directory)) return is_local(directory);
  const auto name = name_of(sort_key);
  return !name.empty() && name != kHoldersName;
}

Task<Result<PutResult>> refused_put(const char* why) { co_return fail(Errc::kInternal, why); }

}  // namespace

Task<Result<GetResult>> RoutingClient::get(VolumeId volume, Bytes partition_key, Bytes sort_key) {
  const auto directory = directory_in(partition_key);
  if (is_local_top(directory) && sort_key.empty()) return get_top(volume, std::move(partition_key));
  if (is_local_row(directory, sort_key)) volume = kVolumeLocal;
  return inner_.get(volume, std::move(partition_key), std::move(sort_key));
}

/// The time of the last change of a name is this host's own. It is left out if it cannot be had, so that the shared
/// folder above can still be listed.
Task<Result<GetResult>> RoutingClient::get_top(VolumeId volume, Bytes partition_key) {
  auto shared = co_await inner_.get(volume, partition_key, Bytes());
  if (!shared) co_return shared;
  shared->stat = {};
  if (is_elsewhere_()) co_return shared;
  const auto local = co_await inner_.get(kVolumeLocal, partition_key, Bytes());
  if (local) shared->stat = local->stat;
  co_return shared;
}

Task<Result<LockResult>> RoutingClient::lock(Bytes partition_key, LockCall call) {
  if (is_local(directory_in(partition_key))) co_return LockResult{};
  auto shared = inner_.lock(std::move(partition_key), std::move(call));
  co_return co_await shared;
}

Task<Result<ScanResult>> RoutingClient::scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) {
  const auto directory = directory_in(partition_key);
  if (is_local_top(directory) && from.empty()) return scan_top(volume, std::move(partition_key), limit);
  return inner_.scan(is_local(directory) ? kVolumeLocal : volume, std::move(partition_key), std::move(from), limit);
}

Task<Result<ScanResult>> RoutingClient::scan_top(VolumeId volume, Bytes partition_key, ScanLimit limit) {
  std::vector<Task<Result<ScanResult>>> scans;
  scans.push_back(inner_.scan(volume, partition_key, Bytes(), ScanLimit{}));
  scans.push_back(inner_.scan(kVolumeLocal, partition_key, Bytes(), limit));
  auto pages = co_await when_all(std::move(scans));
  for (auto& page : pages) {
    if (!page) co_return pass(std::move(page));
  }
  auto& shared = pages.front()->rows;
  auto& local = pages.back()->rows;
  std::erase_if(shared, [](const auto& row) { return !name_of(row.first).empty(); });
  local.insert(local.begin(), std::make_move_iterator(shared.begin()), std::make_move_iterator(shared.end()));
  co_return std::move(pages.back());
}

Task<Result<PutResult>> RoutingClient::put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                           PutOptions options) {
  const auto directory = directory_in(partition_key);
  std::size_t local_rows = 0;
  bool adds = false;
  for (const auto& row : rows) {
    local_rows += is_local_row(directory, row.sort_key) ? 1 : 0;
    for (const auto& version : row.add) {
      adds = true;
      if (version.tree && is_local_file(version.tree->file_id) != is_local(directory)) {
        return refused_put("a file would cross the border of a local folder without its blocks");
      }
    }
  }
  if (local_rows == 0 || local_rows == rows.size()) {
    return inner_.put(local_rows == 0 ? volume : kVolumeLocal, std::move(partition_key), std::move(rows), options);
  }
  if (adds || options.exclusive) return refused_put("one put would change shared and local rows");
  return put_in_both(volume, std::move(partition_key), std::move(rows), options);
}

std::optional<PutResult> RoutingClient::put_ahead(VolumeId volume, const Bytes& partition_key,
                                                  std::vector<RowPut>& rows, const std::vector<const Row*>& known) {
  const auto has_local_blocks = [](const Version& one) { return one.tree && is_local_file(one.tree->file_id); };
  const auto is_shared = [&](const RowPut& row) { return std::ranges::none_of(row.add, has_local_blocks); };
  if (is_local(directory_in(partition_key)) || !std::ranges::all_of(rows, is_shared)) return std::nullopt;
  return inner_.put_ahead(volume, partition_key, rows, known);
}

Task<Result<PutResult>> RoutingClient::put_in_both(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                                                   PutOptions options) {
  const auto directory = directory_in(partition_key);
  std::array<std::vector<RowPut>, 2> parts;                 // shared, local
  std::vector<std::pair<std::size_t, std::size_t>> places;  // of each row: its part, and its index there
  for (auto& row : rows) {
    const std::size_t part = is_local_row(directory, row.sort_key) ? 1 : 0;
    places.emplace_back(part, parts[part].size());
    parts[part].push_back(std::move(row));
  }
  std::vector<Task<Result<PutResult>>> puts;
  puts.push_back(inner_.put(volume, partition_key, std::move(parts[0]), options));
  puts.push_back(inner_.put(kVolumeLocal, partition_key, std::move(parts[1]), options));
  auto results = co_await when_all(std::move(puts));
  PutResult out;
  for (auto& result : results) {
    if (!result) co_return pass(std::move(result));
    out.degraded |= result->degraded;
  }
  for (const auto& [part, index] : places) out.rows.push_back(std::move(results[part]->rows.at(index)));
  co_return out;
}

Task<Result<Unit>> RoutingClient::put_block(BlockKey key, SharedBytes bytes, PutOptions options) {
  return put_new_block({std::move(key), std::move(bytes)}, options);
}

Task<Result<Unit>> RoutingClient::put_new_block(NewBlock block, PutOptions options) {
  if (is_local_file(block.key.file_id)) block.key.volume = kVolumeLocal;
  return inner_.put_new_block(std::move(block), options);
}

Task<Result<bool>> RoutingClient::sync_blocks(BlockSet blocks) {
  if (is_local_file(blocks.file_id)) blocks.volume = kVolumeLocal;
  return inner_.sync_blocks(std::move(blocks));
}

Task<Result<SharedBytes>> RoutingClient::get_block(BlockKey key) {
  if (is_local_file(key.file_id)) key.volume = kVolumeLocal;
  return inner_.get_block(std::move(key));
}

Task<Result<BlockPart>> RoutingClient::get_range(BlockKey key, BlockRange range) {
  if (is_local_file(key.file_id)) key.volume = kVolumeLocal;
  return inner_.get_range(std::move(key), range);
}

Task<Result<std::uint32_t>> RoutingClient::hold_trees(VolumeId volume, std::vector<BlockTree> trees, Hold why) {
  std::vector<BlockTree> shared, local;
  for (auto& tree : trees) {
    auto& part = is_local_file(tree.file_id) ? local : shared;
    part.push_back(std::move(tree));
  }
  std::vector<Task<Result<std::uint32_t>>> holds;
  if (!shared.empty() || local.empty()) holds.push_back(inner_.hold_trees(volume, std::move(shared), why));
  if (!local.empty()) holds.push_back(inner_.hold_trees(kVolumeLocal, std::move(local), why));
  const auto held = co_await when_all(std::move(holds));
  co_return held.front() ? held.back() : held.front();  // one setting gives both volumes their time
}

Task<Result<Changes>> RoutingClient::changes(std::uint64_t after, bool wants_lease) {
  auto changes = co_await inner_.changes(after, wants_lease);
  if (changes) std::erase_if(changes->rows, [](const auto& row) { return name_of(row.second) == kHoldersName; });
  co_return changes;
}

}  // namespace kinfs::fs
