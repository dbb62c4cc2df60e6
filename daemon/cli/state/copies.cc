#include "daemon/cli/state/copies.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/counts.h"
#include "daemon/cli/common/volume_lookup.h"

namespace kinfs::daemon {
namespace {

struct CountedKind {
  CopyTally CountReport::*tally;
  const char *field, *title, *noun;
};
/// In the order of CountedFile::Kind.
constexpr std::array<CountedKind, 4> kCountedKinds{{{&CountReport::files, "shared", "Shared files", "file"},
                                                    {&CountReport::snapshots, "snapshots", "Snapshots", "file"},
                                                    {&CountReport::local, "local", "Local folders", "file"},
                                                    {&CountReport::keys, "keys", "Keys", "value"}}};
struct CountedAmount {
  CopyAmount CopyTally::*amount;
  const char *field, *title;
};
/// Begins in the order of Standing.
constexpr std::array<CountedAmount, 7> kCountedAmounts{{{&CopyTally::all, "all", "all copies"},
                                                        {&CopyTally::fewer, "fewer", "fewer copies"},
                                                        {&CopyTally::one, "one", "one copy"},
                                                        {&CopyTally::none, "none", "no copy"},
                                                        {&CopyTally::unknown, "unknown", "unknown"},
                                                        {&CopyTally::at_risk, "at_risk", "at risk"},
                                                        {&CopyTally::at_stake, "would_be_lost", "would be lost"}}};

Json counted_json(const CountedFile& file) {
  return {{"path", file.path},
          {"size", file.size},
          {"kind", kCountedKinds.at(static_cast<std::size_t>(file.kind)).field},
          {"standing", kCountedAmounts.at(static_cast<std::size_t>(file.standing)).field},
          {"copies", file.copies},
          {"at_risk", file.is_at_risk},
          {"would_be_lost", file.is_at_stake},
          {"hosts", file.hosts},
          {"in_part", file.in_part},
          {"away", file.away}};
}

Json counted_json(const CountReport& report, bool is_in_order) {
  static constexpr std::array kStates{"counted", "away"};
  Json out{
      {"in_order", is_in_order}, {"wanted", report.wanted}, {"hosts", Json::array()}, {"not_counted", Json::array()}};
  for (const auto& host : report.hosts) {
    out["hosts"].push_back({{"name", host.name},
                            {"state", kStates.at(static_cast<std::size_t>(host.state))},
                            {"roaming", host.roams},
                            {"leaving", host.is_leaving},
                            {"unsent", host.unsent}});
  }
  for (const auto& place : report.uncounted)
    out["not_counted"].push_back({{"path", place.path}, {"host", place.host}, {"error", place.reason}});
  for (const auto& kind : kCountedKinds) {
    for (const auto& row : kCountedAmounts) {
      const auto& amount = report.*kind.tally.*row.amount;
      out[kind.field][row.field] = {{"files", amount.files}, {"bytes", amount.bytes}};
    }
  }
  return out;
}

void print_tallies(const CountReport& report) {
  for (const auto& kind : kCountedKinds) {
    const auto& tally = report.*kind.tally;
    const bool is_main = kind.tally == &CountReport::files;
    if (tally.total().files == 0 && !is_main) continue;
    fmt::print("{:<18}{}\n", kind.title, amount_words(tally.total(), kind.noun));
    for (const auto& row : kCountedAmounts) {
      const auto& amount = tally.*row.amount;
      if (amount.files != 0) fmt::print("  {:<16}{}\n", row.title, amount_words(amount, kind.noun));
    }
  }
  fmt::print("\n");
}

void print_uncounted(const CountReport& report) {
  for (const auto& host : report.hosts) {
    const auto name = printable(host.name);
    if (host.state == CountedHost::State::kAway)
      fmt::print("{} is away, and counts by its last word. Files that it has not sent are not counted.\n", name);
    if (host.is_leaving) fmt::print("{} is about to give up its copies.\n", name);
    if (host.unsent != 0)
      fmt::print("{} has {} to send; run `kinfs sync` there, and count again.\n", name, changes_words(host.unsent));
  }
  for (const auto& place : report.uncounted) {
    fmt::print("{} is not counted{}.\n", printable(place.path),
               printable(place.host.empty() ? ": " + place.reason
                                            : " on " + place.host + ", which has the only copy of its local files"));
  }
}

/// Whether the count has left out something that its verdict depends on.
bool is_partial_count(const CountReport& report) {
  const auto matters = [&](const UncountedPlace& place) {
    const auto has_it = [&](const CountedHost& host) { return host.is_left_out && host.name == place.host; };
    return place.host.empty() || std::ranges::any_of(report.hosts, has_it);
  };
  const auto has_more = [](const CountedHost& host) {
    return host.is_left_out && (host.unsent != 0 || host.state == CountedHost::State::kAway);
  };
  return std::ranges::any_of(report.uncounted, matters) || std::ranges::any_of(report.hosts, has_more);
}

/// `unfound`: the files that are lost, unless a host that is away has them.
std::string verdict_of_count(const CountReport& report, const CopyAmount& unfound, const CopiesOptions& options) {
  const auto gone = fmt::format("{}", fmt::join(options.without, " and "));
  if (const auto amount = report.sum(&CopyTally::at_stake); amount.files != 0)
    return fmt::format("Without {}, {} would be on no host in reach.", gone, amount_words(amount));
  if (const auto amount = report.sum(&CopyTally::none); amount.files != 0)
    return fmt::format("No host has all of {}. Restore or remove each lost file.", amount_words(amount));
  if (unfound.files != 0)
    return fmt::format("No host in reach has all of {}. Start the hosts that are away.", amount_words(unfound));
  if (const auto amount = report.sum(&CopyTally::at_risk); amount.files != 0 && gone.empty())
    return fmt::format("There are too few copies of {}. `kinfs status` says which host needs attention.",
                       amount_words(amount));
  if (is_partial_count(report)) return "The counted files are in order, but the count is incomplete.";
  if (!gone.empty()) return fmt::format("Without {}, no counted file would be lost.", gone);
  if (report.sum(&CopyTally::unknown).files != 0) return "Count again when all hosts are up.";
  if (report.files.one.files + report.snapshots.one.files + report.keys.one.files != 0)
    return "One copy is all that the near hosts are to keep, so this is in order. A file is safe only with two.";
  return report.local.one.files != 0 ? "All files have their copies; a local file has only one."
                                     : "All files have their copies.";
}

}  // namespace

int copies(const WalkOptions& walk, const CopiesOptions& options) {
  const auto start = start_of_walk(walk);
  if (!start) return give_up(start.error());
  auto mounted = mounted_volumes(start->socket);
  CountRequest request{.without = options.without, .names_all = options.all};
  if (walk.path) {
    mounted[start->volume] = start->top;
    request.path = kinfs::fs::path_prefix_of(start->volume) +
                   (start->path == start->top ? "/" : start->path.substr(start->top.size()));
  }
  // The names may be millions, so each is printed as it comes.
  bool has_names = false, is_one_file = false;
  CopyAmount unfound;
  auto report = count_copies(start->socket, request, [&](CountedFile file) {
    is_one_file = file.path == request.path;
    if (file.copies == 0 && file.is_at_risk) unfound = unfound + CopyAmount{1, file.size};
    if (!options.without.empty() && !options.all && !is_one_file && !file.is_at_stake && file.copies != 0) return;
    file.path = path_in_mount(file.path, mounted);
    const bool is_first = !std::exchange(has_names, true);
    if (!walk.json) return fmt::print("{}: {}\n", printable(file.path), copies_words(file));
    fmt::print("{}{}", is_first ? "{\"files\":[" : ",",
               counted_json(file).dump(-1, ' ', false, Json::error_handler_t::replace));
  });
  if (!report) return give_up(report.error());
  for (auto& place : report->uncounted) place.path = path_in_mount(place.path, mounted);
  const auto wanting = report->sum(options.without.empty() ? &CopyTally::at_risk : &CopyTally::at_stake);
  const bool is_in_order = (wanting + unfound + report->sum(&CopyTally::none)).files == 0 && !is_partial_count(*report);
  if (walk.json) {
    const auto rest = counted_json(*report, is_in_order).dump(-1, ' ', false, Json::error_handler_t::replace);
    fmt::print("{}],{}\n", has_names ? "" : "{\"files\":[", rest.substr(1));
  } else {
    if (has_names && !is_one_file) fmt::print("\n");
    if (!is_one_file) print_tallies(*report);
    print_uncounted(*report);
    if (!is_one_file || !is_in_order) fmt::print("{}\n", printable(verdict_of_count(*report, unfound, options)));
  }
  return is_in_order ? kExitDone : kExitAttention;
}

}  // namespace kinfs::daemon
