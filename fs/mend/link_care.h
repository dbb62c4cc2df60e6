// Keeps the links of a body and its pointers in step (fs/format/links.h). They lie in different rows, so a crash or an
// error may leave a link without its pointer. That link would hide the file once its other names are removed.
//
// Nothing here removes content. If a removal was cut in half, nobody knows which version its program had seen, and so
// the last name of a file comes back.
//
// Threading: inside the strand.
#pragma once

#include <map>
#include <set>

#include "fs/rows/link_rows.h"

namespace kinfs::fs {

class LinkCare {
 public:
  explicit LinkCare(RowClient& rows) : rows_(rows) {}

  /// Whether `version` may have taken the place of a pointer. Decodes nothing.
  static bool may_end_pointer(const Version& version) { return version.facts.find(kBodyName) != Bytes::npos; }
  /// Looks at row `at` if it is a body, and else at the bodies to which it has pointed. Returns false if that is to be
  /// done again.
  Task<bool> look(RowId at, RowPtr row);
  /// Makes `at` a name of the file in `body`, beside what is there. Fails with kNotFound if the file is gone.
  Task<Result<Unit>> give_name(RowId body, RowId at);

 private:
  /// A link without its pointer.
  struct Loose {
    Dot dot;
    Link link;
    bool is_gone = false;  // else the pointer may still arrive
    bool is_needed = false;  // even if the file has other names: its log lies there, or this mender has begun the name
  };
  struct Survey {
    std::vector<Loose> loose;  // the newest first
    std::size_t whole = 0;     // links with their pointers
  };

  Task<Result<Unit>> look_at_body(RowId at);
  Task<Result<Unit>> return_to_log(RowId body, RowId left);
  Task<Result<Survey>> survey(RowPtr body);
  Task<Result<Unit>> confirm(RowId at, RowPtr row);
  Task<Result<Unit>> put_name(RowId body, RowPtr row, Link link, bool takes_plain_name = false);
  Task<Result<Unit>> put_pointer(Entry pointer, RowId at, std::string host, bool takes_plain_name);
  Task<Result<Unit>> drop(RowId body, RowPtr row, std::vector<Loose> gone);
  bool has_waited(const RowId& body, const Dot& link);

  RowClient& rows_;
  std::map<RowId, std::pair<Dot, Moment>> noticed_;  // by body: its newest link that needs care, and since when
  std::set<FileId> unfinished_;                      // links that this mender has put, perhaps without their pointers
};

}  // namespace kinfs::fs
