// Parses RocksDB's logs, and its manifest, which is a log of changes to the set of tables. See raw_files.h.
//
// Pure functions.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>

#include "storage/disk/raw_table.h"

namespace kinfs {

inline constexpr std::size_t kLogPageBytes = 32 << 10;

/// Returns a log, or its end from any page on, without the zeros behind its last record (log_padding.h). If zeros stand
/// for the last sectors of that record, it is cut short before them.
ByteView without_padding(ByteView file);

/// Visits the readable records. Returns false if one is damaged, or if `takes` has returned false. Appends the
/// bytes of damaged records to `skipped`.
bool each_log_record(ByteView file, const std::function<bool(ByteView record, bool follows_damage)>& takes,
                     Bytes* skipped = nullptr);

struct RawBatch {
  std::uint64_t sequence = 0, next_sequence = 0;
  std::vector<std::pair<RawFamily, RawEntry>> entries;
};
/// Visits all readable batches, in their order. Returns false if a batch is damaged. One that the end of the file cuts
/// short was never confirmed, and is no damage.
bool parse_raw_log(ByteView file, const std::function<void(RawBatch)>& visit, Bytes* skipped = nullptr);

struct RawManifest {
  std::map<std::uint64_t, RawTable::Scope> tables;  // by their numbers
  std::map<RawFamily, std::uint64_t> first_logs;    // the tables of a family have all that earlier logs have
  std::set<std::uint64_t> logs;                     // that must be there; the newest ones are not listed
};
/// Returns nullopt unless all of the manifest can be read.
std::optional<RawManifest> parse_raw_manifest(ByteView file);

}  // namespace kinfs
