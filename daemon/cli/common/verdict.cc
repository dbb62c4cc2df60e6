#include "daemon/cli/common/verdict.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/counts.h"
#include "daemon/cli/common/meter.h"

namespace kinfs::daemon {
namespace {

/// The harm that a problem does to the files, the worst first.
enum class Harm : std::uint8_t {
  kLoss,
  kUnsent,
  kDanger,
  kNone,     // a person should act, but no file depends on it now
  kPassing,  // it ends by itself
};

/// Whether nothing keeps data from being copied between the hosts.
bool copying_goes_on(const Status& s) {
  const auto is_stuck = [](const Status::Task& task) { return task.obstacle || !task.down.empty(); };
  const auto is_missing = [](const Status::Host& host) { return !host.roaming && !host.is_up(); };
  const auto answers = [](const Status::Host& host) { return !host.is_self && host.is_up(); };
  return std::ranges::none_of(s.tasks, is_stuck) && std::ranges::none_of(s.hosts, is_missing) &&
         std::ranges::any_of(s.hosts, answers);
}

Harm harm_of(const Problem& problem, const Status& s) {
  using enum Problem::Kind;
  switch (problem.kind) {
    case kLostFiles:
    case kLostData:
      return Harm::kLoss;
    case kUnsentChanges:
      return Harm::kUnsent;
    case kIncomplete:
      return copying_goes_on(s) ? Harm::kPassing : s.node.roaming ? Harm::kNone : Harm::kDanger;
    case kHostIncomplete:
      return copying_goes_on(s) ? Harm::kPassing : Harm::kDanger;
    case kMembersChange:
      return copying_goes_on(s) ? Harm::kPassing : Harm::kNone;
    case kCannotTell:
      return s.copies.counting ? Harm::kPassing : Harm::kDanger;
    case kHostUnseen:
    case kHostDown:
    case kHostOutdated:
    case kNoSpares:
    case kForgottenBytes:
    case kSpaceKept:
    case kManyOverwrites:
    case kPinTooLarge:
    case kWrongClock:
    case kPaused:
    case kHttp:
    case kBackupPassword:
    case kBackupOverdue:
    case kGonePin:
      return Harm::kNone;
    default:
      return Harm::kDanger;
  }
}

/// Returns the first clause of a problem, and the number of the others. A missing server is the likely cause of these.
std::string cause_words(const Problem& worst, const Status& s) {
  const auto missing = std::ranges::find_if(s.problems, [](const Problem& one) {
    return one.kind == Problem::Kind::kHostDown || one.kind == Problem::Kind::kHostUnseen;
  });
  auto words = worst.words.substr(0, worst.words.find("; "));
  auto others = s.problems.size() - 1;
  if (missing != s.problems.end() && &*missing != &worst) {
    words = fmt::format("{}, and {}", missing->words, words);
    --others;
  }
  return others == 0 ? words : fmt::format("{} (and {})", words, count_words(others, "more problem", "more problems"));
}

/// Returns the near host that this one has heard of last; null if there is no other near host.
const Status::Host* last_server(const Status& s) {
  const Status::Host* out = nullptr;
  for (const auto& host : s.hosts) {
    if (!host.is_self && !host.roaming && (out == nullptr || host.last_seen > out->last_seen)) out = &host;
  }
  return out;
}

/// Returns a sentence with a space before it; nothing while a near host answers.
std::string absence_words(const Status& s) {
  const auto* server = last_server(s);
  if (server == nullptr || s.reaches_server()) return {};
  return fmt::format(" {} is out of reach ({}).", server->name, last_seen_words(*server));
}

std::string unsent_headline(const Status& s, bool waits) {
  const auto& unsent = s.unsent;
  const bool is_one = unsent.files == 1 && !unsent.at_least;
  const auto what =
      unsent.files == 0 ? "changes" : (unsent.at_least ? "at least " : "") + count_words(unsent.files, "file", "files");
  if (!waits)
    return fmt::format("Your work is not safe yet: {} is sending {} to {}.", s.node.name, what, s.server_words());
  return fmt::format("Your work is not safe yet: {} on {} {} not reached {}.{}", what, s.node.name,
                     is_one ? "has" : "have", s.server_words(), absence_words(s));
}

std::string passing_headline(const Status& s) {
  std::vector<std::string> filling;
  for (const auto& one : s.problems) {
    if (one.kind == Problem::Kind::kIncomplete || one.kind == Problem::Kind::kHostIncomplete)
      filling.push_back(one.subject);
  }
  if (filling.empty() && s.tasks.empty()) return "kinfs is still counting the copies of your files; ask again soon.";
  return fmt::format("Your files will have all their copies when kinfs has finished copying{}{}.",
                     filling.empty() ? "" : " to ", fmt::join(filling, " and "));
}

/// The headline of a near host whose cluster keeps one copy on near hosts. Only roaming hosts can have a second one.
Verdict verdict_on_only_server(const Status& s, const char* files) {
  using enum Verdict::Tone;
  std::vector<const Status::Host*> laptops;
  for (const auto& host : s.hosts) {
    if (host.has_all_files && host.roaming) laptops.push_back(&host);
  }
  const auto here = s.server_words(/*with_self=*/true);
  if (laptops.empty()) {
    const auto* words = std::ranges::any_of(s.hosts, &Status::Host::roaming)
                            ? "Your files are on {}, and no other host is known to have all of them."
                            : "Your files have only one copy, on {}.";
    if (s.backups.empty() || !s.backups.front().last_good) return {kCalm, fmt::format(fmt::runtime(words), here)};
    return {kCalm, fmt::format("Your files are on {}, and in a backup that is {} old.", here,
                               duration_words(std::max<std::int64_t>(s.backups.front().age_s, 0)))};
  }
  const auto* best =
      std::ranges::max(laptops, {}, [](const auto* one) { return std::pair(one->is_up(), one->last_seen); });
  if (best->is_up() && best->hints != 0)
    return {kCalm,
            fmt::format("Your files are on {}, and the latest changes are on their way to {}.", here, best->name)};
  if (best->is_up()) return {kGood, fmt::format("All {} are safe: they are on {} and on {}.", files, here, best->name)};
  return {kCalm, fmt::format("Your files are on {}. {} has them too, but no changes since it went away ({}).", here,
                             best->name, last_seen_words(*best))};
}

/// The headline of a host without problems and unsent changes. Files are safe only if they have two copies.
Verdict good_news(const Status& s) {
  using enum Verdict::Tone;
  const auto* files = s.copies.local.files != 0 ? "shared files" : "files";
  const auto& copy = s.own_copy;
  const auto server = s.server_words();
  if (copy.first_copy_percent < 100) {
    return {kCalm,
            fmt::format("Your work is on {}. {} is getting its first copy ({} % done), and you can work meanwhile.",
                        server, s.node.name, copy.first_copy_percent)};
  }
  if (s.node.roaming && !s.reaches_server()) {
    const bool has_two = s.quorum.n > 1 || (!copy.short_of_room && copy.evictions.empty());
    return {has_two ? kGood : kCalm,
            fmt::format("Your work {} reached {}.{}", has_two ? "is safe: all changes have" : "has", server,
                        absence_words(s))};
  }
  if (s.quorum.n > 1) return {kGood, fmt::format("All {} are safe: each has {} copies or more.", files, s.quorum.n)};
  if (!s.node.roaming) return verdict_on_only_server(s, files);
  if (copy.short_of_room || !copy.evictions.empty()) {
    return {kCalm, fmt::format("Your work has reached {}. Large files that {} does not keep may have only one copy.",
                               server, s.node.name)};
  }
  if (std::ranges::any_of(s.hosts, [](const Status::Host& host) { return host.keeps_for_this.value_or(0) != 0; }))
    return {kGood, fmt::format("Your work is safe: it is on {} and on {}. Changes of others are arriving.", server,
                               s.node.name)};
  return {kGood, fmt::format("All {} are safe: they are on {} and on {}.", files, server, s.node.name)};
}

Verdict with_headline(const Status& s) {
  using enum Verdict::Tone;
  const auto worst = std::ranges::min_element(s.problems, {}, [&](const Problem& one) { return harm_of(one, s); });
  const auto harm = s.is_safe() ? Harm::kPassing : harm_of(*worst, s);
  const auto tone = harm == Harm::kPassing ? kCalm : kWarn;
  if (harm == Harm::kLoss) return {tone, fmt::format("Some of your work is lost: {}.", cause_words(*worst, s))};
  if (harm == Harm::kUnsent) return {tone, unsent_headline(s, /*waits=*/true)};
  if (harm == Harm::kDanger) return {tone, fmt::format("Your work may not be safe: {}.", cause_words(*worst, s))};
  if (s.only_here != 0) return {tone, unsent_headline(s, /*waits=*/!s.reaches_server())};
  if (harm == Harm::kNone)
    return {tone,
            fmt::format("Nothing is lost, but {}.{}", cause_words(*worst, s), s.node.roaming ? absence_words(s) : "")};
  return s.is_safe() ? good_news(s) : Verdict{tone, passing_headline(s)};
}

/// The share that has the worst news speaks for all. The one that is shown comes first among equals.
Verdict verdict_on_all_shares(const Status& s) {
  using enum Status::Instance::State;
  auto all = items_of(s.instances);
  std::erase_if(all, [](const Status::Instance& one) { return one.state == kUnknown; });
  const auto& worst = *std::ranges::min_element(
      all, {}, [](const Status::Instance& one) { return std::tuple(one.state == kSafe, one.is_good, !one.is_shown); });
  if (worst.is_good)
    return {Verdict::Tone::kGood, all.size() > 1 ? fmt::format("Your work is safe in all {} shares.", all.size())
                                                 : worst.headline.value_or("")};
  return {worst.state == kSafe ? Verdict::Tone::kCalm : Verdict::Tone::kWarn,
          fmt::format("In the share {}: {}", worst.name, worst.headline.value_or("kinfsd does not answer."))};
}

/// Returns the round trip to the closest other near host that is up, if this host is a near one and waits long for it.
std::optional<std::uint64_t> long_round_trip_ms(const Status& s) {
  constexpr std::uint64_t kLongMs = 15;  // more than any LAN or Wi-Fi takes at best
  std::optional<std::uint64_t> least;
  for (const auto& host : s.hosts) {
    if (host.is_self || host.roaming || !host.is_up()) continue;
    least = std::min(least.value_or(UINT64_MAX), host.round_trip_ms.value_or(0));
  }
  return !s.node.roaming && s.cluster.by_invitation && least >= kLongMs ? least : std::nullopt;
}

std::vector<std::string> notes_on(const Status& s) {
  std::vector<std::string> out;
  if (s.own_copy.metered) {
    out.emplace_back(
        "The line is metered, so large files come only when a program or a pin asks for them. To fetch all, set "
        "fetch_when_metered in kinfs.toml(5).");
  }
  if (const auto far_ms = long_round_trip_ms(s)) {
    out.push_back(
        fmt::format("{0} is {1} ms away from {2}, and programs wait for that line. Unless {0} is your server, let it "
                    "work on its own copy: `kinfs nodes {0} --roaming yes`.",
                    s.node.name, *far_ms, s.server_words()));
  }
  if (s.only_here != 0 && s.unsent.age_s >= 3600)
    out.push_back(fmt::format("Changes have been waiting for {}.", duration_words(s.unsent.age_s)));
  const bool has_way_out =
      s.cluster.is_shut_out || std::ranges::count(s.problems, Problem::Kind::kUnsentChanges, &Problem::kind) != 0;
  if (s.node.roaming && !s.reaches_server() && !s.line.paused && !has_way_out)
    out.push_back(
        fmt::format("Changes are exchanged when {} is in reach again. {}.", s.server_words(), kIfReplacedWords));
  if (s.hosts.size() == 1 && s.cluster.is_member && s.cluster.by_invitation)
    out.emplace_back("`kinfs invite` adds a host, which keeps a second copy.");
  if (!s.not_compared_with.empty()) {
    out.push_back(
        fmt::format("{} has not met {} since it got its data. Changes that are only there show when they meet; until "
                    "then, removed files keep their disk space.",
                    s.node.name, fmt::join(s.not_compared_with, " and ")));
  }
  if (const auto& local = s.copies.local; local.files != 0) {
    out.push_back(fmt::format("Local folders hold {} ({}){}, on {} alone and without a history.",
                              count_words(local.files, "file", "files"), bytes_words(local.bytes),
                              local.counting ? " as counted so far" : "", s.node.name));
  }
  if (s.conflicts.value_or(0) != 0) out.push_back(conflicts_words(static_cast<int>(*s.conflicts)) + ".");
  for (const auto& other : items_of(s.instances)) {
    using enum Status::Instance::State;
    if (!s.covers_instances && !other.is_shown && other.state != kSafe && other.state != kUnknown)
      out.push_back(fmt::format("Another share needs a look; see `kinfs status --share {}`.", other.name));
  }
  return out;
}

}  // namespace

std::string last_seen_words(const Status::Host& host) {
  if (host.last_seen_age_s) return fmt::format("last seen {} ago", duration_words(*host.last_seen_age_s));
  return host.last_seen ? "last seen before this host started" : "not seen yet";
}

Verdict verdict_on(const Status& status) {
  const auto& shares = items_of(status.instances);
  const auto shown = std::ranges::find_if(shares, &Status::Instance::is_shown);
  const bool is_of_all = status.covers_instances && shown != shares.end();
  auto out = is_of_all ? verdict_on_all_shares(status) : with_headline(status);
  out.headline = printable(out.headline);
  const auto& unsent = status.unsent;
  for (const auto& path : unsent.paths) out.files.push_back(printable(path));
  if (const auto more = unsent.files - unsent.paths.size(); more != 0)
    out.files.push_back(fmt::format("and {}{} more", unsent.at_least ? "at least " : "", more));
  for (const auto& one : status.problems) {
    const bool has_way_out = one.words.find(one.way_out) != std::string::npos;
    out.problems.push_back({printable(one.words), has_way_out ? "" : printable(one.way_out)});
  }
  const auto where = is_of_all ? fmt::format("In the share {}: ", shown->name) : "";
  for (const auto& note : notes_on(status)) out.notes.push_back(printable(where + note));
  for (const auto& one : shares) {
    if (is_of_all && !one.is_shown && one.conflicts != 0)
      out.notes.push_back(
          fmt::format("In the share {}: {}.", one.name, conflicts_words(static_cast<int>(one.conflicts))));
  }
  return out;
}

}  // namespace kinfs::daemon
