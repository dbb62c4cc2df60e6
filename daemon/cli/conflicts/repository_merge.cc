#include "daemon/cli/conflicts/repository_merge.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>

#include "daemon/cli/common/ancestor.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/conflicts/file_merge.h"
#include "daemon/cli/conflicts/index_merge.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/conflicts/working_files.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/git/layout.h"
#include "fs/merge/siblings.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr int kBookkeepingTries = 3;  // a daemon may be at work on the same files
constexpr std::size_t kMostNamedPaths = 10;

bool is_settled_with_git(std::string_view inside) {
  return inside == "HEAD" || fs::git_file_at(inside) != fs::GitFile::kDecision;
}

std::string paths_words(std::vector<std::string> paths) {
  const auto count = paths.size();
  paths.resize(std::min(count, kMostNamedPaths));
  for (auto& path : paths) path = pasteable(path);
  return fmt::format("{}{}", fmt::join(paths, ", "),
                     count > paths.size() ? fmt::format(" and {} more", count - paths.size()) : "");
}

Result<std::vector<GitFiles>> trees_of_sides(const Checkout& checkout) {
  std::vector<GitFiles> out;
  for (const auto& side : checkout.sides) {
    auto files = checkout.git.files_of(side.commit);
    if (!files) return pass(std::move(files));
    out.push_back(std::move(*files));
  }
  return out;
}

/// Returns the number of the version of `host`; 0 if it has none but the plain one.
int version_of_host(const settle::File* file, const std::string& host) {
  for (int i = file != nullptr ? file->siblings_size() - 1 : 0; i > 0; --i) {
    if (file->siblings(i).host() == host) return i;
  }
  return 0;
}

Result<void> check_repository_files(const Repository& repository) {
  for (const auto& [path, file] : repository.files) {
    auto allowed = file.is_mixed() ? Result<void>() : decide(file, file.siblings(0), nullptr, /*only_checks=*/true);
    if (!allowed && allowed.error().code != Errc::kNotFound)
      return fail(allowed.error().code, fmt::format("{}: {}", pasteable(path), allowed.error().text));
  }
  return {};
}

/// Settles a file whose siblings have nothing that git lacks by now. `before` is the file as it was examined.
Result<void> end_siblings(const settle::File& file, fs::GitFile kind, const settle::File* before,
                          const std::string& host) {
  using enum fs::GitFile;
  if (kind == kReflog || kind == kHeadLog) return merge_reflog(file, version_of_host(&file, host));
  const auto was_examined = [&](const settle::Sibling& now) {
    const auto is_it = [&](const settle::Sibling& then) { return then.event() == now.event(); };
    return now.name() == file.plain() ||
           (before != nullptr && std::any_of(before->siblings().begin(), before->siblings().end(), is_it));
  };
  if (kind == kRef || kind == kStashLog) return {};
  if (kind != kReplaceable && !std::all_of(file.siblings().begin(), file.siblings().end(), was_examined)) return {};
  return decide(file, file.siblings(kind == kPackedRefs ? 0 : version_of_host(&file, host)), nullptr,
                /*only_checks=*/false);
}

/// Ends the siblings of all files that `is_meant`. Returns the files that still have some.
template <class Meant>
Result<std::map<std::string, settle::File>> end_siblings_of(const Repository& repository, const std::string& host,
                                                            Meant is_meant) {
  for (int tries = 1;; ++tries) {
    auto files = contested_files_of(repository.folder);
    if (!files) return files;
    Result<void> done;
    for (const auto& [path, file] : *files) {
      const auto inside = path_in_repository(repository, path);
      if (done && is_meant(inside)) done = end_siblings(file, fs::git_file_at(inside), repository.file_at(path), host);
    }
    if (done) return contested_files_of(repository.folder);
    if (done.error().code != Errc::kNotFound || tries == kBookkeepingTries) return pass(std::move(done));
  }
}

