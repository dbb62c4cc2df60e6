#include "fs/files/own_files.h"

#include <algorithm>
#include <map>
#include <utility>

#include "fs/files/local_folders.h"
#include "fs/format/keys.h"
#include "fs/merge/units.h"
#include "fs/rows/own_rows.h"

namespace kinfs::fs {
namespace {

bool can_be_own(Shared& shared, const RowId& at) {
  return shared.client.host_id() != kAllHosts && !is_local(at.directory) && !is_body(at);
}

Task<Result<FileRuling>> file_ruling(Shared& shared, RowId at, NodeId host) {
  FileRuling out;
  const RulesVisit judge = [&out, host](const LocalRules& rules, const std::string& path) {
    rules.judge_file(path, host, &out);
    return true;
  };
  const auto done = co_await visit_rules_above(shared, std::move(at), judge);
  co_return done.map([&out](Unit) { return out; });
}

bool stays_shared(const View& view) {
  const auto is_no_plain_file = [](const Shown& one) {
    return one.entry.type == FileType::kDirectory || one.entry.body || one.entry.unreadable;
  };
  return (view.layer != kAllHosts && !view.own_file) || std::ranges::any_of(view.names, is_no_plain_file);
}

Task<Result<Unit>> end_own_files_at(Shared& shared, RowId at) {
  const auto lock = co_await shared.rows.lock(at);
  for (;;) {
    auto row = co_await shared.rows.row(at, Freshness::kRecent);
    if (!row) co_return pass(std::move(row));
    std::map<NodeId, FileRuling> rulings;
    const auto layers = views_of_own_files((*row)->row, at.name);
    for (const auto& one : layers) {
      auto ruling = co_await file_ruling(shared, at, one.layer);
      if (!ruling) co_return pass(std::move(ruling));
      rulings.emplace(one.layer, *ruling);
    }
    const RulingFor ruling_for = [&rulings](NodeId host) { return rulings.at(host); };
    auto is_done = co_await end_own_files(shared.rows, at, *row, ruling_for);
    if (!is_done) co_return pass(std::move(is_done));
    if (*is_done) co_return Unit{};
  }
}

}  // namespace

Task<Result<bool>> is_own_file(Shared& shared, RowId at) {
  if (!can_be_own(shared, at)) co_return false;
  if (const auto known = shared.rows.known(at); known && known->view.own_file) co_return true;
  const auto ruling = co_await file_ruling(shared, std::move(at), shared.client.host_id());
  co_return ruling.map(&FileRuling::holds);
}

Task<Result<RowPtr>> take_own_copy(Shared& shared, RowId at, OwnCopy how) {
  if (!can_be_own(shared, at)) co_return RowPtr();
  const auto self = shared.client.host_id();
  auto ruling = co_await file_ruling(shared, at, self);
  if (!ruling) co_return pass(std::move(ruling));
  const auto wanted = std::max(ruling->set, ruling->ends(how.since) ? Hlc{} : how.since);
  if (const auto known = shared.rows.known(at); wanted == Hlc{} && !(known && known->view.own_file)) co_return RowPtr();
  for (;;) {
    auto row = co_await shared.rows.row(at, Freshness::kRecent);
    if (!row) co_return row;
    const auto& view = (*row)->view;
    if (view.layer == self && view.own_file) co_return row;
    const auto since = std::max(wanted, view.own_file.value_or(OwnFile{}).since);
    if (since == Hlc{} || stays_shared(view)) co_return RowPtr();
    const auto names = how.is_empty ? std::vector<Shown>() : view.names;
    auto begun = co_await begin_own_files(shared.rows, at, *row, names, since);
    if (!begun) co_return pass(std::move(begun));
  }
}

Task<Result<Unit>> hide_shared_logs(Shared& shared, RowId at, const Entry& file) {
  if (!file.own_file || shared.is_read_only || !may_be_database(file.type, file.size)) co_return Unit{};
  if (database_of(at.name) != at.name || file.size == 0) co_return Unit{};
  const OwnCopy nothing{.is_empty = true, .since = file.own_file->since};
  for (const char* ending : kDatabaseEndings) {
    const RowId log{at.directory, at.name + ending};
    if (log.name.size() > kMaxNameBytes) continue;
    const auto lock = co_await shared.rows.lock(log);
    auto own = co_await take_own_copy(shared, log, nothing);
    if (!own) co_return pass(std::move(own));
    if (*own) shared.doubted_rows.insert(log);
  }
  co_return Unit{};
}

Task<Result<Unit>> end_own_files_in(Shared& shared, DirectoryId id) {
  Bytes from;
  for (bool more = !is_local(id); more;) {
    auto page = co_await shared.rows.scan(id, from, Moment{});
    if (!page) co_return pass(std::move(page));
    for (const auto& [name, row] : page->rows) {
      if (!has_own_files(row->row)) continue;
      const RowId at{id, name};
      auto done = co_await end_own_files_at(shared, at);
      if (!done) co_return done;
      shared.doubted_rows.insert(at);
    }
    more = !page->complete;
    from = std::move(page->next);
  }
  co_return Unit{};
}

}  // namespace kinfs::fs
