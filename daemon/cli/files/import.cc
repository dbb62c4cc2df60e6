#include "daemon/cli/files/import.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <map>

#include "daemon/cli/files/file_copy.h"
#include "daemon/cli/files/file_count.h"

namespace kinfs::daemon {
namespace {

class FolderImport {
 public:
  FolderImport(const OpenPath& from, const OpenPath& to) : from_(from), to_(to) {}
  int run();

 private:
  using Step = Result<void> (FolderImport::*)(const OpenPath&, const std::string&, const FileStatus&, const OpenPath&);
  using Stamp = std::tuple<ino_t, off_t, time_t, long>;
  static Stamp stamp_of(const FileStatus& st) { return {st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec}; }
  static Result<OpenPath> open_unwritten(const OpenPath& folder, const std::string& name);
  static Result<bool> is_same(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  static Result<void> check_attributes(const OpenPath& from, const std::string& name, const OpenPath& to);

  Result<void> check_links(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> walk(const OpenPath& from, const OpenPath& to, Step step);
  Result<void> descend(const OpenPath& from, const std::string& name, const OpenPath& to, Step step);
  Result<void> copy(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> verify(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> remove(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  void note(const Result<void>& done) {
    if (!done) complain(done.error().text);
    has_failed_ |= !done;
  }

  const OpenPath &from_, &to_;
  std::map<ino_t, std::string> linked_;    // the first copy of each file with several names, below `to_`
  std::map<ino_t, ino_t> linked_inodes_;   // of the same files and their copies
  std::map<std::string, Stamp> verified_;  // by the path of the original
  FileCount count_{"copying"};
  bool has_failed_ = false;
};

/// An interrupted import may have left a read-only folder, or its copy, writable.
void undo_writable(const OpenPath& from, const OpenPath& to) {
  const auto a = from.status(), b = to.status();
  if (!a || !b || (a->st_mode ^ b->st_mode) != S_IWUSR) return;
  ::fchmod((a->st_mode & S_IWUSR) != 0 ? from.fd() : to.fd(), a->st_mode & b->st_mode);
}

Result<void> FolderImport::walk(const OpenPath& from, const OpenPath& to, Step step) {
  if (step == &FolderImport::copy) undo_writable(from, to);
  auto own = from.status();
  if (!own) return pass(std::move(own));
  auto names = from.names();
  if (!names) return pass(std::move(names));
  std::optional<Writable> writable;
  if (step != &FolderImport::verify) writable.emplace(step == &FolderImport::copy ? to : from);
  if (step == &FolderImport::copy) remove_unfinished(to);
  for (const auto& name : *names) {
    note(from.status(name).and_then([&](const FileStatus& st) -> Result<void> {
      if (S_ISDIR(st.st_mode) && st.st_dev != own->st_dev) {
        return stays(from.path_of(name), "is another file system; unmount it, or move it away");
      }
      if (name == unfinished_name()) return stays(from.path_of(name), "has a name that kinfs needs; rename it");
      return (this->*step)(from, name, st, to);
    }));
  }
  if (step == &FolderImport::copy) ::futimens(to.fd(), std::array{own->st_atim, own->st_mtim}.data());
  if (step != &FolderImport::verify) return {};
  if (::fsync(to.fd()) != 0) return failure_at("sync", to.path());
  return check_attributes(from, ".", to);
}

Result<void> FolderImport::descend(const OpenPath& from, const std::string& name, const OpenPath& to, Step step) {
  auto original = from.open_folder(name);
  auto copied = to.open_folder(name);
  if (!original || !copied) return pass(std::move(original ? copied : original));
  return walk(*original, *copied, step);
}

/// Fails if a program has the file open for writing: the kernel then grants no read lease.
Result<OpenPath> FolderImport::open_unwritten(const OpenPath& folder, const std::string& name) {
  auto file = folder.open(name, O_RDONLY);
  if (!file) return file;
  ::fcntl(file->fd(), F_SETSIG, SIGURG);  // a broken lease must not end this process
  if (::fcntl(file->fd(), F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN) {
    return stays(file->path(), "is open for writing; end the program that has it");
  }
  ::fcntl(file->fd(), F_SETLEASE, F_UNLCK);
  return file;
}

Result<void> FolderImport::copy(const OpenPath& from, const std::string& name, const FileStatus& st,
                                const OpenPath& to) {
  const bool is_there = to.status(name).has_value();
  if (S_ISDIR(st.st_mode)) {
    const auto make = [&](const OpenPath& like) { return make_folder_like(like, to, name, Owner::kMayChange); };
    if (auto made = is_there ? Result<void>() : from.open_folder(name).and_then(make); !made) return made;
    return descend(from, name, to, &FolderImport::copy);
  }
  if (S_ISREG(st.st_mode)) {
    if (auto file = open_unwritten(from, name); !file) return pass(std::move(file));
  }
  const auto first = linked_.find(st.st_ino);
  if (!is_there && (first == linked_.end() || !link_below(to_, first->second, to, name))) {
    if (auto done = finish_copy(copy_unfinished(from, name, st, to, Owner::kMayChange), to, name); !done) return done;
  }
  if (st.st_nlink > 1) linked_.emplace(st.st_ino, to.path_of(name).substr(to_.path_of("").size()));
  count_.add(1, st.st_size);
  return {};
}

Result<bool> FolderImport::is_same(const OpenPath& from, const std::string& name, const FileStatus& st,
                                   const OpenPath& to) {
  auto other = to.status(name);
  if (!other) return pass(std::move(other));
  if ((other->st_mode & S_IFMT) != (st.st_mode & S_IFMT)) return false;
  if (S_ISLNK(st.st_mode)) {
    const auto target = link_target(from, name);
    return target && target == link_target(to, name);
  }
  if (!S_ISREG(st.st_mode)) return st.st_rdev == other->st_rdev;
  auto original = open_unwritten(from, name);
  auto copied = to.open(name, O_RDONLY);
  if (!original || !copied) return pass(std::move(original ? copied : original));
  ::posix_fadvise(copied->fd(), 0, 0, POSIX_FADV_DONTNEED);  // kinfs is to answer, and not the kernel's cache
  return is_safe_copy(*original, *copied);
}

Result<void> FolderImport::check_attributes(const OpenPath& from, const std::string& name, const OpenPath& to) {
  auto original = from.open(name, O_PATH), copied = to.open(name, O_PATH);
  if (!original || !copied) return pass(std::move(original ? copied : original));
  auto attribute = differing_attribute(*original, *copied);
  if (!attribute) return pass(std::move(attribute));
  if (attribute->empty()) return {};
  return stays(original->path(),
               fmt::format("differs from {} in its {}; give both the same", printable(copied->path()), *attribute));
}

Result<void> FolderImport::check_links(const OpenPath& from, const std::string& name, const FileStatus& st,
                                       const OpenPath& to) {
  if (st.st_nlink == 1) return {};
  auto copied = to.status(name);
  if (!copied) return pass(std::move(copied));
  if (linked_inodes_.try_emplace(st.st_ino, copied->st_ino).first->second == copied->st_ino) return {};
  return stays(from.path_of(name),
               "is a hard link, but " + printable(to.path_of(name)) + " is a separate copy; remove the copy");
}

Result<void> FolderImport::verify(const OpenPath& from, const std::string& name, const FileStatus& st,
                                  const OpenPath& to) {
  if (S_ISDIR(st.st_mode)) return descend(from, name, to, &FolderImport::verify);
  auto same = is_same(from, name, st, to);
  if (!same) return pass(std::move(same));
  if (!*same) return stays(from.path_of(name), "differs from " + printable(to.path_of(name)) + "; remove one of them");
  if (auto kept = check_attributes(from, name, to); !kept) return kept;
  if (auto kept = check_links(from, name, st, to); !kept) return kept;
  verified_[from.path_of(name)] = stamp_of(st);
  count_.add(1, st.st_size);
  return {};
}

Result<void> FolderImport::remove(const OpenPath& from, const std::string& name, const FileStatus& st,
                                  const OpenPath& to) {
  const auto path = from.path_of(name);
  if (S_ISDIR(st.st_mode)) {
    if (auto emptied = descend(from, name, to, &FolderImport::remove); !emptied) return emptied;
  } else if (verified_[path] != stamp_of(st) || !check_attributes(from, name, to)) {
    return stays(path, "was changed meanwhile");
  } else if (S_ISREG(st.st_mode)) {
    if (auto file = open_unwritten(from, name); !file) return pass(std::move(file));
  }
  if (::unlinkat(from.fd(), name.c_str(), S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) == 0) return {};
  return errno == ENOTEMPTY && has_failed_ ? Result<void>() : failure_at("remove", path);
}

int FolderImport::run() {
  // The mode comes first, so that the files of a private folder are never open to others.
  if (const auto names = to_.names(); names && names->empty()) note(copy_attributes(from_, to_, Owner::kMayChange));
  if (!has_failed_) note(walk(from_, to_, &FolderImport::copy));
  count_ = FileCount("verifying");
  if (!has_failed_) note(walk(from_, to_, &FolderImport::verify));
  if (has_failed_) {
    complain(fmt::format("nothing was removed: the originals are in {}", printable(from_.path())));
    return kExitAttention;
  }
  note(walk(from_, to_, &FolderImport::remove));
  if (!has_failed_ && ::rmdir(from_.path().c_str()) != 0) note(failure_at("remove", from_.path()));
  fmt::print("imported and verified {}; in a shell that is in the folder, `cd` into it again\n", count_.words());
  if (has_failed_) complain(fmt::format("some originals are still in {}", printable(from_.path())));
  return has_failed_ ? kExitAttention : kExitDone;
}

}  // namespace

int import_folder(const std::string& originals, const std::string& mount) {
  const std::filesystem::path path(originals);
  const auto from = OpenPath::folder(path.parent_path()).and_then([&](const OpenPath& above) {
    return above.open_folder(path.filename());
  });
  const auto to = OpenPath::folder(mount);
  if (!from || !to) return give_up((from ? to : from).error());
  return FolderImport(*from, *to).run();
}

}  // namespace kinfs::daemon
