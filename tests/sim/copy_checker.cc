#include "sim/copy_checker.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "daemon/base/status.h"
#include "daemon/host/copies/service.h"
#include "daemon/host/host.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kCopiesPatienceUs = 120'000'000;

HostSet running_members(const World& world) {
  auto out = members_of(world);
  std::erase_if(out, [&](std::size_t host) { return !world.up(host); });
  return out;
}

/// In a status, "/..." stands for folders whose names the host does not know.
bool is_path_of(const TrueFile& file, const std::string& told) {
  const auto gap = told.find("/...");
  if (gap == std::string::npos) return file.paths.contains(told);
  return std::ranges::any_of(file.paths, [&](const std::string& path) {
    return path.starts_with(told.substr(0, gap)) && path.ends_with(told.substr(gap + 4));
  });
}

/// Judges the words of one host.
class HostJudge {
 public:
  HostJudge(World& world, std::size_t host, const std::vector<TrueFile>& files, std::set<std::string>& findings)
      : world_(world), host_(host), files_(files), findings_(findings) {
    std::erase_if(near_, [&](std::size_t one) { return world.roams(one); });
  }

  void judge_status() {
    using enum daemon::Problem::Kind;
    const auto status = world_.daemon_of(host_).status();
    const auto &lost = status.lost_files, &unreachable = status.copies.unreachable_files;
    judge_alarms(lost, members_, "lost");
    judge_alarms(unreachable, reached_, "out of reach");
    for (const auto& file : files_) {
      if (file.copies_on(members_) != 0) continue;
      const auto& path = *file.paths.begin();
      const auto is_it = std::bind_front(is_path_of, std::cref(file));
      const bool is_named =
          std::ranges::any_of(lost, is_it) || (misses_hosts() && std::ranges::any_of(unreachable, is_it));
      if (status.is_safe()) find("is green, although " + path + " is lost");
      if (!is_named && file.row_holders.contains(host_)) find("does not name the lost file " + path);
    }
    for (const auto& problem : status.problems) {
      const bool is_of_copies = std::set{kLacksCopies, kHostLacksCopies, kLostFiles}.contains(problem.kind);
      if (is_of_copies && has_each_owner_its_blocks()) find("says without cause: " + problem.words);
    }
  }

  void judge_count(const HostSet& without) {
    const auto report = run_to_end(world_, count_on(world_, host_, {.without = names_of(without), .names_all = true}));
    if (!report) return find("cannot count: " + report.error().text);
    for (const auto& place : report->uncounted) {
      if (!place.reason.empty()) find("leaves out " + place.path + ": " + place.reason);
    }
    auto left = report->named;
    // A file may have the name of a linked file's sibling. The count may name that sibling by another of its paths.
    auto files = files_;
    std::ranges::stable_sort(files, {}, [](const TrueFile& file) { return file.paths.size(); });
    for (const auto& file : files) {
      // The versions of a conflict have one path in a snapshot.
      const auto is_it = [&](const auto& one) { return file.paths.contains(one.path); };
      auto told = std::ranges::find_if(
          left, [&](const auto& one) { return is_it(one) && mistake(one, file, without).empty(); });
      if (told == left.end()) told = std::ranges::find_if(left, is_it);
      const auto wrong = told == left.end() ? "not at all" : mistake(*told, file, without);
      if (!wrong.empty()) find(fmt::format("counts {} {}", *file.paths.begin(), wrong));
      if (told != left.end()) left.erase(told);
    }
    for (const auto& one : left) find("counts " + one.path + " once too often");
    judge_sums(*report);
  }

 private:
  void find(const std::string& words) { findings_.insert(world_.member(host_).name + " " + words); }
  bool misses_hosts() const { return reached_ != members_; }

  std::vector<std::string> names_of(const HostSet& hosts) const {
    std::vector<std::string> out;
    out.reserve(hosts.size());
    for (const auto host : hosts) out.push_back(world_.member(host).name);
    return out;
  }

