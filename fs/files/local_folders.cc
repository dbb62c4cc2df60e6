#include "fs/files/local_folders.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "fs/format/access.h"
#include "fs/format/keys.h"
#include "fs/format/path_pattern.h"
#include "fs/format/tops.h"

namespace kinfs::fs {
namespace {

Result<void> check_local_rule(const LocalRule& rule) {
  const auto& name = rule.name;
  if (rule.is_of_files && (rule.is_exception() || name.ends_with('/')))
    return fail(Errc::kInvalid, "a rule for files can neither begin with ! nor end with a slash");
  if (rule.is_pattern && (name.size() > kMaxNameBytes || !is_valid_pattern(name)))
    return fail(Errc::kInvalid, "a pattern has at most 255 bytes, and is written as in .gitignore, such as *.egg-info");
  if (!rule.is_pattern && (name.empty() || name == "." || name == ".." || name.size() > kMaxNameBytes ||
                           name.find('/') != std::string::npos))
    return fail(
        Errc::kInvalid,
        "a rule needs the name of one folder, without a slash, such as node_modules; or a pattern, such as /doc/build");
  return {};
}

Result<void> check_rule_counts(const LocalRules& present, const std::vector<LocalRule>& added) {
  std::set<LocalRule> all(added.begin(), added.end());
  for (const bool of_files : {false, true}) std::ranges::move(present.all(of_files), std::inserter(all, all.end()));
  const auto patterns = static_cast<std::size_t>(std::ranges::count_if(all, &LocalRule::is_pattern));
  std::map<std::pair<NodeId, bool>, std::size_t> by_scope;
  bool fits = patterns <= LocalRules::kMostPatternsTogether && all.size() - patterns <= LocalRules::kMostNames;
  for (const auto& rule : all)
    fits &= !rule.is_pattern || ++by_scope[{rule.host, rule.is_of_files}] <= LocalRules::kMostPatterns;
  if (fits) return {};
  return fail(Errc::kTooLarge,
              fmt::format("a folder can have {} local names and {} patterns, or {} with those of single hosts; "
                          "withdraw some with `kinfs local --undo`",
                          LocalRules::kMostNames, LocalRules::kMostPatterns, LocalRules::kMostPatternsTogether));
}

}  // namespace

Task<Result<Unit>> visit_rules_above(Shared& shared, RowId at, RulesVisit visit) {
  Result<Unit> out;
  auto path = at.name;
  std::set<DirectoryId> seen;  // moves on two hosts may have made a loop
  for (auto above = at.directory; seen.insert(above).second;) {
    const auto* state = shared.rows.known(above);
    if (state == nullptr || !shared.rows.is_recent(*state)) {
      const auto got = co_await shared.rows.directory(above, Freshness::kRecent);
      state = shared.rows.known(above);
      if (!got && state == nullptr) out = tl::unexpected(got.error());
    }
    if (state != nullptr && !visit(state->attributes.local_rules, path)) break;
    const auto* inode = shared.inodes.find(shared.inodes.node_of(above));
    if (is_top(above) || (inode == nullptr && !shared.restored_folders.contains(above))) break;
    const auto& name = inode != nullptr ? inode->at : shared.restored_folders.at(above);
    above = name.directory;
    path.insert(0, name.name + '/');
  }
  co_return out;
}

Task<std::optional<LocalRule>> local_rule_for(Shared& shared, RowId at) {
  std::optional<LocalRule> out;
  if (is_local(at.directory)) co_return out;
  // The two scopes decide apart, or an exception of another host would upload what this one keeps back.
  std::vector<NodeId> undecided(1, kAllHosts);
  undecided.push_back(shared.client.host_id());
  const RulesVisit decide = [&out, &undecided](const LocalRules& rules, const std::string& path) {
    for (auto scope = undecided.begin(); scope != undecided.end();) {
      const auto* rule = rules.deciding(path, *scope);
      if (rule != nullptr && !rule->is_exception()) out = *rule;
      if (out && out->host == kAllHosts) return false;
      scope = rule != nullptr ? undecided.erase(scope) : std::next(scope);
    }
    return true;
  };
  (void)co_await visit_rules_above(shared, std::move(at), decide);  // mkdir(2) succeeds also with a part of the rules
  co_return out;
}

Task<bool> has_only_returned_folders(RowClient& rows, RowClient::Inside inside, int depth) {
  constexpr int kDeepestReturn = 256;  // moves on two hosts may have made a loop
  if (inside.only_directories.empty() || depth == kDeepestReturn) co_return false;
  for (const auto& id : inside.only_directories) {
    if (is_local(id) && !is_local_top(id)) co_return false;
    auto below = co_await rows.look_inside(id);
    if (!below || below->place.place.life.mended == 0) co_return false;
    if ((is_local_top(id) || !below->unseen.empty()) && !below->has_names) continue;
    const bool has_returned = co_await has_only_returned_folders(rows, std::move(*below), depth + 1);
    if (!has_returned) co_return false;
  }
  co_return true;
}

Result<void> check_keeps_cover(const Located& target, const Entry& entry) {
  if (!target.row) return {};
  const auto& view = target.row->view;
  const bool is_folder = entry.type == FileType::kDirectory;
  if (view.own_file && entry.body) return fail(Errc::kNotPermitted, target.at.name + " cannot be a hard link");
  const bool keeps_layer = view.covered() != nullptr || (view.own_file && !view.names.empty());
  if (!keeps_layer || (is_folder ? entry.own_host != kAllHosts : view.own_file.has_value())) return {};
  return fail(Errc::kNotPermitted, target.at.name + " can only be a local folder here, until `kinfs local --undo`");
}

Task<Unit> release_own_folders(RowClient& rows, DirectoryId parent, RowClient::Inside inside) {
  for (const auto& one : inside.unseen) {
    if (one.second.own_host == kAllHosts || one.second.own_file) continue;
    // After a failure `parent` comes back, and its next removal tries again.
    auto known = co_await rows.place(one.second.directory_id);
    if (!known) continue;
    auto place = known->place;
    if (place.moves.empty()) place.add({Hlc{}, parent, one.first});
    place.life.mended += 2;  // as if it had gone, and come back
    (void)co_await rows.put_place(one.second.directory_id, std::move(*known), std::move(place));
  }
  co_return Unit{};
}

bool LocalFolders::has_border_between(std::uint64_t a, std::uint64_t b) const {
  const auto* one = shared_.inodes.find(a);
  const auto* other = shared_.inodes.find(b);
  return one != nullptr && other != nullptr && is_local(one->id) != is_local(other->id);
}

Task<Result<LocalFolders::Description>> LocalFolders::describe(std::uint64_t node) {
  auto id = shared_.directory_of(node);
  if (!id) co_return pass(std::move(id));
  Description out{.hides_owners = hides_owners_};
  if (is_local_top(*id)) {
    out.kind = Kind::kTop;
    out.is_own = is_own_top(*id);
    // The cache of rows would take this row for a name.
    auto got = co_await shared_.client.get(shared_.volume, partition_key(*id), sort_key(kHoldersName));
    if (!got) co_return pass(std::move(got));
    std::set<std::string> hosts;
    for (const auto& version : got->row.versions) hosts.insert(version.host);
    out.holders.assign(hosts.begin(), hosts.end());
  } else if (is_local(*id)) {
    out.kind = Kind::kInside;
  } else {
    auto state = co_await shared_.rows.directory(*id, Freshness::kNow);
    if (!state) co_return pass(std::move(state));
    for (const bool of_files : {false, true})
      std::ranges::move(state->attributes.local_rules.all(of_files), std::back_inserter(out.rules));
  }
  out.own_host = shared_.client.host_id();
  co_return out;
}

Task<Result<LocalFolders::Layered>> LocalFolders::layered_names(std::uint64_t node) {
  auto id = shared_.directory_of(node);
  if (!id) co_return pass(std::move(id));
  Layered out;
  Bytes from;
  for (bool more = !is_local(*id); more;) {
    auto page = co_await shared_.rows.list(*id, from, Moment{});
    if (!page) co_return pass(std::move(page));
    for (const auto& [name, row] : page->rows) {
      if (row->view.covered() != nullptr && !row->view.own_file) out.covered.push_back(name);
      if (has_own_files(row->row)) out.own_files.emplace_back(name, row);
      if (const auto* plain = row->view.plain(); plain != nullptr && plain->entry.body) out.linked.push_back(name);
    }
    more = !page->complete;
    from = std::move(page->next);
  }
  co_return out;
}

Task<Result<Unit>> LocalFolders::uncover(RowId at) {
  const auto lock = co_await shared_.rows.lock(at);
  auto row = co_await shared_.rows.row(at, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  const auto& view = (*row)->view;
  if (view.covered() == nullptr || view.own_file) co_return Unit{};
  if (!view.names.empty()) {
    const auto& below = view.covered()->entry;
    const auto own = co_await shared_.rows.directory(view.names.front().entry.directory_id, Freshness::kNow);
    const auto other = co_await shared_.rows.directory(below.directory_id, Freshness::kNow);
    if (!own || !other) co_return tl::unexpected(own ? other.error() : own.error());
    if (below.type == FileType::kDirectory && own->attributes.uid == other->attributes.uid &&
        has_same_access(own->attributes, other->attributes))
      co_return Unit{};
    co_return fail(Errc::kRefused,
                   "other hosts share a file of this name, or a folder with another owner or mode; rename this host's "
                   "folder, run the command again, and move the files by hand");
  }
  // The new marker says nothing, but tells listings that the directory has changed.
  auto marker = shared_.rows.version(*row, view.hidden, nullptr, Bytes(), true);
  auto change = shared_.rows.row_put(*row, at.name, view.hidden, std::move(marker));
  co_return co_await shared_.rows.put_row(at.directory, std::move(change));
}

Task<bool> LocalFolders::owns_folder(RowId at, ActsFor acts_for) {
  const auto found = co_await lookup_.locate(at.directory, at.name, Freshness::kRecent);
  if (!found || !found->row) co_return false;
  const auto* shown = found->exists() ? found->shown : found->row->view.covered();
  if (shown == nullptr || shown->entry.type != FileType::kDirectory) co_return false;
  const auto state = co_await shared_.rows.directory(shown->entry.directory_id, Freshness::kRecent);
  co_return state.has_value() && acts_for(state->attributes.uid);
}

Task<Result<Unit>> LocalFolders::set_rules(std::uint64_t node, std::vector<LocalRule> rules, bool holds,
                                           ActsFor acts_for) {
  auto id = shared_.directory_of(node);
  if (!id) co_return pass(std::move(id));
  if (is_local(*id)) co_return fail(Errc::kInvalid, "everything in a local folder is local already");
  auto state = co_await shared_.rows.directory(*id, Freshness::kNow);
  if (!state) co_return pass(std::move(state));
  const auto& present = state->attributes.local_rules;
  const auto held = present.all();
  Change change;
  for (auto& rule : rules) {
    if (auto good = check_local_rule(rule); !good) co_return pass(std::move(good));
    if (holds && rule.host != kAllHosts) {
      if (rule.host != shared_.client.host_id())
        co_return fail(Errc::kInvalid, "a pattern for one host must be set on that host");
      rule.host_name = shared_.client.host();
    }
    bool is_allowed = acts_for(attributes_.of(node, *state).uid);
    const RowId at{*id, rule.name};
    const bool is_of_one_folder = !rule.at_any_depth && !rule.is_pattern;
    if (!is_allowed && is_of_one_folder) is_allowed = co_await owns_folder(at, acts_for);
    if (!is_allowed) co_return fail(Errc::kAccess, "only the owner of the folder, or root, may change its rules");
    if (is_of_one_folder && !holds) {
      auto lifted = co_await uncover(at);
      if (!lifted) co_return lifted;
    }
    rule.is_deliberate = rule.is_pattern && rule.host == kAllHosts;
    const auto known = std::ranges::find(held, rule);
    bool changes = known == held.end() ? holds : !holds || (rule.is_deliberate && !known->is_deliberate);
    if (rule.is_of_files) changes = !holds || !present.has(rule);
    if (changes) change.local_rules.emplace_back(rule, holds);
  }
  if (change.local_rules.empty()) co_return Unit{};
  if (auto fit = holds ? check_rule_counts(present, rules) : Result<void>(); !fit) co_return pass(std::move(fit));
  auto changed = co_await attributes_.change_directory(*id, node, change);
  if (!changed) co_return pass(std::move(changed));
  co_return Unit{};
}

}  // namespace kinfs::fs
