// Answers what commands ask a mount about conflicts and about the host's state. The kernel has only checked that the
// caller could open the directory, so all other permissions are checked here.
//
// Threading: inside the strand.
#pragma once

#include "fs/control/channel.h"
#include "fs/files/open_files.h"
#include "fs/settle/decision.h"
#include "fs/settle/ring_search.h"

namespace kinfs::fs {

class SettleService {
 public:
  SettleService(Shared& shared, const OpenFiles& files, AskDaemon daemon)
      : shared_(shared), files_(files), daemon_(std::move(daemon)) {}

  SettleChannel& channel() { return channel_; }
  /// `node` is the directory that the request came through.
  Task<Result<settle::Answer>> answer(std::uint64_t node, settle::Request request, settle::User user,
                                      bool is_read_only);

 private:
  Task<Result<Unit>> decide(DirectoryId directory, settle::Decision decision, settle::User user);

  Shared& shared_;
  const OpenFiles& files_;
  AskDaemon daemon_;
  SettleChannel channel_;
  Decider decider_{shared_.client, shared_.env, shared_.rows, shared_.blocks};
};

}  // namespace kinfs::fs
