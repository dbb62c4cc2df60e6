#include "daemon/cli/conflicts/repository.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/conflicts/siblings.h"
#include "fs/git/layout.h"
#include "fs/git/reflog.h"
#include "fs/git/refs.h"
#include "fs/merge/siblings.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostGitTextBytes = 256 << 20;
constexpr const char* kUnknownHost = "another host";

using RefValues = std::map<std::string, std::string>;

/// Returns the ref of which `ref` is a sibling; nothing if it is none.
std::string plain_ref_of(const std::string& ref) {
  const auto name_at = ref.rfind('/') + 1;
  const auto parsed = fs::parse_sibling_name(std::string_view(ref).substr(name_at));
  return parsed ? ref.substr(0, name_at) + parsed->plain_name : "";
}

std::string host_in_name(const std::string& sibling) {
  const auto label = sibling.substr(sibling.rfind(".+") + 2);
  return label.substr(0, label.find('-'));
}

/// Adds the refs that have other values in the siblings of packed-refs. A daemon has made second refs of most of them
/// (fs/mend/packed_refs.h); these leave `seconds`.
Result<void> add_packed_refs(Repository& repository, const RefValues& values, RefValues& seconds) {
  const auto* file = repository.file_at(repository.folder + "/packed-refs");
  if (file == nullptr) return {};
  auto texts = versions_of(file, "");
  if (!texts) return pass(std::move(texts));
  for (int i = 0; i < file->siblings_size(); ++i) {
    const auto& sibling = file->siblings(i);
    if (sibling.name() == file->plain()) continue;
    RefValues before;
    const auto ancestor = common_ancestor(path_of(*file), path_of(*file, sibling)).value_or("");
    for (const auto& ref : fs::packed_refs_in(ancestor, "refs/")) before.emplace(ref.name, ref.tip);
    auto deleted = before;
    for (const auto& ref : fs::packed_refs_in((*texts)[i], "refs/")) {
      deleted.erase(std::string(ref.name));
      const std::string name(ref.name), now = values.contains(name) ? values.at(name) : "";
      Tip tip{sibling.host(), std::string(ref.tip), "", before[name] == ref.tip};
      const auto made =
          std::string(name.starts_with(fs::kTagRefs) ? fs::kTagRefs : fs::kBranchRefs) + fs::flat_name_of(name);
      const auto second = std::ranges::find_if(
          seconds, [&](const auto& one) { return one.second == tip.hash && plain_ref_of(one.first) == made; });
      if (second != seconds.end()) tip.second = seconds.extract(second).key();
      if (tip.second.empty() && (tip.hash == now || tip.is_outdated)) continue;
      auto& contested = repository.refs[name];
      contested.plain = {file->siblings(0).host(), now, "", !now.empty() && now == before[name]};
      contested.others.push_back(std::move(tip));
    }
    for (const auto& [name, hash] : deleted) {
      const bool is_untouched =
          values.contains(name) && values.at(name) == hash && !is_there(repository.folder + '/' + name);
      if (is_untouched && name != fs::kStashRef) repository.refs[name].deleted_by = sibling.host();
    }
  }
  return {};
}

