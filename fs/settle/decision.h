// Settles the conflict of one file by one exclusive put. The new version replaces exactly the siblings that were looked
// at. A merged text descends from all of them; for a kept version see fs/merge/choice.h.
//
// Threading: inside the strand.
#pragma once

#include <variant>

#include "fs/content/block_cache.h"
#include "fs/rows/link_rows.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

/// The row that has the versions of a file: that of its name, or its body.
struct Contest {
  RowId at;
  RowPtr row;
  std::vector<Unlinked> links;  // of the siblings that were linked once; `row` shows their bodies
};

/// The result of a merge: its bytes, or an entry whose blocks are stored under the file id of the kept version.
using MergedContent = std::variant<Bytes, Entry>;

class Decider {
 public:
  Decider(Client& client, Env& env, RowClient& rows, BlockCache& blocks)
      : client_(client), env_(env), rows_(rows), blocks_(blocks) {}

  /// Returns the present row of `file`. Its names are in the order of the file's siblings. Fails with kNotFound if the
  /// file has other versions by now, and with kRefused if it is no single file, or is damaged.
  Task<Result<Contest>> look(DirectoryId directory, settle::File file);
  /// Keeps the name with the number `kept`, with `text` as its content if that is set. Fails with kNotFound, and
  /// changes nothing, if the row has changed.
  Task<Result<Unit>> decide(Contest contest, std::size_t kept, std::optional<MergedContent> text);

 private:
  /// A file that was once linked meets its own body as a sibling, if one host saves it by rename and one in place.
  Task<Result<Contest>> with_bodies(RowId at, RowPtr row);
  Task<Result<Entry>> with_text(Entry entry, MergedContent text);

  Client& client_;
  Env& env_;
  RowClient& rows_;
  BlockCache& blocks_;
};

/// Whether the siblings are open to the same users.
bool have_same_readers(const View& view);

}  // namespace kinfs::fs
