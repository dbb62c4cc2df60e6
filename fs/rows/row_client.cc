#include "fs/rows/row_client.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/merge/choice.h"
#include "fs/merge/on_top.h"
#include "fs/rows/put_checks.h"
#include "fs/rows/undo.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs {
namespace {

/// Returns Step::marker among the versions `dots` of `row`; null if there is none.
const Version* marker_below(const Row& row, const std::vector<Dot>& dots, const Step& step) {
  const bool is_made = step.parent == nullptr && step.kind == Step::Kind::kWrite;
  if (step.after == nullptr || (!is_made && step.kind != Step::Kind::kMoveHere)) return nullptr;
  const Version* out = nullptr;
  for (const auto& dot : dots) {
    const auto* old = row.find(dot);
    if (old == nullptr || !old->tombstone || (out != nullptr && old->hlc < out->hlc)) continue;
    const auto facts = facts_of(*old);
    if ((facts.is_removal && is_made) || (facts.is_backup && step.after->type == FileType::kRegular)) out = old;
  }
  return out;
}

/// Whether `step` replaces `parent` under a name from which mount `own` has moved that file away. Only a late edit has
/// kept it there. The new bytes are then a new file, as they would be without that edit, and must not follow the move.
bool saves_after_move(const RowState& row, const Shown& parent, const Step& step, ClientId own) {
  const auto is_own_move = [&](const Dot& dot) {
    const auto facts = facts_of(*row.row.find(dot));
    return facts.self.event.client == own && !facts.is_backup;
  };
  const bool replaces = step.kind == Step::Kind::kMoveOver ||
                        (step.kind == Step::Kind::kWrite && row.row.find(parent.version.dot) == nullptr);
  return replaces && parent.entry.type == FileType::kRegular && !parent.left &&
         std::ranges::any_of(leading_away(row.view, parent.facts), is_own_move);
}

/// Whether `change` puts new bytes in the place of several names, as a merge does. No reader of one of them knows
/// these.
bool joins_siblings(const RowChange& change) {
  if (!change.before || change.put.add.empty() || change.put.add.front().tombstone) return false;
  const auto is_replaced = [&](const Shown& one) { return change.put.base.find(one.version.dot) == nullptr; };
  if (std::ranges::count_if(change.before->view.names, is_replaced) < 2) return false;
  const auto facts = facts_of(change.put.add.front());
  return std::ranges::count(facts.content, facts.self) != 0;
}

}  // namespace

// --- reading ---

Task<Result<RowPtr>> RowClient::row(RowId id, Freshness fresh, std::uint32_t thread) {
  if (auto known = cache_.find(id)) {
    const bool is_recent = fresh_.is_recent(known->as_of);
    if (is_current(*known) || (fresh == Freshness::kRecent && is_recent)) {
      pages_.hit(id.directory, *known);
      co_return known;
    }
    if (fresh == Freshness::kOwnPut && known->own_put && is_recent) co_return known;
    if (is_recent && cache_.is_just_made(id.directory, thread)) co_return known;
    if (fresh == Freshness::kOwnPut || fresh == Freshness::kAtOpen) {
      const auto by = std::exchange(known->looked_up_by, 0);
      if (by != 0 && by == thread && fresh_.is_same_call(known->looked_up_us)) co_return known;
    }
  }
  if (auto absent = cache_.absent(id, fresh, thread)) co_return absent;
  if (fresh == Freshness::kRecent && pages_.is_page_better(id.directory)) {
    auto fetched = co_await row_by_page(id);
    if (fetched) co_return fetched;
  }
  const auto sent_us = env_.mono_us();
  auto got = co_await client_.get(volume_, partition_key(id.directory), sort_key(id.name));
  if (!got) co_return pass(std::move(got));
  co_return cache_.store(id, std::move(got->row),
                         {.as_of = {sent_us / 1000}, .asked_us = sent_us, .by_quorum = !got->degraded});
}

