#include "daemon/cli/import/import.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <set>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/ignore/git_index.h"
#include "daemon/cli/import/import_survey.h"
#include "daemon/cli/local/local.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/local/per_host.h"
#include "fs/control/channel.h"
#include "fs/format/cache_marks.h"
#include "fs/format/file_time.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kImportBatchMs = 3000;

class FolderImport : public TreeCopy {
 public:
  enum class Source : std::uint8_t { kFolder, kEarlyFiles };
  FolderImport(const OpenPath& from, const OpenPath& to, Source source, const ImportJob& job)
      : TreeCopy(to, Keep::kWhatUserMay),
        from_(from),
        to_(to),
        source_(source),
        job_(job),
        local_(job.local),
        plan_(job.plan) {}
  int run();

 private:
  using Mark = ImportRecord::Mark;
  /// A file that has passed step 3 under all of its paths.
  struct Original {
    std::vector<std::string> paths;
    OriginalStamp stamp;
    std::vector<FileStamp> copies = {};  // of the same names in the mount
  };

  bool is_all_new() const { return source_ == Source::kFolder && plan_ == nullptr; }
  /// Returns the path of an original below the top.
  std::string path_of(const OpenPath& from, const std::string& name) const {
    return from.path_of(name).substr(from_.path_of("").size());
  }
  std::string path_of(const CopyItem& item) const { return path_of(item.from, item.name); }
  ImportRecord::Key key_of(const CopyItem& item) const { return ImportRecord::key_of(path_of(item), item.st); }
  Result<void> mark(Mark what, const CopyItem& item) { return record_.mark(what, path_of(item), item.st); }
  std::string name_for(const OpenPath& from, const std::string& name, const OpenPath& to) override;
  /// Does as descend(), with `may_add_` set for that folder.
  Result<void> enter(const CopyItem& item, const FolderStep& step);
  /// Calls `step` for the original at `path` below `from`.
  Result<void> reach(const OpenPath& from, const OpenPath& to, const std::string& path, const Step& step);
  /// Whether the name is free because somebody has removed or moved its copy. The original is then outdated.
  Result<bool> is_gone(const CopyItem& item);
  /// Records the original's attributes. Fails if they have changed since its arrival, and the copy has others. These
  /// are not replaced, because they may have been set in the mount.
  Result<void> track_attributes(const CopyItem& item, const ImportRecord::Key& key);

  // Step 1.
  Result<void> lay_out_top(const FileStatus& st);
  Result<void> lay_out(const OpenPath& from, const OpenPath& to);
  Result<void> lay_out_folder(const CopyItem& item);
  Result<void> announce(const OpenPath& from, const std::string& name);
  Result<void> make_folder(const CopyItem& item) override;
  Result<void> meet_folder(const CopyItem& item, const OpenPath& from, const OpenPath& to);
  Result<void> apply_rules(const OpenPath& to) const;

  // Steps 2 and 3.
  Result<void> copy(const CopyItem& item) override;
  Result<void> take_folder(const OpenPath& from, const OpenPath& to, const ImportRecord::Key& key);
  Result<void> take_file(const CopyItem& item);
  Result<void> take_name(const CopyItem& item, Original& original);
  Result<void> make_verified(const CopyItem& item);
  Result<void> make_file(const CopyItem& item) override;
  Result<bool> meet(const CopyItem& item, const FileStatus& present) override;
  /// No hard link crosses the border of a local folder, so a file has one copy on each side.
  int link_group(const CopyItem& item) const override { return check_is_local(item.to) ? 1 : 0; }

  // Steps 4 to 6.
  Result<void> sync_batch();
  void end_batch();
  Result<void> look_again(const std::string& path, const FileStamp& copy);
  void remove(const Original& original);
  bool goes_last(const std::string& path) const;
  Result<void> remove_folders(const OpenPath& from, const OpenPath& to);
  Result<void> remove_top();

