// Translates between the user and group numbers that are stored, and those of this host.
//
// A pair of numbers is swapped, so no two users ever become one. The mount translates at its border to the kernel;
// everything below knows stored numbers only. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::fs {

class IdMap {
 public:
  /// The numbers of users, or those of groups.
  class Numbers {
   public:
    /// Returns the owner that stat(2) shows.
    std::uint32_t shown(std::uint32_t stored) const { return all_.value_or(swapped(stored)); }
    /// Returns the number to store for a caller.
    std::uint32_t stored(std::uint32_t here) const { return swapped(here); }
    /// Returns the number to store for chown(2). Returns nullopt for the number that all files show: a program that
    /// sets the owner which it has seen must not take the file from its real owner.
    std::optional<std::uint32_t> stored_by_chown(std::uint32_t here) const;
    bool has_pairs() const { return !swaps_.empty(); }
    bool is_plain() const { return swaps_.empty() && !all_; }

   private:
    friend class IdMap;
    std::uint32_t swapped(std::uint32_t number) const;

    std::map<std::uint32_t, std::uint32_t> swaps_;  // each pair in both directions
    std::optional<std::uint32_t> all_;
  };

  /// Whether `name` is uidmap, gidmap, uid or gid.
  static bool is_option(std::string_view name);
  /// Takes one mount option, such as "uidmap=1000:1001". Fails with kInvalid, and changes nothing, if the option is
  /// malformed or contradicts an earlier one.
  Result<void> take_option(std::string_view option);

  bool hides_owners() const { return users_.all_ || groups_.all_; }
  const Numbers& users() const { return users_; }
  const Numbers& groups() const { return groups_; }

  /// Translate the named users and groups in the value of system.posix_acl_access or system.posix_acl_default, and sort
  /// the entries. uid= and gid= do not apply, because an ACL names each user once. Bytes that are no ACL in the
  /// kernel's format are returned as they are.
  Bytes shown_acl(ByteView stored) const { return swapped_acl(stored); }
  Bytes stored_acl(ByteView here) const { return swapped_acl(here); }

 private:
  Bytes swapped_acl(ByteView acl) const;

  Numbers users_, groups_;
};

}  // namespace kinfs::fs