Result<void> add_refs(Repository& repository) {
  if (repository.file_at(repository.folder + "/reftable/tables.list") != nullptr) {
    return fail(Errc::kRefused,
                "kinfs cannot read the refs of a reftable. Keep a copy of the repository, and then "
                "choose among the siblings with mv and rm");
  }
  auto listed = repository.git.run({"for-each-ref", "--format=%(objectname) %(refname)"});
  if (!listed) return pass(std::move(listed));
  RefValues values, seconds;
  for (const auto& line : split_at(*listed, '\n')) {
    const auto name = line.substr(line.find(' ') + 1);
    (plain_ref_of(name).empty() ? values : seconds)[name] = line.substr(0, line.find(' '));
  }
  if (auto added = add_packed_refs(repository, values, seconds); !added) return added;
  for (const auto& [name, hash] : seconds)
    repository.refs[plain_ref_of(name)].others.push_back({host_in_name(name), hash, name});
  for (auto& [name, ref] : repository.refs) {
    ref.plain.hash = values[name];
    if (ref.plain.host.empty()) ref.plain.host = kUnknownHost;
    if (const auto* file = repository.file_at(repository.folder + '/' + name)) {
      for (const auto& sibling : file->siblings()) {
        if (sibling.name() == file->plain()) ref.plain.host = sibling.host();
        for (auto& tip : ref.others) tip.host = tip.second.ends_with('/' + sibling.name()) ? sibling.host() : tip.host;
      }
    }
    const auto log = repository.folder + "/logs/" + name;
    const auto moves =
        fmt::format("{}", fmt::join(versions_of(repository.file_at(log), log).value_or(Git::Words()), "\n"));
    ref.plain.is_outdated |= fs::has_moved_on(moves, ref.plain.hash);
    for (auto& tip : ref.others) tip.is_outdated |= fs::has_moved_on(moves, tip.hash);
  }
  return {};
}

/// Returns the branches that the log of HEAD has left and entered, in its order.
std::vector<std::string> branches_in(const std::string& log) {
  std::vector<std::string> out;
  for (const auto& entry : fs::reflog_entries(log)) {
    if (!entry.is_switch()) continue;
    const auto words = split_at(std::string(entry.message) + ' ', ' ');
    out.insert(out.end(), {short_ref(words[words.size() - 3]), short_ref(words.back())});
  }
  return out;
}

Result<void> add_sides(const Repository& repository, Checkout& checkout) {
  const auto* file = repository.file_at(checkout.folder + "/logs/HEAD");
  auto& sides = checkout.sides;
  if (file != nullptr) {
    auto logs = versions_of(file, "");
    if (!logs) return pass(std::move(logs));
    const auto all = branches_in(fmt::format("{}", fmt::join(*logs, "\n")));
    const auto first = all.empty() ? short_ref(checkout.branch) : all.front();
    for (int i = 0; i < file->siblings_size(); ++i) {
      const auto commit = fs::last_in_reflog((*logs)[i]);
      const auto own = branches_in((*logs)[i]);
      if (!fs::is_git_hash(commit) || commit.find_first_not_of('0') == std::string::npos) continue;
      sides.push_back({file->siblings(i).host(), commit, own.empty() ? first : own.back()});
    }
    const auto own = fs::entries_since(logs->back(), logs->front());
    checkout.fork = own.empty() ? fs::last_in_reflog(logs->back()) : std::string(own.front().from);
  }
  if (sides.size() > 1) return {};
  const auto ref = repository.refs.find(checkout.branch);
  sides = {{ref != repository.refs.end() ? ref->second.plain.host : "", checkout.head, short_ref(checkout.branch)}};
  if (ref == repository.refs.end()) return {};
  for (const auto& tip : ref->second.others) sides.push_back({tip.host, tip.hash, sides.front().branch});
  checkout.fork = checkout.git.line({"merge-base", checkout.head, sides.back().commit}).value_or("");
  return {};
}

Result<void> add_checkout(Repository& repository, const std::string& folder, std::string top) {
  if (!mount_above(top) || !is_there(top + "/.git")) top.clear();
  const auto git = repository.git.at(top.empty() ? folder : top);
  Checkout out{folder, top, git, git.line({"symbolic-ref", "-q", "HEAD"}).value_or(""),
               git.line({"rev-parse", "-q", "--verify", "HEAD"}).value_or("")};
  for (const auto& [name, command] : fs::kUnfinishedCommands) {
    if (out.unfinished.empty() && is_there(folder + '/' + name)) out.unfinished = command;
  }
  if (is_there(folder + "/rebase-apply/applying")) out.unfinished = "am";
  auto added = add_sides(repository, out);
  const auto ref = repository.refs.find(out.branch);
  if (added && ref != repository.refs.end() && ref->second.plain.host == kUnknownHost)
    ref->second.plain.host = out.sides.front().host;
  repository.checkouts.push_back(std::move(out));
  return added;
}