  const OpenPath &from_, &to_;
  const Source source_;
  const ImportJob& job_;
  const IgnoredFiles& local_;
  const ImportPlan* const plan_;
  std::string data_dir_;
  ImportRecord::Key store_{};
  ImportRecord record_;
  TwinSearch twins_;
  std::map<ino_t, std::vector<std::string>> links_;  // paths of files with several; empty after their turn
  std::set<std::string> ignore_files_;               // paths, with those of included files
  std::set<std::string> outdated_;                   // paths of originals whose copies were changed or removed
  std::map<std::string, std::int64_t> kept_times_;   // by the path of a folder that the mount had before
  struct Batch {
    std::vector<Original> originals;
    std::vector<std::string> siblings;  // paths of originals
    std::set<std::string> folders;      // below the mount
    std::uint64_t bytes = 0, most_bytes = 0;
    std::int64_t end_ms = 0;
  } batch_;
  std::vector<Original> safe_;  // have passed step 5
  FileCount count_{"copying"};
  Result<void> may_add_;     // fails in and below a folder that is more open in the mount
  bool is_stopped_ = false;  // by a failure that all further files would have too
};

bool is_empty_folder(const OpenPath& folder) {
  const auto names = folder.names();
  return names && names->empty();
}

std::optional<std::int64_t> time_of_folder(const OpenPath& folder) {
  const auto st = folder.status();
  return st ? std::optional(fs::stored_time(st->st_mtim)) : std::nullopt;
}

/// The time of a folder does not count.
Result<void> check_imported_attributes(const CopyItem& item) {
  auto original = item.from.open(item.name, O_PATH), copied = item.to.open(item.new_name, O_PATH);
  if (!original || !copied) return pass(std::move(original ? copied : original));
  auto attribute = differing_attribute(*original, *copied);
  if (!attribute) return pass(std::move(attribute));
  if (attribute->empty() || (S_ISDIR(item.st.st_mode) && *attribute == kDifferingTime)) return {};
  return stays(original->path(),
               fmt::format("differs from {} in its {}; give both the same", printable(copied->path()), *attribute));
}

/// See ImportRecord::attributes(). Most files have 0, and so need no line in the record.
Result<std::int64_t> attributes_digest(const CopyItem& item) {
  auto xattrs = item.from.open(item.name, O_PATH).and_then(read_xattrs);
  if (!xattrs) return pass(std::move(xattrs));
  const auto& st = item.st;
  auto text = S_ISDIR(st.st_mode) ? fmt::format("{} {} {}", st.st_mode | S_IWUSR, st.st_uid, st.st_gid) : "";
  for (const auto& [name, value] : *xattrs) {
    if (!is_label(name)) text += fmt::format(" {}={}", name, to_hex(value));
  }
  std::int64_t digest = 0;
  if (!text.empty()) std::memcpy(&digest, short_sha256(text).data(), sizeof digest);
  return digest;
}

