// Resolves names to rows and versions.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "fs/files/attributes.h"
#include "fs/files/calls.h"
#include "fs/files/file_loader.h"
#include "fs/files/node_numbers.h"
#include "fs/files/open_files.h"

namespace kinfs::fs {

/// A name, resolved: the row that shows it or would hold it, and what it shows.
struct Located {
  RowId at;
  RowPtr row;
  const Shown* shown = nullptr;  // of `row`; null: absent, or only here
  FilePtr file;                  // the open file that lives at this name, if any
  std::optional<FileId> link;    // by which the name leads to the row of a linked file
  bool exists() const { return shown != nullptr || file != nullptr; }
  /// Whether this mount shows an older version than `shown`: see OpenFile::stays_behind.
  bool is_unseen() const { return shown != nullptr && file != nullptr && file->stays_behind(*shown); }
  FileType type() const { return shown != nullptr ? shown->entry.type : file->entry().type; }
};

class Lookup {
 public:
  Lookup(Shared& shared, const OpenFiles& files, const NodeNumbers& numbers, FileLoader& loader,
         const Attributes& attributes)
      : shared_(shared), files_(files), numbers_(numbers), loader_(loader), attributes_(attributes) {}

  /// Answers a lookup of the kernel. An absent name is always asked for anew. While too few hosts answer, a name that
  /// the kernel knows is answered from memory: after an error the kernel would unmount what is mounted there. Siblings
  /// whose names were cut are an exception.
  Task<Result<Found>> lookup(DirectoryId directory, std::string name, Caller caller);
  /// Resolves a name. `thread`: see RowClient::row. Fails with kNameTooLong.
  Task<Result<Located>> locate(DirectoryId directory, std::string name, Freshness fresh, std::uint32_t thread = 0);
  /// Does the same, and goes on from a pointer to its body (fs/format/links.h). It also finds the siblings of linked
  /// files. Fails with kUnavailable if the body has not arrived; after an hour, returns the pointer instead.
  Task<Result<Located>> resolve(DirectoryId directory, std::string name, Freshness fresh, std::uint32_t thread = 0);
  /// Resolves a name that is to be removed or moved. `name` means the version that the kernel got last, which the
  /// program has seen, and not a version that has taken the name since.
  /// A lock file means this host's version (fs/merge/lock_files.h), unless the name `is_target` of a rename.
  Task<Result<Located>> locate_told(DirectoryId directory, std::string name, bool is_target = false);
  /// Returns the answer to the kernel, and counts a lookup.
  Task<Result<Found>> found(std::string name, Located located);

 private:
  Task<Result<Found>> ask(DirectoryId directory, std::string name, Caller caller);
  bool is_known_elsewhere(const Located& located) const;
  std::optional<Found> remembered(const RowId& at);
  Task<Result<Located>> locate_cut(DirectoryId directory, std::string name);
  Task<Result<Located>> pointer_beside(DirectoryId directory, std::string name, Freshness fresh);
  Task<Unit> fetch_both(RowId at);

  Shared& shared_;
  const OpenFiles& files_;
  const NodeNumbers& numbers_;
  FileLoader& loader_;
  const Attributes& attributes_;
};

}  // namespace kinfs::fs
