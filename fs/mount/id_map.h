// Translates between the user and group numbers that are stored, and those of this host.
//
// The map is a permutation, so no two users ever become one. It goes by pairs of numbers, or by names (people.h). The
// mount translates at its border to the kernel; everything below knows stored numbers only. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "fs/mount/people.h"
#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::fs {

class IdMap {
 public:
  /// The numbers of users, or those of groups.
  class Numbers {
   public:
    /// Returns the owner that stat(2) shows.
    std::uint32_t shown(std::uint32_t stored) const { return all_.value_or(mapped(here_, stored)); }
    /// Returns the number to store for a caller.
    std::uint32_t stored(std::uint32_t here) const { return mapped(stored_, here); }
    /// Returns the number to store for chown(2). Returns nullopt for the number that all files show: a program that
    /// sets the owner which it has seen must not take the file from its real owner.
    std::optional<std::uint32_t> stored_by_chown(std::uint32_t here) const;
    bool has_pairs() const { return has_pairs_; }
    /// Whether a stored number is shown by the name of its person or group.
    bool stands_for_name(std::uint32_t stored) const {
      return !has_pairs_ && (here_.contains(stored) || stored >= kFirstHashedNumber);
    }
    /// Whether no option has changed it.
    bool is_plain() const { return !has_pairs_ && !all_; }
    bool operator==(const Numbers&) const = default;

   private:
    friend class IdMap;
    using Map = std::map<std::uint32_t, std::uint32_t>;
    static std::uint32_t mapped(const Map& map, std::uint32_t number);
    void add(std::uint32_t here, std::uint32_t stored);
    void go_by_names(const People& people, const Accounts::Numbers& bound, const Accounts::Numbers& local);

    Map stored_, here_;  // by the number of this host, and by the stored one
    bool has_pairs_ = false;
    std::optional<std::uint32_t> all_;
  };

  /// Whether `name` is uidmap, gidmap, uid or gid.
  static bool is_option(std::string_view name);
  /// Takes one mount option, such as "uidmap=1000:1001". Fails with kInvalid, and changes nothing, if the option is
  /// malformed or contradicts an earlier one.
  Result<void> take_option(std::string_view option);

  /// Maps the `local` users by their names, unless there are pairs of users; and the groups likewise. A person without
  /// an account shows as a high number, which no later account gets. Call it once, after all options.
  void go_by_names(const People& people, const Accounts& local);

  bool operator==(const IdMap&) const = default;
  bool hides_owners() const { return users_.all_ || groups_.all_; }
  const Numbers& users() const { return users_; }
  const Numbers& groups() const { return groups_; }

  /// Translate the named users and groups in the value of system.posix_acl_access or system.posix_acl_default, and sort
  /// the entries. uid= and gid= do not apply, because an ACL names each user once. Bytes that are no ACL in the
  /// kernel's format are returned as they are.
  Bytes shown_acl(ByteView stored) const { return mapped_acl(stored, &Numbers::here_); }
  Bytes stored_acl(ByteView here) const { return mapped_acl(here, &Numbers::stored_); }

 private:
  Bytes mapped_acl(ByteView acl, Numbers::Map Numbers::*map) const;

  Numbers users_, groups_;
};

}  // namespace kinfs::fs
