// Settles the index of a working tree. Staged changes that the index cannot keep become a stash.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/conflicts/ref_merge.h"

namespace kinfs::daemon {

class IndexMerge {
 public:
  /// Reads all versions of the index. `trees` has the files of each side of `checkout`. The first two arguments must
  /// outlive the result. Fails as Git does.
  static Result<IndexMerge> read(const Repository& repository, const Checkout& checkout,
                                 const std::vector<GitFiles>& trees);

  const Git::Index& version(std::size_t number) const { return versions_.at(number).index; }
  /// Returns `committed` with the staged changes that fit it, of the plain version first.
  GitFiles with_staged(GitFiles committed, const GitOverlaps& overlaps) const;
  /// Makes a stash of each version that has staged something which `kept` lacks, or at one of the `overlaps`.
  Result<void> stash_others(const GitFiles& kept, const GitOverlaps& overlaps, RepositoryNotes& notes) const;
  /// Changes the plain version. Its siblings stay, and so do its own overlaps. git forgets the sizes and times of the
  /// `rewritten` files: it would take another size for a change, without reading the file.
  Result<void> write(const GitFiles& wanted, const GitOverlaps& overlaps,
                     const std::vector<std::string>& rewritten) const;

 private:
  struct Version {
    std::string host;
    Git::Index index;
    std::string commit = {};  // that it was staged on
    GitFiles base = {};       // what it had before
    GitFiles staged = {};
    bool is_sure = true;  // else `staged` also undoes the commits of another host
  };
  explicit IndexMerge(const Checkout& checkout) : checkout_(checkout) {}
  void find_base(const settle::File* file, const std::vector<GitFiles>& trees);

  const Checkout& checkout_;
  std::vector<Version> versions_;
};

}  // namespace kinfs::daemon
