// The programs of mixed_workload.h, and the model in which they note what they were promised.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "fs/watch/name_change.h"
#include "sim/accounts.h"
#include "sim/album.h"
#include "sim/office.h"
#include "sim/project.h"
#include "sim/settings.h"

namespace kinfs::sim {

/// Each line is unique, and looks like "<scanned 17>".
struct Promises {
  struct Scan {
    SimMount* mount = nullptr;
    std::string folder;        // that its program has made for it; empty: it lies in the top directory
    bool is_written = true;    // its program has not come to the close yet
    bool is_replaced = false;  // a program has put another file or a hard link under its name, or has tried to
  };
  std::map<std::string, Scan> scans;  // by name
  std::vector<Bytes> confirmed;
  std::vector<Bytes> edited;           // saved by editors
  std::vector<Bytes> secrets;          // written into a closed folder
  std::vector<Bytes> notes;            // written into that folder while it was open
  std::map<Bytes, std::size_t> built;  // synced in the local folder, each with its host
  /// The database on which a log with a commit was begun; none once a person has parted the two knowingly.
  std::optional<Bytes> logged_database;
  std::vector<Bytes> locked_away;  // written behind a mode that no chmod(2) has opened knowingly
  std::vector<Bytes> forgotten;    // by a `kinfs forget` that has succeeded
};

class Programs {
 public:
  struct Habits {
    bool links = false;        // the sweeper also makes hard links
    bool large_files = false;  // some scans have blocks
    bool needs_fsync = false;  // power cuts may take what only close(2) has confirmed
  };
  static constexpr std::uint32_t kOwner = 1000, kStranger = 1001;
  static constexpr const char* kEndOfScan = "<end>";
  /// The last host with a mount. It may roam.
  static std::size_t keeper_among(std::size_t hosts) { return hosts > 2 ? 2 : 1; }
  using Program = Task<Unit> (Programs::*)(SimMount& mount);

  Programs(World& world, Habits habits) : world_(world), habits_(habits) {}
  /// Makes the folders and the document. With `merges`, the daemons merge the document's clean conflicts.
  Result<Unit> set_up(SimMount& mount, bool merges);

  // Each program does one piece of work, and gives up at an error.
  /// Writes a file line by line, with pauses and fsync.
  Task<Unit> scan(SimMount& mount);
  /// Removes, replaces, moves or links the last scan of another host, and then perhaps removes or moves its folder.
  Task<Unit> sweep(SimMount& mount);
  /// Adds to its host's paragraph of the document, and reads more meanwhile than its mount may remember.
  Task<Unit> edit(SimMount& mount);
  /// Keeps one version of a conflict.
  Task<Unit> resolve(SimMount& mount);
  /// Closes a folder, keeps a secret there for a while, and opens it again. Only one mount may run it.
  Task<Unit> keep_diary(SimMount& mount);
  /// Writes a file, replaces or removes it, and has its past forgotten.
  Task<Unit> regret(SimMount& mount);
  /// Adds a line to a file under a lock.
  Task<Unit> tally(SimMount& mount);
  /// Writes a file into a local folder.
  Task<Unit> build(SimMount& mount);
  /// Commits to the log of a database, and ends without a checkpoint. Runs once, on the keeper's host.
  Task<Unit> keep_catalogue(SimMount& mount);
  /// Edits, links or moves that database, unless its mount knows of the log.
  Task<Unit> visit_catalogue(SimMount& mount);
  /// Closes a file or its folder, and writes a secret there. Runs once, on the keeper's host.
  Task<Unit> lock_away(SimMount& mount);
  /// Changes other bits of these modes, unless its mount knows of the closing.
  Task<Unit> tidy_modes(SimMount& mount);
  /// Makes the files of these six programs.
  Result<Unit> set_up_rivals(SimMount& mount);
  /// Changes or restores the album.
  Task<Unit> browse(SimMount& mount) {
    return album_.browse(mount, habits_.needs_fsync ? nullptr : &promises_.confirmed);
  }
  Album& album() { return album_; }
  /// Writes files that depend on each other.
  Task<Unit> keep_books(SimMount& mount) { return accounts_.keep_books(mount); }
  /// Makes or removes a snapshot of these.
  Task<Unit> audit(SimMount& mount) { return accounts_.audit(mount); }
  Accounts& accounts() { return accounts_; }
  /// Builds, edits or removes a part of the project.
  Task<Unit> develop(SimMount& mount) { return project_.work(mount); }
  Project& project() { return project_; }
  /// Saves, removes or restores a file that each host has for itself, or changes its rule.
  Task<Unit> tinker(SimMount& mount) { return settings_.work(mount, &promises_.confirmed); }
  Settings& settings() { return settings_; }
  /// Saves a document of the office.
  Task<Unit> report(SimMount& mount) { return office_.edit(mount); }
  /// Settles a conflict of the office.
  Task<Unit> choose(SimMount& mount) { return office_.settle(mount); }
  Office& office() { return office_; }
  /// The mount of `host` was given `row`.
  void shows(std::size_t host, const RowKey& key, const Row& row);
  /// Closes the diary's folder for good.
  Result<Unit> close_diary(SimMount& mount);
  /// Checks what the feed of names tells a mount. For a linked file, the mount itself looks whether it is open.
  void watch(const fs::NameChange& change);

  const Promises& promises() const { return promises_; }
  std::uint64_t steps() const { return steps_; }

 private:
  Bytes new_line(const char* kind);
  /// Returns the node of the folder of a scan; 0 if it is not there.
  Task<std::uint64_t> folder_of(SimMount& mount, const Promises::Scan& scan, fs::Caller caller);
  /// Syncs a folder if power cuts may come: they may take one change, and spare a later one.
  Task<Result<Unit>> secure(SimMount& mount, std::uint64_t folder);
  Task<Result<Unit>> set_diary_mode(SimMount& mount, std::uint32_t mode);
  /// Writes a new line at `offset`, and syncs it. Returns whether it was confirmed.
  Task<bool> commit(SimMount& mount, std::uint64_t handle, std::uint64_t offset, const char* kind);
  Task<Unit> relink_catalogue(SimMount& mount, std::uint64_t node);
  void tell(SimMount& mount, const std::string& what);

  World& world_;
  const Habits habits_;
  Album album_{world_, habits_.links};
  Accounts accounts_{world_, album_};
  Project project_{world_, {kOwner, kOwner, 9}, habits_.needs_fsync};
  Settings settings_{world_, album_, habits_.needs_fsync};
  Office office_{world_, habits_.needs_fsync};
  Promises promises_;
  std::vector<std::string> last_scans_ = std::vector<std::string>(world_.hosts());
  std::uint64_t steps_ = 0;
  bool has_diary_failed_ = false;  // nobody knows its mode then
  bool has_begun_log_ = false, has_parted_log_ = false, has_closed_ = false, has_opened_ = false;
  std::set<std::size_t> knows_log_, knows_closing_;  // hosts
  /// Each has its unsure_locks() at the request, and the time of that.
  std::map<SimMount*, std::pair<std::uint64_t, std::int64_t>> lock_holders_;
};

}  // namespace kinfs::sim
