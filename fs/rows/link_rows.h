// Adds and removes the links in the row of a linked file (fs/format/links.h), for mounts and menders.
//
// These puts need no lock and are never refused: all concurrent changes of links merge.
//
// Threading: inside the strand.
#pragma once

#include "fs/format/links.h"
#include "fs/format/program_files.h"
#include "fs/rows/row_client.h"

namespace kinfs::fs {

inline bool is_body(const RowId& at) { return at.name == kBodyName; }
/// Entry::body of `pointer` must be set.
inline RowId body_of(const Entry& pointer) { return {*pointer.body, kBodyName}; }

/// Returns the rows of the names of the file at row `at`, which has `view`.
std::vector<RowId> names_of(const RowId& at, const View& view);
/// Does the same with a recent state of the row. Asks for nothing unless the file is linked.
Task<Result<std::vector<RowId>>> names_of(RowClient& rows, RowId at);
/// Returns the row that has the versions of the file `name`, whose own row has `view`. Each rule that looks for a file
/// by its name needs this: a file stays in its body once it has had a second name.
RowId row_of_file(const RowId& name, const View& view);

/// Returns the name of the write-ahead log beside the database `name`.
inline RowId log_beside(const RowId& name) { return {name.directory, name.name + kLogEnding}; }
/// Does the opposite. Returns nullopt if `name` is not that of a log.
std::optional<RowId> database_beside(const RowId& name);

/// Whether a put that has failed with `code` has taken effect nowhere. No read fails in this way.
inline bool is_refusal(Errc code) { return code == Errc::kNoSpace || code == Errc::kTooLarge; }

/// A pointer that is gone, and whose link is to go.
struct Unlinked {
  RowId body;
  FileId link{};
  std::optional<Shown> seen;  // the version that the program knew, if the body may have a newer one
  bool is_removal = true;     // false: the name was moved or never made, which must not end the file
  bool is_restored = false;   // see Facts
};

/// Returns the pointers among the versions `dots` of `row`.
std::vector<Unlinked> pointers_among(const Row& row, const std::vector<Dot>& dots);
/// Returns the marker that is the link of `pointer`, which is to be put into row `at`.
Version link_for(RowClient& rows, const Entry& pointer, const RowId& at);
/// Returns the put that adds that link to `body`, which must show a file.
RowChange with_link(RowClient& rows, const RowPtr& body, const Entry& pointer, const RowId& at);
/// Puts that link. Fails with kNotFound if the file is gone.
Task<Result<Unit>> add_link(RowClient& rows, Entry pointer, RowId at);
/// Removes a link, and with the removal of the last one the content that was seen. Returns whether the file has lost
/// its last name. Fails with kNotFound if the row does not have it.
Task<Result<bool>> drop_link(RowClient& rows, Unlinked gone);

}  // namespace kinfs::fs
