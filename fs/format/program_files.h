// The names of the files that SQLite keeps beside a database. Pure functions.
#pragma once

#include <array>
#include <string_view>

namespace kinfs::fs {

inline constexpr std::array<const char*, 3> kDatabaseEndings{"-journal", "-wal", "-shm"};

/// Returns the database beside which SQLite keeps a file of this name or path; `name` itself if it is no such file.
inline std::string_view database_of(std::string_view name) {
  for (const std::string_view ending : kDatabaseEndings) {
    if (!name.ends_with(ending)) continue;
    const auto stem = name.substr(0, name.size() - ending.size());
    if (!stem.empty() && !stem.ends_with('/')) return stem;
  }
  return name;
}

}  // namespace kinfs::fs
