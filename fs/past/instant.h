// An *instant*: all rows of one host as they were at one moment, with the blocks that they name. Snapshots and backups
// read one while programs go on writing. The daemon keeps it (daemon/host/past/instants.h) until end(), until it has
// not been used for a minute, or until the daemon stops.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/forwarding_client.h"
#include "fs/format/fields.h"
#include "fs/settle/ring_search.h"

namespace kinfs::fs {

class Filesystem;

/// Each has a packed InstantQuestion as its argument, and is answered with a packed InstantAnswer.
inline constexpr const char* kBeginInstantCommand = "begin-instant";
inline constexpr const char* kInstantCommand = "instant";
inline constexpr std::int64_t kInstantIdleMs = 60'000;

/// The methods of Instant say what each verb does.
struct InstantQuestion {
  enum class Verb : std::uint8_t { kCatchUp = 1, kFreeze = 2, kGet = 3, kScan = 4, kKeep = 5, kEnd = 6 };
  Verb verb = Verb::kKeep;
  std::uint64_t number = 0;  // 0 in the first kCatchUp, which makes the instant
  VolumeId volume = kVolumeHome;
  Bytes partition;
  std::vector<Bytes> keys;  // a scan begins at the first one
  ScanLimit limit;
  static auto fields(auto& v) {
    return std::tie(v.verb, v.number, v.volume, v.partition, v.keys, v.limit.bytes, v.limit.rows);
  }
};

struct InstantAnswer {
  struct EncodedRow {
    Bytes key, row;
    static auto fields(auto& v) { return std::tie(v.key, v.row); }
  };
  std::uint64_t number = 0;
  std::vector<std::string> awaited;  // kCatchUp: the hosts whose changes may still be missing
  bool has_hints = false;            // kFreeze: near hosts may lack rows of this one
  NodeId host{};                     // likewise
  std::vector<EncodedRow> rows;
  bool is_complete = true;
  PartitionStat stat;
  static auto fields(auto& v) {
    return std::tie(v.number, v.awaited, v.has_hints, v.host, v.rows, v.is_complete, v.stat.last_hlc.value,
                    v.stat.last_time_ns);
  }
};

/// All calls fail with kUnavailable once the daemon has ended the instant.
class Instant {
 public:
  /// `number`: that of an instant which is there already.
  explicit Instant(AskDaemon daemon, std::uint64_t number = 0) : daemon_(std::move(daemon)), number_(number) {}

  /// Does all that comes before the reads, and pauses `files` for it.
  Task<Result<Unit>> take(Filesystem& files);
  /// Call it first. Waits for about ten seconds at most, until this host has what the near hosts in reach have now. A
  /// roaming host does not wait.
  Task<Result<Unit>> catch_up();
  /// Fixes the moment. It has all that the mounts of this host have put.
  Task<Result<Unit>> freeze();
  /// The reads fail with kUnavailable for rows that this host may lack. get() returns the rows of the first keys, at
  /// least one, and takes up to kMostKeys of them.
  static constexpr std::size_t kMostKeys = 128;
  Task<Result<ScanResult>> get(VolumeId volume, Bytes partition_key, std::vector<Bytes> sort_keys);
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit);
  /// Only counts as a use.
  Task<Result<Unit>> keep();
  /// Its success proves that the instant has lasted until now.
  Task<Result<Unit>> end();

  std::uint64_t number() const { return number_; }
  /// The hosts for which catch_up() has waited in vain.
  const std::vector<std::string>& awaited() const { return awaited_; }
  /// After freeze(): the id of the host, and whether all owners had confirmed the rows that it has put.
  NodeId host() const { return host_; }
  bool is_replicated() const { return is_replicated_; }

 private:
  Task<Result<InstantAnswer>> ask(InstantQuestion question);
  Task<Result<Unit>> tell(InstantQuestion::Verb verb);
  Task<Result<ScanResult>> read(InstantQuestion question);

  AskDaemon daemon_;
  std::uint64_t number_;
  std::vector<std::string> awaited_;
  NodeId host_{};
  bool is_replicated_ = false;
};

/// Shows an instant to a read-only mount. Puts fail with kRefused, and locks are the mount's own.
class InstantClient final : public ForwardingClient {
 public:
  InstantClient(Client& inner, Instant instant) : ForwardingClient(inner), instant_(std::move(instant)) {}
  /// Keeps the instant alive. Call it about once a second.
  void tick(std::int64_t now_ms);

  Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) override;
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) override {
    return instant_.scan(volume, std::move(partition_key), std::move(from), limit);
  }
  Task<Result<PutResult>> put(VolumeId volume, Bytes partition_key, std::vector<RowPut> rows,
                              PutOptions options) override;
  bool may_put_ahead() override { return false; }
  Task<Result<Changes>> changes(std::uint64_t after, bool wants_lease) override;
  Task<Result<LockResult>> lock(Bytes partition_key, LockCall call) override;

 private:
  Instant instant_;
  std::int64_t keep_ms_ = 0;
};

}  // namespace kinfs::fs
