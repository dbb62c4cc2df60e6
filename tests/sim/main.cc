// kinfs-sim SEED | --seeds A..B | --scenario FILE...: whole clusters of the real core under faults, judged from
// outside. Exit codes: 0 nothing was found, 1 something was (or was not, with --find), 2 usage, which includes
// --find with a scenario that fails without the bug.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <map>
#include <mutex>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "sim/alone_workload.h"
#include "sim/day_workload.h"
#include "sim/document_workload.h"
#include "sim/file_workload.h"
#include "sim/lease_workload.h"
#include "sim/link_workload.h"
#include "sim/lock_workload.h"
#include "sim/mixed_workload.h"
#include "sim/mount_bugs.h"
#include "sim/mutex_workload.h"
#include "sim/nat_workload.h"
#include "sim/scenario.h"
#include "sim/workload.h"
#include "sim/writer_workload.h"

namespace {

using namespace kinfs::sim;

const std::map<std::string, PlantedBug> kBugs{
    {"ack-before-save", PlantedBug::kAckBeforeSave},
    {"forget-hint", PlantedBug::kForgetHint},
    {"prefix-supersede", PlantedBug::kPrefixSupersede},
    {"reuse-dots", PlantedBug::kReuseDots},
    {"skip-absent-repair", PlantedBug::kSkipAbsentRepair},
    {"retry-is-new-event", PlantedBug::kRetryIsNewEvent},
    {"sync-before-disk", PlantedBug::kSyncBeforeDisk},
    {"vouch-for-lost-dots", PlantedBug::kVouchForLostDots},
    {"vouch-for-unseen-events", PlantedBug::kVouchForUnseenEvents},
    {"confirm-before-sync", PlantedBug::kConfirmBeforeSync},
    {"replay-unsynced", PlantedBug::kReplayUnsynced},
    {"only-patch", PlantedBug::kOnlyPatch},
    {"only-delta", PlantedBug::kOnlyDelta},
    {"show-unsynced", PlantedBug::kShowUnsynced},
    {"commit-rows-alone", PlantedBug::kCommitRowsAlone},
    {"take-without-value", PlantedBug::kTakeWithoutValue},
    {"settle-unused", PlantedBug::kSettleUnused},
    {"shorten-inventory", PlantedBug::kShortenInventory},
    {"checkpoint-no-work", PlantedBug::kCheckpointNoWork},
    {"count-damaged", PlantedBug::kCountDamaged},
    {"count-roots-alone", PlantedBug::kCountRootsAlone},
    {"count-on-absent", PlantedBug::kCountOnAbsent},
    {"await-full-host", PlantedBug::kAwaitFullHost},
    {"send-to-full-host", PlantedBug::kSendToFullHost},
    {"leave-last-copies", PlantedBug::kLeaveLastCopies},
    {"keep-loss-quiet", PlantedBug::kKeepLossQuiet},
    {"skip-row-index", PlantedBug::kSkipRowIndex},
    {"trust-delta", PlantedBug::kTrustDelta},
    {"confirm-without-base", PlantedBug::kConfirmWithoutBase},
    {"forget-block-hint", PlantedBug::kForgetBlockHint},
    {"trust-old-disk", PlantedBug::kTrustOldDisk},
    {"half-batch", PlantedBug::kHalfBatch},
    {"stale-sums", PlantedBug::kStaleSums},
    {"compare-skips-absent", PlantedBug::kCompareSkipsAbsent},
    {"adopt-peers-row", PlantedBug::kAdoptPeersRow},
    {"conclude-absence", PlantedBug::kConcludeAbsence},
    {"answer-before-hint", PlantedBug::kAnswerBeforeHint},
    {"sync-before-acked", PlantedBug::kSyncBeforeAcked},
    {"read-before-synced", PlantedBug::kReadBeforeSynced},
    {"drop-before-read", PlantedBug::kDropBeforeRead},
    {"vouch-for-erased-dots", PlantedBug::kVouchForErasedDots},
    {"scrub-looks-away", PlantedBug::kScrubLooksAway},
    {"restore-from-one", PlantedBug::kRestoreFromOne},
    {"read-incomplete", PlantedBug::kReadIncomplete},
    {"show-before-kept", PlantedBug::kShowBeforeKept},
    {"successor-forgets", PlantedBug::kSuccessorForgets},
    {"surrender-unconfirmed", PlantedBug::kSurrenderUnconfirmed},
    {"keep-from-successors", PlantedBug::kKeepFromSuccessors},
    {"reap-without-horizon", PlantedBug::kReapWithoutHorizon},
    {"no-floor", PlantedBug::kNoFloor},
    {"floors-stay", PlantedBug::kFloorsStay},
    {"keep-limit", PlantedBug::kKeepLimit},
    {"forget-tree-ref", PlantedBug::kForgetTreeRef},
    {"forward-twice", PlantedBug::kForwardTwice},
    {"same-unseen", PlantedBug::kSameUnseen},
    {"take-over-first", PlantedBug::kTakeOverFirst},
    {"adopt-peers-volumes", PlantedBug::kAdoptPeersVolumes},
    {"reclaim-asks-owners", PlantedBug::kReclaimAsksOwners},
    {"reclaim-young", PlantedBug::kReclaimYoung},
    {"count-rows-alone", PlantedBug::kCountRowsAlone},
    {"leave-late-files", PlantedBug::kLeaveLateFiles},
    {"leave-loops", PlantedBug::kLeaveLoops},
    {"drop-reflogs", PlantedBug::kDropReflogs},
    {"leave-old-names", PlantedBug::kLeaveOldNames},
    {"leave-late-edits", PlantedBug::kLeaveLateEdits},
    {"forget-writers", PlantedBug::kForgetWriters},
    {"drop-orphans", PlantedBug::kDropOrphans},
    {"close-early", PlantedBug::kCloseEarly},
    {"forget-reads", PlantedBug::kForgetReads},
    {"take-unseen", PlantedBug::kTakeUnseen},
    {"contest-without-vote", PlantedBug::kContestWithoutVote},
    {"look-once", PlantedBug::kLookOnce},
    {"vouch-for-contested", PlantedBug::kVouchForContested},
    {"tell-owners-alone", PlantedBug::kTellOwnersAlone},
    {"count-keepers", PlantedBug::kCountKeepers},
    {"forget-journal", PlantedBug::kForgetJournal},
    {"pass-journal-by", PlantedBug::kPassJournalBy},
    {"relay-at-once", PlantedBug::kRelayAtOnce},
    {"hide-changes", PlantedBug::kHideChanges},
    {"hide-gap", PlantedBug::kHideGap},
    {"ask-elsewhere", PlantedBug::kAskElsewhere},
    {"count-scans", PlantedBug::kCountScans},
    {"forget-uses", PlantedBug::kForgetUses},
    {"evict-unconfirmed", PlantedBug::kEvictUnconfirmed},
    {"keep-when-short", PlantedBug::kKeepWhenShort},
    {"yield-open-files", PlantedBug::kYieldOpenFiles},
    {"forget-overwrites", PlantedBug::kForgetOverwrites},
    {"clone-by-order", PlantedBug::kCloneByOrder},
    {"ignore-clones", PlantedBug::kIgnoreClones},
    {"hear-banned", PlantedBug::kHearBanned},
    {"gossip-bans", PlantedBug::kGossipBans},
    {"forget-bans", PlantedBug::kForgetBans},
    {"trust-accomplices", PlantedBug::kTrustAccomplices},
    {"keep-floors", PlantedBug::kKeepFloors},
    {"distrust-removed", PlantedBug::kDistrustRemoved},
    {"ignore-inviter", PlantedBug::kIgnoreInviter},
    {"flood-thin-line", PlantedBug::kFloodThinLine},
    {"remember-rows-alone", PlantedBug::kRememberRowsAlone},
    {"send-unguarded", PlantedBug::kSendUnguarded},
    {"open-unchecked", PlantedBug::kOpenUnchecked},
    {"open-by-quorum", PlantedBug::kOpenByQuorum},
    {"witness-unchecked", PlantedBug::kWitnessUnchecked},
    {"forget-spared", PlantedBug::kForgetSpared},
    {"send-carried-too", PlantedBug::kSendCarriedToo},
    {"forget-lost-names", PlantedBug::kForgetLostNames},
    {"remove-first", PlantedBug::kRemoveFirst},
    {"trust-hints", PlantedBug::kTrustHints},
    {"trust-resting-peers", PlantedBug::kTrustRestingPeers},
    {"count-standstill", PlantedBug::kCountStandstill},
    {"send-mid-save", PlantedBug::kSendMidSave},
    {"rows-outlive-blocks", PlantedBug::kRowsOutliveBlocks},
    {"forget-absent", PlantedBug::kForgetAbsent},
    {"skip-inventory", PlantedBug::kSkipInventory},
    {"forget-leases", PlantedBug::kForgetLeases},
    {"forget-lock-owners", PlantedBug::kForgetLockOwners},
    {"lock-by-one-vote", PlantedBug::kLockByOneVote},
    {"jump-lock-queue", PlantedBug::kJumpLockQueue},
    {"unlock-unsent", PlantedBug::kUnlockUnsent},
    {"lock-unread", PlantedBug::kLockUnread},
    {"answer-before-holders", PlantedBug::kAnswerBeforeHolders},
    {"relay-before-holders", PlantedBug::kRelayBeforeHolders},
    {"confirm-strangers", PlantedBug::kConfirmStrangers},
    {"confirm-before-mounts", PlantedBug::kConfirmBeforeMounts},
    {"skip-comparison", PlantedBug::kSkipComparison},
    {"keep-term", PlantedBug::kKeepTerm},
    {"forget-grants", PlantedBug::kForgetGrants},
    {"no-lease-margin", PlantedBug::kNoLeaseMargin},
    {"lease-from-answer", PlantedBug::kLeaseFromAnswer},
    {"lease-while-asleep", PlantedBug::kLeaseWhileAsleep},
    {"small-circle", PlantedBug::kSmallCircle},
    {"renew-for-ever", PlantedBug::kRenewForEver},
    {"lease-keys", PlantedBug::kLeaseKeys},
    {"await-silently", PlantedBug::kAwaitSilently},
    {"trust-share", PlantedBug::kTrustShare},
    {"show-while-filling", PlantedBug::kShowWhileFilling},
    {"hint-for-all", PlantedBug::kHintForAll},
    {"drop-overtaken", PlantedBug::kDropOvertaken},
    {"trust-carrier", PlantedBug::kTrustCarrier},
    {"carry-in-any-order", PlantedBug::kCarryInAnyOrder},
    {"carry-rows-alone", PlantedBug::kCarryRowsAlone},
    {"carry-for-thieves", PlantedBug::kCarryForThieves},
    {"count-by-clock", PlantedBug::kCountByClock},
    {"give-no-dates", PlantedBug::kGiveNoDates},
    {"date-below-limit", PlantedBug::kDateBelowLimit},
    {"reap-undated", PlantedBug::kReapUndated},
    {"trust-any-limit", PlantedBug::kTrustAnyLimit},
    {"date-by-clock", PlantedBug::kDateByClock},
    {"agree-across-disks", PlantedBug::kAgreeAcrossDisks},
    {"skip-laptop-blocks", PlantedBug::kSkipLaptopBlocks},
    {"pass-reclaimed", PlantedBug::kPassReclaimed},
    {"keep-all-on-laptops", PlantedBug::kKeepAllOnLaptops},
    {"name-needs-twice", PlantedBug::kNameNeedsTwice},
    {"leave-with-contacts", PlantedBug::kLeaveWithContacts},
    {"reap-only-together", PlantedBug::kReapOnlyTogether},
    {"reap-without-absent", PlantedBug::kReapWithoutAbsent},
    {"give-graves-back", PlantedBug::kGiveGravesBack},
    {"usual-quorums", PlantedBug::kUsualQuorums},
    {"change-awaits-laptops", PlantedBug::kChangeAwaitsLaptops},
    {"laptops-own", PlantedBug::kLaptopsOwn},
    {"refill-from-all", PlantedBug::kRefillFromAll},
    {"laptops-fill-each-other", PlantedBug::kLaptopsFillEachOther},
    {"alarm-after-boot", PlantedBug::kAlarmAfterBoot},
    {"restore-from-all", PlantedBug::kRestoreFromAll},
    {"await-idle-laptop", PlantedBug::kAwaitIdleLaptop},
    {"serve-unfilled", PlantedBug::kServeUnfilled},
    {"trust-incomplete", PlantedBug::kTrustIncomplete},
    {"forget-uncompared", PlantedBug::kForgetUncompared},
    {"forget-queue", PlantedBug::kForgetQueue},
    {"read-past-queue", PlantedBug::kReadPastQueue},
    {"flush-at-once", PlantedBug::kFlushAtOnce},
    {"skip-recall", PlantedBug::kSkipRecall},
    {"forget-write-lease", PlantedBug::kForgetWriteLease},
    {"give-back-early", PlantedBug::kGiveBackEarly},
    {"send-no-receipts", PlantedBug::kSendNoReceipts},
    {"pass-before-blocks", PlantedBug::kPassBeforeBlocks},
    {"forget-shrunk", PlantedBug::kForgetShrunk},
    {"pass-in-units", PlantedBug::kPassInUnits},
    {"stop-horizon", PlantedBug::kStopHorizon},
    {"leave-own-files", PlantedBug::kLeaveOwnFiles},
    {"mix-own-files", kMixOwnFiles},
    {"take-own-files", kTakeOwnFiles},
    {"forget-programs", kForgetPrograms},
    {"lose-unread", kLoseUnread},
    {"forget-choices", kForgetChoices},
    {"least-room", PlantedBug::kLeastRoom},
    {"skip-renewals", PlantedBug::kSkipRenewals},
    {"drop-siblings", PlantedBug::kDropSiblings},
    {"lose-moved", PlantedBug::kLoseMoved},
    {"copy-on-move", PlantedBug::kCopyOnMove},
    {"return-removed", PlantedBug::kReturnRemoved},
    {"deny-done", PlantedBug::kDenyDone},
    {"short-memory", PlantedBug::kShortMemory},
    {"forget-branches", PlantedBug::kForgetBranches},
    {"drop-other-links", PlantedBug::kDropOtherLinks},
    {"forget-xattrs", PlantedBug::kForgetXattrs},
    {"forget-modes", PlantedBug::kForgetModes},
    {"trust-past-rights", kTrustPastRights},
    {"miss-linked-logs", kMissLinkedLogs},
    {"trust-clocks", kTrustClocks},
    {"share-local-folders", kShareLocalFolders},
    {"forget-closings", kForgetClosings},
    {"revive-as-copy", kReviveAsCopy},
    {"hide-moves", kHideMoves},
    {"hide-gaps", kHideGaps},
    {"skip-pause", kSkipPause},
    {"snapshot-live-rows", kSnapshotLiveRows},
    {"drop-oldest", kDropOldest},
    {"trust-writers", kTrustWriters},
    {"import-over", kImportOver},
    {"empty-local-copies", kEmptyLocalCopies},
    {"show-removed-folders", kShowRemovedFolders},
    {"hide-local-files", kHideLocalFiles},
    {"reuse-events", PlantedBug::kReuseEvents},
};

const std::string& name_of(PlantedBug bug) {
  static const std::string none = "none";
  const auto it = std::find_if(kBugs.begin(), kBugs.end(), [&](const auto& known) { return known.second == bug; });
  return it == kBugs.end() ? none : it->first;
}

RunResult run(const RunOptions& options) {
  if (options.all) return run_mixed(options);
  if (options.links) return run_links(options);
  if (options.locks) return run_locks(options);
  if (options.leases) return run_leases(options);
  if (options.alone) return run_alone(options);
  if (options.mutex) return run_mutex(options);
  if (options.nat) return run_behind_nat(options);
  if (options.power) return run_documents(options);
  if (options.imports) return with_writers({}, options);
  if (options.days) return with_days({}, options);
  return options.files ? with_days(with_writers(run_files(options), options), options) : run_seed(options);
}

int run_one(const RunOptions& options) {
  const auto seed = options.seed;
  const auto result = run(options);
  fmt::print("seed {}: {}\n", seed, result.census());
  for (const auto& v : result.violations) fmt::print("seed {}: VIOLATION: {}\n", seed, v);
  return result.violations.empty() ? 0 : 1;
}

struct Totals {
  std::uint64_t seeds = 0, operations = 0, faults = 0, siblings = 0, lossy_cuts = 0, lines = 0;
  std::uint64_t degraded_puts = 0, hints = 0, repairs = 0, retries = 0;
  std::multiset<Case> reached;
  void add(const RunResult& r) {
    reached.insert(r.reached.begin(), r.reached.end());
    ++seeds;
    operations += r.operations;
    faults += r.faults.events();
    siblings += r.true_siblings;
    lines += r.lines;
    lossy_cuts += r.faults.power_cuts_that_lost;
    degraded_puts += r.counters.degraded_puts;
    hints += r.counters.hints_delivered;
    repairs += r.counters.repairs;
    retries += r.counters.retries_collapsed;
  }
  double mean(std::uint64_t sum) const {
    return seeds == 0 ? 0 : static_cast<double>(sum) / static_cast<double>(seeds);
  }
};

/// Returns the exit code: 1 if too little has happened in the runs.
int check_floors(const RunOptions& options, const Totals& totals) {
  if (options.all && !check_cases(totals.reached, totals.seeds)) return 1;
  if (options.all || options.imports) {
    fmt::print("{:.1f} confirmed lines were checked per seed; 10 are the least\n", totals.mean(totals.lines));
    return totals.seeds >= 20 && totals.mean(totals.lines) < 10 ? 1 : 0;
  }
  if (options.alone) {
    const auto leased = totals.reached.count(Case::kPutAheadWithLease);
    fmt::print("{} runs had a put ahead under the write lease; {} are the least\n", leased, totals.seeds / 2);
    return leased < totals.seeds / 2 ? 1 : 0;
  }
  if (options.links) {
    fmt::print("{:.1f} changes were tried per seed; 40 are the least\n", totals.mean(totals.operations));
    return totals.seeds >= 20 && totals.mean(totals.operations) < 40 ? 1 : 0;
  }
  if (options.mutex) {
    fmt::print("the name was taken {:.1f} times per seed; 10 are the least\n", totals.mean(totals.lines));
    return totals.seeds >= 20 && totals.mean(totals.lines) < 10 ? 1 : 0;
  }
  if (options.locks || options.leases || options.nat) {
    fmt::print("{:.1f} reads were checked per seed; 20 are the least\n", totals.mean(totals.lines));
    return totals.seeds >= 20 && totals.mean(totals.lines) < 20 ? 1 : 0;
  }
  const bool thin = !options.days && totals.seeds >= 20 &&
                    (totals.mean(totals.operations) < 200 || totals.mean(totals.faults) < 3 ||
                     (options.files ? totals.mean(totals.lines) < 20
                                    : totals.mean(totals.siblings) < 1 || totals.mean(totals.lossy_cuts) < 1));
  if (thin)
    fmt::print(
        "too little happened for this to prove anything: 200 operations and 3 faults are the least per seed, and {}\n",
        options.files ? "20 lines that must be there" : "1 sibling and 1 power cut that loses data");
  return thin ? 1 : 0;
}

// `find`: stop at the first seed that fails with the planted bug and passes without it, and succeed then.
int run_many(std::uint64_t first, std::uint64_t last, const RunOptions& options, bool find, unsigned threads) {
  std::atomic<std::uint64_t> next{first};
  std::atomic<bool> stop{false};
  std::mutex mutex;
  Totals totals;
  std::map<std::uint64_t, std::vector<std::string>> failed;
  const auto start = std::chrono::steady_clock::now();
  std::vector<std::thread> workers;
  for (unsigned t = 0; t < threads; ++t) {
    workers.emplace_back([&] {
      for (std::uint64_t seed = next++; seed <= last && !stop; seed = next++) {
        auto one = options;
        one.seed = seed;
        const auto result = run(one);
        one.bug = PlantedBug::kNone;
        const bool counts = !result.violations.empty() && (!find || run(one).violations.empty());
        const std::lock_guard lock(mutex);
        totals.add(result);
        if (!counts) continue;
        failed.emplace(seed, result.violations);
        if (find || failed.size() >= 20) stop = true;
      }
    });
  }
  for (auto& w : workers) w.join();
  const auto seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  for (const auto& [seed, violations] : failed) {
    for (const auto& v : violations) fmt::print("seed {}: VIOLATION: {}\n", seed, v);
  }
  fmt::print("{} seeds in {:.1f} s ({:.0f} a minute), {} failed\n", totals.seeds, seconds,
             static_cast<double>(totals.seeds) * 60 / seconds, failed.size());
  fmt::print(
      "mean per seed: {:.1f} operations, {:.2f} faults, {:.2f} reads with siblings, {:.2f} power cuts that lost "
      "data, {:.1f} degraded puts, {:.1f} hints delivered, {:.1f} repairs, {:.2f} retries collapsed\n",
      totals.mean(totals.operations), totals.mean(totals.faults), totals.mean(totals.siblings),
      totals.mean(totals.lossy_cuts), totals.mean(totals.degraded_puts), totals.mean(totals.hints),
      totals.mean(totals.repairs), totals.mean(totals.retries));
  if (find) {
    fmt::print("{} was {}\n", name_of(options.bug), failed.empty() ? "NOT FOUND" : "found");
    return failed.empty() ? 1 : 0;
  }
  if (!failed.empty()) {
    fmt::print("replay one with the same options, and instead of --seeds: --trace {}\n", failed.begin()->first);
    return 1;
  }
  return check_floors(options, totals);
}

/// Returns how many scenarios are not as told, or nullopt if a step has thrown an exception.
std::optional<int> play_all(const std::vector<std::string>& paths, PlantedBug bug, bool trace) {
  int failed = 0;
  bool has_thrown = false;
  for (const auto& path : paths) {
    const auto played = play_scenario(path, trace, bug);
    fmt::print("{}: {}\n", path, played ? "as told" : played.error().text);
    failed += played ? 0 : 1;
    has_thrown = has_thrown || (!played && played.error().code == kinfs::Errc::kFormat);
  }
  return has_thrown ? std::nullopt : std::optional(failed);
}

/// A bug is found if the scenarios pass without it, and a checker or an expectation fails with it.
int find_in_scenarios(const std::vector<std::string>& paths, const std::vector<PlantedBug>& bugs, bool trace) {
  if (play_all(paths, PlantedBug::kNone, false) != 0) {
    fmt::print(stderr, "kinfs-sim: a scenario fails without a planted bug, so it cannot show one\n");
    return 2;
  }
  int rc = 0;
  for (const auto bug : bugs) {
    const bool is_found = play_all(paths, bug, trace).value_or(0) > 0;
    fmt::print("{} was {}\n", name_of(bug), is_found ? "found" : "NOT FOUND");
    if (!is_found) rc = 1;
  }
  return rc;
}

/// NAME,NAME,...; nullopt, and a message, where there is no such bug.
std::optional<std::vector<PlantedBug>> parse_bugs(const std::string& names) {
  std::vector<PlantedBug> out;
  std::istringstream in(names);
  for (std::string name; std::getline(in, name, ',');) {
    const auto it = kBugs.find(name);
    if (it == kBugs.end()) {
      fmt::print(stderr, "kinfs-sim: no planted bug is called '{}'; there are:", name);
      for (const auto& [known, b] : kBugs) fmt::print(stderr, " {}", known);
      fmt::print(stderr, "\n");
      return std::nullopt;
    }
    out.push_back(it->second);
  }
  if (out.empty()) out.push_back(PlantedBug::kNone);
  return out;
}

std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_range(const std::string& text) {
  const auto dots = text.find("..");
  if (dots == std::string::npos) return std::nullopt;
  try {
    const auto first = std::stoull(text.substr(0, dots));
    const auto last = std::stoull(text.substr(dots + 2));
    if (first > last) return std::nullopt;
    return std::pair{first, last};
  } catch (const std::exception&) {
    return std::nullopt;
  }
}

void add_kinds_of_runs(CLI::App& app, RunOptions& options) {
  app.add_flag("--members", options.members, "hosts join and leave in each run, not in a quarter of them");
  auto* files =
      app.add_flag("--files", options.files, "programs work with files in mounts, instead of clients with rows");
  app.add_flag("--roaming", options.roaming, "with --files or --locks: hosts roam in each run");
  app.add_flag("--days", options.days, "with --files: only the last part of each run, two days apart")->needs(files);
  app.add_flag("--power", options.power, "with --files: large files, power cuts and long absences")->needs(files);
  app.add_flag("--commits", options.commits, "with --power: cuts in the middle of fsyncs")->needs("--power");
  app.add_flag("--all", options.all, "each seed draws a mix of features and faults")->excludes(files);
  app.add_flag("--disks", options.disks, "with --all: each run has unequal disks, of which some stay full")
      ->needs("--all");
  app.add_flag("--imports", options.imports, "hosts import files, and rename caches to local names")->excludes(files);
  app.add_flag("--links", options.links, "programs make hard links and set attributes in mounts")->excludes(files);
  app.add_flag("--locks", options.locks, "programs count under locks in mounts")->excludes(files);
  app.add_flag("--leases", options.leases, "programs look at each change of other mounts at once")->excludes(files);
  app.add_flag("--alone", options.alone, "one host works alone and puts ahead, until trouble or a visitor comes")
      ->excludes(files);
  app.add_flag("--mutex", options.mutex, "programs take turns by making and removing a name")->excludes(files);
  app.add_flag("--nat", options.nat, "one server, and laptops that reach only it; one is away")->excludes(files);
  app.add_option("--hosts", options.hosts, "so many in each run; roaming ones also meet away from the others")
      ->check(CLI::Range(2, 64));
  app.add_flag("--slow-disk", options.slow_disk, "by itself or with --all: the syncs of one host take up to 5 s");
  app.add_flag("--no-leases", options.no_leases, "hosts read by quorum in each run, not in a third of them");
}

}  // namespace

