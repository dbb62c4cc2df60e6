#include "fs/control/service.h"

#include <algorithm>
#include <array>

#include "fs/control/choices.h"
#include "fs/control/write_proof.h"
#include "fs/files/content_check.h"
#include "fs/format/keys.h"
#include "fs/past/requests.h"
#include "fs/settle/finder.h"
#include "fs/settle/local_survey.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {
namespace {

/// The channel's other failures have their meaning only for conflicts.
auto as_refusal(const Error& error) { return fail(may_pass(error) ? Errc::kUnavailable : Errc::kRefused, error.text); }

void tell_rule(const LocalRule& rule, settle::Folder& folder) {
  if (rule.host != kAllHosts || rule.is_of_files) {
    auto& told = rule.is_of_files ? *folder.add_file_rules() : *folder.add_host_patterns();
    told.set_pattern(rule.name);
    told.set_host(static_cast<std::uint64_t>(rule.host));
    told.set_host_name(rule.host_name);
  } else if (rule.is_pattern) {
    folder.add_patterns(rule.name);
    if (!rule.is_deliberate) folder.add_older_patterns(rule.name);
  } else {
    auto& told = *folder.add_rules();
    told.set_name(rule.name);
    told.set_at_any_depth(rule.at_any_depth);
  }
}

void tell_own_file(const std::string& name, const View& view, settle::Folder& folder) {
  settle::OwnFile told;
  told.set_name(name);
  told.set_is_own(view.own_file && !view.names.empty());
  told.set_hides_shared(view.covered() != nullptr);
  for (const auto& one : view.unseen) {
    const auto& own = one.entry.own_file;
    if (own && std::ranges::count(told.other_hosts(), own->host_name) == 0) told.add_other_hosts(own->host_name);
  }
  if (told.is_own() || told.hides_shared() || !told.other_hosts().empty()) *folder.add_own_files() = std::move(told);
}

bool is_file_name(const std::string& name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name.find('/') == std::string::npos;
}

/// Returns the command and its arguments, if the daemon answers `request` by itself.
std::optional<std::pair<std::string, std::vector<std::string>>> command_of_daemon(const settle::Request& request,
                                                                                  const DirectoryId& directory,
                                                                                  const settle::User& user) {
  using Words = std::vector<std::string>;
  if (request.has_status()) return std::pair(kPublicStatusCommand, Words());
  if (request.has_quiet_status()) return std::pair(kQuietStatusCommand, Words());
  if (request.has_catch_up_since())
    return std::pair("catch-up", Words(request.catch_up_since().empty() ? 0 : 1, request.catch_up_since()));
  if (request.has_line())
    return std::pair(kUserLineCommand, Words(request.line().words().begin(), request.line().words().end()));
  if (request.has_unsent()) {
    settle::UnsentCall call;
    call.set_directory(partition_key(directory));
    *call.mutable_user() = user;
    return std::pair(kUnsentCommand, Words(1, call.SerializeAsString()));
  }
  auto count = request.count();
  count.set_directory(partition_key(directory));
  *count.mutable_user() = user;
  if (!request.has_count() || count.ByteSizeLong() > kMaxKeyBytes) return std::nullopt;
  return std::pair(kUserCountCommand, Words(1, count.SerializeAsString()));
}

}  // namespace

Task<Result<settle::Answer>> ControlService::answer(std::uint64_t node, settle::Request request, settle::User user,
                                                    bool is_read_only) {
  if (is_read_only && changes_anything(request)) co_return fail(Errc::kRefused, kNoWriteProof);
  if ((request.has_history() || request.has_restore()) != ((node & kPastBit) != 0))
    co_return fail(Errc::kUnsupported, "this folder takes no such request");
  if (request.has_describe() || request.has_rule() || request.has_patterns() || request.has_file_rules())
    co_return co_await answer_local(node, request, user);
  settle::Answer out;
  if (request.has_history()) {
    auto history = co_await answer_history(node, request.history(), user);
    if (!history) co_return as_refusal(history.error());
    *out.mutable_history() = std::move(*history);
    co_return out;
  }
  if (request.has_pauses()) co_return co_await pause(request.pauses(), user);
  if (request.has_restore()) {
    auto restoring = co_await restores_.answer(request.restore(), user);
    if (!restoring) co_return pass(std::move(restoring));
    *out.mutable_restoring() = std::move(*restoring);
    co_return out;
  }
  const auto directory = shared_.directory_of(node);
  if (!directory) co_return fail(Errc::kRefused, "this folder is not in the shared directory");
  if (request.has_search()) {
    auto search = request.search();
    search.set_directory(partition_key(*directory));
    *search.mutable_user() = user;
    auto found = co_await search_conflicts(shared_.client, daemon_, search);
    if (!found) co_return pass(std::move(found));
    *out.mutable_findings() = std::move(*found);
  } else if (request.has_choice()) {
    const ChoiceRequest choice{volume_, node, request.choice(), user};
    auto choices = co_await answer_choice(&shared_, daemon_, choice);
    if (!choices) co_return pass(std::move(choices));
    *out.mutable_choices() = std::move(*choices);
  } else if (request.has_decision()) {
    auto done = co_await decide(*directory, std::move(*request.mutable_decision()), user);
    if (!done) co_return pass(std::move(done));
  } else if (request.has_read()) {
    auto done = co_await read_siblings(*directory, request.read(), user);
    if (!done) co_return pass(std::move(done));
  } else if (request.has_ends_own_files()) {
    const auto done = co_await end_own_files_in(shared_, *directory);
    if (!done) co_return as_refusal(done.error());
  } else if (request.has_beside()) {
    auto done = co_await move_beside(*directory, request.beside(), user);
    if (!done)
      co_return fail(done.error().code == Errc::kBusy ? Errc::kNotFound : done.error().code, done.error().text);
  } else if (request.has_local_survey_pages()) {
    auto survey = co_await survey_local_folders(daemon_, *directory, user, request.local_survey_pages());
    if (!survey) co_return pass(std::move(survey));
    out.set_text(survey->SerializeAsString());
  } else {
    const auto command = command_of_daemon(request, *directory, user);
    if (!command) co_return fail(Errc::kUnsupported, "the mount knows no such request");
    auto asking = daemon_(command->first, command->second);
    auto text = co_await asking;
    if (!text) co_return pass(std::move(text));
    out.set_text(std::move(*text));
  }
  co_return out;
}

