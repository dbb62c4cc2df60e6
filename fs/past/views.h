// Decides what the folders below .kinfs/ show.
//
//   at/TIME/PATH              PATH as it was
//   at/NAME/PATH              PATH in a snapshot
//   removed/PATH              the last version of a removed name; all folders lead to these
//   versions/PATH/            a folder with each version of the file PATH
//                             (listings leave out the copies that a save makes, and lookups find them: see saves.h)
//   versions/PATH/base/NAME   the common ancestor of PATH and its sibling NAME
//
// The kernel checks permissions, by the rights that the nodes show. That proves nothing for a version which had gone
// before the folders above it got these rights, or their places. Such a node is *guarded*: only its owner may see it.
// The checks that depend on the user are in access_check.h.
//
// Threading: inside the strand.
#pragma once

#include <string>
#include <vector>

#include "fs/format/keys.h"
#include "fs/past/reader.h"

namespace kinfs::fs {

/// The directories that lead to a node, from the bottom up.
struct PastWay {
  DirectoryId id{};
  NamePlace name;
  mutable std::shared_ptr<const PastWay> above;

  /// Frees a way of any length without recursion.
  ~PastWay() {
    while (above.use_count() == 1) above = std::exchange(above->above, nullptr);
  }
};

/// Where a node comes from.
struct PastSource {
  std::optional<DirectoryId> folder;  // that had its name
  std::optional<PastMoment> last;     // at which it had that name; nullopt: it still has
  NamePlace row;                      // of a file's version
  Version version;
};

struct PastNode {
  enum class Kind : std::uint8_t { kTop, kTimes, kAt, kRemoved, kVersions, kLine, kBases, kFile };
  /// A directory of the volume.
  struct Layer {
    DirectoryId id{};
    std::int64_t since_ns = 0;         // versions that had gone until then are guarded
    std::int64_t until_ns = kNeverNs;  // it was removed then, and has come back elsewhere: later ones are left out
    /// It was removed then. Versions seem to come later if their writer was cut off, or had another clock. These are
    /// guarded.
    std::int64_t removed_ns = kNeverNs;
  };
  Kind kind = Kind::kTop;
  std::string name;
  Entry entry = {.type = FileType::kDirectory, .mode = 0555};  // with the real size, but perhaps without the content
  std::int64_t time_ns = kNeverNs;                             // that it shows
  /// The directories that have had a folder's path, the latest first. Other nodes have those with their row.
  std::vector<Layer> layers;
  PastVersion record;         // of a file; kLine and kBases have only the name of the row
  std::string sibling;        // of kBases: the name of the folder above; of a version: the one sibling that has it
  std::int64_t ctime_ns = 0;  // below removed/: when the name was removed; 0 if it is live
  bool is_guarded = false;
  std::int64_t found_ns = 0;  // when it was looked up
  bool is_body_live = false;  // of a file with hard links: it still has a name
  PastSource source;
  std::shared_ptr<const PastWay> way;
  Bytes snapshot;  // the partition key of the one that it shows
  bool is_unfinished = false, is_interim = false;  // of a file; see saves.h
  bool was_replaced = false;                       // by a save, although its record says that it was moved

  /// Whether it shows a directory of the volume.
  bool is_folder() const { return kind == Kind::kAt || kind == Kind::kRemoved || kind == Kind::kVersions; }
};
using PastNodes = std::vector<PastNode>;

class PastViews {
 public:
  /// The top directory belongs to `uid` and `gid` until someone sets an owner.
  PastViews(PastReader& reader, Env& env, std::uint32_t uid, std::uint32_t gid)
      : reader_(reader), env_(env), uid_(uid), gid_(gid) {}
  /// As InodeTable::set_top.
  void set_top(const DirectoryId& top) { top_ = top; }
  const DirectoryId& top_directory() const { return top_; }

  /// Returns the nodes in a folder; with a `name`, that one or none. For `least_ns` see PastReader::folder.
  Task<Result<PastNodes>> children(PastNode parent, std::string name, std::int64_t least_ns);
  /// Returns the top directory as a view of that kind shows it.
  Task<Result<PastNode>> top(PastNode::Kind kind, std::string name, std::int64_t time_ns, Bytes snapshot);

 private:
  struct Named;
  std::optional<std::int64_t> time_of(const std::string& name);
  // The caller keeps the arguments until these end.
  Task<Result<PastNodes>> of_top(const PastNode& parent, const std::string& name);
  Task<Result<PastNodes>> of_folder(const PastNode& parent, const std::string& name, std::int64_t least_ns);
  Task<Result<PastNodes>> of_name(const PastNode& parent, const std::vector<Named>& all, std::int64_t least_ns);
  Task<Result<PastNodes>> subfolder(const PastNode& parent, const std::vector<Named>& all, std::int64_t least_ns);
  Task<Result<PastNodes>> of_line(const PastNode& parent, const std::string& name, std::int64_t least_ns);
  /// Returns the files that a row shows now, by name; for a linked file, those of its body.
  Task<Result<std::map<std::string, Shown>>> live_files(const NamePlace& place, std::int64_t least_ns);
  Task<Result<PastNodes>> of_bases(const PastNode& parent, const std::string& name, std::int64_t least_ns);
  Task<Result<std::vector<PastName>>> linked(const Shown& pointer, std::int64_t time_ns, std::int64_t least_ns,
                                             const Bytes& snapshot, FolderPtr* body);

  PastReader& reader_;
  Env& env_;
  const std::uint32_t uid_, gid_;
  DirectoryId top_ = root_directory();
  std::map<std::string, std::pair<std::int64_t, std::int64_t>> times_;  // by name: its time, and its last use (mono_ms)
};

}  // namespace kinfs::fs
