#include "daemon/cli/state/pattern_notices.h"

#include <fmt/format.h>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/format/tops.h"

namespace kinfs::daemon {

void add_pattern_notices(Status& status, const std::string& socket) {
  auto& notices = status.notices.emplace(items_of(status.notices));
  if (!status.patterns || status.patterns->empty()) return;
  const auto tops = mounted_volumes(socket);
  const auto in_mount = [&tops](const std::string& path) {
    const auto [volume, below] = fs::split_volume(path);
    return pasteable((tops.contains(volume) ? tops.at(volume) : "MOUNT-OF-" + volume) + (below == "/" ? "" : below));
  };
  for (const auto& one : *status.patterns) {
    if (one.covers) {
      notices.push_back(fmt::format(
          "the pattern {0} of {1} covers the shared folder {2}, and keeps such new folders of all hosts local, with no "
          "copy and no history; to withdraw it, run `kinfs local --undo --name {0} {1}`. If it is a line of one "
          "device's ignore file, first run `kinfs local --from FILE` there",
          pasteable(one.pattern), in_mount(one.folder), in_mount(*one.covers)));
    }
    for (const auto& path : one.local) {
      notices.push_back(fmt::format(
          "{0} is local by the pattern {1} of all hosts, so this host's files in it have no copy; to share them, run "
          "`kinfs local --undo {0}`",
          in_mount(path), pasteable(one.pattern)));
    }
  }
}

}  // namespace kinfs::daemon
