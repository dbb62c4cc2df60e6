// Gives the tracked files of a working tree the content of one commit, with the uncommitted edits of all hosts on top.
//
// After the hosts have met, each file has the bytes of one of them, or a sibling with those of the other. Bytes that a
// host had committed are no edit. Any other bytes are an edit of that host's commit, and are merged into the new
// content. A file stays as it is if that is not possible, as for one that is no text.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "daemon/cli/conflicts/ref_merge.h"
#include "fs/settle/text.h"

namespace kinfs::daemon {

class WorkingFiles {
 public:
  struct Trees {
    std::vector<GitFiles> of_sides;
    GitFiles fork, head;
    GitFiles target;                        // to be checked out; it has its overlaps between markers
    GitOverlaps overlaps;                   // of that merge
    std::vector<GitFiles> stashed_on = {};  // if there is one side: the commits on which the latest stashes were made
  };
  /// Both must outlive this object, and the checkout must have a top.
  WorkingFiles(const Checkout& checkout, const Trees& trees)
      : checkout_(checkout), trees_(trees), overlaps_(trees.overlaps) {}

  /// Works out all changes, and checks that this user may make them. `index` has further tracked files. Fails as Git
  /// and decide() do.
  Result<void> plan(const Git::Index& index);
  /// Makes a stash of each host's edits of the files in the plan, since `git merge --abort` would drop them.
  Result<void> stash_edits(RepositoryNotes& notes) const;
  /// Does the same for all edited files, in the place of plan(). Leaves out those that git is merging.
  Result<void> stash_all_edits(RepositoryNotes& notes);
  /// Returns those of the trees, and those of the edits.
  const GitOverlaps& overlaps() const { return overlaps_; }
  /// Returns the paths of the files that may change; with `only_contested`, of those whose siblings go.
  std::vector<std::string> paths(bool only_contested) const;
  Result<void> apply();

 private:
  struct Version {
    std::string path;  // in the working tree
    std::string host;
    GitBlob blob = {};  // git has the hash, but need not have the content
  };
  /// A file's new content: the bytes of a version, a blob that git has, or a text.
  struct Content {
    GitBlob blob;
    std::optional<std::size_t> version = {};
    std::optional<Bytes> text = {};
  };
  struct File {
    std::optional<settle::File> contested = {};
    std::vector<Version> versions = {};
    std::optional<Content> wanted = {};  // none: it stays as it is
  };

  Result<void> find_files(const Git::Index& index);
  Result<void> hash_versions();
  /// These fail with kFormat if the file has to stay as it is.
  Result<Content> content_for(const std::string& path, const File& file);
  Result<Content> with_both_sides(const std::string& path, const File& file);
  Result<Content> with_edit(const std::string& path, const File& file, std::size_t edit, Content ours);
  Result<Content> merged(const std::string& path, const std::optional<Bytes>& base, const fs::Text& ours,
                         const fs::Text& theirs);
  Result<Bytes> text_of(const std::string& path, const File& file, const Content& content) const;
  /// Returns the hash of the new blob.
  Result<std::string> store(const std::string& path, const Bytes& text) const;
  /// Returns the side whose committed file a version has changed; nullopt if only the history has its ancestor.
  std::optional<std::size_t> side_of(const std::string& path, const File& file, std::size_t version) const;
  bool is_committed(const std::string& path, const File& file, const GitBlob& blob) const;
  bool was_restored(const std::string& path, const GitBlob& other) const;
  /// Whether no file or link stands in the place of a folder on the way.
  bool has_way_to(const std::string& path) const;
  Result<void> change(const std::string& path, const File& file, GitFiles& to_check_out) const;
  Result<void> remove_absent(const GitFiles& files) const;

  const Checkout& checkout_;
  const Trees& trees_;
  GitOverlaps overlaps_;
  std::map<std::string, File> files_;
  std::set<std::string> moved_;  // the hashes of committed files whose paths the target lacks
};

}  // namespace kinfs::daemon
