#include "daemon/host/tree/git_bookkeeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <map>

#include "daemon/host/tree/git_commits.h"
#include "fs/format/keys.h"
#include "fs/git/index.h"
#include "fs/git/layout.h"
#include "fs/git/refs.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostEarlierHeads = 32;  // of one version of the log, with which an index is compared

auto must_wait(const char* why) { return fail(Errc::kRefused, why); }

std::string path_inside(const settle::Conflict& conflict, const settle::File& file) {
  return (file.folder() + '/' + file.plain()).substr(conflict.path().size() + 1);
}

std::string head_value(const GitFolder& repository) {
  const auto head = repository.view("HEAD");
  return head.plain() != nullptr ? fs::ref_value(head.plain()->entry.content) : "";
}

/// Returns bytes that change when a step may come to another result.
Bytes state_of(const settle::Conflict& conflict, const GitFolder& repository) {
  auto out = conflict.SerializeAsString();
  std::vector<std::string> paths{"HEAD", "logs/HEAD", head_value(repository), "logs/refs/stash", fs::kStashRef};
  for (const auto& [name, command] : fs::kUnfinishedCommands) paths.emplace_back(name);
  for (const auto& path : paths) {
    for (const auto& one : repository.view(path).names) out += fs::event_bytes(one);
  }
  return out;
}

Task<Result<std::vector<Bytes>>> versions_at(GitFolder& repository, std::string path) {
  std::vector<Bytes> out;
  const auto view = repository.view(path);
  for (const auto& one : view.names) {
    auto text = co_await repository.read(one.entry);
    if (!text) co_return pass(std::move(text));
    out.push_back(std::move(*text));
  }
  co_return out;
}

bool is_in_any(const std::vector<Bytes>& logs, const std::string& hash) {
  return std::ranges::any_of(logs, [&](const Bytes& log) { return fs::is_in_reflog(log, hash); });
}

/// Whether the writer of `log` has made one of the `saves` since the hosts parted.
bool has_save_of(const std::vector<fs::Save>& saves, const fs::Shown& log) {
  return std::ranges::any_of(saves, [&](const fs::Save& save) {
    return save.event.client == log.version.event.client && log.branch.hlc <= save.hlc;
  });
}

/// Whether the work that the version `log` of the log of HEAD tells of is part of `own`, which ends in the present
/// commit. git writes a log before its ref, so the move of HEAD or of `branch` may still be on its way.
Task<Result<bool>> is_part_of_head(GitFolder& repository, fs::View branch, fs::Shown log, Bytes text, Bytes own) {
  const auto moves = fs::entries_since(text, own);
  if (moves.empty()) co_return true;
  const auto heads = repository.view("HEAD");
  if (heads.plain() == nullptr) co_return false;
  auto saves = heads.plain()->facts.seen;
  saves.push_back(heads.plain()->facts.self);
  if (std::ranges::any_of(moves, &fs::ReflogEntry::is_switch) && !has_save_of(saves, log)) co_return false;
  const std::string fork(moves.front().from), commit(moves.back().to);
  const bool is_discarded = branch.plain() != nullptr && has_save_of(branch.plain()->facts.undone, log);
  if (commit == fork || is_discarded ||
      std::ranges::count(fs::entries_since(own, text), commit, &fs::ReflogEntry::to) != 0)
    co_return true;
  auto is_merged = co_await is_merged_into(repository, commit, fs::last_in_reflog(own));
  if (!is_merged || !*is_merged) co_return is_merged;
  auto went_back = co_await is_merged_into(repository, commit, fork);
  co_return went_back.map(std::logical_not());
}

/// Whether `tree` is that of a commit that was checked out before `head`.
Task<Result<bool>> is_earlier_tree(GitFolder& repository, std::string tree, std::vector<Bytes> logs, std::string head) {
  for (const auto& log : logs) {
    const auto entries = fs::reflog_entries(log);
    for (std::size_t back = 1; !tree.empty() && back <= std::min(entries.size(), kMostEarlierHeads); ++back) {
      const std::string hash(entries[entries.size() - back].to);
      auto commit = co_await read_commit(repository, hash);
      if (!commit && commit.error().code != Errc::kNotFound) co_return pass(std::move(commit));
      if (commit && commit->tree == tree) co_return hash != head;
    }
  }
  co_return false;
}

}  // namespace

