#include "fs/mend/link_care.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/merge/on_top.h"
#include "fs/merge/parts.h"
#include "fs/merge/plain_name.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kSecondPutMs = 30'000;  // by then a living mount has made the second put of its call
constexpr std::size_t kMostWholeLinks = 16;    // that one look reads; older links have had their looks

/// Returns the name whose removal has not seen the file. Among several, the writer has used one that it had not
/// removed.
std::optional<NamePlace> last_name_of(const RowState& body) {
  const auto& file = body.view.names.front();
  const auto rank = [&](const Dot& dot) {
    const auto& marker = *body.row.find(dot);
    const auto facts = facts_of(marker);
    return std::tuple(facts.is_removal, !has_seen_content(facts, file.facts), marker.host != file.version.host,
                      marker.hlc);
  };
  const auto last = std::ranges::max_element(body.view.unlinks, {}, rank);
  return last == body.view.unlinks.end() ? std::nullopt : facts_of(*body.row.find(*last)).unlinked;
}

/// Whether the writer of `link` has put something into row `name` afterwards. Its first such put is the pointer.
bool has_had_pointer(const Row& name, const EventId& link) {
  return std::ranges::any_of(name.context.clients(), [&](const Interval<ClientBoot>& seen) {
    const auto& [writer, after, last] = seen;
    return writer == ClientBoot{link.client, link.boot} && last > link.sequence;
  });
}

/// Returns the version that the plain name of `at` shows, also through a pointer.
Task<Result<std::optional<Shown>>> file_at(RowClient& rows, RowId at) {
  auto row = co_await rows.row(at, Freshness::kNow);
  const auto own = row ? row_of_file(at, (*row)->view) : at;
  if (own != at) row = co_await rows.row(own, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  const auto* plain = (*row)->view.plain();
  co_return plain != nullptr ? std::optional(*plain) : std::nullopt;
}

/// Whether `body` is a database whose last commits lie in the log beside `name`.
Task<Result<bool>> has_log_beside(RowClient& rows, RowPtr body, RowId name) {
  const auto* database = body->view.plain();
  if (database == nullptr || !database->facts.is_logged) co_return false;
  const auto is_committers = [&](const Save& save) {
    return save.event.client == database->facts.logged_by().event.client;
  };
  auto log = co_await file_at(rows, log_beside(name));
  if (!log) co_return pass(std::move(log));
  co_return log->has_value() && (*log)->entry.size != 0 && std::ranges::any_of((*log)->facts.content, is_committers);
}

/// Returns the names that other mounts may have taken from `body` without knowing of `commit`. The row remembers only
/// the last ones, so `left` counts too.
std::set<RowId> names_lost_unawares(const RowState& body, const Save& commit, const RowId& left) {
  std::set<RowId> out, knowingly;
  for (const auto& dot : body.view.unlinks) {
    const auto facts = facts_of(*body.row.find(dot));
    const bool knows = facts.self.event.client == commit.event.client || facts.descends_from(commit);
    (knows ? knowingly : out).insert({facts.unlinked->first, facts.unlinked->second});
  }
  if (!body.view.unlinks.empty() && !is_body(left)) out.insert(left);
  for (const auto& name : knowingly) out.erase(name);
  return out;
}

/// Whether the database in `body` is to get the plain name of `name`, beside which its log lies.
Task<Result<bool>> lacks_database(RowClient& rows, RowId name, RowId body, bool is_linked) {
  auto log = co_await rows.row(log_beside(name), Freshness::kRecent);
  auto row = co_await rows.row(name, Freshness::kNow);
  if (!log || !row) co_return pass(std::move(log ? row : log));
  const auto moves_log = [](const Trail& trail) { return trail.facts.place->second != kBodyName; };
  const auto leads_there = [&](const Shown& one) { return one.entry.body == body.directory; };
  // A link without its pointer is being made or removed; look_at_body() ends that.
  if (std::ranges::any_of((*log)->view.trails, moves_log) ||
      (is_linked && std::ranges::none_of((*row)->view.names, leads_there)))
    co_return false;
  const auto there = co_await file_at(rows, name);
  co_return there.map(
      [](const auto& file) { return !file || (!file->facts.is_logged && file->entry.type != FileType::kDirectory); });
}

}  // namespace