/// Null: the row is not on the page, or there is none.
Task<RowPtr> RowClient::row_by_page(RowId id) {
  const bool from_row = pages_.begin(id.directory);
  Bytes from;
  if (from_row) from = sort_key(id.name);
  const auto page = co_await scan(id.directory, std::move(from), from_row ? Moment{} : fresh_.now());
  if (!page) {
    pages_.failed(id.directory);
    co_return nullptr;
  }
  auto row = cache_.find(id);
  if (row && !is_recent(*row)) row = nullptr;
  pages_.fetched(id.directory, from_row, page->complete, row != nullptr);
  co_return row;
}

Task<Result<DirectoryState>> RowClient::directory(DirectoryId id, Freshness fresh) {
  const auto* known = cache_.find(id);
  if (known != nullptr && fresh == Freshness::kRecent && is_recent(*known)) co_return *known;
  const auto sent = fresh_.now();
  auto got = co_await client_.get(volume_, partition_key(id), Bytes());
  if (!got) co_return pass(std::move(got));
  cache_.store_directory(id, std::move(got->row), got->stat, sent);
  co_return *cache_.find(id);
}

Task<Result<DirectoryPage>> RowClient::scan(DirectoryId id, Bytes from, Moment began) {
  const bool from_start = from.empty();
  if (from_start) cache_.pass_begins(id);
  const auto sent = fresh_.now();
  const auto place_puts = place_puts_;
  ScanLimit limit;
  auto got = co_await client_.scan(volume_, partition_key(id), from, limit);
  if (!got) co_return pass(std::move(got));
  DirectoryPage page;
  page.complete = got->complete || got->rows.empty();
  if (!page.complete) page.next = got->rows.back().first + '\0';
  std::optional<Row> own;
  if (from_start) own.emplace();
  if (from_start) page.place.asked = sent;
  for (auto& [key, row] : got->rows) {
    const std::string name(name_of(key));
    if (key == place_key()) page.place.row = row, page.place.place = merge_places(row);
    if (name.empty()) {
      if (key.empty() && own) own = std::move(row);
      continue;
    }
    page.rows.emplace_back(name, cache_.store(RowId{id, name}, std::move(row), {sent}));
  }
  cache_.store_directory(id, std::move(own), got->stat, sent);
  if (from_start && !got->degraded && place_puts == place_puts_)
    cache_.store_place(id, std::make_shared<PlaceState>(page.place));
  if (got->degraded) cache_.missed(id);
  cache_.paged(id, sent, from, page);
  subdirectories_.paged(id, from, page, got->stat, sent);
  if (page.complete) cache_.passed(id, began);
  cache_.make_room();
  co_return page;
}

Task<Result<DirectoryPage>> RowClient::list(DirectoryId id, Bytes from, Moment began) {
  if (auto page = cache_.page(id, from)) co_return std::move(*page);
  auto counted = std::exchange(counted_, std::nullopt);
  if (counted && counted->id == id && from.empty() && counted->puts == puts_ &&
      fresh_.is_same_call(counted->answered_us)) {
    co_return std::move(counted->page);
  }
  co_return co_await scan(id, std::move(from), began);
}

Task<Unit> RowClient::count_subdirectories(DirectoryId id) {
  const auto puts = puts_;
  auto page = co_await scan(id, Bytes(), fresh_.now());
  if (page && page->complete) counted_ = {id, std::move(*page), puts, env_.mono_us()};
  co_return Unit{};
}

Task<Result<PlaceState>> RowClient::place(DirectoryId id) {
  const auto sent = fresh_.now();
  auto got = co_await client_.get(volume_, partition_key(id), place_key());
  if (!got) co_return pass(std::move(got));
  PlaceState out{std::move(got->row), {}, sent};
  out.place = merge_places(out.row);
  co_return out;
}

