#include "fs/rows/link_rows.h"

#include <algorithm>

#include "fs/merge/on_top.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {

std::vector<RowId> names_of(const RowId& at, const View& view) {
  if (!is_body(at)) return {at};
  std::vector<RowId> out;
  out.reserve(view.links.size());
  for (const auto& [dot, link] : view.links) out.push_back({link.place.first, link.place.second});
  return out;
}

Task<Result<std::vector<RowId>>> names_of(RowClient& rows, RowId at) {
  if (!is_body(at)) co_return std::vector<RowId>(1, at);
  auto row = co_await rows.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  co_return names_of(at, (*row)->view);
}

RowId row_of_file(const RowId& name, const View& view) {
  const auto* plain = view.plain();
  return plain != nullptr && plain->entry.body ? body_of(plain->entry) : name;
}

std::optional<RowId> database_beside(const RowId& name) {
  if (!name.name.ends_with(kLogEnding) || name.name == kLogEnding) return std::nullopt;
  return RowId{name.directory, name.name.substr(0, name.name.rfind('-'))};
}

std::vector<Unlinked> pointers_among(const Row& row, const std::vector<Dot>& dots) {
  std::vector<Unlinked> out;
  for (const auto& dot : dots) {
    const auto* version = row.find(dot);
    if (version == nullptr || version->tombstone) continue;
    const auto entry = decode_entry(version->value);
    if (entry && entry->body) out.push_back({body_of(*entry), entry->file_id});
  }
  return out;
}

Version link_for(RowClient& rows, const Entry& pointer, const RowId& at) {
  rows.unsynced().links(at.directory, *pointer.body);
  return rows.version(nullptr, {}, nullptr, encode(Marker{.link = Link{pointer.file_id, {at.directory, at.name}}}),
                      true);
}

RowChange with_link(RowClient& rows, const RowPtr& body, const Entry& pointer, const RowId& at) {
  const auto& view = body->view;
  const auto& file = view.names.front();
  const auto dots = superseded_by_write(view, &file);
  const auto entry = entry_on_top(file.entry, &view, &file);
  auto change = rows.row_put(body, kBodyName, dots, rows.version(body, dots, &file, entry));
  change.put.add.push_back(link_for(rows, pointer, at));
  return rows.keeping_names(std::move(change));
}

Task<Result<Unit>> add_link(RowClient& rows, Entry pointer, RowId at) {
  const auto body = body_of(pointer);
  auto row = co_await rows.row(body, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  if ((*row)->view.names.empty()) co_return fail(Errc::kNotFound, "the file is no longer there");
  co_return co_await rows.put_row(body.directory, with_link(rows, *row, pointer, at));
}

Task<Result<bool>> drop_link(RowClient& rows, Unlinked gone) {
  auto row = co_await rows.row(gone.body, Freshness::kRecent);
  if (row && !(*row)->view.has_link(gone.link)) row = co_await rows.row(gone.body, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  const auto& view = (*row)->view;
  auto dots = view.unlinks;
  if (!gone.is_removal)
    std::erase_if(dots, [&](const Dot& dot) { return facts_of(*(*row)->row.find(dot)).is_removal; });
  Step step{.kind = gone.is_removal ? Step::Kind::kRemoval : Step::Kind::kWrite, .is_restored = gone.is_restored};
  bool is_last = gone.is_removal;
  for (const auto& [dot, link] : view.links) {
    is_last &= link.id == gone.link;
    if (link.id != gone.link) continue;
    dots.push_back(dot);
    step.unlinked = link.place;
  }
  if (!step.unlinked || view.names.empty()) co_return fail(Errc::kNotFound, "the link has not arrived, or is gone");
  const auto& file = view.names.front();
  const auto& seen = gone.seen && is_edited_since(file, *gone.seen) ? *gone.seen : file;
  if (is_last && &seen == &file) dots.insert(dots.end(), file.dots.begin(), file.dots.end());
  if (is_last) dots.insert(dots.end(), view.hidden.begin(), view.hidden.end());
  auto change =
      rows.row_put(*row, gone.body.name, dots, rows.version(*row, dots, &seen, Bytes(), true, std::move(step)));
  auto done = co_await rows.put_row(gone.body.directory, std::move(change));
  if (!done) co_return pass(std::move(done));
  co_return is_last;
}

}  // namespace kinfs::fs