/// git adds a section to its configuration for each new remote, and for each branch that follows one. Returns the text
/// with the sections of all hosts; nullopt if they have changed anything else, or added the same section.
std::optional<Bytes> with_added_sections(const settle::File& file) {
  const auto texts = versions_of(&file, "");
  if (!texts || texts->size() != 2) return std::nullopt;
  const auto before = common_ancestor(path_of(file), path_of(file, file.siblings(1)));
  if (!before || !before->ends_with('\n')) return std::nullopt;
  auto out = *before;
  std::set<std::string> sections;
  for (const auto& text : *texts) {
    if (!text.starts_with(*before + '[') || !text.ends_with('\n')) return std::nullopt;
    for (const auto& line : split_at(text.substr(before->size()), '\n')) {
      if (line.starts_with('[') && !sections.insert(line).second) return std::nullopt;
    }
    out += text.substr(before->size());
  }
  return out;
}

class RepositoryMerge {
 public:
  RepositoryMerge(const Repository& repository, const MergeOptions& options)
      : repository_(repository), options_(options) {}

  Result<void> run() {
    auto done = check_repository_files(repository_).and_then([this] { return merge_stash_lists(repository_, notes); });
    if (done) done = check_finished();
    auto plans = done.and_then([this] { return plan_refs(repository_, {.merges = true}, notes); });
    if (!plans) return pass(std::move(plans));
    for (const auto& checkout : repository_.checkouts) {
      const auto plan = plans->find(checkout.branch);
      if (done && checkout.unfinished.empty())
        done = merge_checkout(checkout, plan != plans->end() ? plan->second : RefPlan{checkout.head});
    }
    auto left = done.and_then([&] { return move_refs(repository_, *plans, notes); })
                    .and_then([this] { return keep_detached_commits(repository_, notes); })
                    .and_then([this] { return end_siblings_of(repository_, "", is_settled_with_git); });
    if (!left) return pass(std::move(left));
    for (const auto& [path, file] : *left) merge_other_file(file);
    return {};
  }

  RepositoryNotes notes;

 private:
  /// Fails with kCancelled if git has stopped halfway. It first keeps what an abort would drop.
  Result<void> check_finished() {
    for (const auto& one : repository_.checkouts) {
      const auto is_own = [&](const auto& file) { return file.first.starts_with(one.folder + '/'); };
      if (one.unfinished.empty() || (repository_.refs.empty() && std::ranges::none_of(repository_.files, is_own)))
        continue;
      auto trees = free_rebased_branch(one, notes).and_then([&] { return trees_for(one, {one.head}); });
      if (!trees) return pass(std::move(trees));
      auto kept = one.top.empty() ? Result<void>() : WorkingFiles(one, *trees).stash_all_edits(notes);
      if (!kept) return kept;
      return fail(Errc::kCancelled,
                  fmt::format("git {0} has stopped halfway in {1}. Finish it, or run `git {0} --abort`, "
                              "and then run kinfs merge again",
                              one.unfinished, pasteable(one.top.empty() ? one.folder : one.top)));
    }
    return {};
  }

  Result<WorkingFiles::Trees> trees_for(const Checkout& checkout, const RefPlan& plan) const {
    const auto& git = checkout.git;
    // These names label the markers.
    auto merge = !plan.overlapping
                     ? Git::Merge{plan.hash}
                     : git.merge(plan.hash == checkout.head ? "HEAD" : plan.hash, plan.overlapping->second);
    auto target = merge.and_then([&](const Git::Merge& one) { return git.files_of(one.tree); });
    if (!target) return pass(std::move(target));
    auto sides = trees_of_sides(checkout);
    if (!sides) return pass(std::move(sides));
    WorkingFiles::Trees out{std::move(*sides), {}, {}, std::move(*target), std::move(merge->overlaps)};
    if (out.of_sides.size() == 1) {
      for (const auto* commit : {"stash@{0}^", "stash@{1}^", "stash@{2}^"})
        out.stashed_on.push_back(git.files_of(commit).value_or(GitFiles()));
      return out;
    }
    out.fork = git.files_of(checkout.fork).value_or(GitFiles());
    out.head = git.files_of(checkout.head).value_or(GitFiles());
    return out;
  }