Task<Result<RowClient::Inside>> RowClient::look_inside(DirectoryId id) {
  Inside inside;
  const auto began = fresh_.now();
  Bytes from;
  for (bool more = true; more;) {
    const bool is_first = from.empty();
    auto known = is_first ? cache_.first_page(id) : cache_.page(id, from);
    Result<DirectoryPage> page;
    if (known) page = std::move(*known);
    if (!known) page = co_await scan(id, std::move(from), began);
    if (!page) co_return pass(std::move(page));
    if (is_first) inside.place = std::move(page->place);
    for (const auto& [name, row] : page->rows) {
      for (const auto& shown : row->view.unseen) inside.unseen.emplace_back(name, shown.entry);
      for (const auto& shown : row->view.names) {
        inside.has_names = true;
        inside.only_directories.push_back(shown.entry.directory_id);
        if (shown.entry.type == FileType::kDirectory && !shown.entry.unreadable) continue;
        inside.only_directories.clear();
        co_return inside;
      }
    }
    more = !page->complete;
    from = std::move(page->next);
  }
  co_return inside;
}

void RowClient::tick() {
  cache_.tick();
  pages_.tick();
  history_.tick();
  undoer_.tick();
}

// --- writing ---

RowChange RowClient::row_put(const RowPtr& shown, const std::string& name, const std::vector<Dot>& dots,
                             std::optional<Version> add) const {
  RowPut put;
  put.sort_key = sort_key(name);
  if (shown) put.base = superseding(shown->row, dots);
  if (add) put.add.push_back(std::move(*add));
  return {std::move(put), shown};
}

RowChange RowClient::keeping_names(RowChange change) {
  if (!change.before || !change.before->view.has_siblings()) return change;
  auto after = change.put.base;
  after.versions.insert(after.versions.end(), change.put.add.begin(), change.put.add.end());
  const auto marker = marker_to_keep_names(change.before->view, std::move(after), name_of(change.put.sort_key));
  if (!marker) return change;
  const auto earlier = markers_of_names(change.before->row, change.before->view);
  change.put.base = superseding(change.put.base, earlier);
  change.put.add.push_back(version(change.before, earlier, nullptr, encode(*marker), true));
  return change;
}

Version RowClient::version(const RowPtr& shown, const std::vector<Dot>& dots, const Shown* parent, Bytes value,
                           bool tombstone, Step step) {
  Version v;
  v.event = client_.next_event();
  own_client_ = v.event.client;
  v.hlc = std::max(client_.next_hlc(), Hlc{step.later_than.value + 1});
  for (const auto& dot : dots) {
    const auto* old = shown ? shown->row.find(dot) : nullptr;
    if (old != nullptr && old->hlc >= v.hlc) v.hlc = Hlc{old->hlc.value + 1};
  }
  if (parent != nullptr && parent->version.hlc >= v.hlc) v.hlc = Hlc{parent->version.hlc.value + 1};
  v.time_ns = env_.wall_ns();
  v.host = client_.host();
  v.tombstone = tombstone;
  v.value = std::move(value);
  if (tombstone && shown && shown->view.own_file) {
    auto marker = decode_marker(v.value).value_or(Marker{});
    marker.own_host = shown->view.layer;
    marker.own_file = shown->view.own_file;
    v.value = encode(marker);
  }
  if (parent != nullptr) {
    step.parent = &parent->version;
    step.before = &parent->entry;
    step.past = &parent->facts;
  }
  if (shown) step.marker = marker_below(shown->row, dots, step);
  facts_.write(step, &v);
  return v;
}

Version RowClient::version(const RowPtr& shown, const std::vector<Dot>& dots, const Shown* parent, const Entry& entry,
                           Step step) {
  step.after = &entry;
  // Among versions with equal contents, the latest one decides the name. A clock that was ahead must not win that.
  if (shown && shown->view.has_siblings()) {
    const auto digest = content_digest(entry);
    for (const auto& other : shown->view.names) {
      if (content_digest(other.entry) == digest) step.later_than = std::max(step.later_than, other.version.hlc);
    }
  }
  // A file that comes back is placed after the markers that took it away. Beside siblings these stay in the row.
  const auto* arriving = step.kind == Step::Kind::kMoveHere && parent != nullptr ? &parent->facts : step.moved;
  if (shown && arriving != nullptr) {
    for (const auto& trail : shown->view.trails) {
      if (trail.facts.is_same_file(*arriving)) step.later_than = std::max(step.later_than, trail.facts.went_at());
    }
  }
  if (shown && parent != nullptr && saves_after_move(*shown, *parent, step, own_client_)) step.begins_file = true;
  auto out = version(shown, dots, parent, encode(entry), false, std::move(step));
  out.tree = tree_of(entry);
  return out;
}

