// The call by which a command has its daemon count copies. Paths are as in fs/format/tops.h.
//
// A file has as many copies as its row or its rarest block. Each call does a short part of the count.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "daemon/base/packed_call.h"

namespace kinfs::daemon {

struct CountRequest {
  /// A host that is about to give up its disk says so before it counts, so two hosts cannot each rely on the other.
  enum class Intent : std::uint8_t {
    kLook,
    kGiveUp,  // holds for ten minutes after the count, or until the daemon ends
    kStay,    // takes that back, and counts nothing
  };
  std::uint64_t id = 0;              // 0 begins a count; else CountReport::id, and the other fields are ignored
  std::string path;                  // empty: all volumes
  std::vector<std::string> without;  // names of hosts
  Intent intent = Intent::kLook;
  bool names_all = false;  // else only the files that are at risk or at stake, and the one at `path`
  bool only_local = false;  // counts no files but those of this host's local folders
  bool only_lacked = false;  // asks no other host, and names only the large files of mounts that are not whole here
  static auto fields(auto& v) {
    return std::tie(v.id, v.path, v.without, v.intent, v.names_all, v.only_local, v.only_lacked);
  }
};

/// How many copies a file has. A host that is away counts by its last word.
enum class Standing : std::uint8_t {
  kAll,  // two or more, and as many on near hosts as are wanted
  kFewer,
  kOne,
  kNone,
  kUnknown,  // only a host that could not be counted can tell
};

struct CountedFile {
  enum class Kind : std::uint8_t { kFile, kSnapshot, kLocal, kKey };
  std::string path;
  std::uint64_t size = 0;
  Kind kind = Kind::kFile;
  Standing standing = Standing::kAll;
  std::uint32_t copies = 0;
  bool is_at_risk = false;  // near hosts have fewer copies than are wanted
  /// A host of CountRequest::without has a part, or may have it, that no host has which answers and stays.
  bool is_at_stake = false;
  std::vector<std::string> hosts, in_part, away;  // that have all of it, some of it, or had it by their last word
  Bytes contents = {};                            // of a file in a local folder: a digest of what a reader gets
  static auto fields(auto& v) {
    return std::tie(v.path, v.size, v.kind, v.standing, v.copies, v.is_at_risk, v.is_at_stake, v.hosts, v.in_part,
                    v.away, v.contents);
  }
};

struct CopyAmount {
  std::uint64_t files = 0, bytes = 0;
  CopyAmount operator+(const CopyAmount& other) const { return {files + other.files, bytes + other.bytes}; }
  static auto fields(auto& v) { return std::tie(v.files, v.bytes); }
};

struct CopyTally {
  CopyAmount all, fewer, one, none, unknown;  // by Standing
  CopyAmount at_risk, at_stake;               // among those
  CopyAmount total() const { return all + fewer + one + none + unknown; }
  static auto fields(auto& v) { return std::tie(v.all, v.fewer, v.one, v.none, v.unknown, v.at_risk, v.at_stake); }
};

struct CountedHost {
  enum class State : std::uint8_t { kCounted, kAway };
  std::string name;
  State state = State::kCounted;
  bool roams = false;
  bool is_left_out = false;      // by CountRequest::without
  bool is_leaving = false;       // it leaves or gives up its disk, so no other host may rely on it
  std::uint64_t unsent = 0;      // rows and blocks that it has not handed over; the count may lack their files
  std::uint64_t free_bytes = 0;  // for blocks; 0 if the host has not said
  static auto fields(auto& v) {
    return std::tie(v.name, v.state, v.roams, v.is_left_out, v.is_leaving, v.unsent, v.free_bytes);
  }
};

/// A folder or volume that the count has not looked into.
struct UncountedPlace {
  std::string path;
  std::string host;    // that has files of its own in this local folder; empty after an error
  std::string reason;  // that error
  static auto fields(auto& v) { return std::tie(v.path, v.host, v.reason); }
};

struct CountReport {
  std::uint64_t id = 0;      // for the next call; 0: the count is complete
  std::uint32_t wanted = 0;  // copies on near hosts
  std::uint64_t rows_read = 0, rows_estimate = 0;
  CopyTally files, snapshots, local, keys;  // so far, by CountedFile::Kind; keys are those that this host keeps
  std::vector<CountedHost> hosts;           // this one first
  std::vector<CountedFile> named;           // since the last call; keys are not named
  std::vector<UncountedPlace> uncounted;    // since the last call

  /// Returns the sum of one amount over all kinds.
  CopyAmount sum(CopyAmount CopyTally::*of) const { return files.*of + snapshots.*of + local.*of + keys.*of; }
  static auto fields(auto& v) {
    return std::tie(v.id, v.wanted, v.rows_read, v.rows_estimate, v.files, v.snapshots, v.local, v.keys, v.hosts,
                    v.named, v.uncounted);
  }
};

/// Fails with kNotFound for an unknown host or path, and with kUnavailable if the daemon has forgotten the count.
struct CountCall : PackedCall<CountRequest, CountReport> {
  static constexpr const char* kName = "count-copies";
};

}  // namespace kinfs::daemon
