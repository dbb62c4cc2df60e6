#include "daemon/cli/setup/old_disk.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "daemon/base/history_handover.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/waiting.h"
#include "daemon/cli/setup/handing_over.h"
#include "daemon/cli/setup/last_copies.h"
#include "daemon/cli/setup/only_server.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kToKeepAll =
    "to keep everything, leave the code out, which copies the old disk. If that fails, add --force, and keep the old "
    "disk";

/// With a short time limit, a daemon at rest would answer before it has noticed a dead peer.
Result<Status> patient_status(const Config& config) { return status_at(config.socket); }

struct DiskRisks {
  std::vector<std::string> words;
  bool is_counted = false;
  void add_doubt(const std::string& why) {
    if (!why.empty()) words.push_back("this host may have the only copy of some files: " + printable(why));
  }
  void add_count(const LastCopies& last);
};

void DiskRisks::add_count(const LastCopies& last) {
  if (!last.shared.empty()) {
    words.push_back(fmt::format("this host has the only copy in reach of {}:{}", amount_words(last.shared.amount),
                                last.shared.text()));
    for (const auto& host : last.report.hosts) {
      const auto* trouble = host.state == CountedHost::State::kAway ? "does not answer"
                            : host.is_leaving                       ? "is about to give up its own copies"
                            : host.free_bytes == 0                  ? "has a full disk"
                                                                    : nullptr;
      if (!host.is_left_out && trouble != nullptr) words.push_back(fmt::format("{} {}", printable(host.name), trouble));
    }
  }
  if (!last.local.empty()) {
    words.push_back(fmt::format("this host has the only copy of {} in local folders:{}",
                                amount_words(last.local.amount), last.local.text()));
  }
  const auto failures = last.failures();
  if (!failures.empty())
    words.push_back("this host may have the only copy of files that cannot be counted:" + failures);
  is_counted = failures.empty();
}

DiskRisks risks_of_refill(const Config& config, std::uint64_t most) {
  DiskRisks out;
  const auto status = patient_status(config);
  if (!status) out.add_doubt("kinfsd runs, but does not answer");
  // A daemon on a new disk has nothing to lose until it has reached another host.
  if (!status || (!status->cluster.knows_members && status->disk.block_bytes == 0)) return out;
  const auto last =
      count_last_copies(config.socket, {.without = {status->node.id}, .intent = CountRequest::Intent::kGiveUp}, most);
  if (last) {
    out.add_count(*last);
  } else {
    out.add_doubt(last.error().text);
  }
  out.add_doubt(unsent_words(patient_status(config).value_or(*status)));
  return out;
}

Result<bool> check_no_last_copy(const Config& config, bool force) {
  const auto risks = risks_of_refill(config, force ? FileList::kAll : FileList::kSome);
  if (risks.words.empty()) return risks.is_counted;
  const auto words = fmt::format("{}\nkinfs: ", fmt::join(risks.words, "\nkinfs: "));
  if (!force) return fail(Errc::kRefused, words + kToKeepAll);
  complain(fmt::format("{}warning: {} may have the only copy of some files; keep it", words, config.data_dir));
  return risks.is_counted;
}

}  // namespace

DiskSeal::DiskSeal(const Config& config)
    : session_(Session::open(config.socket)),
      sealed_(session_.and_then([](Session& open) { return open.admin(kSealCommand); })) {
  constexpr std::int64_t kDrainMs = 5000;
  if (!sealed_) return;
  wait_until(kDrainMs, [&] {
    // Rows that are on their way to another host are no hints, and the count could overtake them.
    const bool is_idle = session_->admin(kSealCommand).value_or(Json::object()).value("is_idle", true);
    const auto status = patient_status(config);
    return !status || std::ranges::all_of(others_up(*status), [&](const Status::Host& host) {
      return is_idle && host.hints + status->only_here == 0;
    });
  });
}

Result<void> DiskSeal::check(bool force) {
  const auto again = sealed_.and_then([this](const Json&) { return session_->admin(kSealCommand); });
  if (again && again->value("was_sealed", false)) return {};
  const std::string words = "kinfsd may have taken writes since the count, which only the old disk has; ";
  if (!force) return fail(Errc::kRefused, words + "run this again");
  complain(words + "keep that disk");
  return {};
}

Result<bool> release_old_disk(const Config& config, bool force) {
  auto is_counted = check_no_last_copy(config, force);
  if (!is_counted) return is_counted;
  if (const auto status = patient_status(config); status ? !status->cluster.knows_members : force) return is_counted;
  auto left = hand_history_over(config.socket, {.may_drop = force, .way_out = kToKeepAll});
  if (!left) return pass(std::move(left));
  if (!left->empty()) complain(*left);
  return is_counted;
}

void start_on_old_disk(const Launcher& launcher, const Config& config) {
  constexpr std::int64_t kMeetMs = 10'000;
  complain(fmt::format("starting kinfsd on {}, to count the copies there", config.data_dir));
  if (const auto started = launcher.start(config, true); !started) {
    return complain(fmt::format("{}\nkinfs: warning: {} may have the only copy of some files; keep it",
                                started.error().text, config.data_dir));
  }
  wait_until(kMeetMs, [&] {
    const auto status = patient_status(config);
    return !status || (std::ranges::all_of(status->hosts, &Status::Host::is_up) && unsent_words(*status).empty());
  });
}

void name_lost_with_disk(const Config& config) {
  constexpr std::int64_t kFillMs = 15'000;
  complain("the old disk was not counted. Local folders, unsent changes and history that only it had do not come back");
  Result<Status> status;
  const bool is_filled = wait_until(kFillMs, [&] {
    status = patient_status(config);
    return !status || status->node.roaming || (status->database.incomplete == 0 && !status->database.lacks_blocks);
  });
  if (status && status->node.roaming) return;  // the near hosts have all that it has sent
  const auto last = count_last_copies(config.socket, {}, FileList::kAll);
  if (last && !last->broken.empty()) complain("without the old disk, " + lost_words(last->broken, last->report));
  if (!is_filled || !last || !last->failures().empty())
    complain("not all files can be counted yet; after `kinfs sync`, `kinfs copies` names any that are lost");
}

Result<void> take_history_back(const Config& config) {
  constexpr std::int64_t kMeetMs = 3000;
  const auto is_only_near = [](const Status& status) {
    return status.hosts.size() > 1 && is_only_server(status, status.node.id);
  };
  Result<Status> status;
  wait_until(kMeetMs, [&] {
    status = patient_status(config);
    return !status || !is_only_near(*status) || std::ranges::all_of(status->hosts, &Status::Host::is_up);
  });
  if (!status) return pass(std::move(status));
  if (!is_only_near(*status)) return {};
  const auto unfinished = [](const std::string& why) {
    return fail(Errc::kUnavailable,
                fmt::format("kinfsd runs, but does not have the history back ({}). Run this command "
                            "again when that is corrected",
                            printable(why)));
  };
  if (others_up(*status).empty()) return unfinished("no other host answers");
  Result<void> out;
  for (const auto& host : status->hosts) {
    if (!host.roaming) continue;
    if (!host.is_up()) {
      complain(printable(host.name) + " does not answer, so old versions that only its history has stay there alone");
    } else if (const auto taken = take_history_of(config.socket, host); !taken) {
      out = unfinished(fmt::format("from {}: {}", host.name, taken.error().text));
    }
  }
  return out;
}

}  // namespace kinfs::daemon
