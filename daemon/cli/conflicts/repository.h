// Works out what each host has done in a git repository, from its siblings and from git. It changes nothing.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/conflicts/git.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

/// One host's value of a ref.
struct Tip {
  std::string host, hash;
  std::string second = {};   // the ref with a sibling's name that has it, if there is one
  bool is_outdated = false;  // another host has moved the ref on from here, or has deleted it
};

struct ContestedRef {
  Tip plain;  // has no hash if there is no such ref
  std::vector<Tip> others;
  std::string deleted_by = {};  // the host that has deleted the ref, if no other one has moved it

  /// Returns all that have a hash, the plain one first.
  std::vector<Tip> tips() const;
  /// Returns `command` with the revisions that stand for the commits which only `tip` has.
  Git::Words own_commits(const Tip& tip, Git::Words command) const;
};

/// The commit that one host had checked out.
struct Side {
  std::string host, commit;
  std::string branch = {};  // without "refs/heads/"; empty if it is not known
};

/// A working tree with its HEAD and its index.
struct Checkout {
  std::string folder;  // has HEAD and the index
  std::string top;     // empty if this host cannot reach the working tree
  Git git;
  std::string branch;  // the ref that HEAD names; empty if it is detached
  std::string head;    // empty before the first commit
  /// The plain version of the log of HEAD comes first. There is one side, without a host, if no other one is known.
  std::vector<Side> sides = {};
  std::string fork = {};        // the commit that the sides had checked out when they parted; may be empty
  std::string unfinished = {};  // such as "rebase"
};

/// Returns the number of the side that has written each version of `file`; nullopt where that is not known.
std::vector<std::optional<std::size_t>> sides_of(const settle::File& file, const Checkout& checkout);

struct Repository {
  std::string folder;  // has the refs and the objects
  Git git;
  /// Those with siblings, by their paths, also in the folders of linked working trees.
  std::map<std::string, settle::File> files = {};
  std::map<std::string, ContestedRef> refs = {};
  std::vector<Checkout> checkouts = {};  // none in a bare repository, but for linked working trees

  /// Returns null unless the file at `path` has siblings.
  const settle::File* file_at(const std::string& path) const;
};

/// Whether the conflict is that of a git repository.
bool is_git_conflict(const settle::Conflict& conflict);
/// `path` is a repository, or the top of a working tree. Fails as Git does, and with kRefused if git keeps the refs in
/// a form that kinfs cannot read.
Result<Repository> read_repository(const std::string& path, bool may_fetch = true);
/// Returns the path of one of these files as fs::git_file_at() takes it.
std::string path_in_repository(const Repository& repository, const std::string& path);
/// Returns Repository::files anew.
Result<std::map<std::string, settle::File>> contested_files_of(const std::string& folder);
/// Returns the bytes of each version of a file in a repository; of the file itself if `file` is null.
Result<std::vector<std::string>> versions_of(const settle::File* file, const std::string& path);
/// Returns the name without "refs/heads/" or "refs/tags/".
std::string short_ref(const std::string& ref);
/// Returns the conflict of a repository in the words of git, such as "main has 2 commits of laptop and 1 of desktop".
/// Returns nothing for any other conflict, or if git fails.
std::string repository_words(const settle::Conflict& conflict);

}  // namespace kinfs::daemon
