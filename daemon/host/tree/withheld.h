// Names the rows that stay on this host because they have a version of a stolen one (cluster/core/rows/carrier.h), and
// lets a person accept them.
//
// To accept a row is to put each such version again, unchanged, as a write of this host. Saving a file does the same,
// but no system call writes all rows of a folder, a hard link or a removal anew.
//
// Threading: the thread of the host.
#pragma once

#include <string>
#include <vector>

#include "daemon/base/withheld_calls.h"
#include "daemon/host/service.h"
#include "daemon/host/tree/row_index.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class Withheld : public Service {
 public:
  Withheld(NodeAccess& access, const RowIndex& index, Client& client, fs::Env& env)
      : access_(access), index_(index), client_(client), env_(env) {}
  std::vector<Command> commands() override;
  void report(Status& status) const override;

 private:
  /// Leaves out the rows that only wait (waiting_rows.h), so a page may be empty, and not be the last one.
  Result<WithheldCall::Response> list(std::uint64_t after) const;
  /// Returns at least one path, which may be empty.
  std::vector<std::string> paths_of(const RowKey& key) const;
  /// A folder that was removed has its last name. An empty name stands for the folder itself.
  std::string path_of(const fs::NamePlace& at) const;
  Task<Result<Bytes>> accept(RowKey key);

  NodeAccess& access_;
  const RowIndex& index_;
  Client& client_;
  fs::Env& env_;
};

}  // namespace kinfs::daemon
