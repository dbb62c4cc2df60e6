// Tells the daemon of a roaming host that a program has used a file (Client::note_uses). A note has no name in it.
#pragma once

#include <tuple>

#include "fs/format/keys.h"

namespace kinfs::fs {

inline constexpr std::size_t kMostUseNotes = 400;  // of one call; they fit one argument of a command

/// Stands for a row without telling its name: the partition key, and the hash with which the sort key begins.
using RowTag = Bytes;
inline constexpr std::size_t kTagHashBytes = 8;
inline RowTag tag_of(const Bytes& partition, const Bytes& sort) { return partition + sort.substr(0, kTagHashBytes); }
inline RowTag tag_of(const NamePlace& at) { return tag_of(partition_key(at.first), sort_key(at.second)); }
inline Bytes partition_in(const RowTag& tag) { return tag.substr(0, tag.size() - kTagHashBytes); }

struct UseNote {
  enum class Kind : std::uint8_t {
    kGlance = 0,  // a small part was read, as for the type of the file
    kRead = 1,
    kWrite = 2,
    kImport = 3,  // this host had the file before it had kinfs; the note needs only `file`
  };
  Kind kind = Kind::kGlance;
  FileId file{};
  RowTag row = {};
  std::uint64_t bytes = 0;                 // of the whole file
  std::uint32_t process = 0;               // 0: unknown
  std::int64_t from_ms = 0, until_ms = 0;  // Env::mono_ms
  static auto fields(auto& v) { return std::tie(v.kind, v.file, v.row, v.bytes, v.process, v.from_ms, v.until_ms); }
};

}  // namespace kinfs::fs
