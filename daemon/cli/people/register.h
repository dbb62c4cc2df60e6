// The rows in which a cluster keeps its bound accounts (fs/mount/people.h), and what each host has told of itself.
// Only commands read them; a mount has a copy in a file, since it must start without any other host.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/common/session.h"
#include "fs/mount/people.h"

namespace kinfs::daemon {

/// The partition key, in volume home. A host's row has its id in hexadecimal as the sort key.
inline constexpr const char* kPeoplePartition = "people";

struct HostPeople {
  std::string host;     // its name
  std::string machine;  // the same random text in each share of one machine; empty: unknown
  bool goes_by_names = false;
  std::string people;                      // People::text(), for an export
  std::vector<std::string> users, groups;  // that it had then, by their names in the cluster
  bool has_directory_service = false;      // whose accounts are not among these
  static constexpr std::size_t kFirstFields = 6;
  static auto fields(auto& v) {
    return std::tie(v.host, v.machine, v.goes_by_names, v.people, v.users, v.groups, v.has_directory_service);
  }
};
/// Returns nullopt if the row has no readable version.
std::optional<HostPeople> host_people_in(const Row& row);

struct Register {
  bool exists = false;         // a host has bound its accounts
  bool keeps_numbers = false;  // new hosts go by numbers too
  fs::Accounts bound;
  std::map<std::string, HostPeople> hosts;  // by id

  /// Returns the hosts but `self` that have told of this user, or group.
  std::vector<std::string> hosts_of(const std::string& name, bool is_group, const std::string& self) const;
  /// Binds those of `accounts` whose name and number are free. A name that a host has used by its hash is not free.
  /// Returns whether it has bound any.
  bool bind(const fs::Accounts& accounts);
};

/// These three fail as a scan or a put does.
Result<Register> read_register(Session& session);
Result<void> write_bindings(Session& session, const Register& known);
/// Tells of this host. `people`: nullopt if it goes by numbers.
Result<void> register_host(Session& session, const std::string& socket, const std::optional<fs::People>& people);

}  // namespace kinfs::daemon
