#include "daemon/cli/state/status_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "daemon/cli/common/counts.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/thefts.h"
#include "daemon/cli/common/verdict.h"

namespace kinfs::daemon {
namespace {

std::string seconds_words(std::uint64_t n) {
  if (n >= 7200) return fmt::format("{} hours", n / 3600);
  return n >= 120 ? fmt::format("{} minutes", n / 60) : fmt::format("{} seconds", n);
}

/// Prints how much was refused since start, and what to do about it.
void print_refusals(std::FILE* out, const Status& s, const std::string& self) {
  if (const auto n = s.failed_for_room; n != 0) {
    fmt::print(out, "no room           {} writes refused since start, because {}'s disk was full; free some space\n", n,
               self);
  }
  const auto failed = s.failed_saves - s.failed_for_room;
  if (failed != 0) fmt::print(out, "failed writes     {} since start; the daemon's log says why\n", failed);
  const auto& overload = s.overload;
  if (overload.refused + overload.cut_off + overload.turned_away + overload.dropped_full != 0) {
    fmt::print(out,
               "overload          since start: {} requests refused, {} stalled clients disconnected, {} clients turned "
               "away, {} messages to other hosts dropped\n",
               overload.refused, overload.cut_off, overload.turned_away, overload.dropped_full);
  }
}

void print_forks(std::FILE* out, const Status& s) {
  for (const auto& fork : s.forks)
    fmt::print(out, "forked file       {}, by {}\n", printable(fork.path), printable(fork.host));
}

void print_removals(std::FILE* out, const Status& s, const std::string& self) {
  const auto& removals = s.removals;
  if (removals.known_up_to) {
    fmt::print(out, "removals          known to all hosts up to {}; {} records of them cleaned up since {} started\n",
               *removals.known_up_to, removals.forgotten, self);
  }
  if (const auto n = removals.blocks_reclaimed; n != 0 && !s.disk.lacks_holes) {
    fmt::print(out, "room given back   {} blocks that no file needed any more, since {} started\n", n, self);
  }
}

void print_space(std::FILE* out, const Status& s, const std::string& self) {
  const auto& space = s.space;
  for (const auto& kept : space.kept) {
    const auto& host = kept.host;
    const auto is_near = [&](const Status::Host& one) { return one.name == host && !one.roaming; };
    const bool may_be_lost = s.cluster.by_invitation && std::ranges::any_of(s.hosts, is_near);
    fmt::print(
        out,
        "space kept        {} on {} for {}, which is away and may have edited versions that were replaced since{}\n",
        bytes_words(kept.bytes), self, host,
        may_be_lost ? "; if it is gone for good, run: kinfs remove-host " + host : "");
  }
  const auto& away = space.waits_for;
  if (away.empty()) return;
  fmt::print(out, "space kept        all of it, until {} {} back; see \"Disk space\" in kinfs(7)\n",
             fmt::join(away, ", "), away.size() == 1 ? "is" : "are");
}

void print_format(std::FILE* out, const Status& s) {
  for (const auto& one : s.format.behind) fmt::print(out, "upgrade           {} {}\n", printable(one.host), one.reason);
}

void print_damage(std::FILE* out, const Status& s, const std::string& self) {
  if (const auto n = s.unreadable; n != 0) {
    fmt::print(out,
               "damaged data      {} reads of a row or block failed on {}. Check the disk, and run `kinfs scrub`\n", n,
               self);
  }
  const auto& database = s.database;
  const bool gets_first_copy = s.own_copy.first_copy_percent < 100;
  if (const auto n = database.incomplete; n != 0 && !gets_first_copy) {
    fmt::print(out,
               "incomplete        {} of {} partitions may lack data on {}, as on a new or damaged "
               "disk; other hosts serve it, and copy it back\n",
               n, database.partitions, self);
  }
  if (database.lacks_blocks && !gets_first_copy) {
    fmt::print(
        out,
        "incomplete        parts of large files may be missing on {}; other hosts serve them, and copy them back\n",
        self);
  }
  if (const auto& scrub = s.scrub; scrub.damaged != 0) {
    fmt::print(out,
               "damaged data      {} found on {} since it started, {} repaired from other hosts, {} "
               "cannot be repaired now. Check the disk\n",
               count_words(scrub.damaged, "piece", "pieces"), self, scrub.mended, scrub.beyond_repair);
  }
}

void print_databases(std::FILE* out, const Status& s, const std::string& self) {
  const auto& database = s.database;
  if (const auto& what = database.damage; !what.empty()) {
    fmt::print(out, "damaged database  a part of it cannot be read on {}, and is not served there: {}\n", self,
               printable(what));
  }
  for (const auto& kept : database.kept) {
    fmt::print(out,
               "kept database     {} on {} is damaged, and may hold data that no other host has; delete it when you no "
               "longer need it\n",
               printable(kept), self);
  }
}

void print_clocks(std::FILE* out, const Status& s) {
  const auto& clocks = s.clocks;
  const auto other = clocks.compared_with.value_or("most hosts");
  for (const auto& wrong : clocks.wrong) {
    const auto ahead_ms = wrong.ahead_ms;
    fmt::print(out, "clock             {} is {} {} {}: the latest change wins, so set {} right\n", wrong.host,
               seconds_words(static_cast<std::uint64_t>(std::abs(ahead_ms)) / 1000),
               ahead_ms > 0 ? "ahead of" : "behind", other, !clocks.compared_with ? "it" : "both");
  }
}

void print_lost(std::FILE* out, const Status& s) {
  if (const auto n = s.scrub.lost; n != 0) {
    fmt::print(out, "lost data         {} rows were damaged on each host that had them, and are gone\n", n);
  }
}

void print_backups(std::FILE* out, const Status& s) {
  if (s.backups.empty()) fmt::print(out, "backup            none; `kinfs backup REPOSITORY` makes one\n");
  for (const auto& one : s.backups) {
    const auto when =
        one.last_good ? fmt::format("{}, {} ago", *one.last_good, duration_words(std::max<std::int64_t>(one.age_s, 0)))
                      : "none is done yet";
    fmt::print(out, "backup            {}: {}by {}{}\n", when, one.daily ? "daily " : "", printable(one.host),
               one.repository ? " to " + printable(*one.repository) : "");
    if (one.last_failed) {
      fmt::print(out, "                  the attempt of {} has failed{}\n", *one.last_failed,
                 one.failure ? ": " + printable(*one.failure) : "");
    }
  }
}

void print_what_others_say(std::FILE* out, const Status& s) {
  for (const auto& h : s.hosts) {
    const auto& name = h.name;
    if (const auto n = h.keeps_for_others; n != 0) {
      fmt::print(out, "\n{} keeps {} for other hosts, and may have the only copy.\n", name, changes_words(n));
    }
    if (h.incomplete) fmt::print(out, "\n{} may lack some data; the other hosts are copying it back.\n", name);
  }
}

void print_members(std::FILE* out, const Status& s, const std::string& self) {
  for (const auto& task : s.tasks) {
    const auto stage = change_stage(s);
    const auto share =
        fmt::format(", {:.0f} % done; the cluster waits for {}", 100 * task.done, fmt::join(task.waits_for, ", "));
    fmt::print(out, "members           are changing: {}{}\n", stage.words, stage.reading.left ? share : "");
    if (const auto words = obstacle_of(task); !words.empty()) fmt::print(out, "                  {}\n", words);
  }
  const auto& cluster = s.cluster;
  if (!cluster.knows_members) {
    fmt::print(out,
               "members           {} has not heard yet who the members are. If it has left, stop its kinfsd. If all "
               "present members joined while it was away, see cluster.member in kinfs.toml(5)\n",
               self);
  } else if (!cluster.is_member) {
    fmt::print(out, "members           {} is no longer a member, and serves no files\n", self);
  }
  if (const auto words = size_limit_words(s.hosts.size()); !words.empty())
    fmt::print(out, "members           {}\n", words);
}

/// A host that has moved still names the address of its configuration.
std::string shown_address(const Status::Host& host) { return host.reached_at.value_or(host.address); }

std::string_view state_words(const Status::Host& host) {
  if (host.full) return "full";
  return host.roaming && !host.is_up() ? "away" : name_of(host.state);
}

/// Prints a short line for each host, which begins with its name.
void print_host_list(std::FILE* out, const Status& s) {
  for (const auto& h : s.hosts) {
    auto words = h.is_self ? std::string("this host") : h.is_up() ? "up" : h.roaming ? "away" : "down";
    if (h.full) words += ", its disk is full";
    if (!h.is_up()) words += ", " + last_seen_words(h);
    fmt::print(out, "{:<17} {}\n", h.name, words);
  }
}

void print_host_table(std::FILE* out, const Status& s, const std::string& self) {
  std::size_t name_width = 8, address_width = 8;
  for (const auto& h : s.hosts) {
    name_width = std::max(name_width, h.name.size() + 3);
    address_width = std::max(address_width, shown_address(h).size() + 1);
  }
  fmt::print(out, "{:<{}} {:<{}} {:<7} {:<21} {}\n", "HOST", name_width, "ADDRESS", address_width, "STATE", "LAST SEEN",
             "TO SEND");
  for (const auto& h : s.hosts) {
    const auto& name = h.name;
    fmt::print(out, "{:<{}} {:<{}} {:<7} {:<21} {}\n", name + (name == self ? " *" : ""), name_width, shown_address(h),
               address_width, state_words(h), h.last_seen.value_or("never"), h.hints);
  }
}

void print_broken_links(std::FILE* out, const Status& s, const std::string& self) {
  for (const auto& h : s.hosts) {
    const auto& by = h.reached_by;
    if (by.empty()) continue;
    fmt::print(out, "\n{} does not answer {}, but it answers {}: check the network between {} and {}.\n", h.name, self,
               fmt::join(by, ", "), self, h.name);
  }
}

void print_own_copy(std::FILE* out, const Status& s, const std::string& self) {
  const auto& copy = s.own_copy;
  if (const auto percent = copy.first_copy_percent; percent < 100) {
    fmt::print(
        out,
        "first copy        {} % done; meanwhile {} works through the other hosts. `kinfs sync` shows the time left\n",
        percent, self);
    return;
  }
  fmt::print(out, "roaming           {} works on its own copy, and has {} to send\n", self, changes_words(s.only_here));
  std::uint64_t coming = 0;
  for (const auto& h : s.hosts) coming += h.keeps_for_this.value_or(0);
  if (coming != 0) fmt::print(out, "not here          {}, on the way from the others\n", changes_words(coming));
  if (copy.awaits_import) {
    fmt::print(out, "not here          large files, while an import looks for them on {}\n", self);
  } else if (copy.short_of_room) {
    fmt::print(out, "not here          at least {} large files, since {} has room for {}; see `kinfs not-here`\n",
               copy.files_not_here, self, bytes_words(copy.room));
  } else if (!copy.evictions.empty() || copy.metered) {
    fmt::print(out, "not here          at least {} large files; see `kinfs not-here`\n", copy.files_not_here);
  }
  if (const auto wanted = copy.files_to_come + copy.files_stuck; wanted != 0)
    fmt::print(out, "to fetch          up to {} large files; {} cannot come now\n", wanted, copy.files_stuck);
  if (copy.files_in_use != 0)
    fmt::print(out, "in use            {} large files, which stay while there is room\n", copy.files_in_use);
  if (const auto paths = copy.evictions.size(); paths != 0) {
    fmt::print(out, "evicted           {} {}; {} large files have yet to go; see `kinfs evict --list`\n", paths,
               paths == 1 ? "path" : "paths", copy.evicted_still_here);
  }
  if (const auto pins = copy.pins.size(); pins != 0) {
    fmt::print(out, "pinned            {} {} with {} large files; {} of these are not here\n", pins,
               pins == 1 ? "path" : "paths", copy.pinned_files, copy.pinned_not_here);
    for (const auto& pin : copy.pins) {
      if (!pin.found)
        fmt::print(out, "                  {} is not there now, so its pin keeps nothing\n", printable(pin.path));
    }
    if (copy.obstacle) fmt::print(out, "                  {}\n", printable(*copy.obstacle));
  }
}

void print_verdict(std::FILE* out, const Verdict& verdict) {
  fmt::print(out, "{}\n", verdict.headline);
  for (const auto& file : verdict.files) fmt::print(out, "  {}\n", file);
  for (const auto& note : verdict.notes) fmt::print(out, "{}\n", note);
  if (verdict.problems.empty()) return;
  fmt::print(out, "\n{}\n", verdict.tone == Verdict::Tone::kWarn ? "This needs attention:" : "This is under way:");
  for (const auto& [words, way_out] : verdict.problems) {
    fmt::print(out, "- {}\n", words);
    if (!way_out.empty()) fmt::print(out, "  What to do: {}\n", way_out);
  }
}

void print_line(std::FILE* out, const Status& s) {
  const auto& line = s.line;
  const auto limit = [](const auto& rate) { return rate ? "at most " + bytes_words(*rate) + "/s" : "at full speed"; };
  fmt::print(out, "traffic           {} sent and {} received since kinfsd started\n", bytes_words(line.bytes_sent),
             bytes_words(line.bytes_received));
  if (line.send_limit || line.receive_limit) {
    fmt::print(out, "limit             sends {}, receives {}; `kinfs limit` changes that\n", limit(line.send_limit),
               limit(line.receive_limit));
  }
  if (const auto words = pause_words(s); !words.empty()) fmt::print(out, "paused            {}\n", words);
}

/// Prints the lines that only --verbose shows.
void print_figures(std::FILE* out, const Status& s, const std::string& self) {
  const auto& disk = s.disk;
  const auto& q = s.quorum;
  fmt::print(out, "replicas          {} of each file; a read asks {}, and a write waits for {}\n",
             count_words(q.n, "copy", "copies"), count_words(q.r, "host", "hosts"), q.w);
  const auto roams = [](const Status::Host& h) { return h.roaming; };
  const auto roaming = std::count_if(s.hosts.begin(), s.hosts.end(), roams);
  if (const auto wanted = q.wanted; wanted > q.n + roaming) {
    fmt::print(out, "                  {} copies are wanted, but there are too few hosts{}: `kinfs invite` adds one\n",
               wanted, s.hosts.size() == 1 ? fmt::format("; all is on {}'s disk alone", self) : "");
  }
  if (roaming != 0)
    fmt::print(out, "                  that counts only near hosts; roaming hosts may have more: see `kinfs copies`\n");
  fmt::print(out, "under-replicated  {} (changes that {} keeps for hosts that lack them)\n", s.hints, self);
  if (s.node.roaming) print_own_copy(out, s, self);
  fmt::print(out, "degraded          {} writes and {} reads since {} started, {} ago\n", s.degraded_puts,
             s.degraded_reads, self, duration_words(s.uptime_s));
  fmt::print(out, "conflicts         {}\n",
             !s.conflicts ? "not counted here; kinfs conflicts lists them" : std::to_string(*s.conflicts));
  if (const auto n = s.puts_beside_many; n != 0) {
    fmt::print(
        out, "                  {} writes here met {} or more versions of one file or key; a key can have at most {}\n",
        n, kManySiblings, kMostSiblings);
  }
  fmt::print(out, "disk              {}: {} of {} free, about {} rows, {} in blocks\n", disk.path,
             bytes_words(disk.free), bytes_words(disk.total), disk.rows, bytes_words(disk.block_bytes));
  if (disk.writable) fmt::print(out, "                  {} of new files fit here now\n", bytes_words(*disk.writable));
  if (s.alone_since) fmt::print(out, "alone             {} has reached no other host since {}\n", self, *s.alone_since);
  print_line(out, s);
  print_mounts(s, out);
  print_stolen(s, out);
  print_refusals(out, s, self);
  if (const auto n = s.dot_clashes; n != 0) {
    fmt::print(out, "damaged history   {}: two versions under one number; was a data directory copied?\n", n);
  }
  print_removals(out, s, self);
  print_space(out, s, self);
  print_damage(out, s, self);
  print_lost(out, s);
}

void print_disk_warnings(std::FILE* out, const Status::Disk& disk) {
  if (disk.lacks_holes) {
    fmt::print(out,
               "data disk         warning: its file system has no holes, so the space of removed large files is never "
               "free again; move the data to another one, see \"A data disk without holes\" in kinfsd(8)\n");
  } else if (disk.full && disk.room_after_s != 0) {
    fmt::print(out,
               "data disk         full: remove files, on another host if that fails here, and close the programs that "
               "have them open\n");
  }
}

}  // namespace

void print_instances(std::FILE* out, const std::vector<Status::Instance>& all) {
  const char* title = "shares";
  for (const auto& one : all) {
    const auto mounts = fmt::format("{}", fmt::join(one.mounts, ", "));
    fmt::print(out, "{:<18}{}{}: {}, {}\n", std::exchange(title, ""), one.name, one.is_shown ? " (shown here)" : "",
               name_of(one.state), mounts.empty() ? "not mounted" : "at " + printable(mounts));
    if (one.headline && all.size() > 1) fmt::print(out, "{:<20}{}\n", "", *one.headline);
  }
}

void print_status(std::FILE* out, const Status& s, bool verbose) {
  const auto& self = s.node.name;
  print_verdict(out, verdict_on(s));
  fmt::print(out, "\n");
  verbose ? print_host_table(out, s, self) : print_host_list(out, s);
  print_broken_links(out, s, self);
  if (verbose) print_what_others_say(out, s);
  fmt::print(out, "\n");
  if (verbose) print_figures(out, s, self);
  print_backups(out, s);
  print_disk_warnings(out, s.disk);
  if (const auto words = withheld_words(s); !words.empty()) fmt::print(out, "withheld          {}\n", words);
  print_format(out, s);
  print_instances(out, items_of(s.instances));
  // The first line tells of a first copy.
  if (verbose || s.tasks.empty() || !s.is_safe()) print_members(out, s, self);
  if (auto cut = s.cut; !cut.empty()) {
    std::sort(cut.begin(), cut.end());
    fmt::print(out, "cut               all traffic with {} is dropped\n", fmt::join(cut, ", "));
  }
  print_forks(out, s);
  print_databases(out, s, self);
  print_lost_files(s, out);
  print_clocks(out, s);
  for (const auto& notice : items_of(s.notices)) fmt::print(out, "notice            {}\n", notice);
}

}  // namespace kinfs::daemon
