// Finds out whether kinfsd and the mount can start on this host, before `kinfs init` or `kinfs join` changes anything.
// The checks change nothing. Each fails with kRefused, and the text names the way out.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/setup/folders.h"
#include "storage/base/instance.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// The limits under which systemd runs kinfsd. The defaults are those of packaging/systemd/kinfsd.service.
struct SystemdService {
  std::string user = "kinfs";
  bool is_read_only = true;  // all but `own` and `writable`
  bool hides_homes = true;
  std::vector<std::string> own = {system_data_dir(),
                                  of_instance("/run/kinfs", "-")};  // systemd makes them for the user
  std::vector<std::string> writable;
  std::string granted;  // a data directory that the command will give to the service
};
/// Reads the output of `systemctl show`, which includes the changes of an administrator.
SystemdService service_of(const std::string& shown);

/// Checks that kinfsd can use its data directory, socket, key file and log. `service` is nullopt if this user runs it.
/// `file` is the configuration's path, for the text.
Result<void> check_places(const Config& config, const std::optional<SystemdService>& service, const std::string& file);
/// Checks that kinfsd can listen at node.listen.
Result<void> check_port(const Config& config, const std::optional<SystemdService>& service, const std::string& file);
/// Checks that `directory`, an absolute path, is empty or can be made, and that this machine can mount there.
/// With `imports`, it may have files.
Result<void> check_mount_point(const std::string& directory, const Config& config, const std::string& file,
                               bool imports);
/// Checks the absolute path of --data-dir.
Result<void> check_data_dir(const std::string& path);
/// Checks that the files in `directory` can be set aside as `aside`. `data_dir` is for the advice.
Result<void> check_import(const std::string& directory, const std::string& aside, const std::string& data_dir);

/// Returns the errno with which listening at an IP address fails; 0 if it works, or if `host` is a name.
int listening_error(std::string host, std::uint16_t port);
/// Returns the first port above the usual one that no program uses, and that no instance has in its configuration.
std::uint16_t unused_port();
/// Whether the kernel lets a program listen on IPv6.
bool can_listen_on_ipv6();
/// Whether the host in tcp://HOST:PORT is an IP address that this machine does not have.
bool is_foreign_address(const std::string& address);

}  // namespace kinfs::daemon
