#include "daemon/cli/files/tree_move.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <signal.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <map>
#include <set>
#include <sstream>

#include "daemon/base/config.h"
#include "daemon/cli/common/session.h"
#include "fs/format/entry.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

using FileStatus = struct stat;

/// The name of a copy that is not whole yet.
const std::string& unfinished_name() {
  static const std::string name = ".kinfs-copy." + own_host_name();
  return name;
}

void remove_unfinished(const OpenPath& folder) {
  const auto* name = unfinished_name().c_str();
  if (::unlinkat(folder.fd(), name, 0) != 0 && errno == EISDIR) ::unlinkat(folder.fd(), name, AT_REMOVEDIR);
}

/// Gives the unfinished copy its name if `made` is no error, and removes it otherwise.
Result<void> finish_copy(Result<void> made, const OpenPath& folder, const std::string& name) {
  if (made && ::renameat2(folder.fd(), unfinished_name().c_str(), folder.fd(), name.c_str(), RENAME_NOREPLACE) != 0) {
    made = failure_at("make", folder.path_of(name));
  }
  if (!made) remove_unfinished(folder);
  return made;
}

tl::unexpected<Error> stays(const std::string& path, const std::string& why) {
  return fail(Errc::kRefused, fmt::format("{} {}", printable(path), why));
}

/// Lets the owner change a read-only folder for a while.
class Writable {
 public:
  explicit Writable(const OpenPath& folder) : fd_(folder.fd()) {
    const auto st = folder.status();
    if (st && (st->st_mode & S_IWUSR) == 0 && ::fchmod(fd_, st->st_mode | S_IWUSR) == 0) mode_ = st->st_mode;
  }
  Writable(const Writable&) = delete;
  ~Writable() {
    if (mode_) ::fchmod(fd_, *mode_);
  }

 private:
  int fd_;
  std::optional<mode_t> mode_;
};

Result<void> copy_xattrs(const OpenPath& from, const OpenPath& to) {
  std::string buffer(XATTR_SIZE_MAX, '\0');
  const auto listed = ::flistxattr(from.fd(), buffer.data(), buffer.size());
  if (listed < 0 && errno == EOPNOTSUPP) return {};
  if (listed < 0) return failure_at("list the attributes of", from.path());
  for (const auto* inherited : {"system.posix_acl_access", "system.posix_acl_default"}) {
    if (::fgetxattr(to.fd(), inherited, nullptr, 0) > 0) ::fremovexattr(to.fd(), inherited);
  }
  std::istringstream list(buffer.substr(0, static_cast<std::size_t>(listed)));
  std::vector<std::string> names;
  for (std::string name; std::getline(list, name, '\0');) names.push_back(name);
  std::ranges::stable_partition(names,
                                [](const auto& name) { return name != fs::kAccessAcl; });  // it may forbid writing
  for (const auto& name : names) {
    const auto size = ::fgetxattr(from.fd(), name.c_str(), buffer.data(), buffer.size());
    if (size < 0 || ::fsetxattr(to.fd(), name.c_str(), buffer.data(), static_cast<std::size_t>(size), 0) != 0) {
      return failure_at("copy the attributes of", from.path());
    }
  }
  return {};
}

/// Returns the next offset from `offset` on that lies in no hole; the size if there is none.
off_t next_data(const OpenPath& file, off_t offset, off_t size) {
  const auto found = ::lseek(file.fd(), offset, SEEK_DATA);
  if (found >= 0) return found;
  return errno == ENXIO ? size : offset;
}

Result<Bytes> read_piece(const OpenPath& file, off_t offset, off_t size) {
  Bytes out(std::min(fs::kBlockBytes, static_cast<std::size_t>(size - offset)), '\0');
  const auto got = ::pread(file.fd(), out.data(), out.size(), offset);
  if (got < 0) return failure_at("read", file.path());
  if (got != std::ssize(out)) return stays(file.path(), "was changed meanwhile");
  return out;
}

