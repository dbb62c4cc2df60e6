#include "daemon/cli/conflicts/merge.h"

#include <fmt/format.h>
#include <sys/xattr.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/conflicts/file_merge.h"
#include "daemon/cli/conflicts/repository_merge.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/ignore/ignored_copy.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

/// Merges the git repositories of the conflicts, and those whose working trees have one and lie in `folder`. Returns
/// the exit code, and adds the tops of the working trees whose merge has to wait to `waiting`.
int merge_repositories(const settle::Findings& found, const std::string& folder, const MergeOptions& options,
                       std::vector<std::string>& waiting) {
  std::map<std::string, bool> paths;  // with whether the repository itself has a conflict
  for (const auto& conflict : found.conflicts()) {
    const auto top =
        conflict.kind() == settle::Conflict::FILE ? working_tree_of(conflict.files(0).folder()) : std::nullopt;
    if (top && options.tool.empty() && (top->string() + '/').starts_with(folder + '/')) paths.try_emplace(*top, false);
    if (is_git_conflict(conflict)) paths[conflict.path()] = true;
  }
  int code = kExitDone;
  std::set<std::string> merged;
  for (const auto& [path, has_conflict] : paths) {
    const auto repository = read_repository(path);
    // Without git, the files of a working tree are merged like any others.
    if (repository ? !merged.insert(repository->folder).second : !has_conflict) continue;
    const auto is_done = repository.and_then([&](const Repository& one) { return merge_repository(one, options); });
    if (!is_done.value_or(false)) code = std::max<int>(code, kExitAttention);
    if (is_done) continue;
    complain(fmt::format("{} is not merged: {}", pasteable(path), is_done.error().text));
    if (is_done.error().code != Errc::kCancelled) code = std::max<int>(code, exit_code_of(is_done.error().code));
    waiting.push_back(path.ends_with("/.git") ? path.substr(0, path.rfind('/')) : path);
  }
  return code;
}

int merge_at(const std::string& typed, const MergeOptions& options) {
  auto found = with_stamp(conflicts_at(typed), options.stamp);
  if (!found) return give_up(found.error());
  // A repository stands for its working tree.
  auto path = absolute_path(typed);
  if (found->conflicts_size() == 1 && is_git_conflict(found->conflicts(0)) &&
      path.starts_with(found->conflicts(0).path()))
    path = found->conflicts(0).path();
  const bool is_repository = path.ends_with("/.git");
  if (is_repository) found = conflicts_at(path.erase(path.rfind('/')));
  if (!found) return give_up(found.error());
  if (found->conflicts().empty()) complain(pasteable(typed) + " has no conflict");
  std::vector<std::string> waiting;
  int code = merge_repositories(*found, path, options, waiting);
  std::error_code ignored;
  if (is_directory(std::filesystem::symlink_status(path, ignored)) && (is_repository || options.stamp.empty()))
    found = conflicts_at(path);
  if (!found) return give_up(found.error());
  for (const auto& conflict : found->conflicts()) {
    const auto has_it = [&](const std::string& top) { return conflict.path().starts_with(top + '/'); };
    if (!is_git_conflict(conflict) && std::ranges::none_of(waiting, has_it))
      code = std::max(code, merge_file_and_report(conflict, options));
  }
  return code;
}

int end_automatic(const OpenPath& folder, const std::string& top) {
  if (::fremovexattr(folder.fd(), fs::kAutoMerge) != 0 && errno != ENODATA && errno != EOPNOTSUPP) {
    return give_up(failure_at("change", folder.path()).value());
  }
  for (auto above = folder.path(); above.size() > top.size();) {
    above.erase(above.rfind('/'));
    if (::getxattr(above.c_str(), fs::kAutoMerge, nullptr, 0) < 0) continue;
    complain("a folder above still asks for merges; end that with: kinfs merge --auto --undo " + pasteable(above));
    return kExitAttention;
  }
  fmt::print("Files in {} are no longer merged automatically.\n", pasteable(folder.path()));
  return kExitDone;
}

int set_automatic(const std::string& typed, const MergeOptions& options) {
  const auto path = absolute_path(typed);
  const auto mount = mount_above(path);
  if (!mount) return give_up({Errc::kRefused, pasteable(path) + " lies in no mount of kinfs"});
  const auto folder = OpenPath::folder(path);
  if (!folder) return give_up(folder.error());
  if (options.undo) return end_automatic(*folder, mount->directory);
  if (::fsetxattr(folder->fd(), fs::kAutoMerge, "1", 1, XATTR_CREATE) != 0 && errno != EEXIST)
    return give_up(failure_at("change", path).value());
  if (::fsetxattr(folder->fd(), fs::kAutoMergeForCaller, "", 0, XATTR_REPLACE) != 0)
    return give_up(failure_at("change", path).value());
  fmt::print(
      "Text files in and below {} are merged automatically where no changes overlap, if you may write to them.\n",
      pasteable(path));
  auto session = Session::through_mount(path);
  if (const auto found = volume_conflicts(session, "", path, /*needs_index=*/true); !found) {
    complain(
        fmt::format("note: only other hosts can merge for now, since {}; see kinfs-conflicts(7)", found.error().text));
  }
  return kExitDone;
}

}  // namespace

int merge_files(const MergeOptions& options) {
  int code = kExitDone;
  for (const auto& path : options.paths)
    code = std::max(code, (options.automatic ? set_automatic : merge_at)(path, options));
  return code;
}

}  // namespace kinfs::daemon
