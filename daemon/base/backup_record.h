// A record tells the cluster of the backups that one host makes to one repository. `kinfs backup` puts it as a row of
// volume home, so it reaches each host as the names of files do. It has no password.
//
// Pure functions.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "daemon/base/status.h"
#include "fs/format/fields.h"
#include "storage/model/key.h"

namespace kinfs::daemon {

inline constexpr const char* kBackupsPartition = "backups";

/// Times are milliseconds since 1970; 0 means never.
struct BackupRecord {
  std::string host;
  std::string repository;    // without any password in its address
  std::int64_t good_ms = 0;  // when the last good backup ended
  std::uint64_t files = 0, bytes = 0;
  std::int64_t daily_since_ms = 0;
  std::int64_t failed_ms = 0;  // 0 again after a good backup
  std::string failure;
  std::string daily_key;  // the public key of the host with the timer, in hexadecimal; empty: only its name is known
  static constexpr int kFirstFields = 8;
  static auto fields(auto& v) {
    return std::tie(v.host, v.repository, v.good_ms, v.files, v.bytes, v.daily_since_ms, v.failed_ms, v.failure,
                    v.daily_key);
  }

  /// Whether the host of this daily backup is no member any more. A later one may have its name.
  bool has_lost_its_host(const Status& status) const {
    const auto is_it = [this](const Status::Host& one) {
      return daily_key.empty() ? one.name == host : one.public_key == daily_key;
    };
    return daily_since_ms != 0 && status.cluster.knows_members && std::ranges::none_of(status.hosts, is_it);
  }
  RowKey key() const {
    return {kVolumeHome, kBackupsPartition, Bytes(bytes_view(short_sha256(host + '\0' + repository)))};
  }
};

/// Returns the latest record of a row; nullopt if it has none that can be read.
inline std::optional<BackupRecord> backup_record_in(const Row& row) {
  const auto latest = std::ranges::max_element(row.versions, {}, &Version::hlc);
  if (latest == row.versions.end()) return std::nullopt;
  auto record = fs::unpack<BackupRecord>(latest->value);
  return record ? std::optional(std::move(*record)) : std::nullopt;
}

}  // namespace kinfs::daemon