  Result<void> merge_checkout(const Checkout& checkout, const RefPlan& plan) {
    auto trees = trees_for(checkout, plan);
    if (!trees) return pass(std::move(trees));
    auto index = IndexMerge::read(repository_, checkout, trees->of_sides);
    if (!index) return pass(std::move(index));
    if (checkout.top.empty()) return index->stash_others(index->version(0).files, {}, notes);
    WorkingFiles files(checkout, *trees);
    if (auto planned = files.plan(index->version(0)); !planned) return planned;
    // All that is staged during a merge goes into its commit.
    const auto wanted = plan.overlapping ? trees->target : index->with_staged(trees->target, files.overlaps());
    auto done = index->stash_others(wanted, files.overlaps(), notes);
    if (done && plan.overlapping) done = files.stash_edits(notes);
    if (done) done = files.apply();
    if (done) done = index->write(wanted, files.overlaps(), files.paths(/*only_contested=*/false));
    if (done && plan.overlapping) done = begin_merge(checkout, *plan.overlapping);
    if (!done) return done;
    (void)checkout.git.run({"update-index", "-q", "--unmerged", "--refresh"});  // for speed alone
    for (const auto& [path, blob] : wanted) {
      if (!fs::parse_sibling_name(path.substr(path.rfind('/') + 1)) || is_there(checkout.top + '/' + path)) continue;
      notes.left.push_back(fmt::format(
          "git has a copy of the sibling {0}, which is merged now; remove it with: git rm {0}", pasteable(path)));
    }
    tell_of(checkout, plan, files.paths(/*only_contested=*/true), files.overlaps());
    return {};
  }

  static Result<void> begin_merge(const Checkout& checkout, const Tip& other) {
    struct stat st {};
    if (::stat((checkout.folder + "/HEAD").c_str(), &st) != 0) return failure_at("read", checkout.folder + "/HEAD");
    const auto message = fmt::format("Merge branch '{}' of {}\n", short_ref(checkout.branch), other.host);
    return write_whole_file(checkout.folder + "/MERGE_MSG", message, st.st_mode & 0666).and_then([&] {
      return write_whole_file(checkout.folder + "/MERGE_HEAD", other.hash + '\n', st.st_mode & 0666);
    });
  }

  void tell_of(const Checkout& checkout, const RefPlan& plan, std::vector<std::string> merged,
               const GitOverlaps& overlaps) {
    const auto branch = checkout.branch.empty() ? checkout.head.substr(0, 12) : short_ref(checkout.branch);
    const auto where = checkout.folder == repository_.folder ? "" : " in " + pasteable(checkout.top);
    for (const auto& side : checkout.sides) {
      if (side.branch == branch || (side.commit == checkout.head && checkout.branch.empty()) ||
          checkout.sides.size() == 1)
        continue;
      notes.done.push_back(
          printable(fmt::format("{} is checked out{}; {} was on {}", branch, where, side.host, side.branch)));
    }
    std::erase_if(merged, [&](const std::string& path) { return overlaps.contains(path); });
    if (!merged.empty()) notes.done.push_back(fmt::format("merged the versions of {}{}", paths_words(merged), where));
    std::vector<std::string> paths;
    for (const auto& [path, stages] : overlaps) paths.push_back(path);
    if (plan.overlapping) {
      notes.left.push_back(
          fmt::format("git is merging {0}, which has the commits of {1}, into {2}. Changes overlap in {3}{4}. "
                      "Edit them or run `git mergetool`; then run `git add`, `git commit` and `git branch -d {0}`",
                      pasteable(short_ref(plan.overlapping->second)), printable(plan.overlapping->host),
                      printable(branch), paths_words(paths), where));
    } else if (!paths.empty()) {
      notes.left.push_back(
          fmt::format("uncommitted edits overlap in {}{}. Edit them or run `git mergetool`, and then `git add`",
                      paths_words(paths), where));
    }
  }

  /// Merges a file such as config or a hook.
  void merge_other_file(const settle::File& file) {
    const auto inside = path_in_repository(repository_, path_of(file));
    settle::Conflict conflict;
    conflict.set_path(path_of(file));
    *conflict.add_files() = file;
    const auto sections = inside == "config" ? with_added_sections(file) : std::nullopt;
    const auto done = is_settled_with_git(inside)
                          ? fail(Errc::kNotFound, "it has changed meanwhile; run the command again")
                      : sections ? decide(file, file.siblings(0), &*sections, /*only_checks=*/false)
                                 : merge_file(conflict, options_, !options_.no_edit);
    if (done) return notes.done.push_back(fmt::format("merged the versions of {}", pasteable(inside)));
    notes.left.push_back(fmt::format("{} is not merged: {}. To choose a host ({}), run: kinfs resolve --host HOST {}",
                                     pasteable(inside), done.error().text, hosts_words(conflict),
                                     pasteable(repository_.folder)));
  }

