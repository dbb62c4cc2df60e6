// Units: files that only make sense together, such as a repository, or a database with its log. One host's versions
// get all contested plain names of a unit (fs/mend/unit_mender.h), and people see it as one conflict. Pure functions.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "fs/format/entry.h"
#include "fs/format/program_files.h"

namespace kinfs::fs {

/// Whether a file of this size can be a database, which consists of whole pages. A name alone proves nothing: people
/// keep a diary `work-journal` beside `work`.
inline bool may_be_database(FileType type, std::uint64_t size) { return type == FileType::kRegular && size % 512 == 0; }
/// Whether a file can be the log of one. No log is plain text, and the size of each of its parts is a multiple of 8.
inline bool may_be_log(const Entry& file) {
  return file.type == FileType::kRegular &&
         (file.content.empty() ? file.size % 8 == 0 : file.content.find('\0') != Bytes::npos);
}

struct FileUnit {
  enum class Kind { kGit, kMercurial, kOtherRepository, kDatabase };
  Kind kind = Kind::kGit;
  std::string path;  // of the repository's directory, or of the database; it begins the path that was asked for
  bool operator==(const FileUnit&) const = default;
};

/// Returns the innermost unit to which the file `path` belongs; nullopt if it stands alone. `path` ends in a plain
/// name, and may be relative. `exists` is asked for paths of the same form: a bare repository may have any name.
inline std::optional<FileUnit> unit_of(const std::string& path, const std::function<bool(const std::string&)>& exists) {
  using enum FileUnit::Kind;
  for (auto end = path.rfind('/'); end != std::string::npos && end > 0; end = path.rfind('/', end - 1)) {
    const auto folder = path.substr(0, end);
    const auto name = folder.substr(folder.rfind('/') + 1);
    const auto has = [&](const char* inside) { return exists(folder + inside); };
    if (name == ".hg") return FileUnit{kMercurial, folder};
    if (name == ".svn" || name == ".bzr" || name == ".jj") return FileUnit{kOtherRepository, folder};
    if (name == ".git" || (has("/HEAD") && ((has("/objects") && has("/refs")) || has("/commondir")))) {
      return FileUnit{kGit, folder};
    }
  }
  const std::string database(database_of(path));
  const auto is_beside = [&](const char* ending) { return exists(database + ending); };
  if (database != path ? exists(database) : std::ranges::any_of(kDatabaseEndings, is_beside)) {
    return FileUnit{kDatabase, database};
  }
  return std::nullopt;
}

/// Whether a directory of this name is a repository. `has` tells the names in it.
inline bool is_repository(const std::string& name, const std::function<bool(const std::string&)>& has) {
  const auto unit = unit_of(name + "/", [&](const std::string& path) { return has(path.substr(name.size() + 1)); });
  return unit && unit->kind != FileUnit::Kind::kDatabase;
}

}  // namespace kinfs::fs