Task<bool> LinkCare::look(RowId at, RowPtr row) {
  std::set<DirectoryId> bodies;
  if (is_body(at)) bodies.insert(at.directory);
  for (const auto& version : row->row.versions) {
    if (!may_end_pointer(version)) continue;
    const auto facts = facts_of(version);
    if (facts.unlinked && !facts.drops_link()) bodies.insert(facts.unlinked->first);
    if (facts.place && facts.place->second == kBodyName) bodies.insert(facts.place->first);
  }
  bool is_done = true;
  for (const auto& directory : bodies) {
    const RowId body{directory, kBodyName};
    auto done = co_await return_to_log(body, at);
    if (done) done = co_await look_at_body(body);
    if (done) noticed_.erase(body);
    is_done &= done.has_value();
  }
  co_return is_done;
}

/// The commits in a log need their database beside them. So it gets that name back if a mount that knew nothing of them
/// has removed or taken it, although the database has other names. `left` is a name that it has had, or the body.
Task<Result<Unit>> LinkCare::return_to_log(RowId body, RowId left) {
  auto row = co_await rows_.row(body, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  const auto* database = (*row)->view.plain();
  if (database == nullptr || !database->facts.is_logged) co_return Unit{};
  const auto commit = database->facts.logged_by();
  auto names = names_of(body, (*row)->view);
  const auto present = names.size();
  std::ranges::copy(names_lost_unawares(**row, commit, left), std::back_inserter(names));
  for (std::size_t i = 0; i < names.size(); ++i) {
    auto has_log = co_await has_log_beside(rows_, *row, names[i]);
    if (!has_log) co_return pass(std::move(has_log));
    if (!*has_log) continue;
    auto is_lacking = co_await lacks_database(rows_, names[i], body, /*is_linked=*/i < present);
    if (!is_lacking) co_return pass(std::move(is_lacking));
    if (!*is_lacking) break;
    const Link link{FileId{}, {names[i].directory, names[i].name}};
    co_return co_await put_name(body, *row, link, /*takes_plain_name=*/true);
  }
  co_return Unit{};
}

Task<Result<LinkCare::Survey>> LinkCare::survey(RowPtr body) {
  std::map<Dot, const Version*> versions;
  for (const auto& version : body->row.versions) versions[version.dot] = &version;
  auto links = body->view.links;
  std::ranges::sort(links, std::greater(), [&](const auto& one) { return versions[one.first]->hlc; });
  Survey out;
  for (const auto& one : links) {
    if (out.whole == kMostWholeLinks) break;
    const RowId at{one.second.place.first, one.second.place.second};
    auto name = co_await rows_.row(at, Freshness::kNow);
    if (!name) co_return pass(std::move(name));
    const auto& row = (*name)->row;
    if (std::ranges::count(pointers_among(row, (*name)->view.all_dots()), one.second.id, &Unlinked::link) > 0) {
      ++out.whole;
      continue;
    }
    auto is_needed = co_await has_log_beside(rows_, body, at);
    if (!is_needed) co_return pass(std::move(is_needed));
    out.loose.push_back({one.first, one.second, has_had_pointer(row, versions[one.first]->event),
                         *is_needed || unfinished_.contains(one.second.id)});
  }
  co_return out;
}

bool LinkCare::has_waited(const RowId& body, const Dot& link) {
  const auto now = rows_.fresh().now();
  auto& noticed = noticed_[body];
  if (noticed.first != link) noticed = {link, now};
  return now.ms - noticed.second.ms >= kSecondPutMs;
}

Task<Result<Unit>> LinkCare::look_at_body(RowId at) {
  auto got = co_await rows_.row(at, Freshness::kNow);
  if (!got) co_return pass(std::move(got));
  const RowPtr row = *got;
  if (row->view.names.empty()) co_return Unit{};
  if (row->view.links.empty()) {  // an edit wins over the removal of the last name
    const auto place = last_name_of(*row);
    if (!place) co_return Unit{};
    const Link link{FileId{}, *place};
    co_return co_await put_name(at, row, link);
  }
  auto found = co_await survey(row);
  if (!found) co_return pass(std::move(found));
  auto& loose = found->loose;
  if (found->whole > 0) {
    std::erase_if(loose, [](const Loose& one) { return !one.is_gone && !one.is_needed; });
  }
  if (loose.empty()) co_return Unit{};
  const auto newest = loose.front();
  if (!has_waited(at, newest.dot)) co_return fail(Errc::kBusy, "a program may be changing the names");
  auto is_current = co_await confirm(at, row);
  if (!is_current) co_return is_current;
  // Each of these puts changes the body, which brings the next look.
  if (found->whole == 0 || !newest.is_gone) co_return co_await put_name(at, row, newest.link);
  std::erase_if(loose, [](const Loose& one) { return !one.is_gone; });
  co_return co_await drop(at, row, loose);
}

/// Fails with kBusy if other hosts know more of the row. A host that is catching up has its rows in any order.
Task<Result<Unit>> LinkCare::confirm(RowId at, RowPtr row) {
  std::vector<RowChange> same;
  same.push_back(rows_.row_put(row, at.name, {}, std::nullopt));
  auto done = co_await rows_.put_over_known(at.directory, std::move(same));
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return fail(Errc::kBusy, "this host does not have the newest row");
  co_return Unit{};
}

/// The marker is no removal, so it says nothing of the content.
Task<Result<Unit>> LinkCare::drop(RowId body, RowPtr row, std::vector<Loose> gone) {
  std::vector<Dot> dots;
  dots.reserve(gone.size());
  for (const auto& one : gone) dots.push_back(one.dot);
  auto marker =
      rows_.version(row, dots, &row->view.names.front(), Bytes(), true, {.unlinked = gone.front().link.place});
  auto change = rows_.row_put(row, body.name, dots, std::move(marker));
  co_return co_await rows_.put_row(body.directory, std::move(change));
}

Task<Result<Unit>> LinkCare::give_name(RowId body, RowId at) {
  auto row = co_await rows_.row(body, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  if ((*row)->view.names.empty()) co_return fail(Errc::kNotFound, "the file is no longer there");
  Link link{FileId{}, {at.directory, at.name}};
  for (const auto& [dot, earlier] : (*row)->view.links) {
    if (earlier.place == link.place && unfinished_.contains(earlier.id)) link = earlier;
  }
  co_return co_await put_name(body, *row, link);
}

/// Puts a new link in the place of `link`, and then its pointer. No removal that is on its way can know of these.
Task<Result<Unit>> LinkCare::put_name(RowId body, RowPtr row, Link link, bool takes_plain_name) {
  const auto& file = row->view.names.front();
  const auto pointer = pointer_to(body.directory, file.entry.type, file_id(rows_.next_event()));
  const RowId at{link.place.first, link.place.second};
  auto change = with_link(rows_, row, pointer, at);
  change.put.add.front().host = file.version.host;  // the other files of a unit go by that
  for (const auto& [dot, earlier] : row->view.links) {
    if (earlier == link) change.put.base = superseding(change.put.base, {dot});
  }
  auto done = co_await rows_.put_row(body.directory, std::move(change));
  if (!done && is_refusal(done.error().code)) co_return done;
  if (done) unfinished_.erase(link.id);
  if (done) done = co_await put_pointer(pointer, at, file.version.host, takes_plain_name);
  if (!done) unfinished_.insert(pointer.file_id);
  co_return done;
}

/// The pointers of several menders are one name.
Task<Result<Unit>> LinkCare::put_pointer(Entry pointer, RowId at, std::string host, bool takes_plain_name) {
  auto row = co_await rows_.row(at, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  pointer = entry_on_top(std::move(pointer), &(*row)->view, nullptr);
  // As a rule, a file that a program has put there keeps the plain name.
  const auto* plain = (*row)->view.plain();
  const auto rank =
      takes_plain_name && plain != nullptr ? rank_for(Claim::kWins, plain->branch.hlc) : rank_for(Claim::kLosesToAll);
  if (!(*row)->view.names.empty()) pointer.branch = Branch{rows_.next_event(), rank, host};
  auto change = rows_.row_put(*row, at.name, {}, rows_.version(*row, {}, nullptr, pointer));
  change.put.add.front().host = std::move(host);
  co_return co_await rows_.put_row(at.directory, std::move(change));
}

}  // namespace kinfs::fs