/// Completes the removal of `what`.
RowChange RowClient::with_chosen(RowChange removal, const Shown& what, bool is_moved, const Shown* chosen) {
  if (chosen == nullptr) return keeping_names(std::move(removal));
  const auto& view = removal.before->view;
  auto entry = entry_on_top(chosen->entry, &view, chosen);
  if (entry.branch) entry.branch->left |= what.plain;
  if (chosen->plain && view.names.size() == 2) entry.branch.reset();
  // A plain name that moves is not discarded. It may come back, and its late changes are to follow it.
  Step step{.is_edit = is_moved && what.plain};
  if (entry.body) step.kind = Step::Kind::kMoveOver;  // it ends the link of its parent
  auto row = removal.before->row;
  std::ranges::copy(removal.put.add, std::back_inserter(row.versions));
  if (!step.is_edit) step.undone = saves_discarded(row, view, *chosen, what.dots);
  auto anew = version(removal.before, chosen->dots, chosen, entry, std::move(step));
  anew.host = chosen->version.host;
  removal.put.base = superseding(removal.put.base, chosen->dots);
  removal.put.add.push_back(std::move(anew));
  return keeping_names(std::move(removal));
}

RowChange RowClient::removal(const RowPtr& shown, const std::string& name, const Shown& what,
                             const std::optional<RowId>& to, Step step, const Shown* chosen) {
  const auto& view = shown->view;
  auto dots = what.dots;
  const auto adding = [&](std::optional<Version> marker) {
    return with_chosen(row_put(shown, name, dots, std::move(marker)), what, to.has_value(), chosen);
  };
  if (!what.plain) {
    const bool would_end_layer = view.own_file && view.hidden.empty() && view.names.size() == 1;
    if (!to && !would_end_layer) return adding(std::nullopt);
    // The marker says nothing of the row's other files. But another host that moves this one too is refused by it.
    Marker marker;
    marker.generation = view.generation;
    return adding(version(shown, dots, &what, encode(marker), true));
  }
  const auto spent = spent_markers(view, &what.facts, /*takes_name=*/false);
  dots.insert(dots.end(), spent.begin(), spent.end());
  // When a late edit is renamed or removed, keep the newest move marker: it leads other late edits to the file.
  if (const auto away = leading_away(view, what.facts); !away.empty()) std::erase(dots, away.front());
  if (to) {
    step.place = {to->directory, to->name};
  } else {
    step.kind = Step::Kind::kRemoval;
    // So the marker does not remove `what` where another host has chosen it over that sibling.
    if (chosen != nullptr) step.merged = &chosen->facts;
  }
  // The marker names the siblings that stay.
  return adding(version(shown, dots, &what, encode(marker_for(view, &what)), true, std::move(step)));
}

Task<Result<std::vector<RowPtr>>> RowClient::put(DirectoryId id, std::vector<RowChange> rows, bool sync) {
  PutOptions options;
  options.sync = sync;
  auto done = co_await attempt(id, rows, options);
  if (!done) co_return pass(std::move(done));
  co_return std::move(done->states);
}

Task<Result<std::vector<RowPtr>>> RowClient::put_over_known(DirectoryId id, std::vector<RowChange> rows,
                                                            Exclusive how) {
  PutOptions options;
  options.sync = how.sync;
  options.exclusive = true;
  auto done = co_await attempt(id, rows, options);
  if (!done) co_return pass(std::move(done));
  if (!done->states.empty()) co_return std::move(done->states);
  bool is_anywhere = done->perhaps_put || how.tried_before;
  bool was_put = false;
  for (const auto& row : rows) {
    const auto now = known(RowId{id, std::string(name_of(row.put.sort_key))});
    if (!now) continue;
    const bool is_here = is_there(row, now->row);
    is_anywhere |= is_here;
    // A removal stands beside whatever others have made of the name.
    was_put |= (is_here && facts_of(row.put.add.front()).is_removal) || is_continued(row, now->row, {});
  }
  if (!is_anywhere) co_return std::move(done->states);
  if (was_put) co_return std::vector<RowPtr>(rows.size());
  for (auto& row : rows) co_await undoer_.take_back_always(id, std::move(row));
  co_return std::move(done->states);
}

