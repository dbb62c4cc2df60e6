// Shared by the commands that show and settle conflicts: names, reads and decides the siblings of a file.
#pragma once

#include <optional>
#include <string>

#include "daemon/cli/common/conflict_search.h"
#include "fs/format/entry.h"
#include "fs/past/records.h"
#include "fs/settle/text.h"

namespace kinfs::daemon {

inline std::string path_of(const settle::File& file) { return file.folder() + "/" + file.plain(); }
inline std::string path_of(const settle::File& file, const settle::Sibling& sibling) {
  return file.folder() + "/" + sibling.name();
}
inline fs::FileType type_of(const settle::Sibling& sibling) { return static_cast<fs::FileType>(sibling.type()); }
const char* type_name(const settle::Sibling& sibling);
const char* kind_name(const settle::Conflict& conflict);
std::string time_words(const settle::Sibling& sibling);
/// Returns "NAME (HOST, TIME, SIZE)".
std::string sibling_words(const settle::Sibling& sibling);
/// Returns the hosts that have written the versions of a conflict, for a message.
std::string hosts_words(const settle::Conflict& conflict);

/// Reads a sibling with the rights of this user. Fails with kFormat if it is no text, or too large.
Result<fs::Text> read_text(const settle::File& file, const settle::Sibling& sibling);
/// Replaces all siblings by `kept`, with `text` as its content if that is set. Fails with kNotFound if the file has
/// changed since it was found. The texts of errors do not name the file.
Result<void> decide(const settle::File& file, const settle::Sibling& kept, const Bytes* text, bool only_checks);

/// Counts the versions that one command discards, so that the history keeps all of them.
class DiscardedVersions {
 public:
  /// Adds the siblings of `file` but `kept`, which may be null. Fails with kRefused if they do not fit. If the history
  /// is off, the user has chosen that nothing is kept.
  Result<void> add(const settle::File& file, const settle::Sibling* kept);

 private:
  std::optional<fs::HistoryState> history_;
};

}  // namespace kinfs::daemon
