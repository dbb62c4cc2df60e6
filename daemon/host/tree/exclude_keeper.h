// Keeps git from adding siblings: it has the lines of fs/format/exclude_lines.h written for each working tree that has
// a sibling, or a folder that a command has set aside. It makes an exception for each sibling of a tracked file.
//
// Each host does so at once and takes no turn, a roaming one too, because its user may be about to run `git add`. It
// looks at a new sibling, and at all siblings when a row changes that it has read for one: so it also notices
// `git init`, a move into a working tree, an edit of the file, and a new index.
//
// A missing file is made for a new sibling. Otherwise that waits until no row has changed for a second, and the file is
// not made again after its removal: cp(1) or rm(1) may be at work on the repository, and would fail.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "daemon/host/tree/conflict_care.h"
#include "daemon/host/tree/exclude_writer.h"

namespace kinfs::daemon {

class ExcludeKeeper : public Service {
 public:
  ExcludeKeeper(NodeAccess& access, const RowIndex& index, const ConflictCare& conflicts, Client& client, fs::Env& env)
      : access_(access), index_(index), conflicts_(conflicts), client_(client), env_(env), writer_(client, env) {}

  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void tick() override;
  std::int64_t tick_ms() const override { return kTickMs; }
  bool idle() const override { return !is_working_ && ((!looks_at_all_ && due_.empty()) || !may_work()); }

 private:
  static constexpr std::int64_t kTickMs = 6;  // `git init && git add -A` leaves little more
  struct Look {
    bool is_new = false;  // the sibling
    std::int64_t since_ms = 0;
  };
  struct Sibling {
    std::string plain, name;
    bool is_linked = false;  // so another working tree may track it under the same path
  };
  using Looks = std::map<fs::RowId, Look>;  // by the row of the sibling

  bool may_work() const;
  void look_at_all();
  /// Takes some of `due_`.
  Task<Unit> work();
  /// Returns the siblings of a row by the folders of its names.
  std::map<fs::DirectoryId, std::vector<Sibling>> siblings_at(const fs::RowId& at);
  /// Returns false if the folder is to be looked at again.
  Task<bool> look_around(fs::DirectoryId folder, std::vector<Sibling> siblings, Look look);
  /// An ExcludeWriter::Showing for the `siblings` in one folder.
  Task<Result<Unit>> show_tracked(ExcludeFile file, std::vector<Sibling> siblings, std::set<std::string>* shown);
  Task<Result<Unit>> read_tracked(fs::DirectoryId with_index);

  NodeAccess& access_;
  const RowIndex& index_;
  const ConflictCare& conflicts_;
  Client& client_;
  fs::Env& env_;
  ExcludeWriter writer_;
  std::set<fs::RowId> read_;       // since the last look at all siblings began
  std::set<fs::RowId> set_aside_;  // the names of such folders, as far as they have come since the start
  std::map<fs::DirectoryId, std::set<std::string>> tracked_;  // by the folder of the index, while `due_` has looks
  Looks due_, later_;
  std::int64_t later_ms_ = 0;    // when `later_` is due
  std::int64_t changed_ms_ = 0;  // of any row
  bool looks_at_all_ = true;
  bool has_looked_ = false;
  bool is_working_ = false;
};

}  // namespace kinfs::daemon
