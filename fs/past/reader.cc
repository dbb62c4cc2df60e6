#include "fs/past/reader.h"

#include <algorithm>
#include <deque>
#include <set>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/program_files.h"
#include "fs/past/calls.h"
#include "fs/rows/put_checks.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kFolderKeptMs = 1000;
constexpr std::int64_t kKeptPerReadTime = 10;  // a large folder must not spend its time on being read again
constexpr std::size_t kOrdersPerPut = 128;
constexpr std::size_t kOrderBytesPerPut = 40 << 10;  // these and one more order fit into one question

/// A row to which a file's history leads.
struct LineRow {
  NamePlace place;
  std::int64_t until_ns = kNeverNs;  // versions that came later are none of its history
  std::int64_t named_ns = 0;         // since then the first directory led to the row; kNeverNs: it did not
  std::optional<Facts> file;         // only versions of this file count
  std::optional<PastVersion> pointer;  // that led to the row
  NamePlace pointer_at;
};

/// Versions by their row, their event, and their rank among those with that event.
using SeenVersions = std::set<std::tuple<NamePlace, EventId, std::size_t>>;

/// Takes the versions of `row` into `out`, and the rows to which they lead into `rows`.
void follow_row(const LineRow& row, const FolderPtr& read, const DirectoryId& first, std::deque<LineRow>& rows,
                SeenVersions& seen, std::vector<LineVersion>& out) {
  const auto& folder = *read;
  const auto& versions = folder.versions(row.place.second);
  const auto is_of_file = [&](const PastVersion& one) {
    return !row.file || row.file->is_same_file(facts_of(one.version));
  };
  const auto linked = row.pointer ? folder.linked_at(row.pointer->version) : Hlc{};
  // No other path may lead to the versions of a linked file that has ended, so no clock may hide them.
  const auto lives = [](const auto& one) { return one.second.fate == Fate::kLive; };
  const auto ends_elsewhere = [&](const auto& one) {
    const auto& [event, record] = one;
    return record.fate == Fate::kRemoved && !record.from.second.empty() && record.from != row.pointer_at;
  };
  const auto ends_here = [&](const auto& one) {
    return one.second.fate == Fate::kRemoved && one.second.from == row.pointer_at;
  };
  const bool is_last_name =
      row.pointer && std::ranges::none_of(versions, lives) &&
      (std::ranges::any_of(versions, ends_here) || std::ranges::none_of(versions, ends_elsewhere));
  auto began_ns = kNeverNs;
  for (const auto& [event, record] : versions) {
    if (record.from_ns < began_ns && is_of_file(record)) began_ns = record.from_ns;
  }
  for (const auto& [event, record] : versions) {
    const auto came = record.from_ns;
    // An editor saves by renaming another file over this one.
    const bool is_save = record.fate == Fate::kTrace && came > began_ns;
    const bool seems_later = came > row.until_ns && record.fate != Fate::kOrphaned;
    if ((seems_later && !is_last_name) || !(is_save || is_of_file(record))) continue;
    std::size_t rank = 0;
    for (auto it = versions.lower_bound(event); &it->second != &record; ++it) ++rank;
    if (!seen.emplace(row.place, event, rank).second) continue;
    if (record.fate == Fate::kTrace) {
      rows.push_back(
          {record.from, record.went_ns, record.from.first == first ? 0 : kNeverNs, facts_of(record.version)});
      continue;
    }
    const auto entry = decode_entry(record.version.value);
    if (!entry || entry->type == FileType::kDirectory) continue;
    if (entry->body) {
      rows.push_back({{*entry->body, kBodyName},
                      std::min(record.went_ns, row.until_ns),
                      std::max(came, row.named_ns),
                      {},
                      record,
                      row.place});
    } else if (!record.is_gap()) {
      const bool had_name = !seems_later && record.went_ns > row.named_ns && record.version.hlc >= linked;
      out.push_back({row.place.first, record, had_name ? std::min(record.went_ns, row.until_ns) : 0,
                     last_moment(record, row.pointer ? *row.pointer : record), read});
    }
  }
}