  const Repository& repository_;
  const MergeOptions& options_;
};

void print_notes(const std::string& path, const RepositoryNotes& notes) {
  for (const auto& note : notes.done) fmt::print("{}  {}\n", pasteable(path), note);
  (void)std::fflush(stdout);
  for (const auto& note : notes.left) complain(fmt::format("{}: {}", pasteable(path), note));
}

Result<void> resolve_with_notes(const Repository& repository, const std::string& host, RepositoryNotes& notes) {
  auto done = check_repository_files(repository).and_then([&] { return merge_stash_lists(repository, notes); });
  for (const auto& checkout : repository.checkouts) {
    const auto kept = version_of_host(repository.file_at(checkout.folder + "/index"), host);
    done = done.and_then([&] { return trees_of_sides(checkout); })
               .and_then([&](const auto& trees) { return IndexMerge::read(repository, checkout, trees); })
               .and_then(
                   [&](const IndexMerge& index) { return index.stash_others(index.version(kept).files, {}, notes); });
  }
  auto plans = done.and_then([&] { return plan_refs(repository, {.host = host}, notes); });
  if (!plans) return pass(std::move(plans));
  // A daemon would settle the index by itself once the branch has moved.
  const auto is_checkout = [](std::string_view inside) { return inside == "HEAD" || inside == "index"; };
  return end_siblings_of(repository, host, is_checkout)
      .and_then([&](const auto&) { return move_refs(repository, *plans, notes); })
      .and_then([&] { return keep_detached_commits(repository, notes); })
      .and_then([&] { return end_siblings_of(repository, host, is_settled_with_git); })
      .and_then([&](const auto& left) -> Result<void> {
        const auto is_left = [&](const auto& one) {
          return is_settled_with_git(path_in_repository(repository, one.first));
        };
        const auto file = std::ranges::find_if(left, is_left);
        if (file == left.end()) return {};
        return fail(Errc::kNotFound, pasteable(file->first) + " has changed meanwhile; run the command again");
      });
}

}  // namespace

Result<bool> merge_repository(const Repository& repository, const MergeOptions& options) {
  const bool has_top = !repository.checkouts.empty() && repository.folder == repository.checkouts[0].top + "/.git";
  const auto path = has_top ? repository.checkouts[0].top : repository.folder;
  RepositoryMerge merge(repository, options);
  const auto done = merge.run();
  if (done && merge.notes.done.empty() && merge.notes.left.empty() && !repository.files.empty())
    merge.notes.done.emplace_back("merged what the hosts have staged and logged");
  print_notes(path, merge.notes);
  return done.map([&] { return merge.notes.left.empty(); });
}

bool is_resolved_by_git(const settle::Conflict& conflict, const settle::File& file) {
  return is_settled_with_git(path_of(file).substr(conflict.path().size() + 1));
}

Result<void> resolve_repository(const settle::Conflict& conflict, const std::string& host, bool dry_run) {
  RepositoryNotes notes;
  auto done = read_repository(conflict.path()).and_then([&](const Repository& one) {
    return dry_run ? check_repository_files(one) : resolve_with_notes(one, host, notes);
  });
  const auto& files = conflict.files();
  const auto first = std::find_if(files.begin(), files.end(), std::bind_front(is_resolved_by_git, std::cref(conflict)));
  if (done && first != files.end()) {
    notes.done.insert(notes.done.begin(),
                      fmt::format("{} the branches and the index of {}{}", dry_run ? "would keep" : "kept",
                                  printable(host.empty() ? first->siblings(0).host() : host),
                                  dry_run ? ", and all other work in branches, tags and stashes" : ""));
  }
  print_notes(conflict.path(), notes);
  return done;
}

}  // namespace kinfs::daemon
