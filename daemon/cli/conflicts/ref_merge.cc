#include "daemon/cli/conflicts/ref_merge.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/git/reflog.h"
#include "fs/git/refs.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

constexpr int kMostRefNames = 100;

/// Makes the ref `name`, or one with a number after it, unless one of them has that value already.
Result<std::string> add_ref(const Git& git, const std::string& name, const std::string& hash) {
  Result<void> made;
  for (int number = 1; number <= kMostRefNames; ++number) {
    auto ref = number == 1 ? name : fmt::format("{}-{}", name, number);
    const auto value = git.line({"rev-parse", "-q", "--verify", ref});
    if (!value) made = git.call({"update-ref", "-m", "kinfs: kept", ref, hash, ""});
    if (value ? *value == hash : made.has_value()) return ref;
  }
  return made ? fail(Errc::kRefused, fmt::format("there are too many refs named like {}", printable(name)))
              : pass(std::move(made));
}

/// Settles one ref.
class RefPlanner {
 public:
  RefPlanner(const Repository& repository, const std::string& name, const RepositoryChoice& choice,
             RepositoryNotes& notes)
      : repository_(repository), git_(repository.git), name_(name), choice_(choice), notes_(notes) {}

  Result<RefPlan> plan(const ContestedRef& ref) {
    if (ref.others.empty() && std::ranges::count(repository_.checkouts, name_, &Checkout::branch) == 0)
      return RefPlan{"", printable(fmt::format("{} is deleted, as on {}", short_ref(name_), ref.deleted_by))};
    auto tips = ref.others;
    tips.insert(tips.begin(), ref.plain);
    const auto is_chosen = [&](const Tip& tip) {
      return !choice_.host.empty() && fs::host_label(tip.host) == fs::host_label(choice_.host);
    };
    if (const auto own = std::find_if(tips.begin() + 1, tips.end(), is_chosen); own != tips.end())
      std::swap(tips[0], *own);
    tip_ = tips.front();
    out_.hash = tip_.hash;
    for (const auto& other : std::span(tips).subspan(1)) {
      if (auto taken = take_in(other); !taken) return pass(std::move(taken));
    }
    return out_;
  }

 private:
  bool is_branch() const { return name_.starts_with(fs::kBranchRefs); }
  bool contains(const std::string& tip, const std::string& other) const {
    return tip == other || (!name_.starts_with(fs::kTagRefs) && git_.is_ancestor(other, tip));
  }
  /// A branch and a folder of branches cannot have one name.
  bool is_name_free() const {
    std::error_code ignored;
    return !std::filesystem::is_directory(repository_.folder + '/' + name_, ignored);
  }

  Result<void> take_in(const Tip& other) {
    if (other.hash.empty() || contains(out_.hash, other.hash)) return {};
    const bool is_empty = out_.hash.empty();
    const bool may_move = choice_.merges || name_.starts_with(fs::kRemoteRefs);
    if (!is_empty && may_move && contains(other.hash, out_.hash)) return move_to(other, "is fast-forwarded to");
    if (other.is_outdated && (is_empty || !tip_.is_outdated)) return {};
    if (is_empty && is_name_free()) return move_to(other, "");
    if (!is_empty && may_move && tip_.is_outdated && !other.is_outdated) return move_to(other, "is moved to");
    if (is_empty || !choice_.merges || !is_branch()) return keep(other, false);
    const auto checkout = std::ranges::find(repository_.checkouts, name_, &Checkout::branch);
    const bool is_checked_out = checkout != repository_.checkouts.end();
    if (is_checked_out && checkout->top.empty()) return keep(other, true);  // its files would not follow
    auto merged = (is_checked_out ? checkout->git : git_).merge(out_.hash, other.hash);
    if (!merged) return pass(std::move(merged));
    if (merged->overlaps.empty()) return commit_merge(merged->tree, other);
    if (!is_checked_out || out_.overlapping) return keep(other, true);
    auto kept = add_ref(git_, kept_name(other), other.hash);
    if (!kept) return pass(std::move(kept));
    out_.overlapping = {other.host, other.hash, *kept};
    return {};
  }

