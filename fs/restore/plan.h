// The steps by which the present tree becomes the wanted one.
//
// Invariants:
//  - a name is replaced or removed only if the history has room for its file;
//  - a name is removed only if it is known to be later, and its file is new or comes back under its earlier name;
//  - a database or a repository has steps only if nothing of it is missing or refused;
//  - a directory comes back with its id only if that has no other name; else a copy comes back. So does a file.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/reviver.h"
#include "fs/restore/rights.h"
#include "fs/restore/wanted.h"

namespace kinfs::fs {

inline constexpr const char* kChangedMeanwhile = "it has changed meanwhile; run the command again";

struct RestoreStep {
  enum class Kind : std::uint8_t { kFile, kLink, kRemove, kMove, kDirectory, kKeep, kRemoveDirectory, kAttributes };
  Kind kind = Kind::kFile;
  std::string path;
  RowId at;
  std::optional<EventId> expected;  // see Revival
  WantedRef wanted;
  Digest128 wanted_id{};
  DirectoryId id{};      // of the directory that it makes, keeps, moves or changes; of the body of a link
  bool is_copy = false;  // the file is to be a new one
  RowId from;            // of kMove; `expected` is of this name, and a kFile for `at` may follow
  std::shared_ptr<const Change> change;
  std::optional<Digest128> needs;  // the id of what must come back for this step to do no harm
  std::string unit;                // the path of its database or repository
  bool is_of_database = false;
  bool keeps_blocks = false;  // the present file has the same ones
  bool is_checked = false;    // a ContentCheck of the wanted blocks has ended
  /// Most steps have only this line, with the size and the time of the present file.
  std::optional<settle::RestoreLine::Kind> line;
  std::uint64_t size = 0;
  std::int64_t mtime_ns = 0;
  std::vector<settle::RestoreLine> lines;  // further ones

  std::vector<settle::RestoreLine> all_lines() const;
  bool has_content() const { return kind == Kind::kFile || kind == Kind::kLink; }
};

struct RestorePlan {
  std::vector<RestoreStep> steps;
  std::vector<settle::RestoreLine> lines;  // about all that has no step
  std::uint64_t later = 0;                 // see Restoring
  std::string undo_path;
  std::set<std::string> broken_units;
  std::set<std::string> torn_units;  // a step has failed after others were taken, so they keep their later files
  std::set<Digest128> failed;        // the ids of files and directories that do not come back

  /// Notes that `step` is not taken.
  void give_up(const RestoreStep& step);
  /// Whether it depends on such a step.
  bool is_blocked(const RestoreStep& step) const;
  /// Drops the steps of broken units, and those that depend on them.
  void drop_blocked();
};

struct PlanInput {
  Archive& archive;
  const WantedTree& wanted;
  const settle::RestoreCall& call;
  const Viewer& user;
  Reviver& reviver;
  Client& client;
  HistoryState history;
  std::int64_t now_ns = 0;
  OwnerWords owner_words = {};
};
/// Changes nothing. Fails as Archive does. The plan refers to the wanted tree.
Task<Result<RestorePlan>> plan_restore(PlanInput input);

}  // namespace kinfs::fs