Task<Result<PutResult>> RowClient::send(Bytes partition, const std::vector<RowChange>& rows, PutOptions options,
                                        std::vector<const Row*> known) {
  return put_checked(client_, env_, volume_, std::move(partition), rows, options, std::move(known));
}

std::vector<const Row*> RowClient::current_rows(const DirectoryId& id, const std::vector<RowChange>& rows) const {
  static const Row none;
  std::vector<const Row*> out;
  for (const auto& row : rows) {
    const RowId at{id, std::string(name_of(row.put.sort_key))};
    const auto state = cache_.find(at);
    if (state && is_current(*state)) {
      out.push_back(&state->row);
    } else if (const auto absent = cache_.absent(at, Freshness::kNow, 0); absent && is_current(*absent)) {
      out.push_back(&none);
    } else {
      return {};
    }
  }
  return out;
}

Task<Result<RowClient::Attempt>> RowClient::attempt(DirectoryId id, const std::vector<RowChange>& rows,
                                                    PutOptions options) {
  options.sync |= syncs_always_;
  const auto sent = fresh_.now();
  auto sending = send(partition_key(id), rows, options, current_rows(id, rows));
  auto done = co_await sending;
  ++puts_;
  put_into_[DirectoryHash()(id) % put_into_.size()] = fresh_.now();
  if (!done) {
    // It may have been done all the same: what is in memory may be wrong.
    for (const auto& row : rows) cache_.forget(RowId{id, std::string(name_of(row.put.sort_key))});
    co_return pass(std::move(done));
  }
  Attempt out;
  out.perhaps_put = done->perhaps_put;
  for (auto& [key, row] : done->unseen)
    cache_.store(RowId{id, std::string(name_of(key))}, std::move(row),
                 {.as_of = sent, .is_foreign = !trust_.is_sole()});
  if (!done->unseen.empty()) co_return out;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto& put = rows[i].put;
    if (!joins_siblings(rows[i])) history_.put({id, std::string(name_of(put.sort_key))}, put, done->rows.at(i));
    out.states.push_back(
        after_put(id, put, done->rows.at(i), {.as_of = sent, .own_put = true, .by_quorum = !done->degraded}));
    unsynced_.put(id, std::string(name_of(put.sort_key)), options.sync);
    if (out.states.back() && !options.sync)
      unsynced_.named({id, std::string(name_of(put.sort_key))}, out.states.back());
    const auto* directory = known(id);
    subdirectories_.put(id, rows[i], out.states.back().get(), directory != nullptr ? directory->stat : PartitionStat{});
    for (const auto& v : put.add) cache_.changed(id, stat_of(v));
  }
  co_return out;
}

Task<Result<Unit>> RowClient::put_row(DirectoryId id, RowChange row) {
  std::vector<RowChange> rows;
  rows.push_back(std::move(row));
  auto done = co_await put(id, std::move(rows), false);
  if (!done) co_return pass(std::move(done));
  co_return Unit{};
}

RowPtr RowClient::after_put(const DirectoryId& id, const RowPut& put, const PutRowResult& result,
                            const RowCache::Source& source) {
  const RowId row_id{id, std::string(name_of(put.sort_key))};
  // The coordinator's context may be taken over whole only where every version that it covers and that lives is here.
  Row row;
  row.context = result.context;
  row.gone = result.gone;
  for (const auto& dot : result.live) {
    const auto added = std::find(result.added.begin(), result.added.end(), dot);
    if (added != result.added.end()) {
      const auto at = static_cast<std::size_t>(added - result.added.begin());
      Version v = put.add.at(at);
      v.dot = dot;
      v.hlc = result.clocks.at(at);
      row.versions.push_back(std::move(v));
    } else if (const auto* v = put.base.find(dot)) {
      row.versions.push_back(*v);
    } else {
      cache_.forget(row_id);
      return nullptr;
    }
  }
  return cache_.store(row_id, std::move(row), source);
}

