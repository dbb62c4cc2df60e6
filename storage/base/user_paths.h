// The places of a host that a user runs without root (kinfs init --user), by the XDG Base Directory Specification.
#pragma once

#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

#include "storage/base/instance.h"

namespace kinfs {

/// Returns the directory that `variable` names, if that is an absolute path; else `usual` below the home directory.
inline std::string xdg_directory(const char* variable, const char* usual) {
  if (const char* set = std::getenv(variable); set != nullptr && *set == '/') return set;
  const char* home = std::getenv("HOME");
  if (home == nullptr || *home != '/') {
    const auto* user = ::getpwuid(::geteuid());
    home = user != nullptr ? user->pw_dir : "/nonexistent";
  }
  return std::filesystem::path(home) / usual;
}

inline std::string user_config_folder(const std::string& instance = own_instance()) {
  return of_instance(xdg_directory("XDG_CONFIG_HOME", ".config") + "/kinfs", "/instances/", instance);
}
inline std::string user_config_file(const std::string& instance = own_instance()) {
  return user_config_folder(instance) + "/kinfs.toml";
}
inline std::string user_state_folder() {
  return xdg_directory("XDG_STATE_HOME", ".local/state") + of_instance("/kinfs", "-");
}

/// A symbolic link to the socket of the user's daemon. XDG_RUNTIME_DIR would not do, because cron and su do not set it.
inline std::string user_socket_link(const std::string& instance = own_instance()) {
  return user_config_folder(instance) + "/socket";
}

/// Root never has a host of this kind, even with the environment of another user.
inline bool has_user_host(const std::string& instance = own_instance()) {
  return ::geteuid() != 0 && ::access(user_config_file(instance).c_str(), F_OK) == 0;
}

/// Returns the socket of this user's own host, whether its daemon runs or not; `of_system` if there is no such host.
inline std::string usual_socket(const std::string& of_system = system_socket(),
                                const std::string& instance = own_instance()) {
  if (!has_user_host(instance)) return of_system;
  std::error_code error;
  const auto target = std::filesystem::read_symlink(user_socket_link(instance), error);
  return error ? of_system : target.string();
}

}  // namespace kinfs