std::optional<GitFolder> GitBookkeeper::repository_of(const settle::Conflict& conflict) {
  if (conflict.kind() != settle::Conflict::REPOSITORY) return std::nullopt;
  const auto up = [this](std::optional<fs::DirectoryId> folder, std::ptrdiff_t steps) {
    for (; folder && steps > 0; --steps) {
      const auto names = index_.names_of(*folder);
      folder = names.size() == 1 ? std::optional(names.front().directory) : std::nullopt;
    }
    return folder;
  };
  const auto& file = conflict.files(0);
  const auto own = up(fs::directory_of(file.directory()), std::ranges::count(path_inside(conflict, file), '/'));
  if (!own) return std::nullopt;
  const GitFolder alone(store_, client_, blocks_, *own, *own);
  const auto common = up(own, alone.view("commondir").names.empty() ? 0 : 2);
  if (!common || alone.view("HEAD").names.empty()) return std::nullopt;
  return GitFolder(store_, client_, blocks_, *own, *common);
}

Task<bool> GitBookkeeper::settle_all(settle::Findings found) {
  const auto before = std::exchange(waiting_, {});
  bool is_done = true;
  for (const auto& conflict : found.conflicts()) {
    auto repository = repository_of(conflict);
    if (!repository) continue;
    const auto state = state_of(conflict, *repository);
    std::map<std::pair<int, std::string>, settle::File> files;
    for (const auto& file : conflict.files()) {
      // The step for a ref needs all versions of its log.
      const auto path = path_inside(conflict, file);
      if (!before.contains(state)) files[{path.starts_with("logs/") ? 1 : 0, path}] = file;
    }
    bool waits = true;
    for (const auto& [key, file] : files) {
      const auto done = co_await settle(*repository, key.second, file);
      spdlog::debug("{:?} of {:?}: {}", key.second, conflict.path(), done ? "settled" : done.error().text);
      waits &= done || done.error().code == Errc::kRefused;
    }
    if (waits) waiting_.insert(state);
    is_done &= waits;
  }
  co_return is_done;
}

Task<Result<Unit>> GitBookkeeper::settle(GitFolder& repository, std::string path, settle::File file) {
  using enum fs::GitFile;
  const auto kind = fs::git_file_at(path);
  if (kind == kDecision || !fs::may_merge(file)) co_return must_wait("a person has to decide");
  auto contest = co_await decider_.look(fs::directory_of(file.directory()).value(), file);
  if (!contest) co_return pass(std::move(contest));
  Contested one{repository, path, std::move(*contest)};
  const auto& view = one.contest.row->view;
  if (view.own_file ||
      std::ranges::any_of(view.names, [](const auto& s) { return s.entry.type != fs::FileType::kRegular; }))
    co_return must_wait("it is no shared file");
  // A crash of git leaves an empty object.
  if (kind == kReplaceable)
    co_return co_await decider_.decide(one.contest, view.names[0].entry.size == 0 ? view.names.size() - 1 : 0, {});
  if (view.plain() == nullptr) co_return must_wait("git has removed the plain name");
  if (kind == kRef) co_return co_await settle_ref(one);
  if (kind == kPackedRefs) co_return co_await settle_packed_refs(one);
  if (kind != kIndex && !fs::have_same_readers(view)) co_return must_wait("the versions have different permissions");
  if (kind == kReflog) co_return co_await settle_reflog(one, 0);
  if (kind == kStashLog) co_return co_await settle_stash_log(one);
  auto head = co_await common_head(repository);
  if (!head) co_return pass(std::move(head));
  if (kind == kIndex) co_return co_await settle_index(one, std::move(*head));
  if (repository.view("index").has_siblings()) co_return must_wait("the index has to be settled first");
  co_return co_await settle_reflog(one, head->first % view.names.size());
}

Task<Result<Bytes>> GitBookkeeper::ancestor_of(Contested& file, std::size_t one, std::size_t other) {
  auto entry = co_await ancestor_(file.contest.at, file.names()[one], file.names()[other]);
  if (!entry && entry.error().code == Errc::kNotFound) co_return Bytes();
  if (!entry) co_return pass(std::move(entry));
  co_return co_await file.repository.read(std::move(*entry));
}

