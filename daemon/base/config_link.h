// Mounts know only the socket of their daemon, and a boot may empty its folder. So a link beside the socket leads them
// to the configuration, beside which the maps of users lie (fs/mount/kept_ids.h).
#pragma once

#include <unistd.h>

#include <filesystem>

#include "daemon/base/config.h"
#include "fs/mount/kept_ids.h"

namespace kinfs::daemon {

/// Makes the link, unless it is right already. Fails with kIo: a mount without its map would give files to other users.
inline Result<void> link_to_config(const Config& config) {
  std::error_code error;
  const auto link = config.socket + fs::kConfigLinkSuffix;
  const auto target = std::filesystem::weakly_canonical(std::filesystem::absolute(config.file, error), error);
  if (config.file.empty() || std::filesystem::read_symlink(link, error) == target) return {};
  ::unlink(link.c_str());
  if (::symlink(target.c_str(), link.c_str()) != 0) return file_error("cannot make", link, errno);
  return {};
}

}  // namespace kinfs::daemon
