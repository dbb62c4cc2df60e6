#include "daemon/cli/files/import_command.h"

#include <unistd.h>

#include <algorithm>

#include "daemon/cli/common/terminal.h"
#include "daemon/cli/files/import.h"
#include "daemon/cli/files/import_seed.h"

namespace kinfs::daemon {
namespace {

Error ignored_files_need_consent() {
  return {Errc::kRefused,
          "the folder has ignored files; add --yes to keep the ignored folders local and share the rest, or "
          "--share-ignored to share all"};
}

std::set<std::string> paths_of(const IgnoredFiles& ignored) {
  std::set<std::string> out(ignored.others.begin(), ignored.others.end());
  out.insert(ignored.folders.begin(), ignored.folders.end());
  return out;
}

bool is_only_host(const std::string& mount) {
  const auto status = Session::through_mount(mount).admin("status");
  return status && status->value("hosts", Json::array()).size() == 1;
}

}  // namespace

bool ImportCommand::asks() const { return !options_.yes && ::isatty(STDIN_FILENO) != 0; }

Result<void> ImportCommand::confirm(const std::string& folder) {
  if (options_.shares_ignored) return {};
  auto top = OpenPath::folder(folder);
  if (!top) return pass(std::move(top));
  auto found = find_ignored(*top);
  print_paths("kinfs cannot honour these lines of ignore files", found.troubles, SIZE_MAX);
  print_paths("These ignored folders can stay local, with no copy on other hosts and no history", found.folders,
              SIZE_MAX);
  print_paths("These files are ignored, but kinfs would share them with all hosts", found.others, SIZE_MAX);
  (void)std::fflush(stdout);
  const bool needs_consent = !found.others.empty() || !found.troubles.empty();
  listed_ = paths_of(found);
  if (!options_.becomes_near) ignore_files_ = found.files;
  // A script of an earlier release may send the messages of init elsewhere, so that nobody would see a question.
  if (asks() && (!options_.is_first || ::isatty(STDERR_FILENO) != 0)) {
    const auto stop = fail(Errc::kCancelled, "nothing was imported; move the files that must not be shared out of " +
                                                 printable(folder) + ", and run the command again");
    const bool makes_local = !found.patterns.empty() && is_confirmed("Keep ignored folders local, also new ones?");
    if ((needs_consent || (!makes_local && !found.folders.empty())) && !is_confirmed("Share all other ignored files?"))
      return stop;
    if (makes_local) local_ = std::move(found);
  } else if (options_.yes) {
    local_ = std::move(found);
  } else if (needs_consent || !found.folders.empty()) {
    if (!options_.is_first) return tl::unexpected(ignored_files_need_consent());
    lacks_consent_ = true;
  }
  return {};
}

Result<void> ImportCommand::adapt_patterns(const OpenPath& mount) {
  if (local_.patterns.empty()) return {};
  auto about = description_of(mount);
  if (!about) return pass(std::move(about));
  local_.adapt_to(*about);
  if (local_.catch_all.empty()) return {};
  return fail(Errc::kRefused, local_.catch_all +
                                  ". Upgrade them, replace that line by the names of the folders that "
                                  "are to be local, or add --share-ignored to share all");
}

std::optional<ImportPlan> ImportCommand::agreed_plan(const OpenPath& from, const OpenPath& to) const {
  for (auto plan = plan_import(from, to, local_);;) {
    plan.print();
    (void)std::fflush(stdout);
    for (const auto& obstacle : plan.obstacles) complain(obstacle);
    if (!plan.obstacles.empty()) return std::nullopt;
    if (!asks()) return plan;
    if (!is_confirmed("Import by this plan?")) return std::nullopt;
    // The answer may have taken hours, and another host may have imported its files meanwhile.
    auto now = plan_import(from, to, local_, std::exchange(plan.equal_pairs, {}));
    if (now.lists_the_same(plan)) return plan;
    fmt::print("Files have changed meanwhile, and so has the plan.\n");
    plan = std::move(now);
  }
}

int ImportCommand::run(const std::string& originals, const std::string& mount) {
  const auto from = open_originals(originals);
  const auto to = OpenPath::folder(mount);
  if (!from || !to) return give_up((from ? to : from).error());
  const auto stop = [&](int code) {
    complain("nothing was removed: the originals are in " + printable(originals));
    return code;
  };
  if (lacks_consent_) {
    // Scripts of earlier releases answer no question. But hosts may have joined since an interrupted run.
    if (!is_only_host(mount)) return stop(give_up(ignored_files_need_consent()));
    complain(
        "note: all ignored files are imported as shared. Before you invite a host, remove each secret, and run `kinfs "
        "forget` for it");
  }
  const bool needs_plan = !options_.is_first || !is_only_host(mount);
  const auto offer = [&] { return offer_evictions(ignore_files_, *to, asks()); };
  if (const int code = needs_plan ? seed_from(*from, mount, offer) : kExitDone; code != kExitDone) return stop(code);
  if (const auto adapted = adapt_patterns(*to); !adapted) return stop(give_up(adapted.error()));
  const auto plan = needs_plan ? agreed_plan(*from, *to) : std::nullopt;
  if (needs_plan && !plan) return stop(kExitAttention);
  if (!needs_plan) local_.print_patterns();
  if (!options_.shares_ignored && !lacks_consent_ && !std::ranges::includes(listed_, paths_of(find_ignored(*from)))) {
    complain("the folder has got more ignored files meanwhile; the next run lists them");
    return stop(kExitAttention);
  }
  const int code = import_folder(*from, *to, plan ? plan->local : local_, plan ? &*plan : nullptr);
  if (code == kExitDone && plan && plan->newer.size() + plan->older.size() != 0)
    fmt::print(
        "`kinfs conflicts` lists the files that differ, and `kinfs resolve` keeps one version of each. Do that "
        "before\n`git add`: git does not ignore the sibling of an ignored file.\n");
  return code;
}

}  // namespace kinfs::daemon
