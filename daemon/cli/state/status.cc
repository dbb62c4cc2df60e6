#include "daemon/cli/state/status.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/thefts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "storage/base/base64.h"
#include "storage/base/bytes.h"

namespace kinfs::daemon {
namespace {

std::string seconds_words(std::uint64_t n) {
  if (n >= 2 * 3600) return fmt::format("{} hours", n / 3600);
  return n >= 2 * 60 ? fmt::format("{} minutes", n / 60) : fmt::format("{} seconds", n);
}

/// Prints how much was refused since start, and what to do about it.
void print_refusals(const Json& s, const std::string& self) {
  if (const auto n = s.value("failed_for_room", std::uint64_t{0}); n != 0) {
    fmt::print("no room           {} writes refused since start, for want of room on {}'s disk\n", n, self);
  }
  const auto failed = s.at("failed_saves").get<std::uint64_t>() - s.value("failed_for_room", std::uint64_t{0});
  if (failed != 0) fmt::print("failed writes     {} since start: look into the daemon's log\n", failed);
  const auto overload = s.value("overload", Json::object());
  const auto of = [&](const char* name) { return overload.value(name, std::uint64_t{0}); };
  if (of("refused") + of("cut_off") + of("turned_away") + of("dropped_full") != 0) {
    fmt::print(
        "overload          {} requests refused, {} clients cut off that read nothing, {} turned away, {} "
        "messages to other hosts dropped, since start\n",
        of("refused"), of("cut_off"), of("turned_away"), of("dropped_full"));
  }
}

void print_removals(const Json& s, const std::string& self) {
  const auto removals = s.value("removals", Json::object());
  if (removals.value("known_up_to", Json()).is_string()) {
    fmt::print("removals          known to all hosts up to {}, and {} rows of these forgotten since {} started\n",
               text_at(removals, "known_up_to"), removals.value("forgotten", std::uint64_t{0}), self);
  }
  if (const auto n = removals.value("blocks_reclaimed", std::uint64_t{0}); n != 0) {
    fmt::print("room given back   {} blocks that no file needed any more, since {} started\n", n, self);
  }
}

void print_space(const Json& s, const std::string& self) {
  const auto space = s.value("space", Json::object());
  const bool has_fixed_list = !s.value("cluster", Json::object()).value("by_invitation", true);
  for (const auto& kept : space.value("kept", Json::array())) {
    const auto host = text_at(kept, "host");
    fmt::print(
        "space kept        {} on {} for {}, which is away and may have edited versions that were replaced since{}\n",
        bytes_words(kept.at("bytes").get<std::uint64_t>()), self, host,
        has_fixed_list ? "" : "; if it is gone for good, run: kinfs leave --lost " + host);
  }
  const auto away = space.value("waits_for", std::vector<std::string>());
  if (away.empty()) return;
  const auto older = text_at(space, "older_host", "");
  fmt::print("space kept        all of it, until {} {} back; {}\n", fmt::join(away, ", "),
             away.size() == 1 ? "is" : "are",
             older.empty() ? "see \"Disk space\" in kinfs(7)" : older + " runs an older kinfs: upgrade it");
}

void print_format(const Json& s) {
  if (!s.contains("format")) return;  // an older daemon
  const auto& format = s.at("format");
  const auto level = format.at("level").get<std::uint32_t>();
  const auto latest = format.at("latest").get<std::uint32_t>();
  fmt::print(
      "format level      {}{}\n", level,
      level < latest ? fmt::format("; it rises to {} when all hosts and their mounts can read that", latest) : "");
  for (const auto& one : format.at("behind")) {
    fmt::print("                  {} {}\n", printable(text_at(one, "host")), text_at(one, "reason"));
  }
}

void print_damage(const Json& s, const std::string& self) {
  if (const auto n = s.value("unreadable", std::uint64_t{0}); n != 0) {
    fmt::print(
        "damaged data      {} times a row or block on {} could not be read; other hosts have it: look at the disk\n", n,
        self);
  }
  const auto database = s.value("database", Json::object());
  if (const auto n = database.value("incomplete", std::uint64_t{0}); n != 0) {
    fmt::print(
        "incomplete        in {} of {} partitions rows may be missing on {}, as when its disk was damaged or is new: "
        "other hosts serve them, and give them back\n",
        n, database.value("partitions", std::uint64_t{0}), self);
  }
  if (database.value("lacks_blocks", false)) {
    fmt::print(
        "incomplete        parts of large files may be missing on {}: other hosts serve them, and give them back\n",
        self);
  }
  if (const auto what = database.value("damage", std::string()); !what.empty()) {
    fmt::print("damaged database  a part of it cannot be read on {}, and is not served there: {}\n", self,
               printable(what));
  }
  for (const auto& kept : database.value("kept", std::vector<std::string>())) {
    fmt::print(
        "kept database     {} on {} may have what no other host has, and could not be read: remove it when you need it "
        "no more\n",
        printable(kept), self);
  }
  if (const auto scrub = s.value("scrub", Json::object()); scrub.value("damaged", std::uint64_t{0}) != 0) {
    fmt::print(
        "damaged data      {} rows and blocks found on {} since it started, {} written anew from other hosts; {} that "
        "they cannot give now: look at the disk\n",
        scrub.value("damaged", std::uint64_t{0}), self, scrub.value("mended", std::uint64_t{0}),
        scrub.value("beyond_repair", std::uint64_t{0}));
  }
}

void print_clocks(const Json& s) {
  const auto clocks = s.value("clocks", Json::object());
  const auto other = text_at(clocks, "compared_with", "most hosts");
  for (const auto& wrong : clocks.value("wrong", Json::array())) {
    const auto ahead_ms = wrong.at("ahead_ms").get<std::int64_t>();
    fmt::print("clock             that of {} is {} {} that of {}: the latest change wins, so set {} right\n",
               text_at(wrong, "host"), seconds_words(static_cast<std::uint64_t>(std::abs(ahead_ms)) / 1000),
               ahead_ms > 0 ? "ahead of" : "behind", other,
               clocks.value("compared_with", Json()).is_null() ? "it" : "both");
  }
}

void print_lost(const Json& s) {
  if (const auto n = s.value("scrub", Json::object()).value("lost", std::uint64_t{0}); n != 0) {
    fmt::print("lost data         {} rows were damaged on each host that had them, and are gone\n", n);
  }
}

void print_what_others_say(const Json& s) {
  for (const auto& h : s.at("hosts")) {
    const auto name = text_at(h, "name");
    if (const auto n = h.value("keeps_for_others", std::uint64_t{0}); n != 0) {
      fmt::print("\n{} keeps {} rows and blocks for hosts that lack them: perhaps it alone has them.\n", name, n);
    }
    if (h.value("incomplete", false)) fmt::print("\n{} is being given back what it may lack.\n", name);
  }
}

void print_members(const Json& s, const std::string& self) {
  for (const auto& task : s.value("tasks", Json::array())) {
    fmt::print("members           are changing: {}, {:.0f} % of {}'s; waits for {}\n", text_at(task, "step"),
               100 * task.value("done", 0.0), self,
               fmt::join(task.value("waits_for", std::vector<std::string>()), ", "));
    if (const auto words = obstacle_of(task); !words.empty()) fmt::print("                  {}\n", words);
  }
  const auto cluster = s.value("cluster", Json::object());
  if (!cluster.value("knows_members", true)) {
    fmt::print(
        "members           {} has not heard from other hosts who they are. If it left, stop its kinfsd; if those that "
        "are there now joined while it was away, see cluster.member in kinfs.toml(5)\n",
        self);
  } else if (!cluster.value("is_member", true)) {
    fmt::print("members           {} is none any more, and serves nothing\n", self);
  }
}

void print_hosts(const Json& s, const std::string& self) {
  fmt::print("{:<16} {:<28} {:<7} {:<21} {}\n", "HOST", "ADDRESS", "STATE", "LAST SEEN", "HINTS FOR IT");
  for (const auto& h : s.at("hosts")) {
    const auto name = text_at(h, "name");
    const bool is_away = h.value("roaming", false) && text_at(h, "state") == "down";
    fmt::print("{:<16} {:<28} {:<7} {:<21} {}\n", name + (name == self ? " *" : ""), text_at(h, "address"),
               h.value("full", false) ? "full"
               : is_away              ? "away"
                                      : text_at(h, "state"),
               text_at(h, "last_seen", "never"), h.value("hints", 0u));
  }
  for (const auto& h : s.at("hosts")) {
    const auto by = h.value("reached_by", std::vector<std::string>());
    if (by.empty()) continue;
    fmt::print("\n{} does not answer {}, but it answers {}: what lies between {} and {} is broken.\n",
               text_at(h, "name"), self, fmt::join(by, ", "), self, text_at(h, "name"));
  }
}

void print_own_copy(const Json& s, const std::string& self) {
  const auto copy = s.value("own_copy", Json::object());
  const auto number = [&copy](const char* name) { return copy.value(name, std::uint64_t{0}); };
  if (const auto percent = copy.value("first_copy_percent", 100); percent < 100) {
    fmt::print("first copy        {} % done; until its end {} works through the other hosts\n", percent, self);
    return;
  }
  fmt::print(
      "roaming           {} works on its own copy; {} rows and blocks are only here, on their way to the others\n",
      self, s.value("only_here", std::uint64_t{0}));
  std::uint64_t coming = 0;
  for (const auto& h : s.at("hosts")) {
    if (const auto kept = h.value("keeps_for_this", Json()); kept.is_number()) coming += kept.get<std::uint64_t>();
  }
  if (coming != 0) fmt::print("not here          {} rows and blocks, on their way from the others\n", coming);
  if (copy.value("short_of_room", false)) {
    fmt::print("not here          at least {} large files, since {} has room for {}; see `kinfs not-here`\n",
               number("files_not_here"), self, bytes_words(number("room")));
  }
  if (const auto pins = copy.value("pins", Json::array()).size(); pins != 0) {
    fmt::print("pinned            {} {} with {} large files; {} of these are not here\n", pins,
               pins == 1 ? "path" : "paths", number("pinned_files"), number("pinned_not_here"));
    for (const auto& pin : copy.at("pins")) {
      if (!pin.value("found", true))
        fmt::print("                  {} is not there now, so its pin keeps nothing\n",
                   printable(text_at(pin, "path")));
    }
    if (copy.at("obstacle").is_string()) fmt::print("                  {}\n", printable(text_at(copy, "obstacle")));
  }
}

void print_verdict(const Json& s) {
  if (const auto& count = s.at("conflicts"); s.at("safe").get<bool>() && count.is_number() && count != 0) {
    return fmt::print("\nAll files are safe, but {}.\n", conflicts_words(count.get<int>()));
  }
  fmt::print("\n{}\n", s.at("safe").get<bool>() ? "Everything is as it should be." : "This needs attention.");
  // An older daemon gives no reasons.
  for (const auto& reason : s.value("attention", std::vector<std::string>())) fmt::print("- {}\n", printable(reason));
}

void print_status(const Json& s) {
  const auto self = text_at(s.at("node"), "name");
  print_hosts(s, self);
  print_what_others_say(s);
  const auto& disk = s.at("disk");
  const auto& q = s.at("quorum");
  fmt::print("\n");
  fmt::print("replicas          n {}, r {}, w {}\n", q.at("n").get<int>(), q.at("r").get<int>(), q.at("w").get<int>());
  const auto roams = [](const Json& h) { return h.value("roaming", false); };
  const auto roaming = std::count_if(s.at("hosts").begin(), s.at("hosts").end(), roams);
  if (const auto wanted = q.value("wanted", 0); wanted > q.at("n").get<int>() + roaming) {
    fmt::print("                  {} are wanted, and there are no more hosts{}: `kinfs invite` adds one\n", wanted,
               s.at("hosts").size() == 1 ? fmt::format("; all is on {}'s disk alone", self) : "");
  }
  if (roaming != 0) fmt::print("                  n counts near hosts alone; roaming hosts have further copies\n");
  fmt::print("under-replicated  {} (rows and blocks that {} keeps for hosts that lack them)\n",
             s.at("under_replicated").get<std::uint64_t>(), self);
  if (s.at("node").value("roaming", false)) print_own_copy(s, self);
  fmt::print("degraded          {} writes and {} reads since {} started, {} s ago\n",
             s.at("degraded_puts").get<std::uint64_t>(), s.at("degraded_reads").get<std::uint64_t>(), self,
             s.at("uptime_s").get<std::uint64_t>());
  fmt::print("conflicts         {}\n",
             s.at("conflicts").is_null() ? "not counted here; kinfs conflicts lists them" : s.at("conflicts").dump());
  if (const auto n = s.value("puts_beside_many", std::uint64_t{0}); n != 0) {
    fmt::print(
        "                  {} writes here found {} or more versions of one file or key, or made them; no write "
        "gives a key more than {}\n",
        n, kManySiblings, kMostSiblings);
  }
  fmt::print("disk              {}: {} of {} free, about {} rows, {} in blocks\n", text_at(disk, "path"),
             bytes_words(disk.at("free").get<std::uint64_t>()), bytes_words(disk.at("total").get<std::uint64_t>()),
             disk.at("rows").get<std::uint64_t>(), bytes_words(disk.at("block_bytes").get<std::uint64_t>()));
  if (const auto after_s = disk.value("room_after_s", std::uint64_t{0}); disk.value("full", false) && after_s != 0) {
    fmt::print(
        "                  full: remove files, on another host if that fails here; their room is free again some time "
        "after {}\n",
        seconds_words(after_s));
  }
  print_format(s);
  print_mounts(s);
  print_members(s, self);
  print_stolen(s);
  if (auto cut = s.at("cut").get<std::vector<std::string>>(); !cut.empty()) {
    std::sort(cut.begin(), cut.end());
    fmt::print("cut               all traffic with {} is dropped\n", fmt::join(cut, ", "));
  }
  print_refusals(s, self);
  if (const auto n = s.at("dot_clashes").get<std::uint64_t>(); n != 0) {
    fmt::print("damaged history   {}: two versions under one number; was a data directory copied?\n", n);
  }
  print_removals(s, self);
  print_space(s, self);
  print_damage(s, self);
  print_lost(s);
  print_lost_files(s.value("lost_files", std::vector<std::string>()));
  print_clocks(s);
  print_verdict(s);
}

}  // namespace

int status(const StatusOptions& options) {
  auto session = Session::open_as_user(options.socket);
  if (!session) return give_up(session.error());
  auto s = session->admin("status");
  if (!s) return give_up(s.error());
  if (const auto found = all_conflicts(*session, "", /*needs_index=*/true)) (*s)["conflicts"] = found->conflicts_size();
  auto lost = lost_files(*session, *s);
  if (!lost) complain("files with lost parts cannot be named now: " + lost.error().text);
  try {
    if (!lost || !lost->empty()) {
      (*s)["safe"] = false;
      (*s)["attention"].push_back(lost ? "files have lost parts" : "files may have lost parts");
    }
    (*s)["lost_files"] = lost.value_or(std::vector<std::string>());
    add_mount_status(*s, session->mount().empty() ? socket_path_of(options.socket)
                                                  : socket_of_mount(session->mount(), options.socket));
    add_pin_status(*s);
    const bool safe = s->at("safe").get<bool>();
    if (options.json) {
      print_json(*s);
    } else {
      print_status(*s);
    }
    return safe ? kExitDone : kExitAttention;
  } catch (const Json::exception& e) {
    return give_up_unreadable(e);
  }
}

int ring(const RingOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  std::vector<std::string> arguments;
  if (options.key) {
    RowKey row{kVolumeHome, *options.key, ""};
    if (options.volume != "home") {
      const auto volume = find_volume(*session, options.volume, Holds::kAnything);
      if (!volume) return give_up(volume.error());
      row = row_key_of(*volume, *options.key);
    }
    arguments = {std::to_string(static_cast<std::uint32_t>(row.volume)), to_hex(row.partition_key)};
  }
  auto r = session->admin("ring", std::move(arguments));
  if (!r) return give_up(r.error());
  if (options.key) {
    (*r)["key"]["name"] = *options.key;
    (*r)["key"]["name_base64"] = to_base64(*options.key);
  }
  if (options.json) {
    print_json(*r);
    return kExitDone;
  }
  try {
    fmt::print("{} partitions, layout {}\n\n", r->at("partitions").get<int>(),
               r->at("layout").at("number").get<std::uint64_t>());
    fmt::print("{:<16} {:>10} {:>10}\n", "HOST", "FIRST OF", "OWNER OF");
    for (const auto& h : r->at("hosts")) {
      fmt::print("{:<16} {:>10} {:>10}\n", text_at(h, "name"), h.at("first").get<int>(), h.at("owned").get<int>());
    }
    if (!options.key) return kExitDone;
    const auto& key = r->at("key");
    fmt::print("\n{}: partition {}, owners", printable(*options.key), key.at("partition").get<int>());
    for (const auto& owner : key.at("owners")) fmt::print(" {}", owner.get<std::string>());
    fmt::print("\n");
    return kExitDone;
  } catch (const Json::exception& e) {
    return give_up_unreadable(e);
  }
}

}  // namespace kinfs::daemon
