// Finds the local folders that may hold a surprise, for `kinfs status` and `kinfs local --list`:
//  - those in which this host has files, and which no rule names, as after a move;
//  - those in a working tree of git, in which any host has files. The command reads git's index with its user's rights.
//
// It answers fs::kLocalSurveyCommand from the RowIndex and the folders above each local one. It lists no files, keeps
// nothing, and works only when it is asked.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/service.h"
#include "daemon/host/tree/row_index.h"

namespace kinfs::daemon {

class LocalSurveyor : public Service {
 public:
  LocalSurveyor(const Reader& store, RowIndex& index, NodeId self) : store_(store), index_(index), self_(self) {}

  /// The command fails with kUnavailable while the index is being built.
  std::vector<Command> commands() override;

 private:
  Result<Bytes> answer(const Arguments& arguments);

  const Reader& store_;
  RowIndex& index_;
  const NodeId self_;
};

}  // namespace kinfs::daemon