/// The stamps of a former keeper stay an order of their own.
void note_keeper(const std::string& host, PastVersion* record) {
  const auto note = [record](const std::string& key, std::uint64_t stamp, bool is_adopted) {
    record->stamps.emplace(is_adopted ? kAdoptedMark + key : key, stamp);
  };
  record->keeper = host;
  note(host, record->adopted_at != 0 ? record->adopted_at : record->stamp, record->adopted_at != 0);
  for (const auto& former : record->former_stamps) note(former_keeper(former.host), former.stamp, former.is_adopted);
}

bool has_all_shared(const Facts& base, const Facts& one, const Facts& other) {
  const auto is_missed = [&](const Save& save) {
    return one.has_seen(save) && other.has_seen(save) && save.event != base.self.event && !base.has_seen(save);
  };
  return std::ranges::none_of(one.seen, is_missed) && std::ranges::none_of(other.seen, is_missed);
}

/// Returns the version of `body` to which `pointer` led when `host` saved over it; null if that is not certain.
const PastVersion* saved_over(const PastFolder& body, const Version& pointer, const std::string& host) {
  const auto linked = body.linked_at(pointer);
  std::map<Hlc, const PastVersion*> named;
  std::set<Digest256> contents;
  for (const auto& [event, record] : body.versions(kBodyName)) {
    const auto entry = decode_entry(record.version.value);
    if (!entry || record.fate == Fate::kTrace || record.version.hlc < linked) continue;
    named[record.version.hlc] = &record;
    contents.insert(content_digest(*entry));
  }
  for (const auto& [clock, record] : named) {
    if (std::ranges::count(record->removed_on, host) != 0) return record;
  }
  return contents.size() == 1 && named.contains(linked) ? named[linked] : nullptr;
}

}  // namespace

void PastReader::refresh() {
  folders_.clear();
  snapshots_.refresh();
  ++refreshes_;
}

void PastReader::tick() {
  snapshots_.tick();
  std::erase_if(folders_, [now_ms = env_.mono_ms()](const auto& entry) { return entry.second.until_ms < now_ms; });
}

template <class Call>
Task<Result<typename Call::Response>> PastReader::call(PastQuestion question) {
  auto asking = ask_(std::move(Call::encode_request(std::move(question)).front()));
  const auto answer = co_await asking;
  co_return answer.and_then(Call::decode_response);
}

Task<Result<std::vector<std::string>>> PastReader::hosts(bool is_for_rows) {
  auto asking = call<PastHostsCall>({.is_for_rows = is_for_rows});
  auto out = co_await asking;
  if (out) out->insert(out->begin(), "");
  co_return out;
}

template <class Call>
Task<Result<typename Call::Response>> PastReader::ask_host(PastQuestion question) {
  auto answer = co_await call<Call>(question);
  if (!answer && !question.host.empty()) unheard_[question.host] = ++mark_;
  co_return answer;
}

Task<Result<Unit>> PastReader::call_hosts() {
  auto all = co_await hosts();
  if (!all) co_return pass(std::move(all));
  std::vector<Task<Result<PastHostsCall::Response>>> calls;
  for (const auto& host : *all) calls.push_back(ask_host<PastHostsCall>({.host = host}));
  auto answers = co_await when_all(std::move(calls));
  for (auto& answer : answers) {
    if (!answer && answer.error().code != Errc::kUnavailable) co_return pass(std::move(answer));
  }
  co_return Unit{};
}

std::vector<std::string> PastReader::unheard(std::uint64_t mark) const {
  std::vector<std::string> out;
  for (const auto& [host, last] : unheard_) {
    if (last > mark) out.push_back(host);
  }
  return out;
}