Task<Result<settle::History>> ControlService::answer_history(std::uint64_t node, settle::HistoryCall call,
                                                             settle::User user) {
  auto out = co_await answer_history_call(*past_, node, call, user);
  if (!out || !call.has_create_snapshot()) co_return out;
  auto made = co_await create_snapshot(*past_, files_, daemon_, call, user);
  if (!made) co_return pass(std::move(made));
  out->add_snapshots(pack(*made));
  co_return out;
}

Task<Result<settle::Answer>> ControlService::pause(bool begins, settle::User user) {
  if (!acts_as(user, mounter_uid_)) co_return fail(Errc::kAccess, "only root and the user of this mount may pause it");
  if (const auto last = std::exchange(pause_, std::nullopt)) files_.end_pause(*last);
  if (begins) pause_ = co_await files_.pause();
  co_return settle::Answer();
}

Task<Result<settle::Answer>> ControlService::answer_local(std::uint64_t node, settle::Request request,
                                                          settle::User user) {
  settle::Answer out;
  if (!request.has_describe()) {
    std::vector<LocalRule> rules;
    if (request.has_rule()) rules.push_back({request.rule().name(), request.rule().at_any_depth()});
    const bool of_files = request.has_file_rules();
    const auto& patterns = of_files ? request.file_rules() : request.patterns();
    for (const auto& pattern : patterns.patterns())
      rules.push_back({.name = pattern, .is_pattern = true, .host = NodeId{patterns.host()}, .is_of_files = of_files});
    const bool holds = !request.rule().is_withdrawn() && !patterns.are_withdrawn();
    const LocalFolders::ActsFor acts_for = std::bind_front(acts_as, user);
    const auto done = co_await files_.local_folders().set_rules(node, rules, holds, acts_for);
    if (!done) co_return as_refusal(done.error());
    co_return out;
  }
  const auto about = co_await files_.local_folders().describe(node);
  if (!about) co_return as_refusal(about.error());
  auto& folder = *out.mutable_folder();
  folder.set_is_local(about->kind != LocalFolders::Kind::kShared);
  folder.set_is_top(about->kind == LocalFolders::Kind::kTop);
  folder.set_is_own(about->is_own);
  folder.set_hides_owners(about->hides_owners);
  folder.mutable_holders()->Add(about->holders.begin(), about->holders.end());
  folder.set_own_host(static_cast<std::uint64_t>(about->own_host));
  for (const auto& rule : about->rules) tell_rule(rule, folder);
  if (!request.wants_covered()) co_return out;
  const auto layered = co_await files_.local_folders().layered_names(node);
  if (!layered) co_return as_refusal(layered.error());
  folder.mutable_covered()->Add(layered->covered.begin(), layered->covered.end());
  folder.mutable_linked()->Add(layered->linked.begin(), layered->linked.end());
  for (const auto& [name, row] : layered->own_files) tell_own_file(name, row->view, folder);
  co_return out;
}

/// It needs the rights of rename(2), since the file may take the plain name.
Task<Result<Unit>> ControlService::move_beside(DirectoryId directory, settle::MoveBeside names, settle::User user) {
  auto state = co_await shared_.rows.directory(directory, Freshness::kRecent);
  if (!state) co_return pass(std::move(state));
  const Permission folder(user, directory, state->attributes);
  if (!folder.allows(W_OK | X_OK)) co_return fail(Errc::kAccess, "you may not write to its folder; ask the owner");
  Revival from{{directory, names.from()}};
  const std::array<RowId, 2> both{from.at, RowId{directory, names.to()}};
  for (const auto& at : both) {
    if (!is_file_name(at.name)) co_return fail(Errc::kInvalid, "a move needs two names in one folder");
    auto row = co_await shared_.rows.row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    const auto* plain = (*row)->view.plain();
    if (plain == nullptr) co_return fail(Errc::kNotFound, "it has changed meanwhile, or is a sibling; rename it");
    if (auto allowed = folder.check_decision((*row)->view, false); !allowed) co_return pass(std::move(allowed));
    if (at == from.at) from.expected = plain->version.event;
  }
  co_return co_await files_.reviver().move_beside(from, names.to());
}