Task<Result<std::vector<fs::ReflogVersion>>> GitBookkeeper::reflogs_of(Contested& log, std::size_t first) {
  std::vector<fs::ReflogVersion> out;
  for (std::size_t step = 0; step < log.names().size(); ++step) {
    const auto i = (first + step) % log.names().size();
    auto text = co_await log.repository.read(log.names()[i].entry);
    if (!text) co_return pass(std::move(text));
    out.push_back({std::move(*text)});
    if (i == first) continue;
    auto ancestor = co_await ancestor_of(log, first, i);
    if (!ancestor) co_return pass(std::move(ancestor));
    out.back().ancestor = std::move(*ancestor);
  }
  co_return out;
}

Task<Result<Unit>> GitBookkeeper::settle_reflog(Contested& log, std::size_t first) {
  auto versions = co_await reflogs_of(log, first);
  if (!versions) co_return pass(std::move(versions));
  if (drops_reflogs_) versions->resize(1);
  co_return co_await decider_.decide(log.contest, first, fs::merge_reflogs(*versions));
}

Task<Result<Unit>> GitBookkeeper::settle_stash_log(Contested& log) {
  auto values = co_await log.repository.values_of(fs::kStashRef);
  if (!values) co_return pass(std::move(values));
  if (values->size() != 1) co_return must_wait("refs/stash has to be settled first");
  auto versions = co_await reflogs_of(log, 0);
  if (!versions) co_return pass(std::move(versions));
  auto merged = fs::merge_stashes(*versions, *values);
  if (!merged) co_return must_wait("the first stash is in no log");
  co_return co_await decider_.decide(log.contest, 0, std::move(merged->log));
}

/// Two hosts that stash or fetch have nothing to decide, and the log keeps what the ref gives up.
Task<Result<Unit>> GitBookkeeper::settle_ref(Contested& ref) {
  const bool is_stash = ref.path == fs::kStashRef;
  if (!is_stash && !ref.path.starts_with(fs::kRemoteRefs)) co_return must_wait("a person has to decide");
  auto logs = co_await versions_at(ref.repository, "logs/" + ref.path);
  if (!logs) co_return pass(std::move(logs));
  std::vector<std::string> values;
  for (const auto& one : ref.names()) values.push_back(fs::ref_value(one.entry.content));
  if (!std::ranges::all_of(values, std::bind_front(is_in_any, std::cref(*logs))))
    co_return fail(Errc::kBusy, "a value is in no log");
  const auto time_of = [](const fs::Shown& one) { return one.version.hlc; };
  std::size_t kept = std::ranges::max_element(ref.names(), {}, time_of) - ref.names().begin();
  if (is_stash) {
    std::vector<fs::ReflogVersion> versions;
    for (auto& log : *logs) versions.push_back({std::move(log)});
    kept = fs::merge_stashes(versions, values).value_or(fs::MergedStash()).top;
    // The step for the log puts the ref's value on top. A log without siblings has its order already.
    if (versions.size() == 1) kept = std::ranges::find(values, fs::last_in_reflog(versions[0].text)) - values.begin();
    if (kept == values.size()) co_return must_wait("the first stash is in no version");
  }
  co_return co_await decider_.decide(ref.contest, kept, {});
}

/// A sibling can go when its branches are merged, and git knows all of its other refs.
Task<Result<Unit>> GitBookkeeper::settle_packed_refs(Contested& packed) {
  auto plain = co_await packed.repository.read(packed.names()[0].entry);
  if (!plain) co_return pass(std::move(plain));
  std::set<std::string_view> known;
  for (const auto& ref : fs::packed_refs_in(*plain, "")) {
    if (fs::parse_sibling_name(ref.name.substr(ref.name.rfind('/') + 1))) co_return must_wait("a second ref is left");
    known.insert(ref.line);
  }
  for (const auto& sibling : std::span(packed.names()).subspan(1)) {
    auto text = co_await packed.repository.read(sibling.entry);
    if (!text) co_return pass(std::move(text));
    auto ancestor = co_await ancestor_of(packed, 0, &sibling - packed.names().data());
    if (!ancestor) co_return pass(std::move(ancestor));
    const auto refs = fs::packed_refs_in(*text, "");
    std::set<std::string_view> names;
    for (const auto& ref : refs) names.insert(ref.name);
    const auto is_deleted = [&](const fs::PackedRef& ref) {
      return known.contains(ref.line) && !names.contains(ref.name);
    };
    if (std::ranges::any_of(fs::packed_refs_in(*ancestor, ""), is_deleted))
      co_return must_wait("a host has deleted a ref");
    for (const auto& ref : refs) {
      if (known.contains(ref.line)) continue;
      const std::string name(ref.name), tip(ref.tip);
      const auto second = std::string(fs::kBranchRefs) + fs::linked_name(sibling, fs::flat_name_of(name));
      auto values = co_await packed.repository.values_of(name);
      if (!values) co_return pass(std::move(values));
      if (values->size() != 1 || !packed.repository.view(second).names.empty()) co_return must_wait("a ref differs");
      Result<bool> is_kept = values->front() == tip;
      if (!name.starts_with(fs::kTagRefs)) is_kept = co_await is_merged_into(packed.repository, tip, values->front());
      if (!is_kept) co_return pass(std::move(is_kept));
      if (!*is_kept) co_return must_wait("a ref is not merged");
    }
  }
  co_return co_await decider_.decide(packed.contest, 0, {});
}