/// An interrupt may have left a read-only folder writable.
void undo_writable(const OpenPath& folder, const ImportRecord::Folder* first) {
  if (first == nullptr || (first->mode & S_IWUSR) != 0) return;
  if (folder.status().value_or(FileStatus{}).st_mode == (first->mode | S_IWUSR)) ::fchmod(folder.fd(), first->mode);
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

std::string FolderImport::name_for(const OpenPath& from, const std::string& name, const OpenPath& to) {
  // A name may have gone with another link of its file, since the folder was listed.
  const auto st = from.status(name);
  if (is_stopped_ || outdated_.contains(path_of(from, name)) || (!st && st.error().code == Errc::kNotFound)) return "";
  const auto path = below(to, name + "/");
  const bool is_set_apart = local_.trashes.contains(path) || (plan_ != nullptr && plan_->set_apart.contains(path));
  return is_set_apart ? name + kLocalSuffix : name;
}

Result<void> FolderImport::enter(const CopyItem& item, const FolderStep& step) {
  return descend(item, [&](const OpenPath& from, const OpenPath& to) {
    auto above = may_add_;
    if (plan_ != nullptr && plan_->only_equal.contains(below(to, ""))) {
      may_add_ = stays(
          from.path(),
          "is ignored, and has something that the cluster lacks; run the command again, or move that folder away");
    }
    if (may_add_) may_add_ = check_keeps_private(from, to);
    auto done = step(from, to);
    may_add_ = std::move(above);
    return done;
  });
}

Result<void> FolderImport::reach(const OpenPath& from, const OpenPath& to, const std::string& path, const Step& step) {
  const auto name = path.substr(0, path.find('/'));
  auto st = from.status(name);
  if (!st) return pass(std::move(st));
  const CopyItem item{from, name, *st, to, name_for(from, name, to)};
  if (name == path) return step(item);
  return enter(item,
               [&](const OpenPath& a, const OpenPath& b) { return reach(a, b, path.substr(name.size() + 1), step); });
}

Result<bool> FolderImport::is_gone(const CopyItem& item) {
  if (!record_.has_all_arrived(item.from, item.name, path_of(item))) return false;
  auto present = item.to.status(item.new_name);
  if (present || present.error().code != Errc::kNotFound) return present.map([](const FileStatus&) { return false; });
  outdated_.insert(path_of(item));
  return true;
}

Result<void> FolderImport::track_attributes(const CopyItem& item, const ImportRecord::Key& key) {
  auto digest = attributes_digest(item);
  if (!digest) return pass(std::move(digest));
  if (*digest == record_.attributes(key)) return {};
  const bool is_folder = S_ISDIR(item.st.st_mode);
  if (record_.has_arrived(key, !is_folder) && item.to.status(item.new_name)) {
    auto twin = is_folder ? item.new_name : twins_.find(item.from, item.name, item.st, item.to);
    if (!twin) return pass(std::move(twin));
    if (twin->empty()) return {};  // the original is outdated, and stays
    if (auto same = check_imported_attributes({item.from, item.name, item.st, item.to, *twin}); !same) return same;
  }
  return record_.mark_attributes(key, *digest);
}

Result<void> FolderImport::apply_rules(const OpenPath& to) const {
  const auto path = below(to, "");
  if (std::ranges::binary_search(local_.folders, path)) return check_is_local(to);
  const bool has_rules = local_.patterns.contains(path) || local_.file_rules.contains(path);
  if (plan_ == nullptr && !has_rules) return {};
  auto about = description_of(to);
  if (!about) return pass(std::move(about));
  if (about->is_top()) complain("note: the cluster keeps " + printable(to.path()) + " local, so no other host gets it");
  if (about->is_local() || !has_rules) return {};
  auto set = local_.patterns.contains(path) ? set_local_patterns(to, local_.patterns.at(path)) : Result<void>();
  // Other hosts may share such a file already, and the ignore file of one device must not end that.
  if (set && local_.file_rules.contains(path))
    set = set_file_rules(to, local_.file_rules.at(path), plan_ == nullptr ? Scope::kAllHosts : Scope::kThisHost);
  if (!set) set.error().text += "; or import with --share-ignored";
  return set;
}

Result<void> FolderImport::lay_out_top(const FileStatus& st) {
  // The mode of a mount point says nothing about early files.
  if (source_ == Source::kEarlyFiles) return lay_out(from_, to_);
  auto done = record_.open(to_.path(), store_, /*writes=*/true);
  const auto key = ImportRecord::key_of("", st);
  for (const auto* top : {&from_, &to_}) undo_writable(*top, record_.folder(key));
  // The mode comes first, so that the files of a private folder are never open to others.
  if (done && !record_.has_arrived(key, false) &&
      (is_all_new() || record_.folder(key) != nullptr ? is_empty_folder(to_) : is_untouched(to_))) {
    done = record_.mark(Mark::kBegun, "", st);
    if (done) done = record_.sync();
    if (done) done = copy_attributes(from_, to_, keeping());
  }
  if (done) done = track_attributes({from_, ".", st, to_, "."}, key);
  if (done) done = record_.mark(Mark::kMade, "", st);
  may_add_ = check_keeps_private(from_, to_);
  return done ? lay_out(from_, to_) : done;
}

Result<void> FolderImport::lay_out(const OpenPath& from, const OpenPath& to) {
  // Each host adds its own local files. That is no change of a folder that was equal, or is an empty local one.
  const auto time_ns = plan_ != nullptr ? time_of_folder(from) : std::nullopt;
  if (time_ns && (time_ns == time_of_folder(to) || (is_empty_folder(to) && check_is_local(to))))
    kept_times_[path_of(from, "")] = *time_ns;
  const Writable writable(to);
  remove_unfinished(to);
  if (auto applied = apply_rules(to); !applied) return applied;
  return each_name(from, to, [this](const CopyItem& item) {
    if (S_ISDIR(item.st.st_mode)) return lay_out_folder(item);
    if (item.st.st_nlink > 1) links_[item.st.st_ino].push_back(path_of(item));
    return Result<void>();
  });
}

Result<void> FolderImport::lay_out_folder(const CopyItem& item) {
  const bool is_new = !item.to.status(item.new_name);
  if (auto gone = is_new ? is_gone(item) : false; !gone || *gone) return gone.map([](bool) {});
  auto done = item.name == item.new_name ? Result<void>() : mark(Mark::kSetApart, item);
  if (done) done = is_new ? make_folder(item) : descend(item, std::bind_front(&FolderImport::meet_folder, this, item));
  if (!done) return done;
  return enter(item, [&](const OpenPath& from, const OpenPath& to) {
    const bool adds = plan_ != nullptr && !is_new && !record_.has_arrived(key_of(item), false);
    auto ready = adds ? add_user_xattrs(from, to, may_add_) : Result<void>();
    if (ready) ready = track_attributes(item, key_of(item));
    if (ready) ready = mark(Mark::kMade, item);
    return ready ? lay_out(from, to) : ready;
  });
}

/// Marks a folder and all folders below it, so that one sync serves them all.
Result<void> FolderImport::announce(const OpenPath& from, const std::string& name) {
  const auto folder = from.open_folder(name);
  if (!folder) return {};
  auto done = folder->status().and_then(
      [&](const FileStatus& st) { return record_.mark(Mark::kBegun, path_of(from, name), st); });
  for (const auto& one : folder->names().value_or(std::vector<std::string>())) {
    if (done) done = announce(*folder, one);
  }
  return done;
}

Result<void> FolderImport::make_folder(const CopyItem& item) {
  auto done = may_add_;
  if (done && record_.folder(key_of(item)) == nullptr)
    done = announce(item.from, item.name).and_then([this] { return record_.sync(); });
  if (!done) return done;
  const bool is_in_place =
      plan_ != nullptr || std::ranges::binary_search(local_.folders, below(item.to, item.new_name + "/"));
  done = item.from.open_folder(item.name).and_then([&](const OpenPath& like) {
    return (is_in_place ? make_folder_in_place : make_folder_like)(like, item.to, item.new_name, keeping());
  });
  return done ? check_imported_attributes(item) : done;
}

Result<void> FolderImport::meet_folder(const CopyItem& item, const OpenPath& from, const OpenPath& to) {
  const auto* first = record_.folder(key_of(item));
  for (const auto* folder : {&from, &to}) undo_writable(*folder, first);
  if (record_.has_arrived(key_of(item), false)) return {};
  if (first == nullptr) {
    return is_all_new() ? check_imported_attributes(item).and_then([&] { return mark(Mark::kBegun, item); })
                        : Result<void>();
  }
  // make_folder_in_place() may have been interrupted.
  const auto mode = to.status().value_or(FileStatus{}).st_mode;
  const bool is_bare = ((mode ^ item.st.st_mode) & (S_IRWXG | S_IRWXO)) == 0 && is_empty_folder(to);
  return is_bare ? copy_attributes(from, to, keeping()) : Result<void>();
}

Result<void> FolderImport::copy(const CopyItem& item) {
  if (S_ISDIR(item.st.st_mode))
    return enter(item, [&](const OpenPath& from, const OpenPath& to) { return take_folder(from, to, key_of(item)); });
  const bool is_full = job_.moves && batch_.bytes + item.st.st_size > batch_.most_bytes;
  if (!batch_.originals.empty() && (is_full || detail::mono_now_ms() >= batch_.end_ms)) end_batch();
  if (is_stopped_) return {};
  auto done = take_file(item);
  const auto is = [&done](int error) { return !done && done.error().text.ends_with(std::strerror(error)); };
  if (!is(ENOSPC) && !is(ENOTCONN)) return done;
  if (is(ENOSPC)) done.error().text += "; make room, or wait some minutes for that of an interrupted copy";
  end_batch();
  is_stopped_ = true;
  return done;
}

Result<void> FolderImport::take_folder(const OpenPath& from, const OpenPath& to, const ImportRecord::Key& key) {
  auto done = fill(from, to, /*sets_times=*/false);
  const auto* first = record_.folder(key);
  const auto kept = kept_times_.extract(path_of(from, ""));
  if (first != nullptr || (kept && kept.mapped() != time_of_folder(to))) {
    const auto time = fs::file_time(first != nullptr ? first->mtime_ns : kept.mapped());
    ::futimens(to.fd(), std::array{timespec{0, UTIME_OMIT}, time}.data());
  }
  batch_.folders.insert(below(to, ""));
  return done;
}

Result<void> FolderImport::take_file(const CopyItem& item) {
  Original original{{}, original_stamp_of(item.st)};
  Result<void> done;
  if (const auto names = links_.find(item.st.st_ino); names == links_.end()) {
    done = take_name(item, original);
  } else {
    auto here = std::exchange(may_add_, source_ == Source::kFolder ? check_keeps_private(from_, to_) : Result<void>());
    std::set<int> groups;
    const auto take = [&](const CopyItem& one) {
      groups.insert(link_group(one));
      return take_name(one, original);
    };
    for (const auto& path : std::exchange(names->second, {})) {
      if (done) done = reach(from_, to_, path, take);
    }
    if (done && groups.size() > 1)
      keeping().leave_out("the hard link between the local and the shared names", item.source());
    may_add_ = std::move(here);
  }
  if (!done || original.paths.empty()) return done;
  batch_.bytes += item.st.st_size;
  batch_.originals.push_back(std::move(original));
  return {};
}

Result<void> FolderImport::take_name(const CopyItem& item, Original& original) {
  if (original_stamp_of(item.st) != original.stamp) return stays(item.source(), "was changed meanwhile");
  if (S_ISREG(item.st.st_mode)) {
    if (auto file = open_unwritten(item.from, item.name); !file) return pass(std::move(file));
  }
  if (auto gone = is_gone(item); !gone || *gone) return gone.map([](bool) {});
  if (auto tracked = track_attributes(item, key_of(item)); !tracked) return tracked;
  if (job_.prepare) job_.prepare(path_of(item));
  const Writable writable(item.to);
  batch_.folders.insert(below(item.to, ""));
  if (auto done = TreeCopy::copy(item); !done || outdated_.contains(path_of(item))) return done;
  original.paths.push_back(path_of(item));
  original.copies.push_back(stamp_of(item.to.status(item.new_name).value_or(FileStatus{})));
  count_.add(1, item.st.st_size);
  return {};
}

/// Makes the unfinished copy, and compares it.
Result<void> FolderImport::make_verified(const CopyItem& item) {
  const CopyItem unfinished{item.from, item.name, item.st, item.to, unfinished_name()};
  auto is_same = copy_unfinished(item.from, item.name, item.st, item.to, keeping()).and_then([&] {
    return has_same_content(unfinished);
  });
  if (!is_same) return pass(std::move(is_same));
  if (item.from.status(item.name).map(original_stamp_of) != original_stamp_of(item.st))
    return stays(item.source(), "was changed meanwhile");
  if (!*is_same) return stays(item.source(), "differs from its new copy; check the disk, and try again");
  return check_imported_attributes(unfinished);
}

Result<void> FolderImport::make_file(const CopyItem& item) {
  if (!may_add_) return may_add_;
  if (const auto* first = first_copy(item)) {
    if (link_below(to_, *first, item.to, item.new_name)) {
      auto is_same = has_same_content(item);
      if (!is_same) return pass(std::move(is_same));
      return *is_same ? mark(Mark::kMade, item) : stays(item.target(), "was changed meanwhile");
    }
    // The first name may be a file of the cluster, to which this user may not link.
    if (errno != EPERM) return failure_at("link", item.target());
    keeping().leave_out("the hard link", item.source());
  }
  auto done = make_verified(item).and_then([&] { return mark(Mark::kBegun, item); });
  done = finish_copy(std::move(done), item.to, item.new_name);
  const auto marked = mark(done ? Mark::kMade : Mark::kCancelled, item);
  return done ? marked : done;
}

Result<bool> FolderImport::meet(const CopyItem& item, const FileStatus& present) {
  const bool has_arrived = record_.has_arrived(key_of(item), true);
  if (!has_arrived && plan_ != nullptr && plan_->differs(below(item.to, item.name))) {
    auto done = may_add_ ? make_verified(item) : may_add_;
    if (done) done = finish_beside(item.to, item.name);
    done ? batch_.siblings.push_back(path_of(item)) : remove_unfinished(item.to);
    return done.map([] { return false; });
  }
  auto twin = twins_.find(item.from, item.name, item.st, item.to);
  if (!twin) return pass(std::move(twin));
  Result<void> done;
  if (has_arrived) {
    if (twin->empty()) outdated_.insert(path_of(item));
  } else if (plan_ != nullptr ? twin->empty() : *twin != item.name) {
    done = stays(item.source(), fmt::format("differs from {}; {}", printable(item.target()),
                                            plan_ != nullptr ? "one has changed meanwhile" : "remove one of them"));
  } else if (plan_ != nullptr) {
    auto original = item.from.open(item.name, O_PATH), found = item.to.open(*twin, O_PATH);
    if (!original || !found) return pass(std::move(original ? found : original));
    done = add_user_xattrs(*original, *found, may_add_);
  } else if (const auto* first = first_copy(item);
             first != nullptr && to_.status(*first).value_or(FileStatus{}).st_ino != present.st_ino) {
    done = stays(item.source(),
                 "is a hard link, but " + printable(item.target()) + " is a separate copy; remove the copy");
  } else {
    done = check_imported_attributes(item);
  }
  if (done) done = mark(Mark::kMade, item);
  return done.map([&] { return *twin == item.name; });
}

Result<void> FolderImport::sync_batch() {
  TwinSearch search;  // lists each folder once for all of its new siblings
  const auto find_sibling = [&](const CopyItem& item) {
    return search.find(item.from, item.name, item.st, item.to).and_then([&](const std::string& twin) -> Result<void> {
      return twin.empty() ? stays(item.target(), "was changed meanwhile") : mark(Mark::kMade, item);
    });
  };
  for (const auto& path : batch_.siblings) {
    if (auto found = reach(from_, to_, path, find_sibling); !found) return found;
  }
  for (const auto& path : batch_.folders) {
    if (auto synced = open_folder_of(to_, path).and_then(sync_folder); !synced) return synced;
  }
  const auto store = OpenPath::folder(data_dir_);
  if (!store) ::sync();  // the directory is closed to this user
  if (store && ::syncfs(store->fd()) != 0) return failure_at("sync", data_dir_);
  return record_.commit();
}

void FolderImport::end_batch() {
  if (is_stopped_) return;
  const auto began_ms = detail::mono_now_ms();
  const auto synced = sync_batch();
  note(synced);
  is_stopped_ = !synced;
  if (is_stopped_) return;
  for (auto& one : batch_.originals) {
    const bool goes =
        job_.moves && std::ranges::none_of(one.paths, [this](const auto& path) { return goes_last(path); });
    goes ? remove(one) : safe_.push_back(std::move(one));
  }
  if (job_.moves) (void)::syncfs(from_.fd());  // some file systems free the room only then
  // A sync of a large folder is slow, and must not take most of the time.
  const auto now_ms = detail::mono_now_ms();
  batch_ = {.most_bytes = room_for_blocks(data_dir_) / 4,
            .end_ms = now_ms + std::max(kImportBatchMs, 5 * (now_ms - began_ms))};
}

/// Hours may have passed since step 3. Finds the original outdated if the mount no longer has its bytes.
Result<void> FolderImport::look_again(const std::string& path, const FileStamp& copy) {
  if (to_.status(path).map(stamp_of) == copy) return {};
  return reach(from_, to_, path, [&](const CopyItem& item) -> Result<void> {
    if (item.to.status(item.new_name).map(stamp_of) == copy) return {};
    auto twin = TwinSearch().find(item.from, item.name, item.st, item.to);
    if (!twin && twin.error().code != Errc::kNotFound) return pass(std::move(twin));
    if (!twin || twin->empty()) outdated_.insert(path);
    return {};
  });
}

void FolderImport::remove(const Original& original) {
  std::vector<std::string> paths;
  for (std::size_t i = 0; i < original.paths.size(); ++i) {
    if (const auto seen = look_again(original.paths[i], original.copies[i]); !seen) return note(seen);
    if (!outdated_.contains(original.paths[i])) paths.push_back(original.paths[i]);
  }
  note(remove_original(from_, paths, original.stamp));
}

/// Whether find_ignored() reads the file. It tells a project from a virtual environment by all names in the folder.
bool FolderImport::goes_last(const std::string& path) const {
  const auto name = last_name_of(path);
  return name == ".gitignore" || name == ".stignore" || ignore_files_.contains(path) || name == ".git" ||
         is_read_from_git(path) || name == fs::kCacheTagName ||
         from_.status(path.substr(0, path.size() - name.size()) + fs::kVenvMarkName).has_value();
}

Result<void> FolderImport::remove_folders(const OpenPath& from, const OpenPath& to) {
  const Writable writable(from);
  return each_name(from, to, [this](const CopyItem& item) -> Result<void> {
    if (!S_ISDIR(item.st.st_mode)) return failures() == 0 ? stays(item.source(), "has come meanwhile") : Result<void>();
    auto done = descend(item, std::bind_front(&FolderImport::remove_folders, this));
    if (!done || ::unlinkat(item.from.fd(), item.name.c_str(), AT_REMOVEDIR) == 0) return done;
    const auto next = outdated_.lower_bound(path_of(item) + "/");
    const bool may_stay = failures() != 0 || (next != outdated_.end() && next->starts_with(path_of(item) + "/"));
    return errno == ENOTEMPTY && may_stay ? done : failure_at("remove", item.source());
  });
}

Result<void> FolderImport::remove_top() {
  if (outdated_.empty()) {
    if (::rmdir(from_.path().c_str()) != 0) return failure_at("remove", from_.path());
  } else {
    std::string kept;
    for (int number = 1; kept.empty() || path_exists(kept); ++number)
      kept = fmt::format("{}.kinfs-outdated-{}", to_.path(), number);
    if (::rename(from_.path().c_str(), kept.c_str()) != 0) return failure_at("rename", from_.path());
    print_paths("Changed, moved or removed in the mount since they were copied, and left so",
                {outdated_.begin(), outdated_.end()});
    fmt::print("The mount may lack the original versions, so these stay in {}.\n", printable(kept));
  }
  if (source_ == Source::kEarlyFiles) return {};
  return sync_folder_of(from_.path()).map([this] { ::unlink((to_.path() + kImportRecordSuffix).c_str()); });
}

int FolderImport::run() {
  const auto status = status_at(socket_of_mount(job_.place, ""));
  data_dir_ = status ? status->disk.path : "";
  if (!status && source_ == Source::kFolder) return give_up(status.error());
  if (status) store_ = ImportRecord::store_of(*status, volume_at(job_.place));
  for (const auto& [folder, file] : local_.files) {
    for (const auto& line : file.lines)
      ignore_files_.insert(line.source.substr(0, line.source.find(':', folder.size())));
  }
  const auto copied = from_.status().and_then([this](const FileStatus& st) {
    if (auto ready = lay_out_top(st); !ready) return ready;
    end_batch();
    return take_folder(from_, to_, ImportRecord::key_of("", st));
  });
  note(copied);
  if (copied) end_batch();
  keeping().print_notes();
  if (!copied || is_stopped_ || (source_ == Source::kFolder && failures() != 0)) {
    complain(fmt::format(
        "{} are in {}",
        job_.moves ? "the files that are not in the mount yet" : "nothing was removed in this run: the originals",
        printable(from_.path())));
    return kExitAttention;
  }
  // An ignore file goes before the files that make exceptions from it: deeper ones, includes, and git's index.
  std::ranges::stable_sort(safe_, {}, [this](const Original& one) {
    const auto& path = one.paths.front();
    const bool is_main = path.ends_with(".gitignore") || path.ends_with(".stignore");
    return !goes_last(path) ? 0 : is_main ? path.size() : SIZE_MAX;
  });
  for (auto& one : safe_) remove(one);
  note(remove_folders(from_, to_));
  if (failures() == 0) note(remove_top());
  fmt::print("imported and verified {}; in a shell that is in the folder, `cd` into it again\n", count_.words());
  if (failures() != 0) complain(fmt::format("some originals are still in {}", printable(from_.path())));
  return failures() != 0 ? kExitAttention : kExitDone;
}

}  // namespace

int import_folder(const OpenPath& originals, const OpenPath& mount, const ImportJob& job) {
  return FolderImport(originals, mount, FolderImport::Source::kFolder, job).run();
}

int import_early_files(const std::string& originals, const std::string& mount) {
  const auto from = open_originals(originals);
  const auto to = OpenPath::folder(mount);
  if (!from || !to) return give_up((from ? to : from).error());
  const IgnoredFiles none;
  return FolderImport(*from, *to, FolderImport::Source::kEarlyFiles, {none, mount}).run();
}

}  // namespace kinfs::daemon
