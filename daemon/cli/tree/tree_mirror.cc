#include "daemon/cli/tree/tree_mirror.h"

#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>

namespace kinfs::daemon {
namespace {

std::size_t version_hash(const std::string& path, const FileStatus& st) {
  return std::hash<std::string>()(fmt::format("{} {} {} {} {} {} {}.{} {}.{} {}", st.st_ino, st.st_nlink, st.st_size,
                                              st.st_mode, st.st_uid, st.st_gid, st.st_mtime, st.st_mtim.tv_nsec,
                                              st.st_ctime, st.st_ctim.tv_nsec, path));
}

/// Removes a file, or a folder with its contents.
Result<void> remove_copy(const OpenPath& folder, const std::string& name) {
  const auto inner = folder.open_folder(name);
  if (inner) {
    const Writable writable(*inner);
    for (const auto& child : inner->names().value_or(std::vector<std::string>())) {
      if (auto removed = remove_copy(*inner, child); !removed) return removed;
    }
  }
  if (::unlinkat(folder.fd(), name.c_str(), inner ? AT_REMOVEDIR : 0) == 0) return {};
  return failure_at("remove", folder.path_of(name));
}

Result<void> remove_if_privileged(const CopyItem& item) {
  if (auto found = is_privileged_copy(item); !found || !*found) return found.map([](bool) {});
  if (auto removed = remove_copy(item.to, item.new_name); !removed) return removed;
  return stays(item.source(), "would give its users further rights outside of kinfs; add --suid if you trust it");
}

/// Gives a folder that exists the attributes of `from`, and no others.
Result<void> renew_attributes(const OpenPath& from, const OpenPath& to, Keeping& keeping) {
  ::fchmod(to.fd(), S_IRWXU);
  for (const auto& [name, value] : read_xattrs(to).value_or(std::map<std::string, Bytes>())) {
    if (!is_label(name)) ::fremovexattr(to.fd(), name.c_str());
  }
  return copy_attributes(from, to, keeping);
}

}  // namespace

bool TreeMirror::update(const OpenPath& tree) {
  earlier_ = std::exchange(current_, {});
  count_ = FileCount(earlier_.empty() ? "copying" : "checking");
  forget_first_copies();
  note(fill(tree, copies_, /*sets_times=*/false));
  return current_ != earlier_;
}

bool TreeMirror::has_copied(const OpenPath& tree, const std::string& below) const {
  const auto st = tree.status(below);
  return st && current_.contains(version_hash(tree.path_of(below), *st));
}

Result<void> TreeMirror::fill(const OpenPath& from, const OpenPath& to, bool sets_times) {
  auto st = from.status();
  if (!st) return pass(std::move(st));
  const auto version = version_hash(from.path(), *st);
  current_.insert(version);
  if (const bool is_new = sets_times; !is_new && !earlier_.contains(version)) {
    if (auto renewed = renew_attributes(from, to, keeping()); !renewed) return renewed;
  }
  auto names = to.names();
  if (!names) return pass(std::move(names));
  const Writable writable(to);
  auto wanted = names->empty() ? names : from.names();
  if (!wanted) return pass(std::move(wanted));
  for (const auto& name : *names) {
    if (!std::ranges::binary_search(*wanted, name)) note(remove_copy(to, name));
  }
  listed_.swap(*names);
  auto done = TreeCopy::fill(from, to, /*sets_times=*/true);
  listed_.swap(*names);
  return done;
}

/// A name may have been removed since the listing. One that is still listed has failed.
bool TreeMirror::excuses(const OpenPath& from, const std::string& name, const Error& error) const {
  if (error.code != Errc::kNotFound) return false;
  const auto names = from.names();
  return names ? !std::ranges::binary_search(*names, name) : names.error().code == Errc::kNotFound;
}

Result<bool> TreeMirror::is_current(const CopyItem& item, const FileStatus& present) const {
  if (S_ISDIR(item.st.st_mode) || S_ISDIR(present.st_mode)) return S_ISDIR(item.st.st_mode) && S_ISDIR(present.st_mode);
  if (const auto* first = first_copy(item)) {
    const auto linked = copies_.status(*first);
    return linked && linked->st_ino == present.st_ino;
  }
  if (earlier_.contains(version_hash(item.source(), item.st))) return true;
  const auto original = item.from.open(item.name, O_PATH), copy = item.to.open(item.new_name, O_PATH);
  if (!original || !copy || differing_attribute(*original, *copy) != "") return false;
  auto is_same = has_same_content(item);
  if (is_same) return *is_same && present.st_nlink == 1;  // other names may belong to another file by now
  if (!item.to.open(item.new_name, O_RDONLY)) return false;
  is_same.error().text += "; the copy from an earlier run stays, but is not verified";
  return is_same;
}

Result<void> TreeMirror::remove_outdated(const CopyItem& item) {
  const auto present = item.to.status(item.new_name);
  if (!present) return {};
  if (!std::ranges::binary_search(listed_, item.new_name))
    return stays(item.source(), "is left out: the other disk cannot tell its name from a similar one; rename it");
  return is_current(item, *present).and_then([&](bool is_good) {
    return is_good ? Result<void>() : remove_copy(item.to, item.new_name);
  });
}

Result<void> TreeMirror::copy(const CopyItem& item) {
  counted_bytes_ = 0;
  const auto version = version_hash(item.source(), item.st);
  auto done = remove_outdated(item).and_then([&] { return TreeCopy::copy(item); });
  if (!keeps_privileged_ && (done || item.to.status(item.new_name))) {
    if (auto harmless = remove_if_privileged(item); !harmless) done = std::move(harmless);
  }
  if (!done) {
    const auto now = item.from.status(item.name);
    if (now ? version_hash(item.source(), *now) == version : now.error().code != Errc::kNotFound) return done;
    current_.insert(~version);  // the original has changed meanwhile, so another pass is needed
  } else if (!S_ISDIR(item.st.st_mode)) {
    current_.insert(version);
    count_.add(1, std::max<off_t>(item.st.st_size - counted_bytes_, 0));
  }
  return {};
}

}  // namespace kinfs::daemon
