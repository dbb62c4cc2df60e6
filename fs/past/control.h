// How the commands about the history speak with a mount: an ioctl(2) on a folder below .kinfs/, and one extended
// attribute that is in no listing.
#pragma once

#include <sys/ioctl.h>

#include "fs/past/records.h"

namespace kinfs::fs {

inline constexpr const char* kPastFolder = ".kinfs";

/// A file below .kinfs/ has a packed VersionNote here. The folder with the versions of a file has an empty value.
inline constexpr const char* kVersionXattr = "system.kinfs.version";

struct VersionNote {
  std::string name, host;
  std::int64_t came_ns = 0, went_ns = 0;
  std::uint64_t size = 0;
  Fate fate = Fate::kLive;
  DirectoryId body{};  // tells the files with hard links apart; else zero
  bool is_body_live = false;
  static constexpr int kFirstFields = 6;
  static auto fields(auto& v) {
    return std::tie(v.name, v.host, v.came_ns, v.went_ns, v.size, v.fate, v.body, v.is_body_live);
  }
};

inline constexpr std::size_t kPastControlBytes = 8192;
inline constexpr unsigned kPastControl = _IOC(_IOC_READ | _IOC_WRITE, 'k', 0xC2, kPastControlBytes);

/// After any request, the mount reads the history anew.
struct PastRequest {
  HistoryLimits limits;
  bool forgets = false;       // the versions below this folder of .kinfs/versions/
  std::int64_t since_ns = 0;  // see HistoryState::recent_bytes
  bool calls_hosts = false;   // to find out which of them answer
  std::uint64_t mark = 0;     // see PastAnswer::unheard
  bool changes() const { return forgets || limits.changes(); }
  static auto fields(auto& v) { return std::tie(v.limits, v.forgets, v.since_ns, v.calls_hosts, v.mark); }
};

struct PastAnswer {
  std::string refusal;    // empty: it is done
  bool may_pass = false;  // hosts did not answer
  HistoryState state;
  std::uint64_t forgotten = 0;
  bool has_others = false;  // versions of other users stay
  /// The hosts whose history the mount could not read since the answer that had PastRequest::mark; for a mark of 0,
  /// during this request.
  std::vector<std::string> unheard;
  std::uint64_t mark = 0;
  static auto fields(auto& v) {
    return std::tie(v.refusal, v.may_pass, v.state, v.forgotten, v.has_others, v.unheard, v.mark);
  }
};

}  // namespace kinfs::fs
