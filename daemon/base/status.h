// The state of one host, as one value. Host::status() gathers it from the node and the services, and a command adds
// what only it can see. Text, JSON, metrics and the page are views of it.
//
// The fields have the names and meanings that kinfs-json(7) gives for `status --json`. A new field needs one line in
// status_json.cc.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "daemon/base/problem.h"
#include "storage/model/format.h"

namespace kinfs::daemon {

struct Status {
  using Names = std::vector<std::string>;  // of hosts
  using Time = std::string;                // see utc_time()

  struct Host {
    enum class State : std::uint8_t { kUp, kDown, kUnseen };
    std::string name, address, public_key;
    State state = State::kUnseen;
    std::optional<Time> last_seen;
    bool full = false, roaming = false;
    Names reached_by;
    bool is_self = false;  // then the fields below mean nothing
    Names linked_with;
    std::uint64_t hints = 0, keeps_for_others = 0, answers = 0;
    std::optional<std::uint64_t> keeps_for_this;
    bool incomplete = false;
    std::optional<std::string> reached_at;
    std::optional<std::uint64_t> last_seen_age_s;  // nullopt: never, or a clock was wrong
    bool has_all_files = false;                    // by its last word
    std::optional<std::uint64_t> round_trip_ms;    // the shortest of late; nullopt: unknown, or less than 1
    bool is_up() const { return state == State::kUp; }
  };
  struct OwnCopy {
    struct Pin {
      std::string path;
      bool found = true;
    };
    std::uint32_t first_copy_percent = 100;
    std::uint64_t room = 0, files_not_here = 0;
    bool short_of_room = false, awaits_import = false, metered = false;
    std::vector<Pin> pins;
    bool pinned_are_here = true;
    std::uint64_t pin_passes = 0, pinned_files = 0, pinned_not_here = 0;
    std::optional<std::uint64_t> pinned_bytes_to_come;
    std::optional<std::string> obstacle;
    bool is_stuck = false;
    std::vector<Pin> evictions;
    std::uint64_t evicted_still_here = 0, files_in_use = 0;
    std::uint64_t files_to_come = 0, files_stuck = 0;  // that this host fetches by itself, beside the pinned ones
    std::uint64_t behind_ms = 0;                       // the age of the oldest change that these four do not show yet
    std::uint64_t unread_folders = 0;                  // that they leave out, since the disk fails to list them
  };
  struct Unsent {
    static constexpr std::size_t kMostNamed = 10;
    std::optional<Time> since;
    std::uint64_t age_s = 0;
    // A command adds these, with the rights of its user.
    std::uint64_t files = 0;
    bool at_least = false;
    std::vector<std::string> paths;  // of the oldest of these files
  };
  struct Task {
    enum class Step : std::uint8_t { kAnnouncing, kCopying, kFinishing };
    struct Down {
      std::string host, command;
    };
    struct Obstacle {
      std::string host, error;
    };
    std::string task;
    Step step = Step::kAnnouncing;
    double done = 0;  // 0 to 1
    Names waits_for;
    std::vector<Down> down;
    std::optional<Obstacle> obstacle;
  };
  struct Disk {
    std::string path;
    std::uint64_t total = 0, free = 0, rows = 0, block_bytes = 0;
    bool full = false;
    std::uint64_t room_after_s = 0;
    std::optional<bool> lacks_holes = {};  // set only if so
    std::optional<std::uint64_t> writable = {};  // the free space that df shows in a mount
  };
  struct Space {
    struct Kept {
      std::string host;
      std::uint64_t bytes = 0;
    };
    std::vector<Kept> kept;
    Names waits_for;
  };
  struct History {
    std::int64_t days = 0;
    std::optional<std::string> complete_since;  // see fs::exact_time()
    bool shortened = false, disk_short = false;
    std::uint64_t mass_changes = 0;
  };
  struct Fork {
    std::string host, path;
  };
  struct Format {
    struct Behind {
      std::string host, reason;
    };
    std::vector<Behind> behind;
  };
  struct Node {
    std::string name, id;
    bool roaming = false;
  };
  struct Cluster {
    std::string id;
    bool by_invitation = true, knows_members = true, is_member = true, is_excused = false, has_all_names = true,
         has_left = false, is_shut_out = false;
  };
  struct Ring {
    struct Layout {
      std::uint64_t number = 0;
      std::string hash;
    };
    struct Share {
      std::string name, id;
      std::uint64_t first = 0, owned = 0;
      std::uint32_t weight = 1;
      std::string zone;
      bool roaming = false;
    };
    std::uint64_t partitions = 0;
    Layout layout;
    std::vector<Share> hosts;
  };
  struct Stolen {
    std::string name, id;
    Names not_heard, older_release, let_in;
    bool is_theft = true, ends_tokens = true;
  };
  struct Quorum {
    std::uint32_t n = 0, r = 0, w = 0, wanted = 0;
  };
  struct Line {
    bool paused = false;
    std::optional<Time> paused_until;
    std::optional<std::uint64_t> send_limit, receive_limit;  // bytes a second
    std::uint64_t bytes_sent = 0, bytes_received = 0;
  };
  struct Overload {
    bool crowded = false;
    std::uint64_t bytes_under_way = 0, refused = 0, turned_away = 0, cut_off = 0, held_back = 0, dropped_late = 0,
                  dropped_full = 0;
  };
  struct Scrub {
    struct LostPart {
      std::string file;  // its id in hexadecimal
      std::uint64_t span = 0;
    };
    std::uint64_t passes = 0;
    double done = 0;  // 0 to 1
    std::uint64_t blocks = 0, rows = 0, damaged = 0, mended = 0, lost = 0;
    std::vector<LostPart> lost_parts;
    std::uint64_t beyond_repair = 0;
  };
  struct Copies {
    struct Local {
      std::uint64_t files = 0, bytes = 0;
      bool counting = false;
    };
    bool counting = false, at_least = false;
    std::uint64_t lost = 0, unreachable = 0, lacked_here = 0;
    std::vector<std::string> unreachable_files;
    Local local;
  };
  struct Database {
    std::string damage;
    std::uint64_t incomplete = 0, partitions = 0;
    bool lacks_blocks = false;
    std::vector<std::string> kept;
  };
  struct Removals {
    std::optional<Time> known_up_to;
    std::uint64_t forgotten = 0, blocks_reclaimed = 0;
  };
  struct Clocks {
    struct Wrong {
      std::string host;
      std::int64_t ahead_ms = 0;
    };
    std::optional<std::string> compared_with;  // nullopt: most hosts
    std::vector<Wrong> wrong;
  };
  /// A pattern for local folders that reaches too far. Paths are as fs::split_volume() takes them.
  struct Pattern {
    std::string folder, pattern;
    std::optional<std::string> covers;  // a shared folder
    std::vector<std::string> local;     // some of its folders in which this host has files
  };
  struct Backup {
    std::string host;
    std::optional<std::string> repository;  // nullopt: hidden from this user
    bool daily = false, overdue = false;
    std::optional<Time> last_good;
    std::int64_t age_s = 0;  // these three are of the last good one
    std::uint64_t files = 0, bytes = 0;
    std::optional<Time> last_failed;  // since then
    std::optional<std::string> failure;
  };
  struct Mount {
    enum class State : std::uint8_t { kUp, kOnDemand, kFailed, kDead, kSilent, kMissing };
    std::string directory;
    State state = State::kUp;
    std::optional<std::string> command;
  };
  struct Instance {
    enum class State : std::uint8_t { kSafe, kNeedsAttention, kDown, kUnknown };
    std::string name, socket;
    State state = State::kUnknown;
    std::vector<std::string> mounts;
    bool is_shown = false;
    std::optional<std::string> headline;  // of its status
    std::vector<std::string> notices;
    std::uint64_t conflicts = 0;
    bool is_good = false;  // that says that all work is safe
  };