Task<Result<Unit>> PastReader::read_live(DirectoryId id, PastFolder* folder) {
  for (Bytes from;;) {
    auto scanning = client_.scan(kVolumeHome, partition_key(id), from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    folder->add_stat(page->stat);
    for (auto& [key, row] : page->rows) {
      if (key == place_key()) folder->set_place(merge_places(row));
      if (key.empty() || !name_of(key).empty()) folder->add_live(std::string(name_of(key)), std::move(row));
    }
    if (page->complete || page->rows.empty()) co_return Unit{};
    from = page->rows.back().first + '\0';
  }
}

Task<Result<Unit>> PastReader::read_live_rows(Scope scope, PastFolder* folder) {
  const auto partition = partition_key(scope.first);
  std::vector<Task<Result<GetResult>>> gets;
  for (const auto& name : scope.second)
    gets.push_back(client_.get(kVolumeHome, partition, name.empty() ? Bytes() : sort_key(name)));
  gets.push_back(client_.get(kVolumeHome, partition, place_key()));
  auto rows = co_await when_all(std::move(gets));
  for (auto& got : rows) {
    if (!got) co_return pass(std::move(got));
  }
  folder->add_stat(rows.front()->stat);
  folder->set_place(merge_places(rows.back()->row));
  for (std::size_t i = 0; i < scope.second.size(); ++i) folder->add_live(scope.second[i], std::move(rows[i]->row));
  co_return Unit{};
}

Task<Result<std::set<FileId>>> PastReader::live_files(DirectoryId id) {
  PastFolder folder;
  auto read = co_await read_live(id, &folder);
  if (!read) co_return pass(std::move(read));
  std::set<FileId> out;
  for (const auto& [name, versions] : folder.rows()) {
    for (const auto& [event, record] : versions) {
      if (!name.empty()) out.insert(decode_entry(record.version.value).value_or(Entry{}).file_id);
    }
  }
  co_return out;
}

Task<Result<Unit>> PastReader::read_past(Scope scope, std::string host, PastFolder* folder) {
  PastQuestion question{.host = host, .place = {scope.first, ""}, .rows = scope.second};
  for (;;) {
    auto page = co_await ask_host<PastListCall>(question);
    if (!page && (host.empty() || page.error().code != Errc::kUnavailable)) co_return pass(std::move(page));
    if (!page || page->empty()) co_return Unit{};
    const bool is_last = page->back().fate == Fate::kBound;
    question.place.second = page->back().name;
    question.stamp = page->back().stamp;
    for (auto& record : *page) {
      note_keeper(host, &record);
      if (record.fate == Fate::kRemoved && record.adopted_at == 0)
        record.removed_on.push_back(host.empty() ? client_.host() : host);
      folder->add_past(std::move(record));
    }
    if (is_last) co_return Unit{};
  }
}

FolderPtr PastReader::known(const Scope& scope, std::int64_t least_ns) const {
  for (auto it = folders_.lower_bound({scope.first, {}}); it != folders_.end() && it->first.first == scope.first;
       ++it) {
    const auto& rows = it->first.second;
    const bool has_rows = rows.empty() || (!scope.second.empty() && std::ranges::includes(rows, scope.second));
    if (has_rows && it->second.read_ns >= least_ns && it->second.until_ms >= env_.mono_ms()) return it->second.folder;
  }
  return nullptr;
}

Task<Result<FolderPtr>> PastReader::folder(DirectoryId id, std::int64_t least_ns) {
  return read_once({id, {}}, least_ns);
}

Task<Result<FolderPtr>> PastReader::part(DirectoryId id, const std::string& name, std::int64_t least_ns) {
  constexpr std::ptrdiff_t kMostParts = 16;  // then a program seems to go through the whole directory
  const std::string stem(database_of(name));
  std::set<std::string> rows{"", name, stem};
  for (const auto* ending : kDatabaseEndings) {
    if (!stem.empty()) rows.insert(stem + ending);
  }
  std::erase_if(rows, [&](const std::string& row) { return row.size() > kMaxNameBytes && row != name; });
  const auto parts_in = [&id](const auto& all) {
    const auto first = all.lower_bound({id, {}});
    return std::distance(first,
                         std::find_if(first, all.end(), [&id](const auto& one) { return one.first.first != id; }));
  };
  Scope scope{id, {rows.begin(), rows.end()}};
  if (!known(scope, least_ns) && parts_in(folders_) + parts_in(waiting_) >= kMostParts) scope.second.clear();
  return read_once(std::move(scope), least_ns);
}

Task<Result<FolderPtr>> PastReader::read_once(Scope scope, std::int64_t least_ns) {
  while (waiting_.contains(scope)) {
    const auto read = waiting_[scope].emplace_back();
    co_await read;
  }
  if (auto out = known(scope, least_ns)) co_return out;
  waiting_.try_emplace(scope);
  auto out = co_await read_folder(scope);
  const auto others = waiting_.extract(scope);
  for (const auto& other : others.mapped()) other.set({});
  co_return out;
}

Task<Result<FolderPtr>> PastReader::read_folder(Scope scope) {
  const auto began_ms = env_.mono_ms();
  const auto read_ns = env_.wall_ns();
  const auto refreshes = refreshes_;
  auto out = std::make_shared<PastFolder>(ReadingHost{client_.host_id(), client_.host()});
  // The live rows come first: a version that goes meanwhile is then seen twice, and not missed.
  auto reading = scope.second.empty() ? read_live(scope.first, out.get()) : read_live_rows(scope, out.get());
  auto live = co_await reading;
  if (!live) co_return pass(std::move(live));
  auto all = co_await hosts();
  if (!all) co_return pass(std::move(all));
  std::vector<Task<Result<Unit>>> reads;
  for (const auto& host : *all) reads.push_back(read_past(scope, host, out.get()));
  auto results = co_await when_all(std::move(reads));
  for (auto& result : results) {
    if (!result) co_return pass(std::move(result));
  }
  out->label(env_.wall_ns());
  const auto now_ms = env_.mono_ms();
  if (refreshes == refreshes_)
    folders_[scope] = {out, read_ns, now_ms + kFolderKeptMs + kKeptPerReadTime * (now_ms - began_ms)};
  co_return FolderPtr(out);
}

Task<Result<std::vector<LineVersion>>> PastReader::line(NamePlace place, std::int64_t until_ns, std::int64_t least_ns) {
  std::vector<LineVersion> out;
  SeenVersions seen;
  std::deque<LineRow> rows;
  for (rows.push_back({place, until_ns}); !rows.empty(); rows.pop_front()) {
    auto read = co_await part(rows.front().place.first, rows.front().place.second, least_ns);
    if (!read) co_return pass(std::move(read));
    follow_row(rows.front(), *read, place.first, rows, seen, out);
  }
  std::ranges::sort(out, {},
                    [](const LineVersion& one) { return std::pair(one.record.version.hlc, one.record.version.event); });
  co_return out;
}

Task<Result<Facts>> PastReader::through_pointer(NamePlace place, Facts side, std::optional<Save> common) {
  auto names = co_await part(place.first, place.second, 0);
  if (names && !(*names)->versions(place.second).contains(side.self.event))
    names = co_await part(place.first, place.second, env_.wall_ns());
  if (!names) co_return pass(std::move(names));
  std::map<Hlc, const Version*, std::greater<>> line;
  for (const auto& [event, record] : (*names)->versions(place.second)) {
    if (record.fate != Fate::kTrace && (event == side.self.event || side.has_seen(facts_of(record.version).self)))
      line[record.version.hlc] = &record.version;
  }
  const auto last = std::ranges::find_if(line, [](const auto& one) { return is_pointer(*one.second); });
  if (last == line.end() || last == line.begin() || (common && common->event != last->second->event)) co_return side;
  const auto id = *decode_entry(last->second->value)->body;
  auto body = co_await folder(id, env_.wall_ns());
  if (!body) co_return pass(std::move(body));
  const auto* record = saved_over(**body, *last->second, std::prev(last)->second->host);
  if (record == nullptr) co_return side;
  Facts out;
  out.see(facts_of(record->version));
  co_return out;
}

/// An earlier ancestor would not do: a merge with it would miss that one side has taken a change back.
Task<Result<LineVersion>> PastReader::ancestor(NamePlace place, Facts one, Facts other) {
  auto save = common_save(one, other);
  auto first = co_await through_pointer(place, one, save);
  auto second = co_await through_pointer(place, other, save);
  if (!first || !second) co_return pass(std::move(first ? second : first));
  one = std::move(*first);
  other = std::move(*second);
  save = common_save(one, other);
  if (!save) co_return fail(Errc::kNotFound, "the versions were made apart, and have no common ancestor");
  for (const bool is_fresh : {false, true}) {
    auto all = co_await line(place, kNeverNs, is_fresh ? env_.wall_ns() : 0);
    if (!all) co_return pass(std::move(all));
    const auto has_event = [&](const LineVersion& version) { return version.record.version.event == save->event; };
    if (one.passes_over(*save) || other.passes_over(*save) || std::ranges::count_if(*all, has_event) > 1)
      co_return fail(Errc::kNotFound, "the versions stem from two lives of one machine, and their ancestor is unknown");
    for (auto& version : *all) {
      // The history may have only the next version of the same bytes, such as the one that told of their close.
      const auto facts = facts_of(version.record.version);
      const bool is_same_again = !facts.recent.empty() && facts.recent.front().event == save->event &&
                                 std::ranges::count(facts.content, facts.self) == 0;
      if (facts.self.event != save->event && !is_same_again) continue;
      if (has_all_shared(facts, one, other)) co_return std::move(version);
      co_return fail(Errc::kNotFound,
                     "two hosts have merged the file apart, so no single version is the common ancestor");
    }
  }
  co_return fail(Errc::kNotFound, "no host in reach has the common ancestor in its history");
}

Task<Result<Entry>> PastReader::ancestor_entry(NamePlace place, Facts one, Facts other) {
  auto found = co_await ancestor(std::move(place), std::move(one), std::move(other));
  if (!found) co_return pass(std::move(found));
  co_return co_await whole(found->directory, found->record);
}

Task<Result<Entry>> PastReader::whole(DirectoryId directory, PastVersion record) {
  if (!record.is_abridged) co_return decode_entry(record.version.value);
  if (!record.snapshot.empty()) co_return co_await snapshots_.whole(directory, std::move(record));
  if (record.fate == Fate::kLive) {
    auto got = co_await client_.get(kVolumeHome, partition_key(directory), sort_key(record.name));
    if (!got) co_return pass(std::move(got));
    for (const auto& version : got->row.versions) {
      if (version.event == record.version.event && version.time_ns == record.version.time_ns)
        co_return decode_entry(version.value);
    }
  } else {
    const PastQuestion question{.host = record.keeper, .place = {directory, record.name}, .stamp = record.stamp};
    auto read = co_await call<PastReadCall>(question);
    if (read) co_return decode_entry(read->version.value);
    if (read.error().code != Errc::kNotFound && read.error().code != Errc::kUnavailable)
      co_return pass(std::move(read));
  }
  // The kernel looks the name up again, and another host may have the version.
  std::erase_if(folders_, [&directory](const auto& one) { return one.first.first == directory; });
  co_return fail(Errc::kNotFound, record.name + " has left the history");
}

Task<Result<HistoryState>> PastReader::state(HistoryLimits limits, std::int64_t since_ns) {
  return call<PastStateCall>({.stamp = static_cast<std::uint64_t>(since_ns), .limits = limits});
}

Task<Result<std::vector<MassChange>>> PastReader::mass_changes(std::optional<std::uint32_t> dismissed_by) {
  return dismissed_by ? call<PastDismissCall>({.stamp = *dismissed_by}) : call<PastMassChangesCall>({});
}

Task<Result<std::vector<std::vector<DirectoryName>>>> PastReader::removals() { return call<PastRemovalsCall>({}); }

Task<std::vector<NamePlace>> PastReader::names_of(DirectoryId id) {
  PastQuestion question{.place = {id, ""}};
  auto names = co_await call<PastNamesCall>(question);
  if (names && names->empty()) {  // this host may still be filling
    const auto all = co_await hosts(/*is_for_rows=*/true);
    std::vector<Task<Result<PastNamesCall::Response>>> calls;
    for (std::size_t i = 1; all && i < all->size(); ++i) {
      question.host = (*all)[i];
      calls.push_back(call<PastNamesCall>(question));
    }
    const auto answers = co_await when_all(std::move(calls));
    for (const auto& answer : answers) {
      if (answer) names->insert(names->end(), answer->begin(), answer->end());
    }
  }
  std::vector<NamePlace> out;
  if (names) std::ranges::transform(*names, std::back_inserter(out), &DirectoryName::place);
  co_return out;
}

Task<Result<Returns>> PastReader::returns_of(FileId file) {
  auto all = co_await hosts(/*is_for_rows=*/true);
  if (!all) co_return pass(std::move(all));
  // The waiting notes come first: one that is put meanwhile is then seen twice, and not missed.
  std::vector<Task<Result<Returns>>> calls;
  for (const auto& host : *all) calls.push_back(ask_host<PastReturnsCall>({.host = host, .file = file}));
  auto answers = co_await when_all(std::move(calls));
  if (!answers.front()) co_return answers.front();
  auto getting = client_.get(kVolumeHome, kReturnsPartition, Bytes(bytes_view(file)));
  auto got = co_await getting;
  if (!got) co_return pass(std::move(got));
  if (got->degraded && all->size() > 1) co_return fail(Errc::kUnavailable, "too few owners of the returns answer");
  auto out = returns_in(got->row);
  for (const auto& waiting : answers) {
    if (!waiting && waiting.error().code != Errc::kUnavailable) co_return waiting;
    for (const auto& one : waiting.value_or(Returns())) add_return(one, &out);
  }
  co_return out;
}

Task<Result<std::set<std::string>>> PastReader::forget(std::vector<Forgetting> orders) {
  auto all = co_await hosts();
  if (!all) co_return pass(std::move(all));
  std::map<Bytes, Forgetting> left;
  for (const auto& order : orders) left.emplace(pack(order), order);
  std::set<std::string> obstacles;
  do {
    std::vector<RowChange> rows;
    PastQuestion question;
    for (std::size_t bytes = 0; !left.empty() && rows.size() < kOrdersPerPut && bytes < kOrderBytesPerPut;
         left.erase(left.begin())) {
      bytes += left.begin()->first.size();
      question.orders.push_back(left.begin()->second);
      rows.emplace_back().put.sort_key = left.begin()->first;
      rows.back().put.add.push_back({{}, client_.next_event(), client_.next_hlc(), env_.wall_ns(), client_.host()});
    }
    if (!rows.empty()) {
      auto putting = put_checked(client_, env_, kVolumeHome, kForgottenPartition, rows, {.sync = true});
      auto done = co_await putting;
      if (!done) co_return pass(std::move(done));
    }
    // The rows may take a while, and in a large cluster they go to their owners alone.
    for (const auto& host : *all) {
      question.host = host;
      auto told = co_await ask_host<PastForgetCall>(question);
      if (told) obstacles.insert(told->begin(), told->end());
      if (!told && told.error().code != Errc::kUnavailable && told.error().code != Errc::kTimeout)
        co_return pass(std::move(told));
    }
  } while (!left.empty());
  refresh();
  co_return obstacles;
}

}  // namespace kinfs::fs