int main(int argc, char** argv) {
  CLI::App app("Runs whole clusters from seeds, with faults, and checks what they promise.", "kinfs-sim");
  RunOptions options;
  std::string seeds, bug_names;
  bool trace = false, find = false;
  unsigned threads = std::max(1u, std::thread::hardware_concurrency());
  auto* one = app.add_option("SEED", options.seed, "one run; a failing one prints its trace");
  auto* many = app.add_option("--seeds", seeds, "A..B: all of these");
  add_kinds_of_runs(app, options);
  app.add_option("--bug", bug_names, "a planted bug, to see that it is found; with --find also several: NAME,NAME");
  app.add_flag("--find", find, "with --bug, and --seeds or --scenario: succeed where each bug is found")
      ->needs("--bug")
      ->excludes(one);
  std::vector<std::string> scenarios;
  app.add_option("--scenario", scenarios, "play these scenario files instead")->check(CLI::ExistingFile);
  app.add_flag("--trace", trace, "print every message and fault of the run");
  app.add_option("--threads", threads, "runs at a time");
  one->excludes(many);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& e) {
    return app.exit(e) == 0 ? 0 : 2;
  }
  const auto bugs = parse_bugs(bug_names);
  if (!bugs) return 2;
  const auto with = [&options](PlantedBug bug, bool traces) {
    options.bug = bug;
    options.trace = traces;
    return options;
  };
  if (bugs->size() > 1 && !find) {
    fmt::print(stderr, "kinfs-sim: several bugs take --find\n");
    return 2;
  }
  if (!scenarios.empty()) {
    if (find) return find_in_scenarios(scenarios, *bugs, trace);
    return play_all(scenarios, bugs->front(), trace) == 0 ? 0 : 1;
  }
  int rc = 0;
  if (many->count() > 0) {
    const auto range = parse_range(seeds);
    if (!range) {
      fmt::print(stderr, "kinfs-sim: --seeds wants A..B with A <= B, not '{}'\n", seeds);
      return 2;
    }
    for (const auto b : *bugs) rc |= run_many(range->first, range->second, with(b, false), find, threads);
    return rc;
  }
  if (one->count() == 0) {
    fmt::print(stderr, "kinfs-sim: name a SEED, or --seeds A..B\n");
    return 2;
  }
  rc = run_one(with(bugs->front(), trace));
  if (rc != 0 && !trace) return run_one(with(bugs->front(), true));
  return rc;
}
