#include "daemon/cli/conflicts/merge.h"

#include <fmt/format.h>
#include <sys/xattr.h>

#include <algorithm>

#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/conflicts/file_merge.h"
#include "daemon/cli/conflicts/siblings.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

int merge_at(const std::string& path, const MergeOptions& options) {
  const auto found = with_stamp(conflicts_at(path), options.stamp);
  if (!found) return give_up(found.error());
  if (found->conflicts().empty()) complain(pasteable(path) + " has no conflict");
  int code = kExitDone;
  for (const auto& conflict : found->conflicts()) code = std::max(code, merge_file_and_report(conflict, options));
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
