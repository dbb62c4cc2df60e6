// Lets a user of a mount pin and evict what that user may read, and list such choices. The daemon knows paths from the
// top of a volume; these follow from the directory of the request, so that a bind mount gets them right too.
//
// Threading: inside the strand.
#pragma once

#include <string>

#include "fs/files/shared.h"
#include "fs/settle/ring_search.h"

namespace kinfs::fs {

struct ChoiceRequest {
  std::string volume;
  std::uint64_t node = 0;  // of the directory that the request came through
  settle::ChoiceCall call;
  settle::User user;
};

/// A list has the choices at and below the directory that the user can find and read. Each path is empty, or begins
/// with a slash. Fails with kAccess, and as the daemon does.
Task<Result<settle::Choices>> answer_choice(Shared* shared, AskDaemon daemon, ChoiceRequest request);

}  // namespace kinfs::fs
