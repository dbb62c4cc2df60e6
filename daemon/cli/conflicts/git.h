// Runs git with the rights and the configuration of this user, and without hooks.
//
// git finds the repository by itself, so it refuses one that belongs to another user: its configuration can name any
// program. Calls fail with kRefused and the message of git.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

/// A file in a tree or an index. Both fields are empty if it is absent.
struct GitBlob {
  std::string mode, hash;
  bool operator==(const GitBlob&) const = default;
  bool is_absent() const { return hash.empty(); }
  bool is_regular() const { return mode.starts_with("100"); }
};
/// By path.
using GitFiles = std::map<std::string, GitBlob>;
/// The stages 1 to 3 of each path that is being merged: its ancestor, ours and theirs.
using GitOverlaps = std::map<std::string, std::map<int, GitBlob>>;

/// Returns an absent blob if there is no such path.
GitBlob blob_at(const GitFiles& files, const std::string& path);
/// Returns the paths at which the two differ, with the blobs of `after`.
GitFiles changed_files(const GitFiles& before, const GitFiles& after);
/// Returns the parts of `text` that end in `end`, without it.
std::vector<std::string> split_at(std::string_view text, char end);

class Git {
 public:
  using Words = std::vector<std::string>;
  struct Terms {
    std::string input;
    Words variables;  // of the form NAME=VALUE
  };
  struct Index {
    GitFiles files;  // has stage 2 of an overlap
    GitOverlaps overlaps;
    std::map<std::string, Words> marks;  // the options --skip-worktree and --assume-unchanged that a path has got
  };
  struct Merge {
    std::string tree;  // has the overlaps between markers
    GitOverlaps overlaps;
  };

  /// `folder` is the top of a working tree, or a repository. `may_fetch`: a partial clone may get the objects that it
  /// lacks, which runs programs and may wait for the network.
  Git(std::string folder, bool may_fetch) : folder_(std::move(folder)), may_fetch_(may_fetch) {}
  Git at(std::string folder) const { return {std::move(folder), may_fetch_}; }

  /// Returns the standard output.
  Result<std::string> run(Words words, const Terms& terms = {}) const;
  /// Returns it without its last line end.
  Result<std::string> line(Words words, const Terms& terms = {}) const;
  Result<void> call(Words words, const Terms& terms = {}) const;

  /// Returns false also if git has failed.
  bool is_ancestor(const std::string& commit, const std::string& of) const;
  /// An empty name stands for the empty tree.
  Result<GitFiles> files_of(const std::string& tree) const;
  /// Reads the index file at this path; a missing one is empty.
  Result<Index> index_at(const std::string& path) const;
  /// Puts `files` into the index at this path, or removes them if they are absent, and then the `overlaps`.
  Result<void> change_index(const std::string& path, const GitFiles& files, const GitOverlaps& overlaps = {}) const;
  /// Merges two commits without a working tree. Their names label the markers.
  Result<Merge> merge(const std::string& ours, const std::string& theirs) const;
  /// Makes a commit with the committer and the date of its latest parent, so each host makes the same one.
  Result<std::string> commit(const std::string& tree, const Words& parents, const std::string& message) const;

 private:
  Result<std::string> run_up_to(int most_code, Words words, const Terms& terms) const;
  std::string folder_;
  bool may_fetch_;
};

/// An index file of its own, which goes with this object. It lies beside the user's, so that git finds a shared index.
class ScratchIndex {
 public:
  explicit ScratchIndex(const std::string& folder);
  ScratchIndex(const ScratchIndex&) = delete;
  ~ScratchIndex();
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

/// Has git use the index file at `path`.
inline Git::Terms with_index(const std::string& path) { return {"", {"GIT_INDEX_FILE=" + path}}; }

}  // namespace kinfs::daemon
