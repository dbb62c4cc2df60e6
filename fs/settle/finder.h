// Lists the conflicts below a directory, with their paths. The search goes from the top down, as a program would. So it
// finds only what a mount shows, and only in directories that the user may list. Pure functions.
#pragma once

#include <set>
#include <string>

#include "fs/rows/row_state.h"
#include "fs/settle/auto_merge.h"

namespace kinfs::fs {

/// The AdminRequest that takes the bytes of a settle::Search, and answers with those of settle::Findings.
inline constexpr const char* kConflictsCommand = "conflicts";
/// The AdminRequest for the part of the status that all users may see.
inline constexpr const char* kPublicStatusCommand = "public-status";
/// The same without asking the other hosts first, so that a host at rest goes on resting.
inline constexpr const char* kQuietStatusCommand = "quiet-status";
/// The AdminRequest that takes the bytes of a settle::UnsentCall, and answers with those of settle::UnsentFiles.
inline constexpr const char* kUnsentCommand = "unsent";
/// The AdminRequest that takes the bytes of a settle::UserCount, and answers as CountCall does.
inline constexpr const char* kUserCountCommand = "count-for-user";
/// Answers with the settle::Choices of all volumes.
inline constexpr const char* kChoicesCommand = "choices";
/// Pauses or limits a roaming host, and answers as kPublicStatusCommand does. A near host refuses it.
inline constexpr const char* kUserLineCommand = "line-for-user";

/// The rows that a search reads.
class SearchedRows {
 public:
  virtual ~SearchedRows() = default;
  /// Returns at least the rows of `directory` that have a conflict or lead to one.
  virtual std::set<std::string> leads(const DirectoryId& directory) = 0;
  virtual Row row(const RowId& id) = 0;

  ReadingHost reader;  // the search sees its own files, and those of no other host
};

/// The files of a unit (fs/merge/units.h) are one conflict. A file with several names is listed under one of them,
/// which lies in a unit if any does.
settle::Findings find_conflicts(SearchedRows& rows, const settle::Search& search);

/// Whether a body has one version and one name, like a file that was never linked.
inline bool is_lone_version(const View& body) {
  return body.link_count == 1 && body.plain() != nullptr && !body.has_siblings();
}
/// Whether one file can take the place of all siblings.
inline bool may_merge(const settle::File& file) { return !file.is_mixed() || file.may_merge(); }
/// Whether the row shows siblings to any host. Decodes nothing for most rows.
bool is_contested(const Row& row, std::string_view name);
/// Returns the directories to which the versions of a row point.
std::vector<DirectoryId> subdirectories_in(const Row& row);
/// Returns Sibling.event for the version behind a name.
Bytes event_bytes(const Shown& shown);
/// Returns the name before number `i` that shares the latest ancestor with that one; 0 if none shares any.
std::size_t nearest_before(const View& view, std::size_t i);

}  // namespace kinfs::fs
