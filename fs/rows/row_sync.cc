#include "fs/rows/row_sync.h"

#include <utility>

#include "fs/format/keys.h"
#include "fs/rows/link_rows.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kRowsToFetch = 16;  // beyond that a scan is cheaper

}  // namespace

/// Rows as they are, once more: that changes nothing, and is answered when W replicas have them on disk.
Task<Result<Unit>> RowSync::put_again(DirectoryId id, const std::vector<RowChange>& rows) {
  if (rows.empty()) co_return Unit{};
  PutOptions options;
  options.sync = true;
  auto done = co_await rows_.send(partition_key(id), rows, options);
  if (!done) co_return pass(std::move(done));
  co_return Unit{};
}

Task<Result<Unit>> RowSync::sync_rows(DirectoryId id, std::set<std::string> names) {
  std::vector<RowChange> rows;
  for (const auto& name : names) {
    if (name.empty()) {
      auto own = co_await rows_.directory(id, Freshness::kRecent);
      if (!own) co_return pass(std::move(own));
      rows.push_back({RowPut{Bytes(), own->row, {}, {}}, nullptr});
      continue;
    }
    RowId row_id{id, name};
    auto state = co_await rows_.row(std::move(row_id), Freshness::kRecent);
    if (!state) co_return pass(std::move(state));
    rows.push_back(rows_.row_put(*state, name, {}, std::nullopt));
  }
  co_return co_await put_again(id, rows);
}

Task<Result<Unit>> RowSync::sync_all(DirectoryId id) {
  const auto losses = rows_.unsynced().losses();
  auto own = co_await rows_.directory(id, Freshness::kNow);
  if (!own) co_return pass(std::move(own));
  std::vector<RowChange> rows;
  rows.push_back({RowPut{Bytes(), own->row, {}, {}}, nullptr});
  Bytes from;
  for (bool more = true; more;) {
    auto page = co_await rows_.scan(id, std::move(from), Moment{});
    if (!page) co_return pass(std::move(page));
    for (const auto& [name, state] : page->rows) rows.push_back(rows_.row_put(state, name, {}, std::nullopt));
    auto put = co_await put_again(id, rows);
    rows.clear();
    if (!put) co_return pass(std::move(put));
    more = !page->complete;
    from = std::move(page->next);
  }
  rows_.unsynced().all_synced(id, losses);
  co_return Unit{};
}

Task<Result<Unit>> RowSync::sync_way(DirectoryId id) {
  for (auto ways = rows_.unsynced().ways_above(id); !ways.empty(); ways.pop_back()) {
    const auto& way = ways.back().second;
    std::vector<RowChange> own, name;
    if (!way.own.empty()) own.push_back({RowPut{Bytes(), way.own, {}, {}}, nullptr});
    if (way.name) name.push_back(rows_.row_put(way.name, way.at.name, {}, std::nullopt));
    auto done = co_await put_again(ways.back().first, own);
    if (done) done = co_await put_again(way.at.directory, name);
    if (!done) co_return done;
    rows_.unsynced().way_synced(ways.back().first, way);
  }
  co_return Unit{};
}

Task<Result<Unit>> RowSync::sync_ways_to(RowId at) {
  auto names = co_await names_of(rows_, std::move(at));
  if (!names) co_return pass(std::move(names));
  for (const auto& name : *names) {
    auto done = co_await sync_way(name.directory);
    if (!done) co_return done;
  }
  co_return Unit{};
}

Task<Result<Unit>> RowSync::sync(DirectoryId id) {
  // A second sync waits for the first: what that one has taken over is not on disk yet.
  RowId own_row{id, ""};
  const auto guard = co_await rows_.lock(std::move(own_row));
  Result<Unit> done = Unit{};
  const auto bodies = rows_.unsynced().take_bodies(id);
  for (const auto& body : bodies) {
    if (done) done = co_await sync(body);
    if (!done) rows_.unsynced().links(id, body);
  }
  if (!done) co_return done;
  const auto todo = rows_.unsynced().take(id);
  if (todo.empty()) co_return Unit{};
  if (todo.all || todo.names.size() > kRowsToFetch) {
    done = co_await sync_all(id);
  } else {
    done = co_await sync_rows(id, todo.names);
  }
  if (!done) rows_.unsynced().give_back(id, todo);
  co_return done;
}

}  // namespace kinfs::fs
