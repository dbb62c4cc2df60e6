// Lets a person finish a merge, in an editor or a merge tool. The program works on copies in a private folder.
#pragma once

#include <optional>
#include <string>

#include "fs/settle/text.h"

namespace kinfs::daemon {

class MergeEditor {
 public:
  /// `tool`: a name or a shell command; empty: the user's editor. The copies end in `name`, so programs know their
  /// type.
  MergeEditor(const std::string& tool, std::string name);
  MergeEditor(const MergeEditor&) = delete;
  /// Removes the copies, but for those of keep_work().
  ~MergeEditor();

  /// False if no program is named, and there is no terminal for the system's editor.
  bool can_run() const { return !command_.empty(); }
  bool has_run() const { return !folder_.empty(); }
  /// Returns what the person has made of `marked`. Fails with kCancelled if the program fails, or leaves markers or an
  /// empty file.
  Result<Bytes> edit(const Bytes& marked, const std::optional<Bytes>& ancestor, const fs::Text& ours,
                     const fs::Text& theirs);
  /// Keeps the edited copy, and returns its path; nullopt if the person has changed nothing.
  std::optional<std::string> keep_work();

 private:
  std::string path_for(const std::string& role) const { return folder_ + "/" + role + "/" + name_; }
  Result<void> run() const;

  std::string command_, name_, folder_;
  bool has_work_ = false, keeps_work_ = false;
};

}  // namespace kinfs::daemon
