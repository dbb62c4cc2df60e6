// Reads the history for a mount: asks the own daemon and all hosts in its reach, and joins the answers by event. It
// checks no permissions.
//
// Calls fail as those of Client do. A host that is away is left out; one that is in reach and fails, fails the call.
// unheard() names both.
//
// Threading: inside the strand.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "client/client.h"
#include "fs/past/folder.h"
#include "fs/past/mass_change.h"
#include "fs/past/returns.h"
#include "fs/past/snapshots.h"
#include "fs/rows/env.h"

namespace kinfs::fs {

/// One version of a file, under any name that the file has had.
struct LineVersion {
  DirectoryId directory{};
  PastVersion record;
  std::int64_t left_ns = 0;  // when it could last be opened through the directory that was asked for; 0: never
  std::optional<PastMoment> last;  // at which it had its name
  FolderPtr folder;                // has its row
};

/// The name for which PastReader::part() reads only the directory's own row.
inline const std::string kOwnRow;

class PastReader {
 public:
  /// Sends a packed PastQuestion to the own daemon.
  using Ask = std::function<Task<Result<Bytes>>(Bytes question)>;
  PastReader(Client& client, Env& env, Ask ask) : client_(client), env_(env), ask_(std::move(ask)) {}

  /// Returns the directory as it was read at `least_ns` or later, and at most some seconds ago.
  Task<Result<FolderPtr>> folder(DirectoryId id, std::int64_t least_ns);
  /// Does the same if `snapshot` is empty. Else returns the directory in the snapshot with this partition key.
  Task<Result<FolderPtr>> folder(const Bytes& snapshot, const DirectoryId& id, std::int64_t least_ns) {
    return snapshot.empty() ? folder(id, least_ns) : snapshots_.folder(snapshot, id);
  }
  /// As folder(), but may leave out all rows except the directory's own, the row `name`, and the other files of its
  /// database. So the directory's times are right for the present alone.
  Task<Result<FolderPtr>> part(DirectoryId id, const std::string& name, std::int64_t least_ns);
  /// Returns the ids of the files that a directory has now.
  Task<Result<std::set<FileId>>> live_files(DirectoryId id);
  Snapshots& snapshots() { return snapshots_; }
  /// Returns the versions that came to a row up to `until_ns`, oldest first. Follows hard links, and renames to the
  /// row.
  Task<Result<std::vector<LineVersion>>> line(NamePlace place, std::int64_t until_ns, std::int64_t least_ns);
  /// Returns the latest version from which two siblings stem. Fails with kNotFound if no host in reach has it.
  Task<Result<LineVersion>> ancestor(NamePlace place, Facts one, Facts other);
  Task<Result<Entry>> ancestor_entry(NamePlace place, Facts one, Facts other);
  /// Returns the entry with its content. Fails with kNotFound if the version has left the history.
  Task<Result<Entry>> whole(DirectoryId directory, PastVersion record);
  Task<Result<HistoryState>> state(HistoryLimits limits, std::int64_t since_ns);
  /// With `dismissed_by`, first notes that this user wants no alarm for any of them.
  Task<Result<std::vector<MassChange>>> mass_changes(std::optional<std::uint32_t> dismissed_by);
  /// See PastQuestion::Verb::kRemovals. Asks only the own daemon.
  Task<Result<std::vector<std::vector<DirectoryName>>>> removals();
  /// Returns the names that may lead to a live directory; none if no host in reach can tell.
  Task<std::vector<NamePlace>> names_of(DirectoryId id);
  /// Returns those of one Return::file. Fails with kUnavailable if too few hosts answer to know all of them.
  Task<Result<Returns>> returns_of(FileId file);
  /// Puts the orders on disk, for all hosts. Returns the obstacles that the hosts in reach name, also without orders.
  Task<Result<std::set<std::string>>> forget(std::vector<Forgetting> orders);
  /// Asks each host for a sign of life.
  Task<Result<Unit>> call_hosts();
  /// Returns the other hosts that have not answered a question since mark() returned `mark`.
  std::vector<std::string> unheard(std::uint64_t mark) const;
  std::uint64_t mark() const { return mark_; }
  /// Makes the next calls ask the hosts.
  void refresh();
  /// Frees the folders that are too old for any call.
  void tick();

 private:
  struct Cached {
    FolderPtr folder;
    std::int64_t read_ns = 0, until_ms = 0;
  };
  /// A directory, and the rows that are read, ascending; none stands for all.
  using Scope = std::pair<DirectoryId, std::vector<std::string>>;
  /// Returns a folder in memory that has at least these rows; null if there is none.
  FolderPtr known(const Scope& scope, std::int64_t least_ns) const;
  Task<Result<FolderPtr>> read_once(Scope scope, std::int64_t least_ns);
  /// The first one is this host, with an empty name. For `is_for_rows` see PastQuestion.
  Task<Result<std::vector<std::string>>> hosts(bool is_for_rows = false);
  /// Makes one of the calls of calls.h. ask_host() also notes a host that fails, for unheard().
  template <class Call>
  Task<Result<typename Call::Response>> call(PastQuestion question);
  template <class Call>
  Task<Result<typename Call::Response>> ask_host(PastQuestion question);
  /// A version that was saved over a linked file stems from the pointer. Returns facts that stem from the body's
  /// version of that time instead; `side` itself if there is none, or if it is not certain.
  Task<Result<Facts>> through_pointer(NamePlace place, Facts side, std::optional<Save> common);
  Task<Result<FolderPtr>> read_folder(Scope scope);
  Task<Result<Unit>> read_live(DirectoryId id, PastFolder* folder);
  Task<Result<Unit>> read_live_rows(Scope scope, PastFolder* folder);
  Task<Result<Unit>> read_past(Scope scope, std::string host, PastFolder* folder);

  Client& client_;
  Env& env_;
  const Ask ask_;
  Snapshots snapshots_{client_, env_};
  std::map<Scope, Cached> folders_;
  std::uint64_t mark_ = 1;
  std::map<std::string, std::uint64_t> unheard_;  // by host: the mark of its last silence
  std::uint64_t refreshes_ = 0;
  std::map<Scope, std::vector<Promise<Unit>>> waiting_;  // for the reads that are under way
};

}  // namespace kinfs::fs
