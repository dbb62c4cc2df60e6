#include "daemon/cli/files/import.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <map>
#include <set>

#include "daemon/cli/files/file_copy.h"
#include "daemon/cli/files/file_count.h"

namespace kinfs::daemon {
namespace {

class FolderImport {
 public:
  enum class Target : std::uint8_t { kNew, kInUse };
  FolderImport(const OpenPath& from, const OpenPath& to, Target target) : from_(from), to_(to), target_(target) {}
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
  const Target target_;
  std::set<std::string> made_;             // paths of the folders that this run has made
  std::map<ino_t, std::string> linked_;    // the first copy of each file with several names, below `to_`
  std::map<ino_t, ino_t> linked_inodes_;   // of the same files and their copies
  std::map<std::string, Stamp> verified_;  // by the path of the original
  std::set<std::string> failed_;           // paths of originals that stay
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
  const bool is_copy = target_ == Target::kNew || made_.contains(to.path());
  if (step == &FolderImport::copy && is_copy) undo_writable(from, to);
  auto own = from.status();
  if (!own) return pass(std::move(own));
  auto names = from.names();
  if (!names) return pass(std::move(names));
  std::optional<Writable> writable;
  if (step != &FolderImport::verify) writable.emplace(step == &FolderImport::copy ? to : from);
  if (step == &FolderImport::copy) remove_unfinished(to);
  for (const auto& name : *names) {
    if (failed_.contains(from.path_of(name))) continue;
    const auto done = from.status(name).and_then([&](const FileStatus& st) -> Result<void> {
      if (S_ISDIR(st.st_mode) && st.st_dev != own->st_dev) {
        return stays(from.path_of(name), "is another file system; unmount it, or move it away");
      }
      if (name == unfinished_name()) return stays(from.path_of(name), "has a name that kinfs needs; rename it");
      return (this->*step)(from, name, st, to);
    });
    note(done);
    if (!done) failed_.insert(from.path_of(name));
  }
  if (step == &FolderImport::copy && is_copy) ::futimens(to.fd(), std::array{own->st_atim, own->st_mtim}.data());
  if (step != &FolderImport::verify) return {};
  if (::fsync(to.fd()) != 0) return failure_at("sync", to.path());
  return is_copy ? check_attributes(from, ".", to) : Result<void>();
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
  const auto present = to.status(name);
  const bool is_there = present.has_value();
  if (S_ISDIR(st.st_mode)) {
    if (is_there && target_ == Target::kInUse && (present->st_mode & ~st.st_mode & (S_IXGRP | S_IXOTH)) != 0) {
      return stays(from.path_of(name), "is more private than " + printable(to.path_of(name)) + "; move it by hand");
    }
    if (!is_there) made_.insert(to.path_of(name));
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
  const bool is_new = target_ == Target::kNew;
  // The mode comes first, so that the files of a private folder are never open to others.
  if (const auto names = to_.names(); is_new && names && names->empty())
    note(copy_attributes(from_, to_, Owner::kMayChange));
  const auto passes = [&](Step step) {
    const auto done = walk(from_, to_, step);
    note(done);
    return is_new ? !has_failed_ : done.has_value();
  };
  const bool is_copied = !has_failed_ && passes(&FolderImport::copy);
  count_ = FileCount("verifying");
  if (!is_copied || !passes(&FolderImport::verify)) {
    complain(fmt::format("nothing was removed: the originals are in {}", printable(from_.path())));
    return kExitAttention;
  }
  note(walk(from_, to_, &FolderImport::remove));
  if (!has_failed_ && ::rmdir(from_.path().c_str()) != 0) note(failure_at("remove", from_.path()));
  fmt::print("imported and verified {}; in a shell that is in the folder, `cd` into it again\n", count_.words());
  if (has_failed_) complain(fmt::format("some originals are still in {}", printable(from_.path())));
  return has_failed_ ? kExitAttention : kExitDone;
}

int import_into(const std::string& originals, const std::string& mount, FolderImport::Target target) {
  const std::filesystem::path path(originals);
  const auto from = OpenPath::folder(path.parent_path()).and_then([&](const OpenPath& above) {
    return above.open_folder(path.filename());
  });
  const auto to = OpenPath::folder(mount);
  if (!from || !to) return give_up((from ? to : from).error());
  return FolderImport(*from, *to, target).run();
}

}  // namespace

int import_folder(const std::string& originals, const std::string& mount) {
  return import_into(originals, mount, FolderImport::Target::kNew);
}

int import_early_files(const std::string& originals, const std::string& mount) {
  return import_into(originals, mount, FolderImport::Target::kInUse);
}

}  // namespace kinfs::daemon
