// Lets a person finish a merge, in an editor or a merge tool. The program works on copies in a private folder.
#pragma once

#include <optional>
#include <string>

#include "daemon/cli/tree/open_path.h"
#include "fs/settle/text.h"

namespace kinfs::daemon {

/// Opens a file for reading. Fails with kRefused if it is no regular file, such as a symbolic link.
Result<OpenPath> open_regular(const std::string& path);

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
  /// Whether the program is a merge tool, and no editor.
  bool is_tool() const { return is_tool_; }
  bool takes_ancestor() const { return !is_keepassxc_; }
  /// Makes keepassxc-cli the tool. Fails with kFormat if it is not installed.
  Result<void> use_keepassxc();
  /// Returns what the person has made of `marked`. Fails with kCancelled if the program fails, or leaves markers or an
  /// empty file.
  Result<Bytes> edit(const Bytes& marked, const std::optional<Bytes>& ancestor, const fs::Text& ours,
                     const fs::Text& theirs);
  /// Runs the tool on files of any size and content, and returns its result, which may be `ours` of the next call.
  /// `ancestor` and `theirs` are paths; the first is empty if there is none. Fails with kCancelled if the tool fails,
  /// does not write the result, or leaves it empty.
  Result<OpenPath> merge(const std::string& ancestor, const OpenPath& ours, const std::string& theirs);
  /// Keeps the edited copy, and returns its path; nullopt if the person has changed nothing.
  std::optional<std::string> keep_work();

 private:
  std::string path_for(const std::string& role) const { return folder_ + "/" + role + "/" + name_; }
  void use_tool(const std::string& tool);
  /// Replaces the copy for `role` by one of `from`, or by an empty file if that is null.
  Result<void> copy_as(const char* role, const OpenPath* from);
  /// Makes the folder of that copy, and puts the copy's path into the environment.
  Result<void> prepare(const char* role);
  Result<void> run() const;

  std::string command_, name_, folder_;
  const char* work_ = nullptr;  // the role of the copy that has the person's latest work
  bool is_tool_ = false, is_keepassxc_ = false, keeps_work_ = false;
};

}  // namespace kinfs::daemon