  /// Decides the exit code. It has no field, so it cannot disagree with the problems.
  bool is_safe() const { return problems.empty(); }
  /// Adds a problem whose words are the name of this host and `predicate`, such as "has a full disk".
  void add_own(Problem::Kind kind, std::string_view predicate, std::string_view way_out);
  /// Whether another near host is up.
  bool reaches_server() const;
  /// Returns the other near hosts, as "nas or server"; "a server" if they are many, or unknown.
  std::string server_words(bool with_self = false) const;
  /// Takes the names of files out, for a user who may not see them all.
  void hide_paths();
  bool hides_paths() const { return !patterns; }

  std::vector<Problem> problems;
  std::vector<Host> hosts;  // sorted by name
  std::optional<Time> alone_since;
  std::uint64_t hints = 0, only_here = 0, withheld = 0;
  std::vector<std::string> withheld_paths;  // of the first of these rows
  Unsent unsent;
  Names not_compared_with;
  OwnCopy own_copy;
  std::vector<Task> tasks;
  Disk disk;
  Space space;
  Node node;
  Cluster cluster;
  std::optional<Ring> ring;  // nullopt: the members are not known
  Quorum quorum;
  Names cut;
  std::optional<std::string> http;
  std::uint64_t degraded_puts = 0, degraded_reads = 0, failed_saves = 0, failed_for_room = 0, dot_clashes = 0,
                puts_beside_many = 0, rows_surrendered = 0, blocks_surrendered = 0, unreadable = 0, uptime_s = 0;
  Overload overload;
  Scrub scrub;
  Database database;
  Removals removals;
  Clocks clocks;
  Format format;
  Copies copies;
  std::vector<std::string> lost_files;
  History history;
  std::vector<Fork> forks;
  std::vector<Stolen> stolen;
  Line line;
  std::vector<Backup> backups;                   // the latest good one first
  std::optional<std::vector<Pattern>> patterns;  // nullopt: hidden from this user

  // These are nullopt until a command has looked, with the rights of its user.
  std::optional<std::uint64_t> conflicts;
  std::optional<std::vector<std::string>> gone_pins, notices;
  std::optional<std::vector<Mount>> mounts;
  std::optional<std::vector<Instance>> instances;
  bool covers_instances = false;  // the verdict and the problems are of them all
};

/// Ends the way out of a roaming host that reaches no near one.
inline constexpr const char* kIfReplacedWords =
    "If the server was replaced, run `kinfs join CODE` here with a new invitation";

/// These return the released names, which scripts may match.
std::string_view name_of(Status::Host::State state);
std::string_view name_of(Status::Task::Step step);
std::string_view name_of(Status::Mount::State state);
std::string_view name_of(Status::Instance::State state);

/// Returns a time such as 2025-01-31T12:00:00Z.
Status::Time utc_time(std::int64_t wall_ms);

/// Returns the items of a list that may be unknown.
template <class T>
std::vector<T> items_of(const std::optional<std::vector<T>>& list) {
  return list.value_or(std::vector<T>());
}

}  // namespace kinfs::daemon
