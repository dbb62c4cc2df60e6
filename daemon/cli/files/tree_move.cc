#include "daemon/cli/files/tree_move.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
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
  auto done = finish_copy(copy_unfinished(from, name, st, to), to, name);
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

std::vector<Error> move_contents(const OpenPath& from, const OpenPath& to) {
  TreeMove move(to);
  move.copy_folder(from, to);
  move.empty_folder(from, to);
  return move.take_problems();
}

}  // namespace kinfs::daemon
