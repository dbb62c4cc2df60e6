// Listings of directories.
//
// A cookie is the hash of a name's row, with an ordinal in the low bits. The ordinal counts the names with the same
// hash: a row's siblings, and rows that collide. So a listing that continues from a cookie neither skips nor
// repeats names that existed all along. At most 256 names with one hash are listed.
//
// The kernel keeps a listing while the mount trusts its rows (fs/rows/trust.h). As with the pages of a file, each open
// says whether it is still right. It is kept no longer than the attributes that came with it: a new listing brings
// these in one request, and not in one for each name.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "fs/files/lookup.h"

namespace kinfs::fs {

class Listings {
 public:
  Listings(Shared& shared, const OpenFiles& files, const NodeNumbers& numbers, Lookup& lookup)
      : shared_(shared), files_(files), numbers_(numbers), lookup_(lookup) {}

  /// Handles get greater numbers than `last`.
  void begin_after(std::uint64_t last) { next_handle_ = last + 1; }
  Result<std::uint64_t> open(std::uint64_t node);
  enum class KernelCopy : std::uint8_t {
    kUnused,  // the handle neither reads nor fills the kernel's listing
    kRenewed,
    kKept,
  };
  /// Decides on the kernel's listing for a handle that open() has just returned.
  KernelCopy kernel_copy(std::uint64_t handle);
  /// Has the kernel drop outdated listings that open handles could read again after rewinddir(3).
  void tick();
  /// Returns the names after `cookie`, as many as fit into a reply of `size` bytes; none at the end. The first two
  /// are "." and "..". `with_attributes` is for the kernel's READDIRPLUS.
  Task<Result<std::vector<Listed>>> read(std::uint64_t handle, std::uint64_t cookie, std::size_t size,
                                         bool with_attributes);
  /// Returns the directory of `handle`; all zero if there is no such handle.
  DirectoryId directory_of(std::uint64_t handle) const {
    return handles_.contains(handle) ? handles_.at(handle).directory : DirectoryId{};
  }
  void close(std::uint64_t handle) { handles_.erase(handle); }

 private:
  /// A name to list.
  struct Name {
    std::string name;
    std::uint64_t cookie = 0;
    RowId at;
    RowPtr row;         // null: the file has no row yet, only this mount knows it
    std::string shown;  // its name in row->view
    std::uint64_t only_here = 0;
    RowPtr body;            // of a pointer, unless it has not arrived
    std::size_t index = 0;  // among the names of `body`
  };
  struct Handle {
    std::uint64_t node = 0;
    DirectoryId directory{};
    std::vector<Name> page;       // by cookie
    std::uint64_t page_from = 0;  // the page holds all names with greater cookies, up to page_to
    std::uint64_t page_to = 0;
    bool at_end = false;
    Bytes next;
    Moment began;  // the pass over the directory
    /// Set if the handle uses the kernel's listing: when it was opened, or Moment{} if it has listed a name that
    /// depends on more than the directory's rows.
    std::optional<Moment> shares_since;
    bool is_renewing = false;  // the kernel has dropped its listing, or will before the first read
    bool is_dropped = false;   // by tick(), since the last read
  };
  bool is_unchanged(const DirectoryId& directory, Moment since) const;

  using Bodies = std::map<DirectoryId, RowPtr>;
  Task<Bodies> fetch_bodies(const DirectoryPage* page);
  Task<Result<Unit>> fill_page(std::uint64_t handle, std::uint64_t cookie);
  Task<Unit> add_published(std::vector<RowId> created, Bytes from, DirectoryPage* page);
  void number_page(Handle& handle, const DirectoryPage& page, const Bodies& bodies, std::uint64_t from);
  bool is_as_paged(const Name& name) const;
  Task<Result<Found>> listed(DirectoryId directory, Name name);
  Task<std::optional<Listed>> describe(DirectoryId directory, Name name, bool with_attributes);
  Task<Unit> fetch_directories(std::vector<Name> names);

  Shared& shared_;
  const OpenFiles& files_;
  const NodeNumbers& numbers_;
  Lookup& lookup_;
  std::unordered_map<std::uint64_t, Handle> handles_;
  std::uint64_t next_handle_ = 1;
};

}  // namespace kinfs::fs
