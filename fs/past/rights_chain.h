// The rights that a directory has had, in the order in which the versions of its own row have replaced each other. No
// wall clock takes part. Pure functions.
#pragma once

#include <functional>

#include "fs/past/folder.h"

namespace kinfs::fs {

class RightsChain {
 public:
  using IsOpen = std::function<bool(const DirectoryAttributes&)>;
  /// `versions` are the known ones of the own row of `id`, live and past.
  RightsChain(const DirectoryId& id, const PastFolder::Versions& versions, const IsOpen& is_open);

  /// Whether all rights from `first` to the present are known, and open. Without `first`: from mkdir(2) on.
  bool is_open_since(const std::optional<DirectoryAttributes>& first) const;
  /// Whether the directory may have been closed between two known versions.
  bool has_gap() const { return has_gap_; }

  /// Names one setting of the rights. Later ones sort last.
  using Key = std::tuple<Hlc, Hlc, std::uint32_t>;
  static Key key_of(const DirectoryAttributes& one) { return {one.mode_set, one.owner_set, one.mode}; }

 private:
  struct Setting {
    DirectoryAttributes attributes;
    bool is_open = false, is_live = false;
    std::set<Key> before;
    bool is_linked = false;  // no closed setting lay between those of `before` and this one
  };
  void bridge_gaps(const IsOpen& is_open);

  std::map<Key, Setting> settings_;
  bool has_gap_ = false;
};

}  // namespace kinfs::fs