  Result<void> move_to(const Tip& other, std::string_view verb) {
    if (!verb.empty() && !name_.starts_with(fs::kRemoteRefs))
      out_.note = fmt::format("{} {} the work of {}", printable(short_ref(name_)), verb, printable(other.host));
    tip_ = other;
    out_.hash = other.hash;
    return {};
  }

  Result<void> commit_merge(const std::string& tree, const Tip& other) {
    const auto branch = short_ref(name_);
    auto commit =
        git_.commit(tree, {out_.hash, other.hash}, fmt::format("Merge branch '{}' of {}", branch, other.host));
    if (!commit) return pass(std::move(commit));
    tip_ = {tip_.host + " and " + other.host, out_.hash = *commit};
    out_.note = fmt::format("{} has a new commit that merges the work of {}", printable(branch), printable(tip_.host));
    return {};
  }

  std::string kept_name(const Tip& tip) const { return name_ + '-' + fs::host_label(tip.host); }

  Result<void> keep(const Tip& other, bool is_to_be_merged) {
    auto kept = add_ref(git_, kept_name(other), other.hash);
    if (!kept) return pass(std::move(kept));
    const auto own = pasteable(short_ref(name_)), now = pasteable(short_ref(*kept));
    const char* kind = is_branch() ? "branch " : name_.starts_with(fs::kTagRefs) ? "tag " : "";
    auto note = fmt::format("the {}{} of {} is kept as {}", kind, own, printable(other.host), now);
    if (is_to_be_merged)
      note += fmt::format(". It needs your decisions: check out {}, and run: git merge {}", own, now);
    (is_to_be_merged ? notes_.left : notes_.done).push_back(std::move(note));
    return {};
  }

  const Repository& repository_;
  const Git& git_;
  const std::string& name_;
  const RepositoryChoice& choice_;
  RepositoryNotes& notes_;
  Tip tip_;  // that the ref has so far
  RefPlan out_;
};

Result<void> delete_seconds(const Git& git, const ContestedRef& ref) {
  for (const auto& tip : ref.others) {
    if (tip.second.empty()) continue;
    // A sibling has gone by itself if the plain name has got its bytes.
    auto done = git.call({"update-ref", "--no-deref", "-d", tip.second, tip.hash});
    if (!done && git.call({"rev-parse", "-q", "--verify", tip.second})) return done;
  }
  return {};
}

/// Returns the version `first`, and then the others.
Result<std::vector<fs::ReflogVersion>> reflog_versions(const settle::File& file, int first) {
  auto texts = versions_of(&file, "");
  if (!texts) return pass(std::move(texts));
  std::vector<fs::ReflogVersion> out{{(*texts)[first]}};
  for (int i = 0; i < file.siblings_size(); ++i) {
    if (i == first) continue;
    const auto ancestor = common_ancestor(path_of(file, file.siblings(std::min(i, first))),
                                          path_of(file, file.siblings(std::max(i, first))));
    out.push_back({(*texts)[i], ancestor.value_or("")});
  }
  return out;
}

/// Does not add a stash twice.
Result<void> add_stash(const Git& git, const std::string& hash, const std::string& what,
                       RepositoryNotes* notes = nullptr) {
  if (git.run({"rev-list", "-g", fs::kStashRef, "--"}).value_or("").find(hash) != std::string::npos) return {};
  auto done = git.call({"update-ref", "--create-reflog", "-m", "kinfs: " + what, fs::kStashRef, hash});
  if (done && notes != nullptr)
    notes->done.push_back(fmt::format("the {} are kept in `git stash list`", printable(what)));
  return done;
}