/// A sibling that has gone is passed over: the decision then fails by itself.
Task<Result<Unit>> ControlService::read_siblings(DirectoryId directory, settle::File file, settle::User user) {
  auto state = co_await shared_.rows.directory(directory, Freshness::kRecent);
  if (!state) co_return pass(std::move(state));
  if (!Permission(user, directory, state->attributes).allows(W_OK | X_OK))
    co_return fail(Errc::kAccess, "you may not write to its folder; ask the owner");
  if (!is_file_name(file.plain())) co_return fail(Errc::kInvalid, "the request names no file");
  for (std::vector left(1, RowId{directory, file.plain()}); !left.empty();) {
    const auto at = std::move(left.back());
    left.pop_back();
    auto row = co_await shared_.rows.row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    for (const auto& shown : (*row)->view.names) {
      if (shown.entry.body && !is_body(at)) left.push_back(body_of(shown.entry));
      const auto is_it = [&](const settle::Sibling& one) { return one.event() == event_bytes(shown); };
      const auto tree = tree_of(shown.entry);
      if (!tree || std::none_of(file.siblings().begin(), file.siblings().end(), is_it)) continue;
      ContentCheck check(shared_.client, shared_.blocks, shared_.volume, *tree, ContentCheck::Proof::kRead);
      while (!check.is_done()) {
        auto read = co_await check.step();
        if (!read) co_return pass(std::move(read));
      }
    }
  }
  co_return Unit{};
}

Task<Result<Unit>> ControlService::decide(DirectoryId directory, settle::Decision decision, settle::User user) {
  const auto& plain = decision.file().plain();
  const auto& siblings = decision.file().siblings();
  const auto kept =
      std::find_if(siblings.begin(), siblings.end(), [&](const auto& s) { return s.name() == decision.keep(); });
  if (!is_file_name(plain) || kept == siblings.end()) {
    co_return fail(Errc::kInvalid, "a decision names a file and one of its siblings");
  }
  auto state = co_await shared_.rows.directory(directory, Freshness::kRecent);
  if (!state) co_return pass(std::move(state));
  const Permission folder(user, directory, state->attributes);
  if (!folder.allows(W_OK | X_OK)) co_return fail(Errc::kAccess, "you may not write to its folder; ask the owner");
  auto contest = co_await decider_.look(directory, decision.file());
  if (!contest) co_return pass(std::move(contest));
  auto allowed = folder.check_decision(contest->row->view, decision.has_text() || decision.has_content_of());
  if (!allowed) co_return pass(std::move(allowed));
  std::vector<RowId> rows(1, contest->at);
  for (const auto& link : contest->links) rows.push_back(link.body);
  if (std::ranges::any_of(rows, [&](const RowId& at) { return files_.reviver().is_written(at); })) {
    co_return fail(Errc::kBusy, "a program has it open for writing; close that first");
  }
  if (decision.only_checks()) co_return Unit{};
  std::optional<MergedContent> text;
  if (decision.has_text()) text = std::move(*decision.mutable_text());
  const auto index = static_cast<std::size_t>(kept - siblings.begin());
  Result<Unit> done;
  if (decision.has_content_of()) {
    const RowId source{directory, decision.content_of()};
    done = co_await decide_with_file(*contest, index, source, user);
  } else {
    done = co_await decider_.decide(*contest, index, std::move(text));
  }
  for (const auto* inode : shared_.inodes.files_at(contest->at)) shared_.stale_names.push_back(shared_.name_of(*inode));
  co_return done;
}

Task<Result<Unit>> ControlService::decide_with_file(Contest contest, std::size_t kept, RowId source,
                                                    settle::User user) {
  if (!is_file_name(source.name)) co_return fail(Errc::kInvalid, "the request names no file");
  auto row = co_await shared_.rows.row(source, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  const auto* file = (*row)->view.plain();
  if (file == nullptr || file->entry.type != FileType::kRegular || file->entry.body || file->entry.unreadable)
    co_return fail(Errc::kRefused, "the file with the result has gone; run the command again");
  if (!Permission(user, file->entry).allows(R_OK)) co_return fail(Errc::kAccess, "you may not read the result");
  const auto connections = shared_.client.connections();
  auto copy = co_await files_.reviver().copy(file->entry, contest.row->view.names.at(kept).entry.file_id);
  if (!copy) co_return pass(std::move(copy));
  std::optional<MergedContent> content = *copy;
  auto done = co_await decider_.decide(std::move(contest), kept, std::move(content));
  if (!done) co_return done;
  co_return co_await files_.reviver().confirm_copy(file->entry, *copy, connections);
}

}  // namespace kinfs::fs
