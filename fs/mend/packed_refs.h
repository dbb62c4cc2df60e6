// Keeps the branches of git that `git gc` has packed while another host worked apart.
//
// git gc moves each branch from a file of its own into the file packed-refs. To kinfs that is a removal, over which
// another host's edit wins. git then prefers the edited file, and the packed commits are on no branch. So the mender
// puts the packed tip beside the edit, as the sibling that it would have been without git gc. If both hosts have
// packed, git reads only one packed-refs, and each tip that only the other has becomes a branch with a sibling's name.
// So does the last stash, and such a tag becomes a tag with a sibling's name.
//
// All this only adds refs. Two menders add equal bytes, which show as one file.
//
// Threading: inside the strand.
#pragma once

#include <string>

#include "fs/rows/row_client.h"

namespace kinfs::fs {

/// Returns a marker of `state` that has removed bytes of which none of its files knows; null if there is none, or the
/// row has no plain file.
const Version* unseen_removal(const RowState& state);

class PackedRefs {
 public:
  PackedRefs(RowClient& rows, VolumeId volume) : rows_(rows), volume_(volume) {}

  /// `row` is that of `ref`, such as "refs/heads/main", and `packed` the view of packed-refs. Does nothing unless the
  /// row has an unseen_removal() whose writer has packed the ref. Fails as reads and puts do.
  Task<Result<Unit>> keep_beside_edit(RowId at, RowPtr row, std::string ref, View packed);
  /// Makes refs in `folder` of those that only siblings of packed-refs have, and whose names begin with `prefix`. Does
  /// nothing once git has written the plain version anew. Fails likewise.
  Task<Result<Unit>> keep_from_siblings(DirectoryId folder, std::string prefix, View packed);

 private:
  Task<Result<Bytes>> text_of(Entry entry);
  Task<Result<Unit>> put_tip(const RowId& at, const RowPtr& row, const Version* removal, const Shown& packed,
                             std::string tip);

  RowClient& rows_;
  const VolumeId volume_;
};

}  // namespace kinfs::fs
