// One directory with all of its versions, live and past, and what it showed at a time. Pure functions.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "fs/merge/siblings.h"
#include "fs/past/records.h"

namespace kinfs::fs {

struct PastName {
  Shown shown;
  const PastVersion* record = nullptr;  // in its folder
};

struct PastRights {
  DirectoryAttributes attributes;
  std::int64_t since_ns = 0;  // owner, group, mode and ACL had not changed since then
};

bool has_same_rights(const DirectoryAttributes& a, const DirectoryAttributes& b);

class PastFolder {
 public:
  using Versions = std::map<EventId, PastVersion>;

  /// Call it for all live rows before any add_past().
  void add_live(const std::string& name, Row row);
  /// Hosts may differ in when a version went, since one may have missed the next. The earliest time counts.
  void add_past(PastVersion version);
  void add_stat(const PartitionStat& stat) { stats_.push_back(stat); }

  /// By name. The directory's own row has the empty one.
  const std::map<std::string, Versions>& rows() const { return rows_; }
  const Versions& versions(const std::string& name) const;
  /// Returns the names that a row showed; for kNeverNs, those that it shows now. A version that was thinned out is
  /// stood in for by the one before it.
  std::vector<PastName> names_at(const std::string& name, std::int64_t time_ns) const;
  /// Returns the names that the last removal took from a row.
  std::vector<PastName> removed(const std::string& name) const;
  /// If the rights of that time are unknown, only the owner has any. For kNeverNs, returns the last ones.
  PastRights rights_at(std::int64_t time_ns) const;
  std::int64_t mtime_at(std::int64_t time_ns, const DirectoryAttributes& attributes) const;
  /// Returns when the removal began that ended at `end_ns`.
  std::int64_t removal_began(std::int64_t end_ns) const;

 private:
  std::vector<PastName> names_of(const std::string& name, const Row& row) const;

  std::map<std::string, Versions> rows_;
  std::map<std::string, std::vector<Version>> markers_;  // of the live rows
  std::vector<PartitionStat> stats_;
};
using FolderPtr = std::shared_ptr<const PastFolder>;

}  // namespace kinfs::fs
