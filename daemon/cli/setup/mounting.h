// Starts a mount, for kinfs mount, kinfs init and kinfs join.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/importer.h"

namespace kinfs::daemon {

/// With this option, `kinfs mount` only exits with 0 if a boot should run it: fstab leaves the mount to kinfs, and the
/// mount is not up. Installed units rely on it.
inline constexpr const char* kIsDueOption = "--is-due";

class Launcher;

struct MountOptions {
  std::string socket;
  std::string volume;
  std::string directory;
  std::vector<std::string> options;  // passed to mount.kinfs with -o
  bool keeps = false;                // mount it at each login or boot too, or say how
  /// Takes early files (user_mounts.h) into the mount. Without it, they keep the mount from starting.
  int (*importer)(const std::string& originals, const std::string& mount) = nullptr;
  bool is_setup = false;  // the status expects this directory from now on, as with `keeps`
  bool only_asks = false;  // kIsDueOption
};

/// Asks the daemon about this host and runs mount.kinfs accordingly. Returns its exit code.
int mount(const MountOptions& options);
/// Does the same, for the system's host through a unit that also mounts at each boot, unless fstab does that. The paths
/// must be absolute.
int mount_for_good(const Launcher& launcher, MountOptions options);
/// Does the same at a folder that has files, and takes these in. The same call continues after an interrupt.
int mount_and_import(MountOptions options, Importer& importer);
/// Prints the line that repeats this mount of `host` at each boot. The paths must be absolute.
void print_fstab_line(const MountOptions& mount, const std::string& host);

}  // namespace kinfs::daemon
