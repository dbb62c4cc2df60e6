// The state of a lab between commands: /var/tmp/kinfs-lab/HASH-OF-DIR, a folder that only its user can enter.
//
//   lab.json            below
//   hostN/kinfsd.toml   written at each start of the daemon, cuts included, so that a host never starts uncut
//   hostN/key           hostN/data/  hostN/kinfsd.sock  hostN/kinfsd.log  hostN/mount.log  hostN/mount.pid
//
// Invariants: all changes happen with the folder locked (flock); a process is recorded with its start time; a port
// belongs to one lab until the lab is deleted, even while its host is dead.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "daemon/cli/common/process.h"
#include "storage/base/descriptor.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

struct LabHost {
  std::string name;        // host1, host2, …
  std::string mountpoint;  // DIR/1, …
  std::uint16_t port = 0;
  std::string public_key;  // hexadecimal
  std::string client;      // client id of its mount, hexadecimal
  bool roams = false;
  ProcessId daemon;  // pid 0: never started, or ended by a lab command
  ProcessId mount;
};

/// An open, locked lab. The lock ends with the object.
class LabState {
 public:
  /// Fails with kRefused when there is no lab at `directory`; the text lists the labs that exist.
  static Result<LabState> open(const std::string& directory);
  /// Fails with kExists when there is a lab already.
  static Result<LabState> create(const std::string& directory);
  /// The directories of all labs of this user.
  static std::vector<std::string> all();

  Result<void> save() const;
  /// Deletes the folder, and with it the lab.
  Result<void> erase();

  const std::string& folder() const { return folder_; }
  std::string file(const LabHost& host, const std::string& name) const {
    return folder_ + "/" + host.name + "/" + name;
  }
  /// Finds a host by number or name. Returns null when there is none.
  LabHost* find(const std::string& word);

  std::string directory;        // DIR
  bool made_directory = false;  // `up` made it, so `down` removes it
  int metrics_port = 0;         // of the first host; the others follow. 0: none
  int http_port = 0;            // the same
  std::string cluster_id;
  /// The configuration lists the hosts. With more hosts than copies, or roaming ones, it does not: such a lab is to
  /// work as a cluster that `kinfs init` has made. Labs of earlier releases always list them.
  bool lists_hosts = true;
  std::vector<LabHost> hosts;
  std::set<std::string> cut;  // hosts that are cut off from all others

  /// The hosts that `host` is cut off from.
  std::vector<std::string> cut_from(const LabHost& host) const;
  Result<void> write_config(const LabHost& host) const;

 private:
  LabState(std::string folder, int lock) : folder_(std::move(folder)), lock_(lock) {}
  Result<void> load();

  std::string folder_;
  Descriptor lock_;
};

/// Held from the choice of ports until lab.json lists them, so that two labs that start at once take different
/// ports.
class PortLock {
 public:
  PortLock();

 private:
  Descriptor fd_;
};

/// Returns `count` ports on 127.0.0.1 that no program listens on and no other lab owns.
Result<std::vector<std::uint16_t>> free_ports(std::size_t count);

}  // namespace kinfs::daemon
