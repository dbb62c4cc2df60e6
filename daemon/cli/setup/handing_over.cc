#include "daemon/cli/setup/handing_over.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <thread>

#include "cluster/net/zmq_transport.h"
#include "daemon/base/history_handover.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/setup/last_copies.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

/// Returns the last report.
Result<HandoverReport> run_handover(const std::string& socket, HandoverRequest request, FileList* left) {
  constexpr std::uint32_t kStepTimeoutMs = 180'000;  // a step may wait for silent hosts several times
  constexpr std::int64_t kQuietMs = 1000;
  constexpr std::chrono::milliseconds kAskAgain{200};
  auto session = Session::open(socket, kStepTimeoutMs);
  if (!session) return pass(std::move(session));
  const auto mounted = mounted_volumes(socket);
  ProgressLine progress(kQuietMs);
  for (double offered = 0, blocks = 0;;) {
    auto report = session->ask<HandoverCall>(request);
    if (!report) return report;
    if (const auto unsent = static_cast<double>(report->unsent_blocks); unsent != 0) {
      blocks = std::max(blocks, unsent);
      progress.show(
          {"sending old versions", {.left = unsent, .total = blocks, .moved = blocks - unsent, .unit = "blocks"}});
      std::this_thread::sleep_for(kAskAgain);
      continue;
    }
    for (const auto& one : report->left_behind) {
      left->add(fmt::format("{}, until {}", path_in_mount(one.path, mounted), kinfs::fs::local_time(one.went_ns)),
                one.size);
    }
    request = report->rest;
    if (request.next == 0) return report;
    offered += static_cast<double>(report->offered);
    const auto total = std::max(offered, static_cast<double>(report->total));
    progress.show(
        {"handing the history over", {.left = total - offered, .total = total, .moved = offered, .unit = "versions"}});
  }
}

}  // namespace

NodeId id_of_host(const Status::Host& host) { return cluster::node_id_of(from_hex(host.public_key).value_or("")); }

Result<std::string> hand_history_over(const std::string& socket, const HandoverOptions& options) {
  FileList left{options.may_drop ? FileList::kAll : FileList::kSome};
  const auto& roamer = options.roamer;
  HandoverRequest request{.moves_blocks = options.moves_blocks, .is_to_roam = roamer.has_value()};
  if (roamer && !roamer->is_self) request.giver = id_of_host(*roamer);
  const auto giver = roamer ? printable(roamer->name) : "this host";
  auto report = run_handover(socket, std::move(request), &left);
  if (!report) {
    const auto& error = report.error();
    if (options.may_drop) {
      return fmt::format(
          "the history of {} is not handed over, so removed files and old versions that only it has stay behind: {}",
          giver, error.text);
    }
    if (error.code == Errc::kRefused) return pass(std::move(report));
    return fail(Errc::kRefused,
                fmt::format("cannot hand the history over: {}\nkinfs: {}", error.text, options.way_out));
  }
  if (left.empty()) return "";
  auto words = fmt::format("no other host takes {} of {}'s history:{}", amount_words(left.amount, "version"), giver,
                           left.text());
  if (options.may_drop) return words;
  const auto remedy = report->heirs.empty()
                          ? "the hosts that would take it are away, or give up their own disks; try again later"
                          : fmt::format("check the free space on {}, and the limits that `kinfs history` shows there",
                                        fmt::join(report->heirs, " or "));
  return fail(Errc::kRefused, fmt::format("{}\nkinfs: {}\nkinfs: {}", words, printable(remedy), options.way_out));
}

Result<void> take_history_of(const std::string& socket, const Status::Host& giver) {
  FileList left;
  // The blocks come as those of all files do.
  auto report = run_handover(socket, {.moves_blocks = true, .giver = id_of_host(giver)}, &left);
  if (!report) return pass(std::move(report));
  if (!left.empty()) {
    complain(fmt::format("only {} keeps {} of its history, beyond the limits that `kinfs history` shows here:{}",
                         printable(giver.name), amount_words(left.amount, "version"), left.text()));
  }
  return {};
}

}  // namespace kinfs::daemon
