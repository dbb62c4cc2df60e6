// Tells of the work that a roaming host has not handed over: since when it waits, and in which files.
//
// The rows of the journal cannot tell the time, since a file that is saved each day is always new there. So the service
// notes when the journal was last empty. Once the journal waits, that time lies in the table of the past, under 'c'
// 'u'.
//
// Threading: the thread of the host.
#pragma once

#include <optional>

#include "daemon/host/service.h"
#include "daemon/host/tree/row_index.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class UnsentWork : public Service {
 public:
  /// A call reads only so many rows of the journal, the oldest ones.
  static constexpr std::size_t kMostRows = 500;

  /// All of these must outlive the service.
  UnsentWork(const cluster::Node& node, Store& store, const RowIndex& index, fs::Env& env);

  /// Has fs::kUnsentCommand, which fails if the journal cannot be read.
  std::vector<Command> commands() override;
  /// Adds the time, and reads no rows.
  void report(Status& status) const override;
  void tick() override;
  std::int64_t tick_ms() const override { return 500; }

 private:
  Result<Bytes> answer(const Arguments& arguments) const;

  const cluster::Node& node_;
  Store& store_;
  const RowIndex& index_;
  fs::Env& env_;
  std::optional<std::int64_t> since_ms_, stored_ms_;  // by the wall clock; nullopt while nothing waits
};

}  // namespace kinfs::daemon
