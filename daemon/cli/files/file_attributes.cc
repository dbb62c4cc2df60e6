#include "daemon/cli/files/file_attributes.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <map>
#include <sstream>

#include "fs/format/acl.h"
#include "fs/format/file_time.h"
#include "fs/format/xattrs.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

/// Most calls refuse a descriptor with O_PATH. This path leads to the file itself, even if that is a symbolic link.
std::string path_by_descriptor(const OpenPath& file) { return fmt::format("/proc/self/fd/{}", file.fd()); }

/// Returns the mode for a copy of `original` that has the owner and group of `copy`.
mode_t mode_for_copy(const FileStatus& original, const FileStatus& copy) {
  mode_t mode = original.st_mode & ALLPERMS;
  if (copy.st_uid == original.st_uid && copy.st_gid == original.st_gid) return mode;
  if (!S_ISDIR(original.st_mode)) mode &= ~(S_ISUID | S_ISGID);
  // Another group gets no more than all users had.
  return copy.st_gid == original.st_gid ? mode : mode & (~S_IRWXG | (mode & S_IRWXO) << 3);
}

/// Gives the file the owner and group of `like`, as far as `owner` asks. false: see errno.
bool give_owner(const OpenPath& file, const FileStatus& like, Owner owner) {
  const auto change = [&](uid_t uid) { return ::fchownat(file.fd(), "", uid, like.st_gid, AT_EMPTY_PATH) == 0; };
  if (change(like.st_uid)) return true;
  return errno == EPERM && owner == Owner::kMayChange && (change(static_cast<uid_t>(-1)) || errno == EPERM);
}

Result<std::map<std::string, Bytes>> read_xattrs(const OpenPath& file) {
  const auto path = path_by_descriptor(file);
  std::map<std::string, Bytes> out;
  std::string buffer(XATTR_SIZE_MAX, '\0');
  const auto listed = ::listxattr(path.c_str(), buffer.data(), buffer.size());
  if (listed < 0 && errno == EOPNOTSUPP) return out;
  if (listed < 0) return failure_at("list the attributes of", file.path());
  std::istringstream list(buffer.substr(0, static_cast<std::size_t>(listed)));
  for (std::string name; std::getline(list, name, '\0');) {
    const auto size = ::getxattr(path.c_str(), name.c_str(), buffer.data(), buffer.size());
    if (size < 0) return failure_at("read the attributes of", file.path());
    out[name] = buffer.substr(0, static_cast<std::size_t>(size));
  }
  return out;
}

Result<void> copy_xattrs(const OpenPath& from, const OpenPath& to) {
  auto all = read_xattrs(from);
  if (!all) return pass(std::move(all));
  const auto path = path_by_descriptor(to);
  for (const auto* inherited : {fs::kAccessAcl, fs::kDefaultAcl}) {
    if (::getxattr(path.c_str(), inherited, nullptr, 0) > 0) ::removexattr(path.c_str(), inherited);
  }
  const auto set = [&](const std::string& name, const Bytes& value) {
    return ::setxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0) == 0;
  };
  const auto acl = all->extract(fs::kAccessAcl);  // comes last, because it may forbid writing
  for (const auto& [name, value] : *all) {
    if (!set(name, value)) return failure_at("copy the attributes of", from.path());
  }
  if (acl && !set(acl.key(), acl.mapped())) return failure_at("copy the ACL of", from.path());
  return {};
}

/// Returns the ACL as it would be with mode 0777; empty if there is none.
std::string access_acl_of(const OpenPath& folder) {
  std::string value(XATTR_SIZE_MAX, '\0');
  const auto size = ::fgetxattr(folder.fd(), fs::kAccessAcl, value.data(), value.size());
  return size > 0 ? fs::acl_of({ACCESSPERMS, value.substr(0, static_cast<std::size_t>(size))}) : "";
}

bool is_open_to_all(const OpenPath& folder) {
  constexpr unsigned kListAndEnter = S_IROTH | S_IXOTH;
  const auto mode = folder.status().value_or(FileStatus{}).st_mode;
  return (fs::permissions_of_all({mode, access_acl_of(folder)}) & kListAndEnter) == kListAndEnter;
}

}  // namespace

