// Runs restic, the program that makes and encrypts backups. Secrets reach it in its environment, never as arguments.
//
// Calls fail with kCancelled after an interrupt (catch_interrupts()), and else with restic's last words.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "daemon/cli/backup/shell_variables.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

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
    /// The paths that restic could not read. The snapshot lacks them, and may lack more: see Inventory.
    std::vector<std::string> unread;
  };
  /// Saves `folders`, without other file systems below them, and shows the progress. The snapshot gets the tag
  /// "incomplete". First removes the locks of programs that have died.
  Result<Saved> save(const std::string& host, const std::vector<std::string>& folders) const;
  /// Visits the path of each file and folder in `snapshot`. Each byte that is not UTF-8 comes as U+FFFD.
  Result<void> list(const std::string& snapshot, const std::function<void(const std::string&)>& visit) const;
  /// Replaces the tag of save() by "kinfs", which a restore asks for. Fails while another program uses the
  /// repository.
  Result<void> mark_good(const std::string& snapshot) const;

 private:
  struct Ended {
    int code = 0;
    std::string words;  // its last lines that are no JSON
  };
  Restic(std::string program, Environment environment, bool is_unattended)
      : program_(std::move(program)), environment_(std::move(environment)), is_unattended_(is_unattended) {}
  Result<Ended> run(std::vector<std::string> words, const std::function<void(const Json&)>& take = {}) const;
  Result<void> run_to_success(std::vector<std::string> words, const std::function<void(const Json&)>& take = {}) const;

  std::string program_;
  Environment environment_;
  bool is_unattended_;
};

}  // namespace kinfs::daemon
