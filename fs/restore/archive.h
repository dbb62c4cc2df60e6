// The directories that one restore reads, and the ways that files have taken through them. It checks no
// permissions. Calls fail as those of PastReader do.
//
// Threading: inside the strand.
#pragma once

#include "fs/past/reader.h"

namespace kinfs::fs {

using RecordPtr = std::shared_ptr<const PastVersion>;

/// A name, of now or of the past, and the file or directory behind it.
struct Thing {
  NamePlace place;                      // the name may be that of a sibling
  Entry entry;                          // perhaps abridged; of a linked file, that of its body
  RecordPtr named = nullptr;            // the version of the name
  RecordPtr record = nullptr;           // that of `entry`; null if a linked file has none
  std::optional<DirectoryId> body;
  bool is_sibling = false;
  bool shares_pointer = false;  // with the other versions of a linked file that has a conflict

  bool is_directory() const { return entry.type == FileType::kDirectory; }
  const Digest128& id() const { return is_directory() ? entry.directory_id : entry.file_id; }
  /// Returns the directory that has `record`.
  const DirectoryId& keeper() const { return body ? *body : place.first; }
};
using Things = std::vector<Thing>;

class Archive {
 public:
  /// A state of the tree. The default is the present.
  struct State {
    std::int64_t time_ns = kNeverNs;
    Bytes snapshot;           // its partition key
    bool is_removed = false;  // each row as it was before its last removal
  };
  /// It has the own folders of `host` alone. trim() is due after `most_names`, and calls `make_room` then.
  Archive(PastReader& reader, NodeId host, std::function<void()> make_room, std::size_t most_names = 10'000)
      : reader_(reader), host_(host), make_room_(std::move(make_room)), most_names_(most_names) {}

  // The caller keeps all arguments until a call ends.
  Task<Result<FolderPtr>> folder(const DirectoryId& id, const State& state);
  /// Does the same, but may leave rows out as PastReader::part() does.
  Task<Result<FolderPtr>> part(const DirectoryId& id, const std::string& name, const State& state);
  /// Returns all names of one row, with the siblings of a linked file, and with gaps.
  Task<Result<Things>> row(const NamePlace& place, const State& state);
  /// Does the same for a whole directory, by name.
  Task<Result<std::map<std::string, Thing>>> all(const DirectoryId& id, const State& state);
  /// Does the same for these names, or for all if there is no set.
  Task<Result<std::map<std::string, Thing>>> some(const DirectoryId& id,
                                                  const std::optional<std::set<std::string>>& names,
                                                  const State& state);
  Task<Result<std::optional<Thing>>> find(const NamePlace& name, const State& state);
  /// Returns `thing` as it was at that time, if it has come to its name by renames since.
  Task<Result<std::optional<Thing>>> before_moves(const Thing& thing, std::int64_t time_ns);
  /// Whether a live file has the file id of `old`. It may also lie in the directory `near`.
  Task<Result<bool>> is_alive(const Thing& old, const DirectoryId& near);
  /// Forgets the directories that nobody holds, if many were read. They are read again when they are needed.
  /// Returns whether that was due.
  bool trim();

 private:
  /// Returns the rows that `file` has left after that time, to come to `place`.
  Task<Result<std::vector<std::pair<NamePlace, const PastVersion*>>>> steps_to(const NamePlace& place,
                                                                               const PastVersion& file,
                                                                               std::int64_t time_ns);
  Task<Result<bool>> has_live(const DirectoryId& id, const FileId& file);

  PastReader& reader_;
  const NodeId host_;
  const std::function<void()> make_room_;
  const std::size_t most_names_;
  std::map<std::pair<DirectoryId, Bytes>, FolderPtr> folders_;
  std::map<NamePlace, FolderPtr> parts_;
  std::map<DirectoryId, std::set<FileId>> live_files_;
  std::size_t names_read_ = 0;  // since trim() has last forgotten some
};

inline const Archive::State kPresent;

/// Returns the attributes that a directory had at that time. A top without any counts as open.
PastRights rights_in(const PastFolder& folder, const DirectoryId& id, std::int64_t time_ns);
/// Whether the contents of two files fit the names of a database and its log.
bool is_logged_database(const Thing& database, const Thing& log);

}  // namespace kinfs::fs
