// Finds the instances of this machine (storage/base/instance.h), and those that a command is for. Users call them
// shares.
#pragma once

#include <functional>
#include <optional>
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
/// Returns words such as "--share a or --share b"; none if no instance is set up.
std::string instance_options();

/// A command finds its instance in one of these ways.
enum class InstanceBy : std::uint8_t {
  kAnyName,    // --share, else KINFS_INSTANCE; the instance need not be set up
  kKnownName,  // the same, and one must be given if the machine has several
  kContext,    // such a name, else the only instance, else the mount above the working directory
};
/// Sets the instance of this process; beside a named socket, only a name counts. Fails with kInvalid for a name that is
/// bad or missing, and with kNotFound for an unknown one.
Result<void> choose_instance(const std::string& option, const std::string& socket_option, InstanceBy how);
/// Prints which instance a command is for, if there are several and no socket is named.
void say_which_instance(const std::string& socket_option);

/// Whether the machine has several instances, and the user has named none of them, nor a socket. Call it before
/// choose_instance(). Such a command covers them all, if it can.
bool means_all_instances(const std::string& option, const std::string& socket_option);
/// Returns the name of this process's instance, as people type it.
std::string own_instance_name();
/// Returns the instance whose daemon has this socket.
std::optional<Instance> instance_at(const std::string& socket);

/// Makes another instance that of this process while it lives. The process must have no further thread.
class InstanceScope {
 public:
  explicit InstanceScope(const std::string& name);
  InstanceScope(const InstanceScope&) = delete;
  InstanceScope& operator=(const InstanceScope&) = delete;
  ~InstanceScope();

 private:
  std::string before_;
};
/// Calls `run` in each instance that is not closed to this user, after a line with its name. Returns the worst exit
/// code.
int in_each_instance(const std::function<int()>& run);

/// Returns the file with the random text by which the other hosts know this machine in all of its shares.
std::string machine_tag_file();

}  // namespace kinfs::daemon
