#include "daemon/cli/tree/file_copy.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <sys/fsuid.h>
#include <unistd.h>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>

#include "daemon/base/config.h"
#include "daemon/cli/common/session.h"
#include "fs/format/entry.h"

namespace kinfs::daemon {
namespace {

/// Returns the next offset from `offset` on that lies in no hole; the size if there is none.
off_t next_data(const OpenPath& file, off_t offset, off_t size) {
  const auto found = ::lseek(file.fd(), offset, SEEK_DATA);
  if (found >= 0) return found;
  return errno == ENXIO ? size : offset;
}

Result<Bytes> read_piece(const OpenPath& file, off_t offset, off_t size) {
  Bytes out(std::min(fs::kBlockBytes, static_cast<std::size_t>(size - offset)), '\0');
  // A short read may end at a part that is out of reach. Only the next read says so.
  for (off_t done = 0; done < std::ssize(out);) {
    const auto got = ::pread(file.fd(), out.data() + done, out.size() - done, offset + done);
    if (got < 0 && errno == EHOSTUNREACH) {
      return fail(Errc::kUnavailable, printable(file.path()) +
                                          " is absent from this host, and no host that has it is "
                                          "in reach; connect to one");
    }
    if (got < 0) return failure_at("read", file.path());
    if (got == 0) return stays(file.path(), "was changed meanwhile");
    done += got;
  }
  return out;
}

Result<void> copy_regular(const OpenPath& from, const std::string& name, const OpenPath& to, Keeping& keeping,
                          const OnCopied& on_copied) {
  auto original = from.open(name, O_RDONLY);
  if (!original) return pass(std::move(original));
  auto st = original->status();
  if (!st) return pass(std::move(st));
  auto copy = to.open(unfinished_name(), O_WRONLY | O_CREAT | O_EXCL);
  if (!copy) return pass(std::move(copy));
  if (auto done = copy_bytes(*original, *copy, to.path_of(name), on_copied); !done) return done;
  if (auto done = copy_attributes(*original, *st, *copy, keeping); !done) return done;
  // NFS reports a full disk only when a descriptor is closed.
  if (keeping.keep() == Keep::kWhatDiskCan && ::close(::fcntl(copy->fd(), F_DUPFD_CLOEXEC, 0)) != 0)
    return failure_at("write", to.path_of(name));
  return {};
}

/// Copies a symbolic link, a fifo, a socket or a device.
Result<void> copy_special(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to,
                          Keeping& keeping) {
  const auto* copy = unfinished_name().c_str();
  if (S_ISLNK(st.st_mode)) {
    auto target = link_target(from, name);
    if (!target) return pass(std::move(target));
    if (::symlinkat(target->c_str(), to.fd(), copy) != 0) return failure_at("make", to.path_of(name));
  } else if (::mknodat(to.fd(), copy, st.st_mode & S_IFMT, st.st_rdev) != 0) {
    return failure_at("make", to.path_of(name));
  }
  auto original = from.open(name, O_PATH), made = to.open(copy, O_PATH);
  if (!original || !made) return pass(std::move(original ? made : original));
  return copy_attributes(*original, st, *made, keeping);
}

/// Renames without replacing anything. false: see errno.
bool rename_to_free_name(int folder, const char* from, const char* to) {
  if (::renameat2(folder, from, folder, to, RENAME_NOREPLACE) == 0) return true;
  if (errno != EINVAL) return false;
  // NFS and many FUSE file systems lack that flag, but link(2) replaces nothing either.
  if (::linkat(folder, from, folder, to, 0) == 0) return ::unlinkat(folder, from, 0) == 0;
  // Folders and FAT have no links. The kernel has just found the name free.
  return errno != EEXIST && ::renameat(folder, from, folder, to) == 0;
}

std::string& name_of_unfinished() {
  static std::string name = std::string(fs::kUnfinishedPrefix) + own_host_name();
  return name;
}

}  // namespace

const std::string& unfinished_name() { return name_of_unfinished(); }

void use_own_unfinished_name() { name_of_unfinished() += fmt::format("+{}", ::getpid()); }

void remove_leftovers(const OpenPath& folder) {
  const auto prefix = unfinished_name().substr(0, unfinished_name().rfind('+') + 1);
  for (const auto& name : folder.names().value_or(std::vector<std::string>())) {
    pid_t pid = 0;
    if (!prefix.empty() && name.starts_with(prefix))
      std::from_chars(name.data() + prefix.size(), name.data() + name.size(), pid);
    if (pid <= 0 || (pid != ::getpid() && (::kill(pid, 0) == 0 || errno != ESRCH))) continue;
    if (::unlinkat(folder.fd(), name.c_str(), 0) != 0) ::unlinkat(folder.fd(), name.c_str(), AT_REMOVEDIR);
  }
}

void remove_unfinished(const OpenPath& folder) {
  const auto* name = unfinished_name().c_str();
  if (::unlinkat(folder.fd(), name, 0) != 0 && errno == EISDIR) ::unlinkat(folder.fd(), name, AT_REMOVEDIR);
}

Result<void> finish_copy(Result<void> made, const OpenPath& folder, const std::string& name) {
  if (made && !rename_to_free_name(folder.fd(), unfinished_name().c_str(), name.c_str())) {
    made = failure_at("make", folder.path_of(name));
  }
  if (!made) remove_unfinished(folder);
  return made;
}

Result<void> sync_folder(const OpenPath& folder) {
  if (::fsync(folder.fd()) != 0 && errno != EINVAL) return failure_at("sync", folder.path());
  return {};
}

tl::unexpected<Error> stays(const std::string& path, const std::string& why) {
  return fail(Errc::kRefused, fmt::format("{} {}", printable(path), why));
}

Result<std::string> link_target(const OpenPath& folder, const std::string& name) {
  std::array<char, PATH_MAX> target{};
  const auto size = ::readlinkat(folder.fd(), name.c_str(), target.data(), target.size());
  if (size < 0) return failure_at("read", folder.path_of(name));
  return std::string(target.data(), static_cast<std::size_t>(size));
}

Result<bool> is_safe_copy(const OpenPath& original, const OpenPath& copy) {
  auto one = original.status();
  auto other = copy.status();
  if (!one || !other) return pass(std::move(one ? other : one));
  const auto size = one->st_size;
  if (size != other->st_size) return false;
  if (std::cmp_greater(size, fs::kInlineBytes) && ::fsync(copy.fd()) != 0) return failure_at("sync", copy.path());
  const auto next = [&](off_t at) { return std::min(next_data(original, at, size), next_data(copy, at, size)); };
  for (off_t at = next(0); at < size; at = next(at)) {
    auto a = read_piece(original, at, size);
    auto b = read_piece(copy, at, size);
    if (!a || !b) return pass(std::move(a ? b : a));
    if (*a != *b) return false;
    at += std::ssize(*a);
  }
  return true;
}

bool link_below(const OpenPath& folder, const std::string& path, const OpenPath& to, const std::string& name) {
  const auto slash = path.find('/');
  if (slash == std::string::npos) return ::linkat(folder.fd(), path.c_str(), to.fd(), name.c_str(), 0) == 0;
  const auto next = folder.open_folder(path.substr(0, slash));
  return next && link_below(*next, path.substr(slash + 1), to, name);
}

Result<void> copy_bytes(const OpenPath& from, const OpenPath& to, const std::string& path, const OnCopied& on_copied) {
  auto st = from.status();
  if (!st) return pass(std::move(st));
  const auto size = st->st_size;
  for (off_t at = next_data(from, 0, size); at < size; at = next_data(from, at, size)) {
    auto piece = read_piece(from, at, size);
    if (!piece) return pass(std::move(piece));
    errno = ENOSPC;  // the reason for a short write
    if (::pwrite(to.fd(), piece->data(), piece->size(), at) != std::ssize(*piece)) return failure_at("write", path);
    at += std::ssize(*piece);
    if (on_copied) on_copied(at);
  }
  if (::ftruncate(to.fd(), size) != 0) return failure_at("write", path);
  return {};
}

Result<void> make_folder_like(const OpenPath& like, const OpenPath& parent, const std::string& name, Keeping& keeping) {
  remove_unfinished(parent);
  if (::mkdirat(parent.fd(), unfinished_name().c_str(), S_IRWXU) != 0) return failure_at("make", parent.path_of(name));
  const auto dress = [&](const OpenPath& made) { return copy_attributes(like, made, keeping); };
  return finish_copy(parent.open_folder(unfinished_name()).and_then(dress), parent, name);
}

/// The id of a directory depends on the user and the mode of its mkdir(2). With those of the owner, the owner's own
/// mkdir finds the folder again after rm -r, and with it the contents on other hosts.
Result<void> make_folder_in_place(const OpenPath& like, const OpenPath& parent, const std::string& name,
                                  Keeping& keeping) {
  auto st = like.status();
  if (!st) return pass(std::move(st));
  const auto make = [&] { return ::mkdirat(parent.fd(), name.c_str(), (st->st_mode & ALLPERMS) | S_IRWXU) == 0; };
  const auto mask = ::umask(0);
  ::setfsgid(st->st_gid);
  ::setfsuid(st->st_uid);
  const bool is_made = make();
  ::setfsuid(::geteuid());
  ::setfsgid(::getegid());
  ::umask(mask);
  if (!is_made && !make()) return failure_at("make", parent.path_of(name));
  return parent.open_folder(name).and_then([&](const OpenPath& made) { return copy_attributes(like, made, keeping); });
}

Result<void> copy_unfinished(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to,
                             Keeping& keeping, const OnCopied& on_copied) {
  return S_ISREG(st.st_mode) ? copy_regular(from, name, to, keeping, on_copied)
                             : copy_special(from, name, st, to, keeping);
}

}  // namespace kinfs::daemon
