// The parts of `kinfs status` that the command judges itself: the mounts of this host, pins that lead nowhere, and the
// names of unsent files. The daemon cannot see mounts, since systemd gives it a namespace of its own.
#pragma once

#include <cstdio>
#include <string>
#include <vector>

#include "daemon/cli/common/session.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

/// Returns "kinfs" with the options by which a command in a hint reaches the daemon at `socket`.
std::string kinfs_command(const std::string& socket);

/// Adds "mounts" to a daemon's status: those that use the daemon at `socket`, and those that should, by /etc/fstab or
/// user_mounts.h. A mount that has failed or is missing needs attention, as do files that were meant for a mount and
/// are not in it. A mount whose program was replaced gets a notice. Takes some seconds for each mount that does not
/// answer.
void add_mount_status(Status& status, const std::string& socket);
/// Prints a line for each of these mounts.
void print_mounts(const Status& status, std::FILE* out = stdout);
/// Prints the same troubles on standard error. Returns whether there are such files.
bool complain_of_mounts(const std::string& socket);

/// Returns the pinned paths at which there is nothing now, from the top of the volume.
std::vector<std::string> gone_pins(const Status& status);
/// Says what that means for one of them, and what to do.
std::string gone_pin_words(const std::string& path);
/// Adds "gone_pins" to a daemon's status. Each needs attention.
void add_pin_status(Status& status);

/// Adds the unsent files that this user can find by listing to a status that has its mounts. Files that no mount shows
/// are neither named nor counted.
void add_unsent_files(Status& status);

/// Says that changes of a stolen host stay on this one, and what to do; empty if there are none.
std::string withheld_words(const Status& status);
/// Says what a cluster of so many hosts loses; empty if it loses nothing.
std::string size_limit_words(std::size_t hosts);

/// Returns the pins and evictions at and below a folder that this user may see (fs/control/choices.h).
Result<settle::Choices> choices_in(const std::string& folder);
/// If the status hides paths, replaces its pins and evictions by those that this user may see in these mounts.
void show_own_choices(Status& status, const std::vector<std::string>& mounts);

}  // namespace kinfs::daemon
