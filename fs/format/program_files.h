// The names of the files that editors, databases and other programs keep beside a person's files. Pure functions.
#pragma once

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <string_view>

namespace kinfs::fs {

/// SQLite's rollback journal, its write-ahead log, and the index of that log.
inline constexpr const char* kJournalEnding = "-journal";
inline constexpr const char* kLogEnding = "-wal";
inline constexpr const char* kLogIndexEnding = "-shm";
inline constexpr std::array kDatabaseEndings{kJournalEnding, kLogEnding, kLogIndexEnding};

/// One row of the table. The roles have different lists, because a wrong guess has another price in each.
struct ProgramFile {
  enum Role : unsigned {
    /// A lock or swap file (fs/merge/lock_files.h). People hear of no conflict in it, so no document may match:
    /// Cargo.lock and yarn.lock are documents.
    kLock = 1,
    /// These two only say who has a document open, as a file or as a symlink. They decide which names a row shows, so a
    /// change would rename stored siblings.
    kOwnerFile = 2,
    kOwnerLink = 4,
    /// The history may skip such a file. It does so only if the file lived for seconds, so this list can be wide.
    kTemporary = 8,
    /// A restore of the last removal leaves it out. Nobody may ever want it back; Emacs's files may hold unsaved work.
    kLitter = 16,
    /// An editor gives this name to a file just before it writes the file anew. Stored facts rest on this list.
    kBackup = 32,
    /// It may hold text of the file `*`, so `kinfs forget` takes it along. A person may have made a `*.bak`.
    kCopy = 64,
    /// A compiler makes it, so its removal raises no alarm. The history keeps it like any other file.
    kBuilt = 128,
  };
  /// A `*` stands for any text, and a last `?` for a letter from g to p: vim counts down from .swp.
  std::string_view pattern;
  unsigned roles = 0;
  std::size_t least_bytes = 0;