Task<Result<Unit>> RowClient::put_directory(DirectoryId id, Row base, DirectoryAttributes attributes, Version version,
                                            std::optional<std::uint32_t> made_by) {
  // Another host may have made the same directory. After one look, no absent name needs to be asked for.
  const auto can_look = [&] { return made_by && trust_.holds() && cache_.can_follow(id, fresh_.now()); };
  const bool looks_first = can_look() && client_.may_put_ahead();
  if (looks_first) (void)co_await scan(id, Bytes(), Moment{});
  std::vector<const Row*> current;
  // An opening relies on the rows that a quorum has (cluster/core/guards/unchecked_openings.h).
  if (const auto* own = known(id); own != nullptr && is_current(*own) && attributes.openings.empty())
    current.push_back(&own->row);
  const auto sent = fresh_.now();
  std::vector<RowChange> rows(1);
  auto& put = rows.front().put;
  put.base = std::move(base);
  put.add.push_back(std::move(version));
  PutOptions options;
  options.sync = syncs_always_;
  options.exclusive = put.base.empty();
  auto sending = send(partition_key(id), rows, options, std::move(current));
  auto done = co_await sending;
  if (!done) {
    cache_.forget(id);
    co_return pass(std::move(done));
  }
  if (!done->unseen.empty()) co_return fail(Errc::kExists, "another host makes the directory too");
  unsynced_.put(id, "", syncs_always_);
  const auto& result = done->rows.at(0);
  const bool alone = result.live.size() == 1 && result.live == result.added;
  if (!alone) {
    cache_.forget(id);
    co_return Unit{};
  }
  Row own;
  own.context = result.context;
  own.gone = result.gone;
  own.versions.push_back(put.add.front());
  own.versions.front().dot = result.added.front();
  own.versions.front().hlc = result.clocks.at(0);
  if (made_by && !syncs_always_) unsynced_.made(id, own);
  cache_.store_own(id, std::move(own), attributes, made_by ? std::optional(sent) : std::nullopt, made_by.value_or(0));
  if (looks_first) co_return Unit{};
  if (made_by) subdirectories_.paged(id, {}, {}, known(id)->stat, sent);
  if (can_look()) (void)co_await scan(id, Bytes(), Moment{});
  co_return Unit{};
}

Task<Result<Unit>> RowClient::put_place(DirectoryId id, PlaceState before, DirectoryPlace place) {
  PutOptions options;
  auto done = co_await put_place(id, std::move(before), std::move(place), options);
  if (!done) co_return pass(std::move(done));
  co_return Unit{};
}

Task<Result<bool>> RowClient::put_place_over_known(DirectoryId id, PlaceState before, DirectoryPlace place) {
  PutOptions options;
  options.exclusive = true;
  co_return co_await put_place(id, std::move(before), std::move(place), options);
}

Task<Result<bool>> RowClient::put_place(DirectoryId id, PlaceState before, DirectoryPlace place, PutOptions options) {
  auto shown = std::make_shared<RowState>();
  shown->row = std::move(before.row);
  std::vector<Dot> dots;
  for (const auto& v : shown->row.versions) dots.push_back(v.dot);
  auto next = version(shown, dots, nullptr, encode(place), false, {.kind = Step::Kind::kNoName});
  std::vector<RowChange> rows(1);
  auto& put = rows.front().put;
  put.sort_key = place_key();
  put.base = superseding(shown->row, dots);
  put.add.push_back(std::move(next));
  options.sync = syncs_always_;
  std::vector<const Row*> current;
  if (trust_.holds() && cache_.can_follow(id, before.asked)) current.push_back(&shown->row);
  auto sending = send(partition_key(id), rows, options, std::move(current));
  auto done = co_await sending;
  ++place_puts_;
  cache_.store_place(id, nullptr);
  if (!done) co_return pass(std::move(done));
  co_return done->unseen.empty();
}

}  // namespace kinfs::fs
