// Puts into words how the accounts of this machine match those of the other hosts.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "daemon/cli/people/register.h"
#include "fs/mount/id_map.h"

namespace kinfs::daemon {

class WhoIsWho {
 public:
  /// `known` must outlive the object. `self` is the id of this host.
  WhoIsWho(const Register& known, std::string self) : known_(known), self_(std::move(self)) {}

  /// Returns the logins that can use the mounts of this process's host: all for root, else this user's own.
  std::vector<std::string> logins() const;
  /// Returns the users, or the groups, of which other hosts have told.
  std::set<std::string> known_names(bool is_group) const;
  /// Returns the user or group that has a stored number; empty if none is known.
  std::string name_of(std::uint32_t stored, bool is_group) const;
  /// Returns words such as "anna on server".
  std::string with_hosts(const std::string& user) const;
  /// Returns those of logins() that no other host has, and of which nobody has said who they are.
  std::vector<std::string> new_logins(const fs::People& people) const;
  /// Returns the logins that are new to the share, each with the person who has its number there, and has no login
  /// here. The two may be one person.
  std::map<std::string, std::string> unclear(const fs::People& people) const;
  /// Returns a line for each user or group whose files have another owner in `after` than in `now`.
  std::vector<std::string> changes(const fs::IdMap& now, const fs::IdMap& after, bool is_done) const;

  /// These three print on standard output. `kinfs` begins the commands that they suggest.
  void print_matches(const fs::People& people, const std::string& kinfs) const;
  void print_unclear(const fs::People& people, const std::string& kinfs) const;
  /// Prints the people and groups without an account here, with the numbers that their files show.
  void print_strangers(const fs::IdMap& ids) const;

 private:
  /// Returns the people of other hosts who have no login here.
  std::set<std::string> people_elsewhere(const fs::People& people) const;
  std::uint32_t number_of(const std::string& name, bool is_group) const;
  /// Returns the name of a local number, or else the number.
  std::string local_words(std::uint32_t number, bool is_group) const;

  const Register& known_;
  const std::string self_;
  const fs::Accounts local_ = fs::Accounts::of_this_machine();
};

}  // namespace kinfs::daemon
