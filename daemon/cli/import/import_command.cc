#include "daemon/cli/import/import_command.h"

#include <fmt/ranges.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/terminal.h"
#include "daemon/cli/import/import.h"
#include "fs/mount/kept_ids.h"

namespace kinfs::daemon {
namespace {

std::set<std::string> paths_of(const IgnoredFiles& ignored) {
  std::set<std::string> out(ignored.others.begin(), ignored.others.end());
  out.insert(ignored.folders.begin(), ignored.folders.end());
  return out;
}

void print_ignored(const IgnoredFiles& found, const LocalChoice& choice) {
  std::vector<std::string> offered, own, shared;
  for (const auto& path : found.others) {
    const bool is_offered = !choice.all_lines && found.offered.contains(path);
    (is_offered ? offered : found.own_files.contains(path) ? own : shared).push_back(path);
  }
  print_paths("kinfs cannot honour these lines of ignore files", found.troubles, SIZE_MAX);
  print_paths(fmt::format("These {} can stay local, with no copy on other hosts and no history",
                          choice.all_lines ? "ignored folders" : "caches"),
              found.folders, SIZE_MAX);
  print_paths("These folders are ignored, but may have the only copy of their files; kinfs would share them", offered,
              SIZE_MAX);
  print_paths("These files can stay this host's own; other hosts would store them, and could read them", own, SIZE_MAX);
  print_paths("These files are ignored, but kinfs would share them with all hosts", shared, SIZE_MAX);
  (void)std::fflush(stdout);
}

LocalChoice ask_for_choice(const IgnoredFiles& proposal) {
  const auto& offered = proposal.offered;
  const bool has_caches = !proposal.patterns.empty();
  LocalChoice out{.caches = !has_caches || is_confirmed("Keep ignored caches local, also new ones?")};
  // A .stignore says what this device keeps back, also of the folders that it has not made yet.
  const auto speaks_for_device = [](const auto& one) {
    return one.second.is_of_syncthing && !one.second.lines.empty();
  };
  const bool asks_for_all = out.caches && (!offered.empty() || std::ranges::any_of(proposal.files, speaks_for_device));
  if (asks_for_all && is_confirmed("Keep all ignored folders local, also new ones, with no copy and no history?"))
    return {.all_lines = true, .caches = true, .folders = offered};
  if (offered.empty() || (offered.size() > 1 && !is_confirmed("Choose single folders to keep local?"))) return out;
  for (const auto& path : offered) {
    if (is_confirmed(fmt::format("Keep just {} local?", printable(path)))) out.folders.insert(path);
  }
  return out;
}

Result<void> check_pattern_counts(const IgnoredFiles& local) {
  for (const auto& [below, patterns] : local.patterns) {
    std::size_t own = 0, of_all = 0;  // as set_local_patterns() sets them
    for (const auto& [pattern, scope] : patterns) {
      own += scope == Scope::kThisHost || pattern.starts_with('!') ? 1 : 0;
      of_all += scope == Scope::kAllHosts ? 1 : 0;
    }
    if (std::max(own, of_all) <= fs::LocalRules::kMostPatterns) continue;
    return fail(
        Errc::kRefused,
        fmt::format(
            "the ignore files in ./{} have more than {} patterns; shorten them, or add --share-ignored to share all",
            printable(below), fs::LocalRules::kMostPatterns));
  }
  return {};
}

/// The mount for a plan is gone by the time that the user reads its path.
std::string with_cluster_paths(std::string text, const std::string& mount, const std::string& directory) {
  const auto from = printable(mount), to = "the cluster's " + printable(directory);
  for (auto at = text.find(from); mount != directory && at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

}  // namespace

bool ImportCommand::asks() const { return !options_.yes && !options_.is_dry_run && ::isatty(STDIN_FILENO) != 0; }

Result<void> ImportCommand::check_room(std::uint64_t equal_bytes) const {
  const unsigned new_stores = start_ != Start::kNewHost ? 0 : local_.folders.empty() ? 1 : 2;
  return check_import_room(*from_, survey_, {data_dir_, options_.moves, new_stores, equal_bytes});
}

Result<void> ImportCommand::confirm(const std::string& directory, const std::string& data_dir, Start start) {
  constexpr std::int64_t kEndOfKilledMs = 3000;
  std::tie(directory_, data_dir_, start_) = std::tie(directory, data_dir, start);
  const bool is_resumed = start == Start::kResumed;
  auto top = open_originals(is_resumed ? directory + kImportSuffix : directory);
  if (!top) return pass(std::move(top));
  from_ = std::move(*top);
  if (!wait_until(kEndOfKilledMs,
                  [this] { return ::flock(from_->fd(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK; }))
    return stays(directory, "is being imported by another command; wait for that one, or end it");
  survey_ = survey_originals(*from_, !is_resumed           ? Removals::kRefuse
                                     : options_.is_dry_run ? Removals::kPassOver
                                                           : Removals::kUndo);
  // A move would take all other files from under the running program.
  if (options_.moves && !is_resumed)
    std::ranges::copy(std::exchange(survey_.busy, {}), std::back_inserter(survey_.obstacles));
  if (options_.is_dry_run) fmt::print("{} has {}\n", printable(from_->path()), survey_.files.words());
  if (options_.is_dry_run) print_paths("These files would stay outside for now", survey_.busy);
  print_paths("These files cannot be imported", survey_.obstacles);
  (void)std::fflush(stdout);
  if (!survey_.obstacles.empty())
    return stays(from_->path(), "is as it was; correct that, then run the same command again");
  auto good = ask_about_ignored();
  if (good) good = check_pattern_counts(local_);
  return good && start == Start::kNewHost ? check_room(0) : good;
}

Result<void> ImportCommand::choose_local(const IgnoredFiles& proposal) {
  const auto choice = ask_for_choice(proposal);
  auto chosen = choice == listed_by_ ? proposal : find_ignored(*from_, choice);
  std::vector<std::string> shared;
  std::ranges::copy_if(chosen.others, std::back_inserter(shared), [](const auto& path) { return path.ends_with('/'); });
  print_paths("These ignored folders would be shared", shared, SIZE_MAX);
  (void)std::fflush(stdout);
  if ((!chosen.others.empty() || !chosen.troubles.empty()) && !is_confirmed("Share all other ignored files?")) {
    return fail(Errc::kCancelled, "nothing was imported; move the files that must not be shared out of " +
                                      printable(from_->path()) + ", and run the command again");
  }
  local_ = std::move(chosen);
  return {};
}

Result<void> ImportCommand::ask_about_ignored() {
  if (options_.shares_ignored) return {};
  listed_by_ = options_.yes && !options_.keeps_caches ? LocalChoice{.all_lines = true} : LocalChoice{.caches = true};
  auto found = find_ignored(*from_, listed_by_);
  // A script may send the messages of init elsewhere, so that nobody would see a question.
  const bool chooses = asks() && !options_.keeps_caches && (!options_.is_first || ::isatty(STDERR_FILENO) != 0);
  const bool is_chosen = options_.yes || options_.keeps_caches || options_.is_dry_run;
  if (!found.oversized.empty() && (chooses || is_chosen))
    return fail(Errc::kRefused, found.oversized + ", or add --share-ignored to share all");
  print_ignored(found, listed_by_);
  listed_ = paths_of(found);
  if (!options_.becomes_near) ignore_files_ = found.files;
  if (chooses) return choose_local(found);
  if (is_chosen) {
    local_ = std::move(found);
  } else if (!listed_.empty() || !found.troubles.empty()) {
    return fail(Errc::kRefused,
                "the folder has ignored files; choose on a terminal, or add --local-caches to keep only caches local, "
                "--yes to keep all ignored folders local, or --share-ignored to share all");
  }
  return {};
}

Result<void> ImportCommand::check_owners(Target& target) const {
  // After the first copy, another owner is a change in the mount.
  if (options_.takes_cluster_owners || !record_.empty()) return {};
  const bool may_map = ::geteuid() != 0 && !target.is_mounted && seed_->has_equal_files();
  auto ids = fs::ids_of_mount(target.socket, target.volume, target.options);
  auto added = ids.and_then([&](const fs::IdMap& map) { return settle_owners(seed_->owners(), map, may_map); });
  if (!added && target.is_mounted) added.error().text += ". For a new map, unmount " + printable(directory_) + " first";
  if (!added) return pass(std::move(added));
  if (added->empty()) return {};
  fmt::print(
      "Your files have other user numbers or groups in the cluster. They stay yours by {}, also in later mounts.\n",
      fmt::join(*added, ","));
  target.options.insert(target.options.end(), added->begin(), added->end());
  return {};
}

std::optional<ImportPlan> ImportCommand::agreed_plan(const OpenPath& to, const fs::IdMap& ids) const {
  for (auto plan = plan_import(*from_, to, local_, record_, seed_->equal_pairs(to));;) {
    plan.print();
    (void)std::fflush(stdout);
    if (!options_.takes_cluster_owners && record_.empty()) {
      auto owners = seed_->owners();
      for (const auto& [pair, path] : plan.other_owners)
        owners.users.try_emplace({ids.users().stored(pair.first), pair.second}, path);
      if (const auto same = settle_owners(owners, ids, /*may_map=*/false); !same)
        plan.obstacles.push_back(same.error().text);
    }
    for (const auto& obstacle : plan.obstacles) complain(with_cluster_paths(obstacle, to.path(), directory_));
    if (!plan.obstacles.empty()) return std::nullopt;
    if (!asks()) return plan;
    if (!is_confirmed("Import by this plan?")) return std::nullopt;
    // The answer may have taken hours, and another host may have imported its files meanwhile.
    auto now = plan_import(*from_, to, local_, record_, std::exchange(plan.equal_pairs, {}));
    if (now.lists_the_same(plan)) return plan;
    fmt::print("Files have changed meanwhile, and so has the plan.\n");
    plan = std::move(now);
  }
}

int ImportCommand::agree_on_plan(Target& target) {
  if (const auto settled = check_owners(target); !settled) return give_up(settled.error());
  const auto ids = fs::ids_of_mount(target.socket, target.volume, target.options);
  if (!ids) return give_up(ids.error());
  const auto place = target.show();
  if (!place) return give_up(place.error());
  const auto to = OpenPath::folder(*place);
  if (!to) {
    return give_up({to.error().code, with_cluster_paths(to.error().text, *place, directory_) +
                                         "; if you have another login there, see `kinfs people`"});
  }
  plan_ = agreed_plan(*to, *ids);
  return plan_ ? kExitDone : kExitAttention;
}

int ImportCommand::agree(Target& target) {
  auto session = Session::open(target.socket);
  const auto status = session.and_then([](Session& open) { return open.status(); });
  if (!status) return give_up(status.error());
  if (start_ == Start::kResumed) {
    const auto read = record_.open(directory_, ImportRecord::store_of(*status, target.volume), /*writes=*/false);
    if (!read) return give_up(read.error());
  }
  if (!options_.is_first || status->hosts.size() != 1) {
    seed_.emplace(std::move(*session), !options_.is_dry_run);
    if (const int code = seed_->compare(*from_, target.socket, target.volume); code != kExitDone) return code;
  }
  if (start_ == Start::kMember) {
    if (const auto fits = check_room(seed_ ? seed_->equal_bytes() : 0); !fits) return give_up(fits.error());
  }
  return seed_ ? agree_on_plan(target) : kExitDone;
}

int ImportCommand::run(const std::string& place) {
  record_ = {};
  const auto from = open_originals(directory_ + kImportSuffix);
  const auto to = OpenPath::folder(place, directory_);
  if (!from || !to) return give_up((from ? to : from).error());
  const auto stop = [&](int code) {
    complain("the files that are not in the mount yet are in " + printable(from->path()));
    return code;
  };
  // The call to the mount also proves that there is one.
  auto ready = description_of(*to).map([](const auto&) {});
  if (ready && seed_ && seed_->roams()) ready = offer_evictions(ignore_files_, *to, place, asks());
  if (!ready) return stop(give_up(ready.error()));
  if (!plan_) local_.print_patterns();
  if (!options_.shares_ignored && !std::ranges::includes(listed_, paths_of(find_ignored(*from, listed_by_)))) {
    complain("the folder has got more ignored files meanwhile; the next run lists them");
    return stop(kExitAttention);
  }
  ImportJob job{plan_ ? plan_->local : local_, place, plan_ ? &*plan_ : nullptr, options_.moves};
  if (seed_) job.prepare = [&](const std::string& path) { seed_->seed(*from, path); };
  const int code = import_folder(*from, *to, job);
  if (code == kExitDone && seed_) seed_->finish();
  if (code != kExitDone || !plan_) return code;
  print_paths("These files in local folders now have siblings; keep one version of each with `mv` or `rm`",
              plan_->local_siblings, SIZE_MAX);
  if (plan_->newer.size() + plan_->older.size() + plan_->like_siblings.size() > plan_->local_siblings.size())
    fmt::print("`kinfs conflicts` lists shared files that differ, and `kinfs resolve` keeps one version of each.\n");
  return code;
}

}  // namespace kinfs::daemon
