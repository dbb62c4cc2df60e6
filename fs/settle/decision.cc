#include "fs/settle/decision.h"

#include <algorithm>

#include "fs/content/file_content.h"
#include "fs/format/acl.h"
#include "fs/merge/choice.h"
#include "fs/merge/on_top.h"
#include "fs/merge/parts.h"
#include "fs/settle/finder.h"

namespace kinfs::fs {
namespace {

constexpr const char* kChangedMeanwhile = "it has changed meanwhile; run the command again";

/// Returns `kept` with the latest change of each attribute. The text of a private sibling stays private.
Part with_merged_attributes(const View& view, const Shown& kept) {
  const auto part_of = [](const Shown& s) { return Part{&s.version, s.entry, content_digest(s.entry), s.facts}; };
  auto out = part_of(kept);
  for (const auto& shown : view.names) {
    const auto other = part_of(shown);
    if (&shown != &kept) out = merge_parts({&out, &other});
  }
  for (const auto& shown : view.names) {
    const auto& other = shown.entry;
    const Rights own{other.mode, other.acl};
    auto [mode, acl] =
        keep_closed({out.entry.mode, out.entry.acl}, other.gid == out.entry.gid ? own : without_group(own));
    out.entry.mode = mode;
    out.entry.acl = std::move(acl);
  }
  // New bytes lose their privileges, as by write(2).
  out.entry.mode &= ~06000U;
  out.entry.xattrs.erase(kCapability);
  return out;
}

}  // namespace

bool have_same_readers(const View& view) {
  return std::ranges::all_of(view.names, [&first = view.names.front().entry](const Shown& shown) {
    const auto& other = shown.entry;
    return other.uid == first.uid && other.gid == first.gid && other.acl == first.acl &&
           ((other.mode ^ first.mode) & 0444) == 0;
  });
}

Task<Result<Contest>> Decider::with_bodies(RowId at, RowPtr row) {
  const auto shown = std::make_shared<RowState>(*row);
  Contest out{std::move(at), shown};
  for (std::size_t i = 1; i < shown->view.names.size(); ++i) {
    auto& sibling = shown->view.names[i];
    if (!sibling.entry.body) continue;
    const auto body_at = body_of(sibling.entry);
    auto body = co_await rows_.row(body_at, Freshness::kNow);
    if (!body) co_return pass(std::move(body));
    if (!is_lone_version((*body)->view)) continue;
    const auto& file = *(*body)->view.plain();
    for (auto& link : pointers_among(row->row, sibling.dots)) out.links.emplace_back(std::move(link)).seen = file;
    sibling.entry = file.entry;
    sibling.version = file.version;
    sibling.facts = file.facts;
  }
  co_return out;
}

Task<Result<Contest>> Decider::look(DirectoryId directory, settle::File file) {
  RowId at{directory, file.plain()};
  auto row = co_await rows_.row(at, Freshness::kNow);
  const auto* single = row && !(*row)->view.has_siblings() ? (*row)->view.plain() : nullptr;
  if (single != nullptr && single->entry.body) {
    at = body_of(single->entry);
    row = co_await rows_.row(at, Freshness::kNow);
  }
  if (!row) co_return pass(std::move(row));
  auto contest = co_await with_bodies(at, *row);
  if (!contest) co_return contest;
  const auto& names = contest->row->view.names;
  const auto is_same = [](const Shown& now, const settle::Sibling& then) { return event_bytes(now) == then.event(); };
  if (!(*row)->view.has_siblings() ||
      !std::equal(names.begin(), names.end(), file.siblings().begin(), file.siblings().end(), is_same)) {
    co_return fail(Errc::kNotFound, kChangedMeanwhile);
  }
  for (const auto& shown : names) {
    if (shown.entry.unreadable) co_return fail(Errc::kRefused, "a version cannot be read; upgrade kinfs on this host");
    if (shown.entry.body || shown.entry.type == FileType::kDirectory) {
      co_return fail(Errc::kRefused, "its siblings are not versions of one file");
    }
  }
  co_return contest;
}

Task<Result<Entry>> Decider::with_text(Entry entry, MergedContent text) {
  const auto stored = std::holds_alternative<Entry>(text) ? std::get<Entry>(text) : Entry{};
  entry.content = stored.content;
  entry.root = stored.root;
  entry.size = stored.size;
  entry.holes = stored.holes;
  entry.blocks_synced = stored.blocks_synced;
  entry.mtime_ns = env_.wall_ns();
  if (std::holds_alternative<Entry>(text)) co_return entry;
  FileContent content(client_, blocks_, kVolumeHome, entry);
  auto done = co_await content.write(0, std::get<Bytes>(std::move(text)));
  if (done) done = co_await content.seal(entry, SyncedBlocks::kWritten);
  if (!done) co_return pass(std::move(done));
  co_return entry;
}

Task<Result<Unit>> Decider::decide(Contest contest, std::size_t kept, std::optional<MergedContent> text) {
  const auto& view = contest.row->view;
  const auto& parent = view.names.at(kept);
  Result<Entry> entry = parent.entry;
  auto facts = parent.facts;
  const auto connections = client_.connections();
  if (text) {
    auto merged = with_merged_attributes(view, parent);
    facts = std::move(merged.facts);
    entry = co_await with_text(std::move(merged.entry), *text);
    if (!entry) co_return pass(std::move(entry));
  }
  entry->branch.reset();
  entry->generation = std::max(entry->generation, view.generation);
  auto dots = spent_markers(view, &parent.facts, /*takes_name=*/true);
  for (const auto& shown : view.names) dots.insert(dots.end(), shown.dots.begin(), shown.dots.end());
  const auto discarded = text ? std::vector<Save>() : saves_discarded(contest.row->row, view, parent, dots);
  for (const auto& shown : view.names) {
    if (std::ranges::count(discarded, shown.facts.self.event, &Save::event) == 0) facts.see(shown.facts);
    // The facts of a linked sibling are those of its body. A put that is taken back must not bring the pointer back.
    for (const auto& dot : shown.dots) {
      const auto* old = contest.row->row.find(dot);
      if (old != nullptr && is_pointer(*old)) facts.see(facts_of(*old));
    }
  }
  const Step step{.kind = Step::Kind::kMoveOver,
                  .merged = &facts,
                  .undone = discarded,
                  .begins_file = view.plain() == nullptr,
                  .is_logged = parent.facts.is_logged};
  const auto lock = co_await rows_.lock(contest.at);
  // A program of this mount may have saved the file while the blocks were sent.
  if (const auto now = rows_.known(contest.at); now && now->view.all_dots() != view.all_dots()) {
    co_return fail(Errc::kNotFound, kChangedMeanwhile);
  }
  auto version = rows_.version(contest.row, dots, &parent, *entry, step);
  // The files of a unit belong together by their host, also while only some of them are decided.
  if (!text) version.host = parent.version.host;
  std::vector<RowChange> change;
  change.push_back(rows_.row_put(contest.row, contest.at.name, dots, std::move(version)));
  auto done = co_await rows_.put_over_known(contest.at.directory, std::move(change));
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return fail(Errc::kNotFound, kChangedMeanwhile);
  if (text && connections != client_.connections()) {  // its blocks may have gone with a disk
    auto again = co_await with_text(*entry, *text);
    if (!again) co_return pass(std::move(again));
  }
  // After an error, or a newer edit of a body, a mender makes that a sibling again.
  for (const auto& link : contest.links) (void)co_await drop_link(rows_, link);
  co_return Unit{};
}

}  // namespace kinfs::fs