  void judge_alarms(const std::vector<std::string>& paths, const HostSet& hosts, const char* state) {
    for (const auto& path : paths) {
      const auto is_cause = [&](const TrueFile& file) { return is_path_of(file, path) && file.copies_on(hosts) == 0; };
      if (std::ranges::none_of(files_, is_cause)) find(fmt::format("says without cause that {} is {}", path, state));
    }
  }

  bool has_each_owner_its_blocks() const {
    for (const auto& file : files_) {
      for (const auto& block : file.blocks) {
        for (const auto owner : world_.node(host_).owners(partition_of(kVolumeHome, block_partition_key(block.key)))) {
          if (!block.holders.contains(world_.host_of(owner))) return false;
        }
      }
    }
    return true;
  }

  bool is_at_stake(const TrueFile& file, const HostSet& without) const {
    const bool is_one_absent = !std::ranges::includes(reached_, without);
    return std::ranges::any_of(file.parts(), [&](const HostSet& holders) {
      const auto found = common(holders, reached_);
      return std::ranges::includes(without, found) && (!found.empty() || is_one_absent);
    });
  }

  /// Returns nothing if the count of the file is right.
  std::string mistake(const daemon::CountedFile& told, const TrueFile& file, const HostSet& without) const {
    using enum daemon::Standing;
    const auto copies = file.copies_on(members_), found = file.copies_on(reached_);
    if (told.size != file.size) return fmt::format("with {} bytes instead of {}", told.size, file.size);
    if (told.copies < found || told.copies > copies)
      return fmt::format("with {} copies; the disks have {}, and {} in reach", told.copies, copies, found);
    const auto whole = file.whole_on(reached_);
    if (!std::ranges::is_permutation(told.hosts, names_of(whole)))
      return fmt::format("as whole on {} instead of {}", told.hosts, names_of(whole));
    const auto wanted = std::min<std::size_t>(world_.node(host_).quorum().n, near_.size());
    const bool is_short = file.copies_on(near_) < wanted,
               seems_short = file.copies_on(common(near_, reached_)) < wanted;
    if (told.is_at_risk ? !seems_short : is_short) return told.is_at_risk ? "as at risk" : "as not at risk";
    const auto without_any = misses_hosts() ? kUnknown : kNone, with_several = told.is_at_risk ? kFewer : kAll;
    if (told.standing != (told.copies == 0 ? without_any : told.copies == 1 ? kOne : with_several))
      return "with a wrong standing";
    // The hosts cannot know the blocks below a node that is out of reach.
    if (found == 0 && misses_hosts()) return {};
    if (told.is_at_stake != is_at_stake(file, without))
      return fmt::format("as {} without {}", told.is_at_stake ? "at stake" : "safe", names_of(without));
    HostSet in_part;
    for (const auto& block : file.blocks) in_part.merge(common(block.holders, reached_));
    for (const auto host : whole) in_part.erase(host);
    if (std::ranges::is_permutation(told.in_part, names_of(in_part))) return {};
    return fmt::format("as partly on {} instead of {}", told.in_part, names_of(in_part));
  }

  void judge_sums(const daemon::CountReport& report) {
    using enum daemon::Standing;
    using Tally = daemon::CopyTally;
    const auto judge = [&](daemon::CopyAmount Tally::*sum, auto property, auto value) {
      auto left = report.files.*sum + report.snapshots.*sum;
      for (const auto& file : report.named) {
        if (file.*property == value) left = {left.files - 1, left.bytes - file.size};
      }
      if (left.files != 0 || left.bytes != 0) find("has a sum that is not that of its files");
    };
    judge(&Tally::all, &daemon::CountedFile::standing, kAll);
    judge(&Tally::fewer, &daemon::CountedFile::standing, kFewer);
    judge(&Tally::one, &daemon::CountedFile::standing, kOne);
    judge(&Tally::none, &daemon::CountedFile::standing, kNone);
    judge(&Tally::unknown, &daemon::CountedFile::standing, kUnknown);
    judge(&Tally::at_risk, &daemon::CountedFile::is_at_risk, true);
    judge(&Tally::at_stake, &daemon::CountedFile::is_at_stake, true);
  }

