#include "daemon/cli/state/status_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/thefts.h"
#include "daemon/cli/state/counts.h"

namespace kinfs::daemon {
namespace {

std::string seconds_words(std::uint64_t n) {
  if (n >= 7200) return fmt::format("{} hours", n / 3600);
  return n >= 120 ? fmt::format("{} minutes", n / 60) : fmt::format("{} seconds", n);
}

/// Prints how much was refused since start, and what to do about it.
void print_refusals(std::FILE* out, const Json& s, const std::string& self) {
  if (const auto n = s.value("failed_for_room", std::uint64_t{0}); n != 0) {
    fmt::print(out, "no room           {} writes refused since start, because {}'s disk was full; free some space\n", n,
               self);
  }
  const auto failed = s.at("failed_saves").get<std::uint64_t>() - s.value("failed_for_room", std::uint64_t{0});
  if (failed != 0) fmt::print(out, "failed writes     {} since start; the daemon's log says why\n", failed);
  const auto overload = s.value("overload", Json::object());
  const auto of = [&](const char* name) { return overload.value(name, std::uint64_t{0}); };
  if (of("refused") + of("cut_off") + of("turned_away") + of("dropped_full") != 0) {
    fmt::print(out,
               "overload          since start: {} requests refused, {} stalled clients disconnected, {} clients turned "
               "away, {} messages to other hosts dropped\n",
               of("refused"), of("cut_off"), of("turned_away"), of("dropped_full"));
  }
}

void print_removals(std::FILE* out, const Json& s, const std::string& self) {
  const auto removals = s.value("removals", Json::object());
  if (removals.value("known_up_to", Json()).is_string()) {
    fmt::print(out, "removals          known to all hosts up to {}; {} records of them cleaned up since {} started\n",
               text_at(removals, "known_up_to"), removals.value("forgotten", std::uint64_t{0}), self);
  }
  if (const auto n = removals.value("blocks_reclaimed", std::uint64_t{0}); n != 0) {
    fmt::print(out, "room given back   {} blocks that no file needed any more, since {} started\n", n, self);
  }
}

void print_space(std::FILE* out, const Json& s, const std::string& self) {
  const auto space = s.value("space", Json::object());
  const bool has_fixed_list = !s.value("cluster", Json::object()).value("by_invitation", true);
  for (const auto& kept : space.value("kept", Json::array())) {
    const auto host = text_at(kept, "host");
    fmt::print(
        out,
        "space kept        {} on {} for {}, which is away and may have edited versions that were replaced since{}\n",
        bytes_words(kept.at("bytes").get<std::uint64_t>()), self, host,
        has_fixed_list ? "" : "; if it is gone for good, run: kinfs leave --lost " + host);
  }
  const auto away = space.value("waits_for", std::vector<std::string>());
  if (away.empty()) return;
  const auto older = text_at(space, "older_host", "");
  fmt::print(out, "space kept        all of it, until {} {} back; {}\n", fmt::join(away, ", "),
             away.size() == 1 ? "is" : "are",
             older.empty() ? "see \"Disk space\" in kinfs(7)" : older + " runs an older kinfs: upgrade it");
}

void print_format(std::FILE* out, const Json& s) {
  if (!s.contains("format")) return;  // an older daemon
  const auto& format = s.at("format");
  const auto level = format.at("level").get<std::uint32_t>();
  const auto latest = format.at("latest").get<std::uint32_t>();
  fmt::print(
      out, "format level      {}{}\n", level,
      level < latest ? fmt::format("; it rises to {} when all hosts and their mounts can read that", latest) : "");
  for (const auto& one : format.at("behind")) {
    fmt::print(out, "                  {} {}\n", printable(text_at(one, "host")), text_at(one, "reason"));
  }
}

void print_damage(std::FILE* out, const Json& s, const std::string& self) {
  if (const auto n = s.value("unreadable", std::uint64_t{0}); n != 0) {
    fmt::print(out,
               "damaged data      {} reads of a row or block failed on {}; other hosts have copies. Check the disk\n",
               n, self);
  }
  const auto database = s.value("database", Json::object());
  if (const auto n = database.value("incomplete", std::uint64_t{0}); n != 0) {
    fmt::print(out,
               "incomplete        {} of {} partitions may lack data on {}, as after a reboot or on a new or damaged "
               "disk; other hosts serve it, and copy it back\n",
               n, database.value("partitions", std::uint64_t{0}), self);
  }
  if (database.value("lacks_blocks", false)) {
    fmt::print(
        out,
        "incomplete        parts of large files may be missing on {}; other hosts serve them, and copy them back\n",
        self);
  }
  if (const auto what = database.value("damage", std::string()); !what.empty()) {
    fmt::print(out, "damaged database  a part of it cannot be read on {}, and is not served there: {}\n", self,
               printable(what));
  }
  for (const auto& kept : database.value("kept", std::vector<std::string>())) {
    fmt::print(out,
               "kept database     {} on {} is damaged, and may hold data that no other host has; delete it when you no "
               "longer need it\n",
               printable(kept), self);
  }
  if (const auto scrub = s.value("scrub", Json::object()); scrub.value("damaged", std::uint64_t{0}) != 0) {
    fmt::print(out,
               "damaged data      {} found on {} since it started, {} repaired from other hosts, {} "
               "cannot be repaired now. Check the disk\n",
               count_words(scrub.value("damaged", std::uint64_t{0}), "piece", "pieces"), self,
               scrub.value("mended", std::uint64_t{0}), scrub.value("beyond_repair", std::uint64_t{0}));
  }
}

void print_clocks(std::FILE* out, const Json& s) {
  const auto clocks = s.value("clocks", Json::object());
  const auto other = text_at(clocks, "compared_with", "most hosts");
  for (const auto& wrong : clocks.value("wrong", Json::array())) {
    const auto ahead_ms = wrong.at("ahead_ms").get<std::int64_t>();
    fmt::print(out, "clock             {} is {} {} {}: the latest change wins, so set {} right\n",
               text_at(wrong, "host"), seconds_words(static_cast<std::uint64_t>(std::abs(ahead_ms)) / 1000),
               ahead_ms > 0 ? "ahead of" : "behind", other,
               clocks.value("compared_with", Json()).is_null() ? "it" : "both");
  }
}

void print_lost(std::FILE* out, const Json& s) {
  if (const auto n = s.value("scrub", Json::object()).value("lost", std::uint64_t{0}); n != 0) {
    fmt::print(out, "lost data         {} rows were damaged on each host that had them, and are gone\n", n);
  }
}

void print_what_others_say(std::FILE* out, const Json& s) {
  for (const auto& h : s.at("hosts")) {
    const auto name = text_at(h, "name");
    if (const auto n = h.value("keeps_for_others", std::uint64_t{0}); n != 0) {
      fmt::print(out, "\n{} keeps {} for other hosts, and may have the only copy.\n", name, changes_words(n));
    }
    if (h.value("incomplete", false))
      fmt::print(out, "\n{} may lack some data; the other hosts are copying it back.\n", name);
  }
}

void print_members(std::FILE* out, const Json& s, const std::string& self) {
  for (const auto& task : s.value("tasks", Json::array())) {
    const auto stage = change_stage(s);
    const auto share = fmt::format(", {:.0f} % done; the cluster waits for {}", 100 * task.value("done", 0.0),
                                   fmt::join(task.value("waits_for", std::vector<std::string>()), ", "));
    fmt::print(out, "members           are changing: {}{}\n", stage.words, stage.reading.left ? share : "");
    if (const auto words = obstacle_of(task); !words.empty()) fmt::print(out, "                  {}\n", words);
  }
  const auto cluster = s.value("cluster", Json::object());
  if (!cluster.value("knows_members", true)) {
    fmt::print(out,
               "members           {} has not heard yet who the members are. If it has left, stop its kinfsd. If all "
               "present members joined while it was away, see cluster.member in kinfs.toml(5)\n",
               self);
  } else if (!cluster.value("is_member", true)) {
    fmt::print(out, "members           {} is no longer a member, and serves no files\n", self);
  } else if (!cluster.value("has_all_names", true) && s.value("tasks", Json::array()).empty()) {
    fmt::print(out, "names             {} has only its share of the names, so it cannot work while it is cut off; {}\n",
               self,
               cluster.value("by_invitation", true) ? "upgrade all hosts" : "a cluster that `kinfs init` has made can");
  }
  if (const auto words = size_limit_words(s.at("hosts").size()); !words.empty())
    fmt::print(out, "members           {}\n", words);
}

/// A host that has moved still names the address of its configuration.
std::string shown_address(const Json& host) {
  return text_at(host, host.value("reached_at", Json()).is_string() ? "reached_at" : "address");
}

void print_hosts(std::FILE* out, const Json& s, const std::string& self) {
  std::size_t name_width = 8, address_width = 8;
  for (const auto& h : s.at("hosts")) {
    name_width = std::max(name_width, text_at(h, "name").size() + 3);
    address_width = std::max(address_width, shown_address(h).size() + 1);
  }
  fmt::print(out, "{:<{}} {:<{}} {:<7} {:<21} {}\n", "HOST", name_width, "ADDRESS", address_width, "STATE", "LAST SEEN",
             "TO SEND");
  for (const auto& h : s.at("hosts")) {
    const auto name = text_at(h, "name");
    const bool is_away = h.value("roaming", false) && text_at(h, "state") == "down";
    fmt::print(out, "{:<{}} {:<{}} {:<7} {:<21} {}\n", name + (name == self ? " *" : ""), name_width, shown_address(h),
               address_width,
               h.value("full", false) ? "full"
               : is_away              ? "away"
                                      : text_at(h, "state"),
               text_at(h, "last_seen", "never"), h.value("hints", 0u));
  }
  for (const auto& h : s.at("hosts")) {
    const auto by = h.value("reached_by", std::vector<std::string>());
    if (by.empty()) continue;
    fmt::print(out, "\n{} does not answer {}, but it answers {}: check the network between {} and {}.\n",
               text_at(h, "name"), self, fmt::join(by, ", "), self, text_at(h, "name"));
  }
}

void print_own_copy(std::FILE* out, const Json& s, const std::string& self) {
  const auto copy = s.value("own_copy", Json::object());
  const auto number = [&copy](const char* name) { return copy.value(name, std::uint64_t{0}); };
  if (const auto percent = copy.value("first_copy_percent", 100); percent < 100) {
    fmt::print(
        out,
        "first copy        {} % done; meanwhile {} works through the other hosts. `kinfs sync` shows the time left\n",
        percent, self);
    return;
  }
  fmt::print(out, "roaming           {} works on its own copy, and has {} to send\n", self,
             changes_words(s.value("only_here", std::uint64_t{0})));
  if (const auto words = withheld_words(s); !words.empty()) fmt::print(out, "                  {}\n", words);
  std::uint64_t coming = 0;
  for (const auto& h : s.at("hosts")) {
    if (const auto kept = h.value("keeps_for_this", Json()); kept.is_number()) coming += kept.get<std::uint64_t>();
  }
  if (coming != 0) fmt::print(out, "not here          {}, on the way from the others\n", changes_words(coming));
  if (copy.value("awaits_import", false)) {
    fmt::print(out, "not here          large files, while an import looks for them on {}\n", self);
  } else if (copy.value("short_of_room", false)) {
    fmt::print(out, "not here          at least {} large files, since {} has room for {}; see `kinfs not-here`\n",
               number("files_not_here"), self, bytes_words(number("room")));
  }
  if (const auto pins = copy.value("pins", Json::array()).size(); pins != 0) {
    fmt::print(out, "pinned            {} {} with {} large files; {} of these are not here\n", pins,
               pins == 1 ? "path" : "paths", number("pinned_files"), number("pinned_not_here"));
    for (const auto& pin : copy.at("pins")) {
      if (!pin.value("found", true))
        fmt::print(out, "                  {} is not there now, so its pin keeps nothing\n",
                   printable(text_at(pin, "path")));
    }
    if (copy.at("obstacle").is_string())
      fmt::print(out, "                  {}\n", printable(text_at(copy, "obstacle")));
  }
}

void print_verdict(std::FILE* out, const Json& s) {
  if (const auto& count = s.at("conflicts"); s.at("safe").get<bool>() && count.is_number() && count != 0) {
    return fmt::print(out, "\nAll files are safe, but {}.\n", conflicts_words(count.get<int>()));
  }
  if (s.at("safe").get<bool>() && s.value("alone_since", Json()).is_string())
    return fmt::print(out, "\nNothing is wrong here, but no other host has answered since {}.\n",
                      text_at(s, "alone_since"));
  for (const auto& other : s.value("instances", Json::array())) {
    if (s.at("safe").get<bool>() && other.at("state") != "safe" && other.at("state") != "unknown")
      return fmt::print(out, "\nThis instance is well, but see `kinfs status --instance {}`.\n",
                        text_at(other, "name"));
  }
  fmt::print(out, "\n{}\n", s.at("safe").get<bool>() ? "Everything is as it should be." : "This needs attention.");
  // An older daemon gives no reasons.
  for (const auto& reason : s.value("attention", std::vector<std::string>()))
    fmt::print(out, "- {}\n", printable(reason));
}

void print_line(std::FILE* out, const Json& s) {
  if (!s.contains("line")) return;  // an older daemon
  const auto& line = s.at("line");
  const auto bytes = [&line](const char* name) { return bytes_words(line.value(name, std::uint64_t{0})); };
  const auto is_set = [&line](const char* name) { return line.value(name, Json()).is_number(); };
  const auto limit = [&](const char* name) { return is_set(name) ? "at most " + bytes(name) + "/s" : "at full speed"; };
  fmt::print(out, "traffic           {} sent and {} received since kinfsd started\n", bytes("bytes_sent"),
             bytes("bytes_received"));
  if (is_set("send_limit") || is_set("receive_limit")) {
    fmt::print(out, "limit             sends {}, receives {}; `kinfs limit` changes that\n", limit("send_limit"),
               limit("receive_limit"));
  }
  if (const auto words = pause_words(s); !words.empty()) fmt::print(out, "paused            {}\n", words);
}

}  // namespace

void print_instances(std::FILE* out, const Json& all) {
  const char* title = "instances";
  for (const auto& one : all) {
    const auto mounts = fmt::format("{}", fmt::join(one.at("mounts").get<std::vector<std::string>>(), ", "));
    fmt::print(out, "{:<18}{}{}: {}, {}\n", std::exchange(title, ""), one.value("name", ""),
               one.value("is_shown", false) ? " (shown here)" : "", one.value("state", ""),
               mounts.empty() ? "not mounted" : "at " + printable(mounts));
  }
}

void print_status(std::FILE* out, const Json& s) {
  const auto self = text_at(s.at("node"), "name");
  print_hosts(out, s, self);
  print_what_others_say(out, s);
  const auto& disk = s.at("disk");
  const auto& q = s.at("quorum");
  fmt::print(out, "\n");
  fmt::print(out, "replicas          {} of each file; a read asks {}, and a write waits for {}\n",
             count_words(q.at("n").get<std::uint64_t>(), "copy", "copies"),
             count_words(q.at("r").get<std::uint64_t>(), "host", "hosts"), q.at("w").get<int>());
  const auto roams = [](const Json& h) { return h.value("roaming", false); };
  const auto roaming = std::count_if(s.at("hosts").begin(), s.at("hosts").end(), roams);
  if (const auto wanted = q.value("wanted", 0); wanted > q.at("n").get<int>() + roaming) {
    fmt::print(out, "                  {} copies are wanted, but there are too few hosts{}: `kinfs invite` adds one\n",
               wanted, s.at("hosts").size() == 1 ? fmt::format("; all is on {}'s disk alone", self) : "");
  }
  if (roaming != 0)
    fmt::print(out, "                  that counts only near hosts; roaming hosts have further copies\n");
  fmt::print(out, "under-replicated  {} (changes that {} keeps for hosts that lack them)\n",
             s.at("under_replicated").get<std::uint64_t>(), self);
  if (s.at("node").value("roaming", false)) print_own_copy(out, s, self);
  fmt::print(out, "degraded          {} writes and {} reads since {} started, {} ago\n",
             s.at("degraded_puts").get<std::uint64_t>(), s.at("degraded_reads").get<std::uint64_t>(), self,
             duration_words(s.at("uptime_s").get<std::uint64_t>()));
  fmt::print(out, "conflicts         {}\n",
             s.at("conflicts").is_null() ? "not counted here; kinfs conflicts lists them" : s.at("conflicts").dump());
  if (const auto n = s.value("puts_beside_many", std::uint64_t{0}); n != 0) {
    fmt::print(
        out, "                  {} writes here met {} or more versions of one file or key; a key can have at most {}\n",
        n, kManySiblings, kMostSiblings);
  }
  fmt::print(out, "disk              {}: {} of {} free, about {} rows, {} in blocks\n", text_at(disk, "path"),
             bytes_words(disk.at("free").get<std::uint64_t>()), bytes_words(disk.at("total").get<std::uint64_t>()),
             disk.at("rows").get<std::uint64_t>(), bytes_words(disk.at("block_bytes").get<std::uint64_t>()));
  if (const auto after_s = disk.value("room_after_s", std::uint64_t{0}); disk.value("full", false) && after_s != 0) {
    fmt::print(out,
               "                  full: remove files, on another host if that fails here; their space is free again "
               "after {} or more\n",
               seconds_words(after_s));
  }
  if (s.value("alone_since", Json()).is_string())
    fmt::print(out, "alone             {} has reached no other host since {}\n", self, text_at(s, "alone_since"));
  print_line(out, s);
  print_format(out, s);
  print_mounts(s, out);
  print_instances(out, s.value("instances", Json::array()));
  print_members(out, s, self);
  print_stolen(s, out);
  if (auto cut = s.at("cut").get<std::vector<std::string>>(); !cut.empty()) {
    std::sort(cut.begin(), cut.end());
    fmt::print(out, "cut               all traffic with {} is dropped\n", fmt::join(cut, ", "));
  }
  print_refusals(out, s, self);
  if (const auto n = s.at("dot_clashes").get<std::uint64_t>(); n != 0) {
    fmt::print(out, "damaged history   {}: two versions under one number; was a data directory copied?\n", n);
  }
  print_removals(out, s, self);
  print_space(out, s, self);
  print_damage(out, s, self);
  print_lost(out, s);
  print_lost_files(s.value("lost_files", std::vector<std::string>()), out);
  print_clocks(out, s);
  for (const auto& notice : s.value("notices", std::vector<std::string>()))
    fmt::print(out, "notice            {}\n", notice);
  print_verdict(out, s);
}

}  // namespace kinfs::daemon
