// Names the local folders that no rule names any more, and those in which git tracks a file, with commands that can be
// pasted. The daemon finds the folders (daemon/host/tree/local_surveyor.h). Git's index is read through the mount, with
// the rights of the user.
#pragma once

#include <chrono>
#include <optional>

#include "daemon/base/status.h"
#include "daemon/cli/common/session.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

class LocalSurprises {
 public:
  /// Adds ten of each kind at most to a status that has its mounts. It looks at some thousand folders, and begins to
  /// read no index after a second; a notice says if that was not enough. Further calls within half a minute add the
  /// same again.
  void operator()(Status& status, Session& session, const std::string& socket);
  /// Returns the words for all of them below `directory`, a folder in a mount. Fails as call_mount_at() does.
  static Result<std::vector<std::string>> all_below(const std::string& directory);

 private:
  using Clock = std::chrono::steady_clock;
  void judge(const settle::LocalSurvey& survey, const std::string& directory, Clock::time_point until);

  std::vector<Problem> tracked_;
  std::vector<std::string> without_rule_, unread_;
  bool is_whole_ = true;
  std::optional<Clock::time_point> looked_;
};

}  // namespace kinfs::daemon
