// Finds the instances of this machine (storage/base/instance.h), and the one that a command is for.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

struct Instance {
  std::string name;  // as people type it
  std::string config_file;
  std::string socket;
};
/// Returns those that are set up, the default one first. A user's own instance hides the system's of the same name.
std::vector<Instance> instances();
/// Returns words such as "--instance a or --instance b"; none if no instance is set up.
std::string instance_options();

/// A command finds its instance in one of these ways.
enum class InstanceBy : std::uint8_t {
  kAnyName,    // --instance, else KINFS_INSTANCE; the instance need not be set up
  kKnownName,  // the same, and one must be given if the machine has more than the default instance
  kContext,    // such a name, else the mount above the working directory, else the only instance
};
/// Sets the instance of this process; beside a named socket, only a name counts. Fails with kInvalid for a name that is
/// bad or missing, and with kNotFound for an unknown one.
Result<void> choose_instance(const std::string& option, const std::string& socket_option, InstanceBy how);
/// Prints which instance a command is for, if there are several and no socket is named.
void say_which_instance(const std::string& socket_option);

/// Returns no entry if there is only the default instance. Asks each daemon.
std::vector<Status::Instance> status_of_instances();

}  // namespace kinfs::daemon