/// git takes a folder .git for the repository of the folder above.
std::string start_for_git(const std::filesystem::path& path) {
  return path.filename() == ".git" ? path.parent_path() : path;
}

std::string commits_words(const Repository& repository, const std::string& name, const ContestedRef& ref) {
  const auto tips = ref.tips();
  std::vector<std::string> parts;
  for (const auto& tip : tips) {
    const auto count = repository.git.line(ref.own_commits(tip, {"rev-list", "--count"})).value_or("0");
    const char* noun = !parts.empty() ? "" : count == "1" ? " commit" : " commits";
    if (count != "0") parts.push_back(fmt::format("{}{} of {}", count, noun, printable(tip.host)));
  }
  if (tips.size() < 2 || parts.empty())
    return fmt::format("{} has a branch {}", printable(tips.back().host), printable(short_ref(name)));
  return fmt::format("{} has {}", printable(short_ref(name)), fmt::join(parts, " and "));
}

std::vector<std::string> words_for(const Repository& repository) {
  std::vector<std::string> out;
  for (const auto& [name, ref] : repository.refs) {
    const bool is_gone = ref.plain.hash.empty() && std::ranges::all_of(ref.others, &Tip::is_outdated);
    if (is_gone || ref.others.empty()) {
      out.push_back(
          printable(fmt::format("{} has deleted {}", is_gone ? ref.plain.host : ref.deleted_by, short_ref(name))));
    } else if (name.starts_with(fs::kBranchRefs)) {
      out.push_back(commits_words(repository, name, ref));
    } else if (name.starts_with(fs::kTagRefs)) {
      out.push_back(printable(fmt::format("{} has its own tag {}", ref.others.front().host, short_ref(name))));
    }
  }
  for (const auto& checkout : repository.checkouts) {
    std::vector<std::string> places;
    for (const auto& side : checkout.sides) places.push_back(printable(side.host + " was on " + side.branch));
    if (std::ranges::count(checkout.sides, checkout.sides.front().branch, &Side::branch) != std::ssize(places))
      out.push_back(fmt::format("{}", fmt::join(places, " and ")));
    if (!checkout.unfinished.empty()) out.push_back(fmt::format("git {} is not finished", checkout.unfinished));
  }
  const bool has_reason = !out.empty();
  for (const auto& [path, file] : repository.files) {
    const auto inside = path_in_repository(repository, path);
    std::set<std::string> hosts;
    for (const auto& sibling : file.siblings()) hosts.insert(printable(sibling.host()));
    if (inside == "index" && !has_reason)
      out.push_back(fmt::format("the index has staged changes of {}", fmt::join(hosts, " and ")));
    if (fs::git_file_at(inside) == fs::GitFile::kDecision && inside != "HEAD")
      out.push_back(fmt::format("{} has changes of {}", printable(inside), fmt::join(hosts, " and ")));
  }
  return out;
}

}  // namespace

std::vector<std::optional<std::size_t>> sides_of(const settle::File& file, const Checkout& checkout) {
  std::vector<std::optional<std::size_t>> out(file.siblings_size());
  // Any host may have written the plain names since the hosts met, so these come last, and take the side that is left.
  for (const bool by_host : {true, false}) {
    for (auto i = out.size(); checkout.sides.size() > 1 && i-- > 0;) {
      const auto host = fs::host_label(file.siblings(static_cast<int>(i)).host());
      for (auto side = checkout.sides.size(); !out[i] && side-- > 0;) {
        if (std::ranges::count(out, side) == 0 && (!by_host || fs::host_label(checkout.sides[side].host) == host))
          out[i] = side;
      }
    }
  }
  return out;
}

std::vector<Tip> ContestedRef::tips() const {
  auto out = others;
  if (!plain.hash.empty()) out.insert(out.begin(), plain);
  return out;
}

Git::Words ContestedRef::own_commits(const Tip& tip, Git::Words command) const {
  for (const auto& one : tips()) command.push_back(one.hash == tip.hash ? one.hash : '^' + one.hash);
  if (tips().size() == 1) command.emplace_back("^HEAD");
  command.emplace_back("--");
  return command;
}

