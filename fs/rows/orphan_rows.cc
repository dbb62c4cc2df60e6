#include "fs/rows/orphan_rows.h"

namespace kinfs::fs {
namespace {

Task<Result<Unit>> put_beside(RowClient& rows, RowKey key, Row base, Version version, bool sync) {
  std::vector<RowChange> changes(1);
  changes.front().put = {std::move(key.sort_key), std::move(base), {std::move(version)}};
  const PutOptions options{.sync = sync};
  const auto done = co_await rows.send(std::move(key.partition_key), changes, options);
  co_return done.map([](const PutResult&) { return Unit{}; });
}

}  // namespace

Task<Result<Unit>> put_orphan(RowClient& rows, RowKey key, OrphanId id, Entry entry, bool sync) {
  auto got = co_await rows.client().get(key.volume, key.partition_key, key.sort_key);
  if (!got) co_return pass(std::move(got));
  entry.mode &= 0700;
  entry.acl.clear();
  entry.branch = Branch{id};
  auto version = rows.version(nullptr, {}, nullptr, entry, {.later_than = got->row.latest()});
  std::erase_if(got->row.versions, [&](const Version& old) { return old.tombstone || orphan_of(old) == id; });
  co_return co_await put_beside(rows, std::move(key), std::move(got->row), std::move(version), sync);
}

Task<Result<Unit>> retire_orphans(RowClient& rows, RowKey key, Row row) {
  auto marker = rows.version(nullptr, {}, nullptr, Bytes(), true, {.later_than = row.latest()});
  row.versions.clear();
  return put_beside(rows, std::move(key), std::move(row), std::move(marker), /*sync=*/false);
}

}  // namespace kinfs::fs