Result<void> merge_contested_stashes(const Repository& repository) {
  const auto& git = repository.git;
  const auto log = repository.folder + "/logs/" + fs::kStashRef;
  const auto* file = repository.file_at(log);
  const auto contested = repository.refs.find(fs::kStashRef);
  if (file == nullptr && contested == repository.refs.end()) return {};
  auto top = git.line({"rev-parse", "-q", "--verify", fs::kStashRef}).value_or("");
  auto tips = contested != repository.refs.end() ? contested->second.others : std::vector<Tip>();
  auto logs = versions_of(file, log);
  if (!logs && file != nullptr) return pass(std::move(logs));
  auto listed = fmt::format("{}", fmt::join(logs.value_or(Git::Words()), "\n"));
  if (file != nullptr && file->siblings_size() > 1) {
    auto versions = reflog_versions(*file, 0);
    if (!versions) return pass(std::move(versions));
    const auto merged = fs::merge_stashes(*versions, {top});
    const auto text = merged ? merged->log : fs::merge_reflogs(*versions);
    if (auto done = decide(*file, file->siblings(0), &text, /*only_checks=*/false); !done) return done;
  } else if (file != nullptr) {  // git has removed the plain log with its last stash
    listed.clear();
    for (const auto& entry : fs::reflog_entries(logs->front()))
      tips.push_back({file->siblings(0).host(), std::string(entry.to)});
  }
  for (const auto& tip : tips) {
    if (tip.hash == top || tip.is_outdated || (!top.empty() && fs::is_in_reflog(listed, tip.hash))) continue;
    if (auto done = add_stash(git, tip.hash, "stash of " + tip.host); !done) return done;
  }
  if (file != nullptr && file->siblings_size() == 1 && ::unlink(path_of(*file, file->siblings(0)).c_str()) != 0)
    return failure_at("remove", path_of(*file, file->siblings(0)));
  return contested != repository.refs.end() ? delete_seconds(git, contested->second) : Result<void>();
}

}  // namespace

Result<RefPlans> plan_refs(const Repository& repository, const RepositoryChoice& choice, RepositoryNotes& notes) {
  RefPlans out;
  for (const auto& [name, ref] : repository.refs) {
    if (name == fs::kStashRef) continue;
    auto plan = RefPlanner(repository, name, choice, notes).plan(ref);
    if (!plan) return pass(std::move(plan));
    out[name] = std::move(*plan);
  }
  return out;
}

Result<void> move_refs(const Repository& repository, const RefPlans& plans, RepositoryNotes& notes) {
  for (const auto& [name, plan] : plans) {
    const auto& ref = repository.refs.at(name);
    // git adds to the log of HEAD only in the working tree that it runs in.
    const auto checkout = std::ranges::find(repository.checkouts, name, &Checkout::branch);
    const auto& git = checkout != repository.checkouts.end() ? checkout->git : repository.git;
    Result<void> done;
    if (plan.hash.empty() && !ref.plain.hash.empty()) done = git.call({"update-ref", "-d", name, ref.plain.hash});
    if (!plan.hash.empty() && plan.hash != ref.plain.hash)
      done = git.call({"update-ref", "-m", "kinfs: settled a conflict", name, plan.hash, ref.plain.hash});
    if (done) done = delete_seconds(git, ref);
    if (!done) return done;
    if (!plan.note.empty()) notes.done.push_back(plan.note);
  }
  return {};
}

Result<void> free_rebased_branch(const Checkout& checkout, RepositoryNotes& notes) {
  const auto& git = checkout.git;
  for (const std::string state : {"/rebase-merge/", "/rebase-apply/"}) {
    const auto branch = fs::ref_value(read_small(checkout.folder + state + "head-name"));
    const auto before = fs::ref_value(read_small(checkout.folder + state + "orig-head"));
    if (!branch.starts_with(fs::kBranchRefs) || !fs::is_git_hash(before)) continue;
    const auto tip = git.line({"rev-parse", "-q", "--verify", branch}).value_or(before);
    if (tip == before) continue;
    const auto side = std::ranges::find(checkout.sides, tip, &Side::commit);
    const auto host = fs::host_label(side != checkout.sides.end() ? side->host : "");
    const auto name_at = branch.rfind('/') + 1;
    const auto second = branch.substr(0, name_at) + fs::sibling_name(branch.substr(name_at), host, "kept");
    auto done = git.call({"update-ref", second, tip, ""}).and_then([&] {
      return git.call({"update-ref", "-m", "kinfs: made way for the rebase", branch, before, tip});
    });
    if (!done) return done;
    notes.done.push_back(printable(fmt::format("the new commits of {} wait on {} until the rebase has ended",
                                               short_ref(branch), short_ref(second))));
  }
  return {};
}

