// Runs restic, the program that makes and encrypts backups. Secrets reach it in its environment, never as arguments.
//
// Calls fail with kCancelled after an interrupt (catch_interrupts()), and else with restic's last words: with kBusy if
// another program has locked the repository, with kNoSpace if its disk is full, and else mostly with kUnavailable.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "daemon/cli/backup/shell_variables.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Begins the tag of the snapshots that one host may thin.
inline constexpr const char* kOwnTagPrefix = "thinned-by-";

/// Returns a hash that a path shares with its form in restic's JSON, which has U+FFFD for each byte that is not UTF-8.
std::size_t hash_of_path(const std::string& path);

class Restic {
 public:
  /// `environment` is all that restic gets, and names the repository and the password. If the run `is_unattended`,
  /// restic and ssh have no terminal to ask on. Fails with kRefused if its PATH leads to no restic.
  static Result<Restic> find(Environment environment, bool is_unattended);

  /// Fails with kNotFound if there is no repository, and with kAccess if the password does not open it.
  Result<void> open() const;
  Result<void> create() const;

  struct Saved {
    std::string snapshot;
    std::uint64_t files = 0, bytes = 0, read_files = 0, added_bytes = 0;
    /// The paths that restic could not read. The snapshot lacks them.
    std::vector<std::string> unread;
    /// Takes a file of this size out of the counts.
    void leave_out_new_file(std::uint64_t size) {
      files -= std::min<std::uint64_t>(files, 1);
      read_files -= std::min<std::uint64_t>(read_files, 1);
      bytes -= std::min(bytes, size);
    }
  };
  /// Saves the tree at `root` + PATH under each PATH of `paths`, and shows the progress. Reads only the files that
  /// differ from the last snapshot of `host`. The new one gets the tag "incomplete", and `own_tag` unless that is
  /// empty. First removes the locks of programs that have died.
  Result<Saved> save(const std::string& host, const std::string& root, const std::vector<std::string>& paths,
                     const std::string& own_tag) const;
  /// Visits the path of each file and folder in `snapshot`. Each byte that is not UTF-8 comes as U+FFFD.
  Result<void> list(const std::string& snapshot, const std::function<void(const std::string&)>& visit) const;
  /// Replaces the tag "incomplete" by "kinfs", which a restore asks for. Fails while another program uses the
  /// repository.
  Result<void> mark_good(const std::string& snapshot) const;

  static constexpr int kParts = 30;
  /// Checks the structure of the repository, and reads one part of its data: 1 to kParts.
  Result<void> check(int part) const;
  /// Gives `own_tag` to the snapshots that kinfs has made on `host`, unless they have such a tag.
  Result<void> adopt(const std::string& host, const std::string& own_tag) const;
  /// Removes the good snapshots with `own_tag` that the rule of kinfs-backup(7) does not keep.
  Result<void> thin(const std::string& own_tag) const;
  /// Removes the other snapshots with `own_tag`, unless that is empty. Then deletes the data that no snapshot has. If
  /// the disk `is_full`, deletes only whole files of the repository, which needs next to no space.
  Result<void> prune(const std::string& own_tag, bool is_full) const;

  struct Listed {
    std::string id, host, time;
    std::string tree;  // unlike the id, it outlasts a new tag
    std::vector<std::string> paths, tags;
  };
  /// Returns those that kinfs has made, the newest first.
  Result<std::vector<Listed>> snapshots() const;
  /// Returns the contents of a file that is one line with a JSON array.
  Result<Json> read(const std::string& snapshot, const std::string& path) const;
  /// Writes each path of the snapshot below the folder `target`, but for the tree at `left_out`.
  Result<void> restore(const std::string& snapshot, const std::string& target, const std::string& left_out) const;

 private:
  struct Ended {
    int code = 0;
    std::string words;  // its last lines that are no JSON
  };
  Restic(std::string program, Environment environment, bool is_unattended)
      : program_(std::move(program)), environment_(std::move(environment)), is_unattended_(is_unattended) {}
  Result<Ended> run(std::vector<std::string> words, const std::function<void(const Json&)>& take = {},
                    const std::string& folder = "") const;
  Result<void> run_to_success(std::vector<std::string> words, const std::function<void(const Json&)>& take = {}) const;

  std::string program_;
  Environment environment_;
  bool is_unattended_;
};

}  // namespace kinfs::daemon
