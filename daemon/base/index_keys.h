// The keys of the index of rows (daemon/host/tree/row_index.h). A salvage reads them too. Pure functions.
#pragma once

#include "fs/format/keys.h"

namespace kinfs::daemon {

enum class IndexList : char {
  kContested = 'c',  // rows with rival versions, rows that ask for merges, and rows that could not be read
  kToMend = 'm',     // see fs::Mender::may_concern()
  kFolders = 'f',    // rows that lead to a directory; see RowIndex::folders_in()
  kRuled = 'r',      // attributes with patterns for local folders
  kHolders = 'h',    // see fs::kHoldersName
  kVolumes = 'v',    // the rows of fs::kTopsPartition, for a salvage
};

inline constexpr ByteView kIndexPrefix = "i", kIndexSealKey = "i!", kIndexNamesPrefix = "id";

/// The key of a row follows both of these.
inline Bytes index_prefix(IndexList list) { return Bytes(kIndexPrefix) + static_cast<char>(list); }
inline Bytes index_prefix(const fs::DirectoryId& id) { return Bytes(kIndexNamesPrefix).append(bytes_view(id)); }

}  // namespace kinfs::daemon
