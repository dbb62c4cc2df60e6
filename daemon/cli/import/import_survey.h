// Finds out whether this user can import a folder, and how much room that takes. It needs no cluster.
#pragma once

#include "daemon/cli/tree/file_attributes.h"
#include "daemon/cli/tree/file_count.h"

namespace kinfs::daemon {

struct ImportSurvey {
  FileCount files{"checking"};
  std::vector<std::string> obstacles;  // sentences with the way out
  std::vector<std::string> busy;       // the same for files that are open for writing, which may pass
  /// Bytes on the disk. A file with several names counts once.
  std::uint64_t all_bytes = 0, largest_bytes = 0, small_bytes = 0;
  std::uint64_t staying_bytes = 0;  // of files that have a name outside of the folder
  std::uint64_t names = 0;
};

/// What to do with the kRemovalFolder of originals.h: its name is in the way, or it is that of an earlier run.
enum class Removals : std::uint8_t { kRefuse, kPassOver, kUndo };
/// Changes nothing, except by Removals::kUndo.
ImportSurvey survey_originals(const OpenPath& top, Removals removals);

struct ImportRoom {
  std::string data_dir;  // may be absent
  bool moves = false;
  std::uint64_t new_stores = 0;   // each takes its ballast
  std::uint64_t equal_bytes = 0;  // of files that the cluster has already
};
/// Fails with kNoSpace unless the disk of the data directory has room for the import, and that of `top` for its record.
Result<void> check_import_room(const OpenPath& top, const ImportSurvey& survey, const ImportRoom& room);
/// Returns the bytes that a store on the disk of `path` may still fill with blocks.
std::uint64_t room_for_blocks(const std::string& path);

}  // namespace kinfs::daemon