  World& world_;
  const std::size_t host_;
  const std::vector<TrueFile>& files_;
  std::set<std::string>& findings_;
  const HostSet members_ = members_of(world_), reached_ = in_reach_of(world_, host_);
  HostSet near_ = members_;
};

/// Waits until no host has had anything to count for `least_us`. Returns false if that does not happen.
bool await_counts(World& world, std::int64_t least_us) {
  constexpr std::int64_t kLookUs = 50'000;
  const auto hosts = running_members(world);
  const auto is_current = [&](std::size_t host) { return world.daemon_of(host).copies().is_current(); };
  const auto until_us = world.now_us() + kCopiesPatienceUs;
  for (std::int64_t quiet_us = 0; quiet_us < least_us && world.now_us() < until_us;) {
    world.run_until(world.now_us() + kLookUs);
    quiet_us = std::ranges::all_of(hosts, is_current) ? quiet_us + kLookUs : 0;
  }
  return world.now_us() < until_us;
}

}  // namespace

Task<Result<daemon::CountReport>> count_on(World& world, std::size_t host, daemon::CountRequest request) {
  using daemon::CountCall;
  for (daemon::CountReport all;;) {
    auto asking = ask_daemon(world, host, CountCall::kName, CountCall::encode_request(request));
    const auto answer = co_await asking;
    auto report = answer.and_then(CountCall::decode_response);
    if (!report) co_return report;
    std::ranges::move(all.named, std::back_inserter(report->named));
    std::ranges::move(all.uncounted, std::back_inserter(report->uncounted));
    if (report->id == 0) co_return report;
    request.id = report->id;
    all = std::move(*report);
  }
}

void scrub_disks(World& world) {
  // A pass that is under way may have gone past the damage.
  for (bool is_partial = true; std::exchange(is_partial, false);) {
    std::map<std::size_t, std::uint64_t> passes;
    for (const auto host : running_members(world)) {
      is_partial |= world.node(host).scrubbed() != 0;
      passes[host] = world.node(host).counters().scrub_passes;
      world.wake(host);
      world.input(host, [](daemon::Host& asked) { asked.node().scrub(); });
    }
    const auto has_ended = [&](const auto& one) { return world.node(one.first).counters().scrub_passes > one.second; };
    if (!world.run_until([&] { return std::ranges::all_of(passes, has_ended); }, kCopiesPatienceUs))
      return void(world.complaints.insert("a scrub has no end"));
  }
}

std::vector<TrueFile> check_copies(World& world, const Counts& counts) {
  const auto members = members_of(world);
  for (int tries = 0; tries < 20; ++tries) {
    auto files = files_on_disks(world, members);
    // A host at rest takes up to two seconds to notice news. Most runs need not wait for that.
    if (!await_counts(world, tries == 0 ? 1'100'000 : 2'100'000)) break;
    world.trace("the copies are checked");
    std::map<HostSet, std::vector<TrueFile>> by_reach{{members, files}};
    std::set<std::string> findings;
    const auto judge_of = [&](std::size_t host) {
      const auto [seen, is_new] = by_reach.try_emplace(in_reach_of(world, host));
      if (is_new) seen->second = files_on_disks(world, seen->first);
      return HostJudge(world, host, seen->second, findings);
    };
    for (const auto host : running_members(world)) judge_of(host).judge_status();
    for (const auto& [host, without] : counts) judge_of(host).judge_count(without);
    if (!findings.empty() && (tries == 0 || files != files_on_disks(world, members))) continue;  // that was no rest
    world.complaints.merge(findings);
    return files;
  }
  world.complaints.insert("the copies do not come to rest");
  return {};
}

}  // namespace kinfs::sim