Result<void> keep_detached_commits(const Repository& repository, RepositoryNotes& notes) {
  const auto was_tip = [&](const std::string& commit) {
    return std::ranges::any_of(repository.refs, [&](const auto& one) {
      return one.second.plain.hash == commit || std::ranges::count(one.second.others, commit, &Tip::hash) != 0;
    });
  };
  for (const auto& checkout : repository.checkouts) {
    for (const auto& side : checkout.sides) {
      if (side.commit.empty() || was_tip(side.commit)) continue;
      auto own = checkout.git.line({"rev-list", "--ignore-missing", "-1", side.commit, "--not", "--all"});
      if (!own) return pass(std::move(own));
      if (own->empty()) continue;
      auto kept =
          add_ref(repository.git, std::string(fs::kBranchRefs) + "from-" + fs::host_label(side.host), side.commit);
      if (!kept) return pass(std::move(kept));
      notes.done.push_back(fmt::format("the commits of {} that were on no branch are kept as {}", printable(side.host),
                                       short_ref(*kept)));
    }
  }
  return {};
}

Result<void> merge_stash_lists(const Repository& repository, RepositoryNotes& notes) {
  if (auto done = merge_contested_stashes(repository); !done) return done;
  for (const auto& [path, file] : repository.files) {
    if (file.plain() != "autostash" && file.plain() != "MERGE_AUTOSTASH") continue;
    auto texts = versions_of(&file, "");
    if (!texts) return pass(std::move(texts));
    for (int i = 0; i < file.siblings_size(); ++i) {
      const auto what = "uncommitted edits of " + file.siblings(i).host();
      if (auto done = add_stash(repository.git, fs::ref_value((*texts)[i]), what, &notes); !done) return done;
    }
  }
  return {};
}

Result<void> stash_files(const Checkout& checkout, const std::string& commit, const GitFiles& files,
                         const std::string& what, RepositoryNotes& notes) {
  const auto& git = checkout.git;
  if (commit.empty())
    return fail(Errc::kRefused, "two hosts have staged files, and git needs a commit to keep both; commit first");
  const ScratchIndex index(checkout.folder);
  auto tree = git.call({"read-tree", commit}, with_index(index.path()))
                  .and_then([&] { return git.change_index(index.path(), files); })
                  .and_then([&] { return git.line({"write-tree"}, with_index(index.path())); });
  if (!tree) return pass(std::move(tree));
  return git.commit(*tree, {commit}, "index of the " + what)
      .and_then([&](const std::string& staged) {
        return git.commit(*tree, {commit, staged}, what);
      })
      .and_then([&](const std::string& stash) { return add_stash(git, stash, what, &notes); });
}

Result<void> merge_reflog(const settle::File& file, int first) {
  if (file.is_mixed() || file.siblings(0).name() != file.plain()) {
    // Its ref is gone, or the name is that of a folder now. git still reads the log under another name.
    for (const auto& sibling : file.siblings()) {
      auto name = sibling.name();
      if (name == file.plain()) continue;
      const auto to = file.folder() + '/' + name.replace(name.rfind(".+"), 2, "-");
      if (::renameat2(AT_FDCWD, path_of(file, sibling).c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) != 0)
        return failure_at("rename", path_of(file, sibling));
    }
    return {};
  }
  return reflog_versions(file, first).and_then([&](const auto& versions) {
    const auto text = fs::merge_reflogs(versions);
    return decide(file, file.siblings(first), &text, /*only_checks=*/false);
  });
}

}  // namespace kinfs::daemon