Result<void> copy_regular(const OpenPath& from, const std::string& name, const OpenPath& to) {
  auto original = from.open(name, O_RDONLY);
  if (!original) return pass(std::move(original));
  auto st = original->status();
  if (!st) return pass(std::move(st));
  auto copy = to.open(unfinished_name(), O_WRONLY | O_CREAT | O_EXCL);
  if (!copy) return pass(std::move(copy));
  const auto size = st->st_size;
  for (off_t at = next_data(*original, 0, size); at < size; at = next_data(*original, at, size)) {
    auto piece = read_piece(*original, at, size);
    if (!piece) return pass(std::move(piece));
    errno = ENOSPC;  // the reason for a short write
    if (::pwrite(copy->fd(), piece->data(), piece->size(), at) != std::ssize(*piece))
      return failure_at("write", to.path_of(name));
    at += std::ssize(*piece);
  }
  if (::ftruncate(copy->fd(), size) != 0) return failure_at("write", to.path_of(name));
  return copy_attributes(*original, *copy);
}

Result<std::string> link_target(const OpenPath& folder, const std::string& name) {
  std::array<char, PATH_MAX> target{};
  const auto size = ::readlinkat(folder.fd(), name.c_str(), target.data(), target.size());
  if (size < 0) return failure_at("read", folder.path_of(name));
  return std::string(target.data(), static_cast<std::size_t>(size));
}

/// Copies a symbolic link, a fifo, a socket or a device.
Result<void> copy_special(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to) {
  const auto* copy = unfinished_name().c_str();
  if (S_ISLNK(st.st_mode)) {
    auto target = link_target(from, name);
    if (!target) return pass(std::move(target));
    if (::symlinkat(target->c_str(), to.fd(), copy) != 0) return failure_at("make", to.path_of(name));
  } else if (::mknodat(to.fd(), copy, st.st_mode & S_IFMT, st.st_rdev) != 0) {
    return failure_at("make", to.path_of(name));
  }
  const std::array times{st.st_atim, st.st_mtim};
  if (::fchownat(to.fd(), copy, st.st_uid, st.st_gid, AT_SYMLINK_NOFOLLOW) != 0 ||
      (!S_ISLNK(st.st_mode) && ::fchmodat(to.fd(), copy, st.st_mode & ALLPERMS, AT_SYMLINK_NOFOLLOW) != 0) ||
      ::utimensat(to.fd(), copy, times.data(), AT_SYMLINK_NOFOLLOW) != 0) {
    return failure_at("copy the attributes of", from.path_of(name));
  }
  return {};
}

/// Whether both have the same bytes, and the blocks of the copy are on disk. Its folder's sync covers the rest.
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

/// The kernel grants no read lease on a file that is open for writing.
bool has_writer(const OpenPath& file) {
  ::fcntl(file.fd(), F_SETSIG, SIGURG);  // a broken lease must not end this process, as SIGIO would
  if (::fcntl(file.fd(), F_SETLEASE, F_RDLCK) != 0) return errno == EAGAIN;
  ::fcntl(file.fd(), F_SETLEASE, F_UNLCK);
  return false;
}

Result<void> remove_original(Result<bool> is_same, const OpenPath& from, const std::string& name, const OpenPath& to) {
  if (!is_same) return pass(std::move(is_same));
  if (!*is_same)
    return stays(from.path_of(name), "differs from " + printable(to.path_of(name)) + "; remove one of them");
  if (::unlinkat(from.fd(), name.c_str(), 0) != 0) return failure_at("remove", from.path_of(name));
  return {};
}

Result<void> remove_regular(const OpenPath& from, const std::string& name, const OpenPath& to) {
  auto original = from.open(name, O_RDONLY);
  auto copy = to.open(name, O_RDONLY);
  if (!original || !copy) return pass(std::move(original ? copy : original));
  auto before = original->status();
  auto is_same = is_safe_copy(*original, *copy);
  if (has_writer(*original)) return stays(original->path(), "is open for writing; end the program that has it");
  // While a file is open for writing, a mount keeps to its version, and unlink(2) leaves a newer one of another host.
  [[maybe_unused]] const auto keeps_version = from.open(name, O_WRONLY);
  auto after = from.status(name);
  if (!before || !after) return pass(std::move(before ? after : before));
  const auto stamp = [](const FileStatus& st) {
    return std::tuple(st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec);
  };
  if (stamp(*before) != stamp(*after)) return stays(original->path(), "was changed meanwhile");
  return remove_original(std::move(is_same), from, name, to);
}