const settle::File* Repository::file_at(const std::string& path) const {
  const auto found = files.find(path);
  return found == files.end() ? nullptr : &found->second;
}

bool is_git_conflict(const settle::Conflict& conflict) {
  const auto has = [&](const char* name) { return is_there(conflict.path() + name); };
  return conflict.kind() == settle::Conflict::REPOSITORY && has("/HEAD") &&
         ((has("/objects") && has("/refs")) || has("/commondir"));
}

std::string path_in_repository(const Repository& repository, const std::string& path) {
  auto out = path.substr(repository.folder.size() + 1);
  return out.starts_with("worktrees/") ? out.substr(out.find('/', out.find('/') + 1) + 1) : out;
}

Result<std::map<std::string, settle::File>> contested_files_of(const std::string& folder) {
  auto found = mount_above(folder) ? conflicts_at(folder) : settle::Findings();
  if (!found) return pass(std::move(found));
  std::map<std::string, settle::File> out;
  for (const auto& conflict : found->conflicts()) {
    const bool is_own = conflict.path() == folder || conflict.path().starts_with(folder + "/worktrees/");
    if (!is_own || conflict.kind() != settle::Conflict::REPOSITORY) continue;
    for (const auto& file : conflict.files()) out[path_of(file)] = file;
  }
  return out;
}

Result<std::vector<std::string>> versions_of(const settle::File* file, const std::string& path) {
  std::vector<std::string> out;
  for (int i = 0; i < (file != nullptr ? file->siblings_size() : 1); ++i) {
    auto text = read_whole_file(file != nullptr ? path_of(*file, file->siblings(i)) : path, kMostGitTextBytes);
    if (!text) return pass(std::move(text));
    out.push_back(std::move(*text));
  }
  return out;
}

std::string short_ref(const std::string& ref) {
  const bool is_short = ref.starts_with(fs::kBranchRefs) || ref.starts_with(fs::kTagRefs);
  return is_short ? ref.substr(ref.find('/', ref.find('/') + 1) + 1) : ref;
}

Result<Repository> read_repository(const std::string& path, bool may_fetch) {
  const Git git(start_for_git(path), may_fetch);
  auto folder = git.line({"rev-parse", "--path-format=absolute", "--git-common-dir"});
  auto files = folder.and_then(contested_files_of);
  if (!files) return pass(std::move(files));
  Repository out{*folder, git.at(start_for_git(*folder)), std::move(*files)};
  auto done = add_refs(out);
  if (done && out.git.line({"rev-parse", "--is-bare-repository"}) != "true")
    done = add_checkout(out, *folder, out.git.line({"rev-parse", "--show-toplevel"}).value_or(""));
  std::error_code none;
  for (const auto& linked : std::filesystem::directory_iterator(*folder + "/worktrees", none)) {
    const auto pointer = linked.path() / fs::ref_value(read_small(linked.path() / "gitdir"));
    if (done && is_there(linked.path() / "HEAD"))
      done = add_checkout(out, linked.path(), absolute_path(pointer.parent_path()));
  }
  if (!done) return pass(std::move(done));
  return out;
}

std::string repository_words(const settle::Conflict& conflict) {
  constexpr std::size_t kMostParts = 4;
  // The notices and the page ask again and again.
  thread_local std::map<std::string, std::pair<std::string, std::string>> known;  // the stamp and the words, by path
  if (conflict.kind() != settle::Conflict::REPOSITORY) return "";
  auto& [stamp, words] = known[conflict.path()];
  if (const auto now = conflict_stamp(conflict); std::exchange(stamp, now) == now) return words;
  if (!is_git_conflict(conflict)) return words = "";
  auto parts =
      read_repository(conflict.path(), /*may_fetch=*/false).map(words_for).value_or(std::vector<std::string>());
  if (const auto count = parts.size(); count > kMostParts) {
    parts.resize(kMostParts - 1);
    parts.push_back(fmt::format("and {} more", count - parts.size()));
  }
  return words = fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace kinfs::daemon
