#include "daemon/cli/files/import.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <map>
#include <set>

#include "daemon/cli/files/local.h"
#include "daemon/cli/files/local_calls.h"
#include "fs/control/channel.h"

namespace kinfs::daemon {
namespace {

class FolderImport {
 public:
  enum class Source : std::uint8_t { kFolder, kEarlyFiles };
  FolderImport(const OpenPath& from, const OpenPath& to, Source source, const IgnoredFiles& local,
               const ImportPlan* plan)
      : from_(from), to_(to), source_(source), local_(local), plan_(plan) {}
  int run();

 private:
  using Step = Result<void> (FolderImport::*)(const OpenPath&, const std::string&, const FileStatus&, const OpenPath&);
  using Stamp = std::tuple<ino_t, off_t, time_t, long>;
  static Stamp stamp_of(const FileStatus& st) { return {st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec}; }
  /// No hard link crosses the border of a local folder, so a file has one copy on each side.
  using LinkKey = std::pair<ino_t, bool>;
  static LinkKey link_key(const FileStatus& st, const OpenPath& to) {
    return {st.st_ino, st.st_nlink > 1 && check_is_local(to).has_value()};
  }
  static Result<void> check_attributes(const OpenPath& from, const std::string& name, const OpenPath& to);

  /// Returns the path of a name in the mount, as IgnoredFiles has it.
  std::string below(const OpenPath& to, const std::string& name) const {
    return to.path_of(name).substr(to_.path_of("").size());
  }
  /// Returns the name that an original folder gets in `to`.
  std::string name_in(const OpenPath& to, const std::string& name) const {
    return plan_ != nullptr && plan_->set_apart.contains(below(to, name + "/")) ? name + kLocalSuffix : name;
  }
  /// Whether the name must have the attributes of its original. Else it may be the cluster's own file.
  bool is_copy_at(const std::string& path) const { return plan_ == nullptr || made_.contains(path); }
  bool is_all_new() const { return source_ == Source::kFolder && plan_ == nullptr; }
  Result<void> apply_rules(const OpenPath& to) const;
  Result<void> copy_folder(const OpenPath& from, const std::string& name, const OpenPath& to);
  Result<void> check_links(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> walk(const OpenPath& from, const OpenPath& to, Step step);
  Result<void> descend(const OpenPath& from, const std::string& name, const OpenPath& to, Step step);
  Result<void> copy(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> verify(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  Result<void> remove(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);
  void note(const Result<void>& done) {
    if (!done && std::exchange(last_error_, done.error().text) != done.error().text) complain(last_error_);
    has_failed_ |= !done;
  }

  const OpenPath &from_, &to_;
  const Source source_;
  const IgnoredFiles& local_;
  const ImportPlan* const plan_;  // see import_folder()
  TwinSearch twins_;
  Keeping keeping_{Keep::kWhatUserMay};
  std::set<std::string> made_;              // paths that this run has made
  std::map<LinkKey, std::string> linked_;   // the first copy of each file with several names, below `to_`
  std::map<LinkKey, ino_t> linked_inodes_;  // of the same files and their copies
  std::map<std::string, Stamp> verified_;  // by the path of the original
  std::set<std::string> failed_;           // paths of originals that stay
  FileCount count_{"copying"};
  Result<void> may_add_;  // fails in and below a folder that is more open in the mount
  std::string last_error_;
  bool has_failed_ = false;
};

/// An interrupted import may have left a read-only folder, or its copy, writable.
void undo_writable(const OpenPath& from, const OpenPath& to) {
  const auto a = from.status(), b = to.status();
  if (!a || !b || (a->st_mode ^ b->st_mode) != S_IWUSR) return;
  ::fchmod((a->st_mode & S_IWUSR) != 0 ? from.fd() : to.fd(), a->st_mode & b->st_mode);
}

/// Makes the unfinished copy a sibling of `name`.
Result<void> finish_beside(const OpenPath& folder, const std::string& name) {
  constexpr std::int64_t kReleaseMs = 3000;  // the mount hears of a close(2) only after the call has returned
  settle::Request request;
  request.mutable_beside()->set_from(unfinished_name());
  request.mutable_beside()->set_to(name);
  Result<settle::Answer> answer;
  wait_until(kReleaseMs, [&] {
    answer = fs::call_mount(folder.fd(), request);
    return answer || answer.error().code != Errc::kNotFound;
  });
  return answer ? Result<void>() : stays(folder.path_of(name), "cannot get a sibling: " + answer.error().text);
}

Result<void> FolderImport::apply_rules(const OpenPath& to) const {
  const auto path = below(to, "");
  if (std::ranges::binary_search(local_.folders, path)) return check_is_local(to);
  if (plan_ == nullptr && !local_.patterns.contains(path)) return {};
  auto about = description_of(to);
  if (!about) return pass(std::move(about));
  if (about->is_top()) complain("note: the cluster keeps " + printable(to.path()) + " local, so no other host gets it");
  if (about->is_local() || !local_.patterns.contains(path)) return {};
  auto set = set_local_patterns(to, local_.patterns.at(path));
  if (!set) set.error().text += "; or import with --share-ignored";
  return set;
}

Result<void> FolderImport::walk(const OpenPath& from, const OpenPath& to, Step step) {
  const bool is_copy = is_all_new() || made_.contains(to.path());
  if (step == &FolderImport::copy && is_copy) undo_writable(from, to);
  // The mode of a mount point says nothing about early files.
  if (step != &FolderImport::remove && may_add_ && (source_ == Source::kFolder || &to != &to_))
    may_add_ = check_keeps_private(from, to);
  auto own = from.status();
  if (!own) return pass(std::move(own));
  auto names = from.names();
  if (!names) return pass(std::move(names));
  std::optional<Writable> writable;
  if (step != &FolderImport::verify) writable.emplace(step == &FolderImport::copy ? to : from);
  if (step == &FolderImport::copy) {
    remove_unfinished(to);
    if (auto applied = apply_rules(to); !applied) return applied;
  }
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
  if (is_copy) return check_attributes(from, ".", to);
  return plan_ != nullptr ? add_user_xattrs(from, to, may_add_) : Result<void>();
}

Result<void> FolderImport::descend(const OpenPath& from, const std::string& name, const OpenPath& to, Step step) {
  auto original = from.open_folder(name);
  auto copied = to.open_folder(name_in(to, name));
  if (!original || !copied) return pass(std::move(original ? copied : original));
  auto above = may_add_;
  if (plan_ != nullptr && plan_->only_equal.contains(below(to, name + "/"))) {
    may_add_ =
        stays(original->path(),
              "is ignored, and has something that the cluster lacks; run the command again, or move that folder away");
  }
  auto done = walk(*original, *copied, step);
  may_add_ = std::move(above);
  return done;
}

Result<void> FolderImport::copy_folder(const OpenPath& from, const std::string& name, const OpenPath& to) {
  if (const auto target = name_in(to, name); !to.status(target)) {
    if (!may_add_) return may_add_;
    made_.insert(to.path_of(target));
    const bool is_in_place = plan_ != nullptr || std::ranges::binary_search(local_.folders, below(to, name + "/"));
    auto made = from.open_folder(name).and_then([&](const OpenPath& like) {
      return (is_in_place ? make_folder_in_place : make_folder_like)(like, to, target, keeping_);
    });
    if (!made) return made;
  }
  return descend(from, name, to, &FolderImport::copy);
}

Result<void> FolderImport::copy(const OpenPath& from, const std::string& name, const FileStatus& st,
                                const OpenPath& to) {
  if (S_ISDIR(st.st_mode)) return copy_folder(from, name, to);
  if (S_ISREG(st.st_mode)) {
    if (auto file = open_unwritten(from, name); !file) return pass(std::move(file));
  }
  const bool is_there = to.status(name).has_value();
  const bool is_sibling = is_there && plan_ != nullptr && plan_->differs(below(to, name));
  if ((!is_there || is_sibling) && !may_add_) return may_add_;
  if (is_sibling) {
    auto done = copy_unfinished(from, name, st, to, keeping_).and_then([&] { return finish_beside(to, name); });
    if (!done) remove_unfinished(to);
    count_.add(1, st.st_size);
    return done;
  }
  const auto first = linked_.find(link_key(st, to));
  const bool is_linked = !is_there && first != linked_.end() && link_below(to_, first->second, to, name);
  if (!is_there && !is_linked) {
    if (auto done = finish_copy(copy_unfinished(from, name, st, to, keeping_), to, name); !done) return done;
  }
  if (!is_there && plan_ != nullptr && (!is_linked || is_copy_at(to_.path_of(first->second))))
    made_.insert(to.path_of(name));
  const bool is_copy = is_copy_at(to.path_of(name));
  if (st.st_nlink > 1 && (is_copy || TwinSearch().find(from, name, st, to) == name))
    linked_.emplace(link_key(st, to), below(to, name));
  if (!is_copy) return {};
  count_.add(1, st.st_size);
  return {};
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
  if (linked_inodes_.try_emplace(link_key(st, to), copied->st_ino).first->second == copied->st_ino) return {};
  return stays(from.path_of(name),
               "is a hard link, but " + printable(to.path_of(name)) + " is a separate copy; remove the copy");
}

Result<void> FolderImport::verify(const OpenPath& from, const std::string& name, const FileStatus& st,
                                  const OpenPath& to) {
  if (S_ISDIR(st.st_mode)) return descend(from, name, to, &FolderImport::verify);
  auto twin = twins_.find(from, name, st, to);
  if (!twin) return pass(std::move(twin));
  if (plan_ != nullptr ? twin->empty() : *twin != name) {
    return stays(from.path_of(name),
                 fmt::format("differs from {}; {}", printable(to.path_of(name)),
                             plan_ != nullptr ? "one has changed meanwhile" : "remove one of them"));
  }
  if (is_copy_at(to.path_of(name))) {
    if (auto kept = check_attributes(from, name, to); !kept) return kept;
    if (auto kept = check_links(from, name, st, to); !kept) return kept;
  } else {
    auto original = from.open(name, O_PATH), present = to.open(*twin, O_PATH);
    if (!original || !present) return pass(std::move(original ? present : original));
    if (auto added = add_user_xattrs(*original, *present, may_add_); !added) return added;
  }
  verified_[from.path_of(name)] = stamp_of(st);
  count_.add(1, st.st_size);
  return {};
}

Result<void> FolderImport::remove(const OpenPath& from, const std::string& name, const FileStatus& st,
                                  const OpenPath& to) {
  const auto path = from.path_of(name);
  if (S_ISDIR(st.st_mode)) {
    if (auto emptied = descend(from, name, to, &FolderImport::remove); !emptied) return emptied;
  } else if (verified_[path] != stamp_of(st) || (is_copy_at(to.path_of(name)) && !check_attributes(from, name, to))) {
    return stays(path, "was changed meanwhile");
  } else if (S_ISREG(st.st_mode)) {
    if (auto file = open_unwritten(from, name); !file) return pass(std::move(file));
  }
  if (::unlinkat(from.fd(), name.c_str(), S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) == 0) return {};
  return errno == ENOTEMPTY && has_failed_ ? Result<void>() : failure_at("remove", path);
}

int FolderImport::run() {
  // The mode comes first, so that the files of a private folder are never open to others.
  if (const auto names = to_.names(); is_all_new() ? names && names->empty() : plan_ != nullptr && is_untouched(to_))
    note(copy_attributes(from_, to_, keeping_));
  const auto passes = [&](Step step) {
    const auto done = walk(from_, to_, step);
    note(done);
    return source_ == Source::kEarlyFiles ? done.has_value() : !has_failed_;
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

}  // namespace

Result<OpenPath> open_originals(const std::string& path) {
  const std::filesystem::path whole(path);
  return OpenPath::folder(whole.parent_path()).and_then([&](const OpenPath& above) {
    return above.open_folder(whole.filename());
  });
}

int import_folder(const OpenPath& originals, const OpenPath& mount, const IgnoredFiles& local, const ImportPlan* plan) {
  return FolderImport(originals, mount, FolderImport::Source::kFolder, local, plan).run();
}

int import_early_files(const std::string& originals, const std::string& mount) {
  const auto from = open_originals(originals);
  const auto to = OpenPath::folder(mount);
  if (!from || !to) return give_up((from ? to : from).error());
  return FolderImport(*from, *to, FolderImport::Source::kEarlyFiles, {}, nullptr).run();
}

}  // namespace kinfs::daemon
