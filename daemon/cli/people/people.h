// Says who is who on the hosts of a share, and chooses whether this host goes by names or by numbers: the part of
// `kinfs init`, `invite` and `join` for that, and `kinfs people`.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

struct PeopleOptions {
  std::vector<std::string> same_persons = {};   // each as THERE:HERE, two logins of one person
  std::vector<std::string> other_persons = {};  // logins of this host that another person has elsewhere
  bool keeps_numbers = false;                   // on a first host, for later hosts too
  bool goes_by_names = false;                   // a new host with neither goes by its pairs of numbers
  bool names_persons() const { return !same_persons.empty() || !other_persons.empty(); }
};

/// Checks the logins of this host in the options, and needs no daemon. Fails with kInvalid.
Result<void> check_same_persons(const PeopleOptions& options);
/// Adds a gidmap for each uidmap if there is none, so that the private group of each user follows that user. Fails with
/// kUnavailable if the bound accounts cannot be read.
Result<void> add_private_groups(const std::string& socket, bool is_first, std::vector<std::string>* id_options);

/// Call it on a new host before its first mount; it may be repeated. Binds the accounts of a host that `is_first`.
/// On another one, prints who is who, and asks on a terminal where that is unclear. Fails with kInvalid for a name that
/// no other host has, with kRefused as check_directory_service() does, and with kUnavailable if the bound accounts
/// cannot be read.
Result<void> set_up_people(const std::string& socket, const PeopleOptions& options, bool is_first);
/// Call it before an invitation. It tells of this host's accounts, and binds them if it goes by numbers.
Result<void> bind_for_guest(Session& session, const std::string& socket);
/// Tells the other hosts who is who on this one, or complains.
void tell_of_own_accounts(const std::string& socket);
/// Says what people here lack to use the mounted folder, such as its group. Unless the host `is_first`, it also
/// says if they cannot enter it.
void tell_of_missing_accounts(const std::string& socket, const std::string& directory, bool is_first);

/// kinfs people. Returns the exit code.
int people(const std::string& socket_option, const PeopleOptions& options);

}  // namespace kinfs::daemon