bool is_copied(const OpenPath& from, const std::string& name, const OpenPath& to) {
  const auto original = from.open(name, O_RDONLY);
  const auto copy = to.open(name, O_RDONLY);
  return original && copy && is_safe_copy(*original, *copy).value_or(false);
}

/// Whether folder `to` lets nobody in whom `from` keeps out.
bool is_as_closed(const OpenPath& from, const OpenPath& to) {
  const auto acl = [](const OpenPath& folder) {
    std::string value(XATTR_SIZE_MAX, '\0');
    const auto size = ::fgetxattr(folder.fd(), fs::kAccessAcl, value.data(), value.size());
    return value.substr(0, static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  };
  const auto a = from.status();
  const auto b = to.status();
  return a && b && a->st_uid == b->st_uid && a->st_gid == b->st_gid && (b->st_mode & ~a->st_mode & 077) == 0 &&
         acl(from) == acl(to);
}

/// Links `name` in `to` to the file at `path` below `folder`, and returns whether that succeeded.
bool link_below(const OpenPath& folder, const std::string& path, const OpenPath& to, const std::string& name) {
  const auto slash = path.find('/');
  if (slash == std::string::npos) return ::linkat(folder.fd(), path.c_str(), to.fd(), name.c_str(), 0) == 0;
  const auto next = folder.open_folder(path.substr(0, slash));
  return next && link_below(*next, path.substr(slash + 1), to, name);
}

/// Copies everything first and removes afterwards, so that the new folder is complete as early as possible.
class TreeMove {
 public:
  explicit TreeMove(const OpenPath& top) : top_(top) {}
  void copy_folder(const OpenPath& from, const OpenPath& to);
  void empty_folder(const OpenPath& from, const OpenPath& to);
  std::vector<Error> take_problems() { return std::move(problems_); }

 private:
  using Step = Result<void> (TreeMove::*)(const OpenPath&, const std::string&, const FileStatus&, const OpenPath&);
  void each_name(const OpenPath& from, const OpenPath& to, Step step);
  Result<void> copy(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> remove(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);

  void note_copy(const FileStatus& st, const OpenPath& to, const std::string& name) {
    copies_.emplace(st.st_ino, to.path_of(name).substr(top_.path_of("").size()));
  }

  const OpenPath& top_;
  std::map<ino_t, std::string> copies_;  // of files with several names: the first one's path below `top_`
  std::set<std::string> failed_;         // paths of originals
  std::vector<Error> problems_;
};

void TreeMove::each_name(const OpenPath& from, const OpenPath& to, Step step) {
  const auto names = from.names();
  const auto own = from.status();
  if (!names || !own) return problems_.push_back(names ? own.error() : names.error());
  for (const auto& name : *names) {
    const auto path = from.path_of(name);
    if (failed_.contains(path)) continue;
    const auto done = from.status(name).and_then([&](const FileStatus& st) -> Result<void> {
      if (st.st_dev != own->st_dev) return stays(path, "is a mount point; unmount it");
      if (name == unfinished_name()) return stays(path, "is left from an interrupted move; remove it");
      return (this->*step)(from, name, st, to);
    });
    if (done || (fs::parse_sibling_name(name) && done.error().code == Errc::kNotFound)) continue;
    failed_.insert(path);
    problems_.push_back(done.error());
  }
}

void TreeMove::copy_folder(const OpenPath& from, const OpenPath& to) {
  if (!is_as_closed(from, to)) {
    failed_.insert(from.path());
    return problems_.push_back(
        stays(to.path(), "needs the owner, group, mode and ACL of " + printable(from.path())).value());
  }
  const Writable writable(to);
  remove_unfinished(to);
  each_name(from, to, &TreeMove::copy);
  if (const auto st = from.status()) ::futimens(to.fd(), std::array{st->st_atim, st->st_mtim}.data());
}

Result<void> TreeMove::copy(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to) {
  const bool is_there = to.status(name).has_value();
  if (S_ISDIR(st.st_mode)) {
    auto below = from.open_folder(name);
    if (!below) return pass(std::move(below));
    if (auto made = is_there ? Result<void>() : make_folder_like(*below, to, name); !made) return made;
    return to.open_folder(name).map([&](const OpenPath& copy) { copy_folder(*below, copy); });
  }
  if (is_there) {
    if (st.st_nlink > 1 && S_ISREG(st.st_mode) && is_copied(from, name, to)) note_copy(st, to, name);
    return {};
  }
  const auto first = copies_.find(st.st_ino);
  if (first != copies_.end() && link_below(top_, first->second, to, name)) return {};
  auto done =
      finish_copy(S_ISREG(st.st_mode) ? copy_regular(from, name, to) : copy_special(from, name, st, to), to, name);
  if (done && st.st_nlink > 1) note_copy(st, to, name);
  return done;
}

void TreeMove::empty_folder(const OpenPath& from, const OpenPath& to) {
  if (failed_.contains(from.path())) return;
  if (::fsync(to.fd()) != 0) return problems_.push_back(failure_at("sync", to.path()).value());
  const Writable writable(from);
  each_name(from, to, &TreeMove::remove);
}

Result<void> TreeMove::remove(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to) {
  // The sibling of a linked file goes with its name. To remove it would discard it for the file's other names.
  if (st.st_nlink > 1 && S_ISREG(st.st_mode) && fs::parse_sibling_name(name)) return {};
  auto copy = to.status(name);
  if (!copy) return pass(std::move(copy));
  if ((copy->st_mode & S_IFMT) != (st.st_mode & S_IFMT)) return remove_original(false, from, name, to);
  if (S_ISREG(st.st_mode)) return remove_regular(from, name, to);
  if (S_ISLNK(st.st_mode)) {
    const auto target = link_target(from, name);
    return remove_original(target && target == link_target(to, name), from, name, to);
  }
  if (!S_ISDIR(st.st_mode)) return remove_original(st.st_rdev == copy->st_rdev, from, name, to);
  auto below = from.open_folder(name);
  auto copied = to.open_folder(name);
  if (!below || !copied) return pass(std::move(below ? copied : below));
  empty_folder(*below, *copied);
  if (::unlinkat(from.fd(), name.c_str(), AT_REMOVEDIR) == 0 || (errno == ENOTEMPTY && !problems_.empty())) return {};
  if (errno == ENOENT) return {};  // a folder that late files have brought back goes with the last of them
  return failure_at("remove", below->path());
}

}  // namespace

Result<void> copy_attributes(const OpenPath& from, const OpenPath& to) {
  auto st = from.status();
  if (!st) return pass(std::move(st));
  // The owner comes first, because chown(2) clears capabilities and set-user bits.
  if (::fchown(to.fd(), st->st_uid, st->st_gid) != 0) return failure_at("keep the owner and group of", from.path());
  if (auto copied = copy_xattrs(from, to); !copied) return copied;
  const std::array times{st->st_atim, st->st_mtim};
  if (::fchmod(to.fd(), st->st_mode & ALLPERMS) != 0 || ::futimens(to.fd(), times.data()) != 0)
    return failure_at("copy the attributes of", from.path());
  return {};
}

Result<void> make_folder_like(const OpenPath& like, const OpenPath& parent, const std::string& name) {
  remove_unfinished(parent);
  if (::mkdirat(parent.fd(), unfinished_name().c_str(), S_IRWXU) != 0) return failure_at("make", parent.path_of(name));
  const auto dress = [&](const OpenPath& made) { return copy_attributes(like, made); };
  return finish_copy(parent.open_folder(unfinished_name()).and_then(dress), parent, name);
}

std::vector<Error> move_contents(const OpenPath& from, const OpenPath& to) {
  TreeMove move(to);
  move.copy_folder(from, to);
  move.empty_folder(from, to);
  return move.take_problems();
}

}  // namespace kinfs::daemon
