#include "daemon/cli/tree/tree_copy.h"

#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>

#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/common/session.h"
#include "fs/format/xattrs.h"

namespace kinfs::daemon {
namespace {

bool is_on_other_disk(const OpenPath& folder, const FileStatus& own, const std::string& name, const FileStatus& st) {
  if (st.st_dev == own.st_dev) return false;
  // In an overlay, plain files have other devices than their folders.
  struct statx more {};
  return S_ISDIR(st.st_mode) || (::statx(folder.fd(), name.c_str(), AT_SYMLINK_NOFOLLOW, 0, &more) == 0 &&
                                 (more.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0);
}

}  // namespace

Result<bool> has_same_content(const CopyItem& item) {
  auto present = item.to.status(item.new_name);
  if (!present) return pass(std::move(present));
  if ((present->st_mode & S_IFMT) != (item.st.st_mode & S_IFMT)) return false;
  if (S_ISLNK(item.st.st_mode)) {
    const auto target = link_target(item.from, item.name);
    return target && target == link_target(item.to, item.new_name);
  }
  if (!S_ISREG(item.st.st_mode)) return item.st.st_rdev == present->st_rdev;
  auto original = item.from.open(item.name, O_RDONLY), copy = item.to.open(item.new_name, O_RDONLY);
  if (!original || !copy) return pass(std::move(original ? copy : original));
  ::posix_fadvise(copy->fd(), 0, 0, POSIX_FADV_DONTNEED);
  return is_safe_copy(*original, *copy);
}

Result<bool> is_privileged_copy(const CopyItem& item) {
  auto st = item.to.status(item.new_name);
  if (!st) return pass(std::move(st));
  const auto path = fmt::format("/proc/self/fd/{}/{}", item.to.fd(), item.new_name);
  const bool gives_rights = S_ISREG(st->st_mode) && ((st->st_mode & (S_ISUID | S_ISGID)) != 0 ||
                                                     ::lgetxattr(path.c_str(), fs::kCapability, nullptr, 0) > 0);
  return gives_rights || S_ISBLK(st->st_mode) || S_ISCHR(st->st_mode);
}

void TreeCopy::note(const Result<void>& done) {
  if (done) return;
  ++failures_;
  if (std::exchange(last_error_, done.error().text) == done.error().text) return;
  ProgressLine::erase();
  complain(last_error_);
}

Result<void> TreeCopy::each_name(const OpenPath& from, const OpenPath& to, const Step& step) {
  auto own = from.status();
  if (!own) return pass(std::move(own));
  auto names = from.names();
  if (!names) return pass(std::move(names));
  for (const auto& name : *names) {
    const auto path = from.path_of(name);
    const auto new_name = failed_.contains(path) ? "" : name_for(from, name, to);
    if (new_name.empty()) continue;
    const auto done = from.status(name).and_then([&](const FileStatus& st) -> Result<void> {
      if (is_on_other_disk(from, *own, name, st))
        return stays(path, "is another file system; unmount it, or move it away");
      if (name == unfinished_name())
        return stays(path, "has a name that kinfs needs for unfinished copies; rename or remove it");
      return step({from, name, st, to, new_name});
    });
    if (done || excuses(from, name, done.error())) continue;
    failed_.insert(path);
    note(done);
  }
  return {};
}

Result<void> TreeCopy::descend(const CopyItem& item, const FolderStep& step) {
  auto original = item.from.open_folder(item.name), copy = item.to.open_folder(item.new_name);
  if (!original || !copy) return pass(std::move(original ? copy : original));
  return step(*original, *copy);
}

std::string TreeCopy::below(const OpenPath& to, const std::string& name) const {
  return to.path_of(name).substr(top_.path_of("").size());
}

const std::string* TreeCopy::first_copy(const CopyItem& item) const {
  const auto groups = first_copies_.find(stamp_of(item.st));
  if (groups == first_copies_.end()) return nullptr;
  const auto first = groups->second.find(link_group(item));
  return first == groups->second.end() ? nullptr : &first->second;
}

Result<void> TreeCopy::copy(const CopyItem& item) {
  const auto present = item.to.status(item.new_name);
  const bool is_folder = S_ISDIR(item.st.st_mode);
  if (!present) {
    if (auto done = is_folder ? make_folder(item) : make_file(item); !done) return done;
    ++made_;
  } else if (!is_folder || !S_ISDIR(present->st_mode)) {
    auto is_copy = meet(item, *present);
    if (!is_copy) return pass(std::move(is_copy));
    if (!*is_copy) return {};
  }
  if (is_folder)
    return descend(item, [&](const OpenPath& from, const OpenPath& to) { return fill(from, to, !present); });
  if (item.st.st_nlink > 1) first_copies_[stamp_of(item.st)].emplace(link_group(item), below(item.to, item.new_name));
  return {};
}

Result<void> TreeCopy::fill(const OpenPath& from, const OpenPath& to, bool sets_times) {
  const auto st = from.status();
  const Writable writable(to);
  remove_unfinished(to);
  auto done = each_name(from, to, [this](const CopyItem& item) { return copy(item); });
  if (st && sets_times) ::futimens(to.fd(), std::array{st->st_atim, st->st_mtim}.data());
  return done;
}

Result<void> TreeCopy::make_folder(const CopyItem& item) {
  return item.from.open_folder(item.name).and_then(
      [&](const OpenPath& like) { return make_folder_like(like, item.to, item.new_name, keeping_); });
}

Result<void> TreeCopy::make_file(const CopyItem& item) {
  const auto* first = first_copy(item);
  if (first != nullptr && link_below(top_, *first, item.to, item.new_name)) return {};
  const OnCopied on_copied = [this](off_t offset) { copied(offset); };
  auto done =
      finish_copy(copy_unfinished(item.from, item.name, item.st, item.to, keeping_, on_copied), item.to, item.new_name);
  if (done && first != nullptr) keeping_.leave_out("the hard link", item.source());
  return done;
}

}  // namespace kinfs::daemon
