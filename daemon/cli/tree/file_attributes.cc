#include "daemon/cli/tree/file_attributes.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <map>
#include <sstream>
#include <thread>

#include "daemon/cli/common/session.h"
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

/// Whether errno says that the file system does not store an attribute, or not for this user.
bool is_declined() {
  return errno == EPERM || errno == EACCES || errno == EOPNOTSUPP || errno == ENOSYS || errno == EINVAL;
}

/// Gives the file the owner and group of `like`, as far as `keep` asks. false: see errno.
bool give_owner(const OpenPath& file, const FileStatus& like, Keep keep) {
  const auto change = [&](uid_t uid) { return ::fchownat(file.fd(), "", uid, like.st_gid, AT_EMPTY_PATH) == 0; };
  const auto may_stay = [&] {
    return keep == Keep::kWhatDiskCan ? is_declined() : keep == Keep::kWhatUserMay && errno == EPERM;
  };
  return change(like.st_uid) || (may_stay() && (change(static_cast<uid_t>(-1)) || may_stay()));
}

/// Returns false if the attribute is left out.
Result<bool> give_xattr(const OpenPath& from, const OpenPath& to, const std::string& name, const Bytes& value,
                        Keeping& keeping) {
  const auto keep = keeping.keep();
  // SELinux labels a file by its place, so the old label would be wrong.
  if (name != "security.selinux" || keep == Keep::kAll) {
    if (::setxattr(path_by_descriptor(to).c_str(), name.c_str(), value.data(), value.size(), 0) == 0) return true;
    const bool is_too_large = errno == E2BIG || errno == ERANGE || errno == ENOSPC;
    const bool may_lack = keep == Keep::kWhatDiskCan || (keep == Keep::kWhatUserMay && is_label(name));
    if (!may_lack || (!is_declined() && !is_too_large))
      return failure_at(fs::is_acl(name) ? "copy the ACL of" : "copy the attributes of", from.path());
  }
  keeping.leave_out(name == fs::kAccessAcl ? "the ACL" : "the attribute " + printable(name), from.path());
  return false;
}

/// Returns the bits of a mode that `to` may get.
Result<mode_t> copy_xattrs(const OpenPath& from, const FileStatus& st, const OpenPath& to, Keeping& keeping) {
  auto all = read_xattrs(from);
  if (!all) return pass(std::move(all));
  const auto path = path_by_descriptor(to);
  for (const auto* inherited : {fs::kAccessAcl, fs::kDefaultAcl}) {
    if (::getxattr(path.c_str(), inherited, nullptr, 0) > 0) ::removexattr(path.c_str(), inherited);
  }
  const auto acl = all->extract(fs::kAccessAcl);  // comes last, because it may forbid writing
  for (const auto& [name, value] : *all) {
    if (auto given = give_xattr(from, to, name, value, keeping); !given) return pass(std::move(given));
  }
  if (!acl) return ALLPERMS;
  return give_xattr(from, to, acl.key(), acl.mapped(), keeping).map([&](bool is_given) -> mode_t {
    const mode_t of_all = fs::permissions_of_all({st.st_mode, acl.mapped()});
    return is_given ? ALLPERMS : (ALLPERMS & ~(S_IRWXG | S_IRWXO)) | of_all << 3 | of_all;
  });
}

/// Looks at the outcome, because NTFS and FAT may ignore a change without an error.
void note_differences(const OpenPath& from, const FileStatus& st, const FileStatus& copy, Keeping& keeping) {
  constexpr time_t kFatStepS = 2;
  if (st.st_uid != copy.st_uid || st.st_gid != copy.st_gid) keeping.leave_out("the owner or group", from.path());
  if (st.st_mode != copy.st_mode) keeping.leave_out("the mode", from.path());
  if (std::abs(st.st_mtime - copy.st_mtime) > kFatStepS) keeping.leave_out("the time", from.path());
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

void Keeping::leave_out(const std::string& what, const std::string& path) {
  ++left_out_.try_emplace(what, path, 0).first->second.second;
}

void Keeping::print_notes() const {
  for (const auto& [what, files] : left_out_) {
    const auto& [first, count] = files;
    complain(fmt::format("note: left out {} of {}{}", what, printable(first),
                         count == 1 ? "" : fmt::format(" and of {} more", count - 1)));
  }
}

bool is_label(std::string_view name) {
  return !name.starts_with("user.") && !name.starts_with("trusted.") && !fs::is_acl(name) && name != fs::kCapability;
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

Result<void> copy_attributes(const OpenPath& from, const OpenPath& to, Keeping& keeping) {
  return from.status().and_then([&](const FileStatus& st) { return copy_attributes(from, st, to, keeping); });
}

/// As utimensat(2). It takes another thread, or a group's folder would adjust the copy's rights (fs/files/moved_in.h).
static int give_times(const std::string& path, const FileStatus& st) {
  int error = 0;
  std::thread([&] {
    if (::utimensat(AT_FDCWD, path.c_str(), std::array{st.st_atim, st.st_mtim}.data(), 0) != 0) error = errno;
  }).join();
  errno = error;
  return error == 0 ? 0 : -1;
}

Result<void> copy_attributes(const OpenPath& from, const FileStatus& st, const OpenPath& to, Keeping& keeping) {
  // The owner comes first, because chown(2) clears capabilities and set-user bits.
  if (!give_owner(to, st, keeping.keep())) return failure_at("keep the owner and group of", from.path());
  auto given = to.status();
  if (!given) return pass(std::move(given));
  auto allowed = copy_xattrs(from, st, to, keeping);
  if (!allowed) return pass(std::move(allowed));
  const auto path = path_by_descriptor(to);
  const bool adapts = keeping.keep() == Keep::kWhatDiskCan;
  const auto fails = [&](int result) { return result != 0 && (!adapts || !is_declined()); };
  if ((!S_ISLNK(st.st_mode) && fails(::chmod(path.c_str(), mode_for_copy(st, *given) & *allowed))) ||
      fails(give_times(path, st))) {
    return failure_at("copy the attributes of", from.path());
  }
  if (!adapts) return {};
  return to.status().map([&](const FileStatus& copy) { note_differences(from, st, copy, keeping); });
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
    std::erase_if(*xattrs, [](const auto& one) { return is_label(one.first); });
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