Result<void> copy_attributes(const OpenPath& from, const OpenPath& to, Owner owner) {
  return from.status().and_then([&](const FileStatus& st) { return copy_attributes(from, st, to, owner); });
}

Result<void> copy_attributes(const OpenPath& from, const FileStatus& st, const OpenPath& to, Owner owner) {
  // The owner comes first, because chown(2) clears capabilities and set-user bits.
  if (!give_owner(to, st, owner)) return failure_at("keep the owner and group of", from.path());
  auto given = to.status();
  if (!given) return pass(std::move(given));
  if (auto copied = copy_xattrs(from, to); !copied) return copied;
  const auto path = path_by_descriptor(to);
  if ((!S_ISLNK(st.st_mode) && ::chmod(path.c_str(), mode_for_copy(st, *given)) != 0) ||
      ::utimensat(AT_FDCWD, path.c_str(), std::array{st.st_atim, st.st_mtim}.data(), 0) != 0) {
    return failure_at("copy the attributes of", from.path());
  }
  return {};
}

Result<std::string> differing_attribute(const OpenPath& original, const OpenPath& copy) {
  auto a = original.status(), b = copy.status();
  if (!a || !b) return pass(std::move(a ? b : a));
  const bool is_root = ::geteuid() == 0;
  if (a->st_uid != b->st_uid && (is_root || b->st_uid != ::geteuid())) return "owner";
  if (a->st_gid != b->st_gid && (is_root || a->st_gid == ::getegid() || ::group_member(a->st_gid) != 0)) return "group";
  if ((b->st_mode & ALLPERMS) != mode_for_copy(*a, *b)) return "mode";
  auto wanted = read_xattrs(original), found = read_xattrs(copy);
  if (!wanted || !found) return pass(std::move(wanted ? found : wanted));
  for (auto* xattrs : {&*wanted, &*found}) {
    xattrs->erase("security.selinux");
    if ((a->st_mode & S_IRWXG) != (b->st_mode & S_IRWXG)) xattrs->erase(fs::kAccessAcl);  // it has these bits too
  }
  if (*wanted != *found) return "ACL or extended attributes";
  return fs::stored_time(a->st_mtim) == fs::stored_time(b->st_mtim) ? "" : kDifferingTime;
}

bool is_as_closed(const OpenPath& from, const OpenPath& to) {
  const auto a = from.status();
  const auto b = to.status();
  if (!a || !b || a->st_uid != b->st_uid) return false;
  return (b->st_mode & 077) == 0 ||
         (a->st_gid == b->st_gid && (b->st_mode & ~a->st_mode & 077) == 0 && access_acl_of(from) == access_acl_of(to));
}

Result<void> check_keeps_private(const OpenPath& from, const OpenPath& to) {
  if (is_open_to_all(from) || is_as_closed(from, to)) return {};
  // The copy of a user without root has another owner.
  const auto attribute = differing_attribute(from, to);
  if (attribute && (attribute->empty() || *attribute == kDifferingTime) && access_acl_of(from) == access_acl_of(to))
    return {};
  return fail(Errc::kRefused, fmt::format("{} is more private than {}; give both the same owner, group, mode and ACL",
                                          printable(from.path()), printable(to.path())));
}

Result<void> add_user_xattrs(const OpenPath& from, const OpenPath& to, const Result<void>& allowed) {
  auto all = read_xattrs(from);
  if (!all) return pass(std::move(all));
  const auto path = path_by_descriptor(to);
  for (const auto& [name, value] : *all) {
    if (!name.starts_with("user.") || ::getxattr(path.c_str(), name.c_str(), nullptr, 0) >= 0) continue;
    if (!allowed) return allowed;
    if (::setxattr(path.c_str(), name.c_str(), value.data(), value.size(), XATTR_CREATE) != 0)
      return failure_at("copy the attributes of", from.path());
  }
  return {};
}

}  // namespace kinfs::daemon
