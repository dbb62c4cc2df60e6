// Finds common ancestors for the daemon's own merges. It reads the history as a mount does.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/service.h"
#include "daemon/host/tree/auto_merger.h"
#include "fs/past/reader.h"

namespace kinfs::daemon {

inline Task<Result<Bytes>> ask_own_history(NodeAccess* access, Bytes question) {
  constexpr std::uint32_t kAnswerMs = 10'000;
  cluster::AdminRequest request{fs::kPastCommand, {}};
  request.arguments.push_back(std::move(question));
  auto asking = access->ask(std::move(request), kAnswerMs);
  co_return to_result(co_await asking);
}

/// `access` must answer fs::kPastCommand as the daemon's socket does.
inline AutoMerger::FindAncestor ancestors_from_history(NodeAccess& access, Client& client, fs::Env& env) {
  const auto reader = std::make_shared<fs::PastReader>(client, env, std::bind_front(ask_own_history, &access));
  return [reader](const fs::RowId& at, const fs::Shown& one, const fs::Shown& other) {
    reader->tick();
    return reader->ancestor_entry({at.directory, at.name}, one.facts, other.facts);
  };
}

}  // namespace kinfs::daemon
