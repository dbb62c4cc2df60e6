#include "fs/settle/service.h"

#include <algorithm>

#include "fs/control/write_proof.h"
#include "fs/format/keys.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {

Task<Result<settle::Answer>> SettleService::answer(std::uint64_t node, settle::Request request, settle::User user,
                                                   bool is_read_only) {
  const auto directory = shared_.directory_of(node);
  if (!directory) co_return fail(Errc::kRefused, "this folder is not in the shared directory");
  settle::Answer out;
  if (request.has_search()) {
    auto search = request.search();
    search.set_directory(partition_key(*directory));
    *search.mutable_user() = user;
    auto found = co_await search_conflicts(shared_.client, daemon_, search);
    if (!found) co_return pass(std::move(found));
    *out.mutable_findings() = std::move(*found);
  } else if (request.has_decision()) {
    if (is_read_only) co_return fail(Errc::kRefused, kNoWriteProof);
    auto done = co_await decide(*directory, std::move(*request.mutable_decision()), user);
    if (!done) co_return pass(std::move(done));
  } else if (request.has_status() || request.has_catch_up_since()) {
    const std::vector<std::string> arguments(request.catch_up_since().empty() ? 0 : 1, request.catch_up_since());
    auto asking = daemon_(request.has_status() ? kPublicStatusCommand : "catch-up", arguments);
    auto text = co_await asking;
    if (!text) co_return pass(std::move(text));
    out.set_text(std::move(*text));
  } else {
    co_return fail(Errc::kUnsupported, "the mount runs an older release; unmount it and mount it again");
  }
  co_return out;
}

Task<Result<Unit>> SettleService::decide(DirectoryId directory, settle::Decision decision, settle::User user) {
  const auto& plain = decision.file().plain();
  const auto& siblings = decision.file().siblings();
  const auto kept =
      std::find_if(siblings.begin(), siblings.end(), [&](const auto& s) { return s.name() == decision.keep(); });
  if (plain.empty() || plain.size() > kMaxNameBytes || plain.find('/') != std::string::npos || kept == siblings.end()) {
    co_return fail(Errc::kInvalid, "a decision names a file and one of its siblings");
  }
  auto state = co_await shared_.rows.directory(directory, Freshness::kRecent);
  if (!state) co_return pass(std::move(state));
  const Permission folder(user, directory, state->attributes);
  if (!folder.allows(W_OK | X_OK)) co_return fail(Errc::kAccess, "you may not write to its folder; ask the owner");
  auto contest = co_await decider_.look(directory, decision.file());
  if (!contest) co_return pass(std::move(contest));
  auto allowed = folder.check_decision(contest->row->view, decision.has_text());
  if (!allowed) co_return pass(std::move(allowed));
  const auto is_written = [](const FilePtr& file) { return file->being_changed() || !file->writers().empty(); };
  std::vector<RowId> rows(1, contest->at);
  for (const auto& link : contest->links) rows.push_back(link.body);
  if (std::ranges::any_of(rows, [&](const RowId& at) { return std::ranges::any_of(files_.at(at), is_written); })) {
    co_return fail(Errc::kBusy, "a program has it open for writing; close that first");
  }
  if (decision.only_checks()) co_return Unit{};
  std::optional<Bytes> text;
  if (decision.has_text()) text = std::move(*decision.mutable_text());
  auto done = co_await decider_.decide(*contest, kept - siblings.begin(), std::move(text));
  for (const auto* inode : shared_.inodes.files_at(contest->at)) shared_.stale_names.push_back(shared_.name_of(*inode));
  co_return done;
}

}  // namespace kinfs::fs
