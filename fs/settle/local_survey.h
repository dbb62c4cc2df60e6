// Asks the own daemon for the local folders that may hold a surprise (daemon/host/tree/local_surveyor.h).
//
// Threading: inside the strand.
#pragma once

#include "fs/settle/ring_search.h"

namespace kinfs::fs {

/// Takes a settle::LocalSurveyCall, and answers with one page of a settle::LocalSurvey.
inline constexpr const char* kLocalSurveyCommand = "local-survey";

/// Returns the folders below `directory` that `user` can find by listing. It reads at most `most_pages` pages, each of
/// some hundred local folders. Fails as the daemon does.
Task<Result<settle::LocalSurvey>> survey_local_folders(AskDaemon daemon, DirectoryId directory, settle::User user,
                                                       std::uint32_t most_pages);

}  // namespace kinfs::fs
