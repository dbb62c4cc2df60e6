// Finds where a past file or directory is now, and what a user may do with it there. A removed one has its last place
// and its last rights. If either is not known, the user has no rights. A file that has outlived an end
// (returns.h) gives the least rights of all its lives, so each of them must be known.
//
// Live rows come from the mount's cache, so a chmod(2) holds here as soon as it does for open(2). Calls fail as those
// of PastReader do. An object serves one request. Threading: inside the strand.
#pragma once

#include "fs/past/views.h"
#include "fs/rows/row_client.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {

/// What a user gets of a file or folder.
enum class Sight : std::uint8_t { kNothing, kName, kContent };

class PresentRights {
 public:
  /// `asked_ns` is the time of the request.
  PresentRights(PastReader& reader, RowClient& rows, const settle::User& user, std::int64_t asked_ns)
      : reader_(reader), rows_(rows), user_(user), asked_ns_(asked_ns) {}

  /// Tells where directories were seen. Most are still there.
  void expect(const PastWay* way);
  Task<Result<Sight>> of_directory(DirectoryId id);
  /// For the file that had `version` in `row`. `snapshot` is the partition key of one that has it, or empty. Sets
  /// `endings` to the folders in which its lives have ended, if the user gets anything.
  Task<Result<Sight>> of_file(NamePlace row, Version version, Bytes snapshot, std::vector<DirectoryId>* endings);
  /// Returns the last parent of a removed directory, after of_directory().
  std::vector<DirectoryId> endings_of(const DirectoryId& id) { return endings_[id]; }
  /// Returns nullopt for a top directory, and if the parent is not known.
  Task<Result<std::optional<DirectoryId>>> parent_of(DirectoryId id);

 private:
  /// What tells the versions of one file from others. A save keeps the identity, and a move the file id.
  struct Traits {
    Facts facts;
    Entry entry;
    bool matches(const Facts& other_facts, const Entry& other) const;
  };
  /// A search for one file, from row to row.
  struct Search {
    NamePlace row;
    Traits file;                    // of the last version that was found
    Bytes snapshot;
    Sight sight = Sight::kContent;  // by the files that ended on the way
    bool is_done = false;
    std::optional<Save> life;    // in this row, only this version and those made from it count
    std::set<FileId> ids;        // under which its returns may be noted
    std::map<EventId, Return> returns;
    std::vector<std::pair<NamePlace, Facts>> ends;  // the last versions of the lives that were followed
    std::vector<DirectoryId> endings;
  };

  Task<Result<bool>> allows(DirectoryId id, unsigned wanted);
  /// Whether the user may search the directory, and all above it.
  Task<Result<bool>> reaches(DirectoryId id);
  Task<Result<bool>> has_name(DirectoryId id, NamePlace name);
  const Traits& traits_of(const PastVersion& record);
  /// Returns the versions of the file in its row, from the last one found on.
  std::vector<const PastVersion*> later_versions(const FolderPtr& folder, Search* search);
  /// Notes the returns that a row and its history show themselves. Old data has no notes of them.
  void note_returns(const Row& row, const PastFolder& folder, bool is_moved, Search* search);
  /// Adds the noted returns for all ids of the search that `read` lacks.
  Task<Result<Unit>> read_returns(Search* search, std::set<FileId>* read);
  /// Looks at one row. The search is then done, or goes on in another row.
  Task<Result<Unit>> step(Search* search, std::int64_t least_ns);
  /// Sets `search` to the start of a further life of its file.
  static void begin_life(const Return& returned, Search* search);
  /// Follows each life of the file to its end.
  Task<Result<Sight>> follow(Search* search, std::int64_t least_ns);
  Task<Result<Unit>> leave_body(Search* search, NamePlace last_name, std::int64_t least_ns);
  Task<Result<Unit>> end_in(Search* search, std::vector<DirectoryId> directories);
  void limit(Search* search, const Entry& entry) const;

  PastReader& reader_;
  RowClient& rows_;
  const settle::User& user_;
  const std::int64_t asked_ns_;
  std::map<DirectoryId, NamePlace> seen_at_;
  std::map<DirectoryId, std::optional<DirectoryId>> parents_;
  std::map<DirectoryId, std::vector<DirectoryId>> endings_;
  std::map<DirectoryId, bool> reached_;
  std::map<FileId, Returns> returns_;
  std::set<FolderPtr> held_;  // keeps the keys of traits_
  std::map<const PastVersion*, Traits> traits_;
};

}  // namespace kinfs::fs