  bool matches(std::string_view name) const;
};

// clang-format off
inline constexpr auto kProgramFiles = [] {
  using enum ProgramFile::Role;
  return std::to_array<ProgramFile>({
      // vim and Kate
      {".*.sw?", kLock | kLitter | kCopy}, {".*.swp", kCopy}, {".*.swx", kLitter}, {".*.swpx", kLitter},
      {"*.swp", kTemporary}, {"*.swx", kTemporary}, {".*.un~", kCopy}, {"*.kate-swp", kLock}, {".*.kate-swp", kCopy},
      // Emacs
      {".#*", kLock | kOwnerLink | kTemporary}, {"#*#", kLock | kCopy, 3},
      // Microsoft Office and LibreOffice
      {"~$*", kLock | kOwnerFile | kLitter}, {".~lock.*#", kLock | kOwnerFile | kLitter}, {".~lock.*", kTemporary},
      // Saves by any editor, by JetBrains' and by GNOME's
      {"*~", kTemporary | kBackup | kCopy}, {"*.tmp", kTemporary | kBackup}, {"*.bak", kBackup}, {"*.old", kBackup},
      {"*.orig", kBackup}, {"*___jb_old___", kTemporary | kBackup}, {"*___jb_tmp___", kTemporary},
      {".goutputstream-*", kTemporary},
      // Databases. A write-ahead log has no role here: its commits may be nowhere else.
      {"*-journal", kTemporary}, {"*-shm", kLock | kTemporary}, {"*.db.lock", kLock}, {"*.kdbx.lock", kLock},
      {"*.lrcat.lock", kLock}, {"*.laccdb", kLock},
      // git and Mercurial
      {"index.lock", kLock}, {"HEAD.lock", kLock}, {"config.lock", kLock}, {"packed-refs.lock", kLock},
      {"shallow.lock", kLock}, {"wlock", kLock}, {"tmp_*", kTemporary},
      // Browsers
      {".parentlock", kLock}, {"SingletonLock", kLock}, {"SingletonSocket", kLock}, {"SingletonCookie", kLock},
      // Compilers
      {"*.o", kBuilt}, {"*.lo", kBuilt}, {"*.a", kBuilt}, {"*.la", kBuilt}, {"*.so", kBuilt}, {"*.ko", kBuilt},
      {"*.d", kBuilt}, {"*.Po", kBuilt}, {"*.Plo", kBuilt}, {".*.cmd", kBuilt}, {"*.gch", kBuilt}, {"*.gcno", kBuilt},
      {"*.gcda", kBuilt}, {"*.class", kBuilt}, {"*.pyc", kBuilt}, {"*.rlib", kBuilt}, {"*.rmeta", kBuilt},
      {"*.hi", kBuilt}, {"*.beam", kBuilt}, {"*.elc", kBuilt},
      // Any program
      {"lock", kLock}, {"LOCK", kLock}, {".lock", kLock}, {"lockfile", kLock}, {"*.lck", kLock}, {"*.LCK", kLock},
      {"*.pid", kLock}, {"*.lock", kTemporary}, {"*.part", kTemporary}, {"*.dpkg-new", kTemporary},
      {".tmp*", kTemporary}});
}();
// clang-format on
/// Only tools make these folders. People choose names such as build, out and target for their own files too.
inline constexpr std::array kCacheNames{
    ".cache",        ".dart_tool",  ".gradle",     ".mypy_cache", ".next", ".nox",       ".nuxt",       ".parcel-cache",
    ".pytest_cache", ".ruff_cache", ".svelte-kit", ".tox",        ".venv", ".zig-cache", "__pycache__", "node_modules"};
/// vim tries whether it may write to a folder with an empty file of this name.
inline constexpr std::string_view kVimProbeName = "4913";

inline bool ProgramFile::matches(std::string_view name) const {
  auto rest = pattern;
  if (name.empty() || name.size() < least_bytes) return false;
  if (rest.ends_with('?')) {
    if (name.back() < 'g' || name.back() > 'p') return false;
    name.remove_suffix(1);
    rest.remove_suffix(1);
  }
  const auto star = rest.find('*');
  if (star == std::string_view::npos) return name == rest;
  return name.starts_with(rest.substr(0, star)) && name.ends_with(rest.substr(star + 1));
}

inline bool has_role(std::string_view name, ProgramFile::Role role) {
  if (role == ProgramFile::kTemporary && name.find(".tmp.") != std::string_view::npos) return true;
  return std::ranges::any_of(kProgramFiles,
                             [&](const auto& one) { return (one.roles & role) != 0 && one.matches(name); });
}
inline bool is_lock_name(std::string_view name) { return has_role(name, ProgramFile::kLock); }

/// Whether `new_name` is a backup's name for the file `name`, such as `name~` or `name.~1~`. The next file under `name`
/// then goes on as the old one, and late edits do not follow the backup.
inline bool is_backup_name(std::string_view name, std::string_view new_name) {
  if (!new_name.starts_with(name)) return false;
  const auto ending = new_name.substr(name.size());
  return ending.ends_with('~') || std::ranges::any_of(kProgramFiles, [&](const auto& one) {
           return (one.roles & ProgramFile::kBackup) != 0 && one.pattern.substr(1) == ending;
         });
}

/// Returns the names with the role kCopy for `file`.
inline std::set<std::string> swap_names(const std::string& file) {
  std::set<std::string> out;
  for (const auto& one : kProgramFiles) {
    if ((one.roles & ProgramFile::kCopy) == 0) continue;
    auto name = std::string(one.pattern).replace(one.pattern.find('*'), 1, file);
    if (!one.pattern.ends_with('?')) {
      out.insert(name);
      continue;
    }
    if (file.starts_with('.')) name.erase(0, 1);  // vim adds no second dot
    for (name.back() = 'g'; name.back() <= 'p'; ++name.back()) out.insert(name);
  }
  return out;
}

/// Returns the database beside which SQLite keeps a file of this name or path; `name` itself if it is no such file.
inline std::string_view database_of(std::string_view name) {
  for (const std::string_view ending : kDatabaseEndings) {
    if (!name.ends_with(ending)) continue;
    const auto stem = name.substr(0, name.size() - ending.size());
    if (!stem.empty() && !stem.ends_with('/')) return stem;
  }
  return name;
}
/// Does the same, and also returns NAME for `NAME~`. A rule for own files covers these with their file.
inline std::string_view main_file_of(std::string_view name) {
  return name.ends_with('~') ? name.substr(0, name.size() - 1) : database_of(name);
}

}  // namespace kinfs::fs
