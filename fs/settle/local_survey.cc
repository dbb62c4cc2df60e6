#include "fs/settle/local_survey.h"

#include "fs/format/keys.h"

namespace kinfs::fs {

Task<Result<settle::LocalSurvey>> survey_local_folders(AskDaemon daemon, DirectoryId directory, settle::User user,
                                                       std::uint32_t most_pages) {
  settle::LocalSurveyCall call;
  call.set_directory(partition_key(directory));
  *call.mutable_user() = std::move(user);
  settle::LocalSurvey out;
  for (std::uint32_t pages = 0; pages < most_pages && !out.is_whole(); ++pages) {
    const std::vector<std::string> arguments(1, call.SerializeAsString());
    auto asking = daemon(kLocalSurveyCommand, arguments);
    auto answer = co_await asking;
    if (!answer) co_return pass(std::move(answer));
    if (!out.MergeFromString(*answer)) co_return corrupt("the daemon's list of local folders cannot be read");
    call.set_from(out.next());
    out.clear_next();  // it has the id of a folder that the user may not know of
  }
  co_return out;
}

}  // namespace kinfs::fs
