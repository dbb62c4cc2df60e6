// A machine may be a member of several clusters. Each membership is an *instance*, with its own configuration, key,
// data, socket and units. The default instance has the empty name. The manual and all messages call it a share.
#pragma once

#include <cstdlib>
#include <string>

namespace kinfs {

/// Names the instance of a process, and so of the programs that it starts.
inline constexpr const char* kInstanceVariable = "KINFS_INSTANCE";
/// People call the default instance so.
inline constexpr const char* kDefaultInstance = "default";

inline std::string own_instance() {
  const char* name = std::getenv(kInstanceVariable);
  return name == nullptr || name == std::string(kDefaultInstance) ? "" : name;
}

/// Such a name needs no quotes in a path, a command or the name of a unit.
inline bool is_instance_name(const std::string& name) {
  return !name.empty() && name.size() <= 32 && name.front() != '-' &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") == std::string::npos;
}

/// Returns `usual` for the default instance; else `usual`, `joint` and the instance's name.
inline std::string of_instance(const std::string& usual, const char* joint,
                               const std::string& instance = own_instance()) {
  return instance.empty() ? usual : usual + joint + instance;
}

// The places of a host with root. packaging/install.cmake puts the same ones into kinfsd@.service.
inline std::string system_config_folder(const std::string& instance = own_instance()) {
  return of_instance("/etc/kinfs", "/instances/", instance);
}
inline std::string system_config_file(const std::string& instance = own_instance()) {
  return system_config_folder(instance) + "/kinfs.toml";
}
inline std::string system_socket(const std::string& instance = own_instance()) {
  return of_instance("/run/kinfs", "-", instance) + "/kinfsd.sock";
}
inline std::string system_data_dir() { return of_instance("/var/lib/kinfs", "-"); }

/// Returns the name by which systemctl and journalctl know the daemon.
inline std::string daemon_service() { return of_instance("kinfsd", "@"); }
inline std::string daemon_unit() { return daemon_service() + ".service"; }

}  // namespace kinfs
