// Gives users and groups the numbers that files store, by their names.
//
// A cluster *binds* the accounts of its first host to their numbers there, so no stored file has to change. Any other
// name gets 2^30 plus 30 bits of its hash, on which hosts agree without a word. Users and groups share that hash, since
// a group with its user's number counts as private (fs/format/access.h). Root and the system's accounts stay numbers.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "storage/base/result.h"

namespace kinfs::fs {

inline constexpr const char* kUsersFile = "/etc/passwd";
inline constexpr const char* kGroupsFile = "/etc/group";

/// Whether Debian gives this number to people, and to the groups that they make.
inline bool is_personal_number(std::uint32_t number) { return number >= 1000 && number < 60'000; }
inline constexpr std::uint32_t kFirstHashedNumber = 1U << 30;
/// Returns the number of a name that is not bound. It is stored, so it may never change.
std::uint32_t hashed_number(std::string_view name);

/// The accounts that have personal numbers. No two names have one number.
struct Accounts {
  using Numbers = std::map<std::string, std::uint32_t>;
  Numbers users, groups;

  /// Adds an account unless its name or its number is taken, or the number is not personal. Returns whether it has.
  static bool add(Numbers& to, const std::string& name, std::uint32_t number);
  /// Reads the two files. It asks no directory service, which may hang; such accounts have one number on all hosts.
  static Accounts of_this_machine();
  bool operator==(const Accounts&) const = default;
};

/// All that a host needs to go by names.
struct People {
  Accounts bound;
  std::map<std::string, std::string> aliases;  // by the login of this host: that person's name in the cluster

  /// Returns the name that a local user or group has in the cluster. An alias and its login swap their names.
  std::string name_in_cluster(const std::string& local) const;
  /// Returns lines such as "user:login:1000", "group:team:1001" and "alias:login:name".
  std::string text() const;
  /// Fails with kInvalid for a line that text() does not make.
  static Result<People> parse(std::string_view text);
  bool operator==(const People&) const = default;
};

}  // namespace kinfs::fs