Task<Result<GitBookkeeper::Head>> GitBookkeeper::common_head(GitFolder& repository) {
  const auto is_there = [&](const auto& one) { return !repository.view(one.first).names.empty(); };
  if (repository.view("HEAD").has_siblings() || std::ranges::any_of(fs::kUnfinishedCommands, is_there))
    co_return must_wait("a person has to decide what is checked out");
  Head out{head_value(repository)};
  const auto branch = repository.view(out.commit), logs = repository.view("logs/HEAD");
  if (!fs::is_git_hash(out.commit)) {
    auto values = co_await repository.values_of(out.commit);
    if (!values) co_return pass(std::move(values));
    if (values->size() > 1) co_return must_wait("the branch has a sibling");
    out.commit = values->empty() ? "" : values->front();
  }
  for (const auto& one : logs.names) {
    auto text = co_await repository.read(one.entry);
    if (!text) co_return pass(std::move(text));
    out.logs.push_back(std::move(*text));
  }
  if (out.logs.empty()) co_return out;
  const auto own = std::ranges::find(out.logs, out.commit, fs::last_in_reflog);
  if (own == out.logs.end()) co_return must_wait("no host has checked out the present commit");
  out.first = own - out.logs.begin();
  for (std::size_t i = 0; i < out.logs.size(); ++i) {
    auto is_merged = co_await is_part_of_head(repository, branch, logs.names[i], out.logs[i], *own);
    if (!is_merged) co_return pass(std::move(is_merged));
    if (!*is_merged) co_return must_wait("the work of a host is not merged");
  }
  std::iter_swap(out.logs.begin(), own);
  co_return out;
}

/// An index can go if another one has all that it has staged, or if it is just the tree of an earlier commit.
Task<Result<Unit>> GitBookkeeper::settle_index(Contested& index, Head head) {
  std::vector<fs::GitIndex> all;
  std::vector<bool> is_outdated;
  for (const auto& one : index.names()) {
    auto bytes = co_await index.repository.read(one.entry);
    if (!bytes) co_return pass(std::move(bytes));
    auto parsed = fs::parse_git_index(*bytes);
    if (!parsed) co_return must_wait("a version is no index");
    all.push_back(std::move(*parsed));
    auto is_earlier = co_await is_earlier_tree(index.repository, all.back().tree, head.logs, head.commit);
    if (!is_earlier) co_return pass(std::move(is_earlier));
    is_outdated.push_back(*is_earlier);
  }
  for (std::size_t kept = 0; kept < all.size(); ++kept) {
    bool has_all = true;
    for (std::size_t other = 0; has_all && other < all.size(); ++other) {
      if (other == kept || fs::has_all_staged(all[kept], all[other], std::nullopt)) continue;
      if (kept == 0 && !is_outdated[0] && is_outdated[other]) continue;
      auto ancestor = co_await ancestor_of(index, kept, other);
      if (!ancestor) co_return pass(std::move(ancestor));
      has_all = fs::has_all_staged(all[kept], all[other], fs::parse_git_index(*ancestor));
    }
    if (has_all) co_return co_await decider_.decide(index.contest, kept, {});
  }
  co_return must_wait("two hosts have staged changes");
}

}  // namespace kinfs::daemon
