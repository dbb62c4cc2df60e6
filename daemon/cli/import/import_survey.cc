#include "daemon/cli/import/import_survey.h"

#include <fcntl.h>
#include <sys/vfs.h>

#include <filesystem>

#include "daemon/cli/import/originals.h"
#include "fs/format/links.h"
#include "fs/format/xattrs.h"
#include "fs/merge/siblings.h"
#include "storage/base/whole_file.h"
#include "storage/disk/disk_room.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint64_t kRowBytesOfName = 2048, kRecordBytesOfName = 128;

class OriginalsCheck {
 public:
  OriginalsCheck(ImportSurvey& out, Removals removals) : out_(out), removals_(removals) {}
  Result<void> check_folder(const OpenPath& folder);

 private:
  static Result<void> check_attributes(const OpenPath& file);
  Result<void> check(const OpenPath& folder, const FileStatus& above, const std::string& name);
  Result<void> count(const std::string& path, const FileStatus& st);

  ImportSurvey& out_;
  const Removals removals_;
  const uid_t user_ = ::geteuid();
  std::map<ino_t, nlink_t> names_;  // so far, of files with several
};

Result<void> OriginalsCheck::check_attributes(const OpenPath& file) {
  struct statx more {};
  if (::statx(file.fd(), "", AT_EMPTY_PATH, 0, &more) == 0 &&
      (more.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND)) != 0)
    return stays(file.path(), "cannot be removed; run `chattr -ia` on it, or move it away");
  auto all = read_xattrs(file);
  if (!all) return pass(std::move(all));
  if (::geteuid() != 0 && all->contains(fs::kCapability))
    return stays(file.path(), "has capabilities, which only root can copy; move it away");
  fs::Xattrs stored;
  for (const auto& [name, value] : *all) {
    if (is_label(name) || name == fs::kAccessAcl) continue;
    if (const auto fits = fs::check_room(stored, name, value); !fits)
      return stays(file.path(), "cannot be copied: " + fits.error().text + "; remove some with `setfattr -x`");
    stored[name].value = value;
  }
  return {};
}

Result<void> OriginalsCheck::count(const std::string& path, const FileStatus& st) {
  const auto bytes = static_cast<std::uint64_t>(std::min(st.st_size, st.st_blocks * 512));
  const auto seen = st.st_nlink > 1 ? ++names_[st.st_ino] : 1;
  out_.files.add(1, st.st_size);
  if (seen == 1) {
    out_.all_bytes += bytes;
    out_.staying_bytes += bytes;
    out_.largest_bytes = std::max(out_.largest_bytes, bytes);
    if (bytes <= fs::kInlineBytes) out_.small_bytes += bytes;
  }
  if (seen == st.st_nlink) out_.staying_bytes -= std::min(bytes, out_.staying_bytes);
  if (seen != fs::kMostLinks + 1) return {};
  return stays(path, fmt::format("has more than {} hard links; replace some by copies", fs::kMostLinks));
}

Result<void> OriginalsCheck::check(const OpenPath& folder, const FileStatus& above, const std::string& name) {
  const auto path = folder.path_of(name);
  if (name == kRemovalFolder && removals_ == Removals::kPassOver) return {};
  if (name == kRemovalFolder || name == unfinished_name()) return stays(path, "has a name that kinfs needs; rename it");
  if (name.size() > fs::kMaxNameBytes) return stays(path, "has a name of more than 255 bytes; rename it");
  auto st = folder.status(name);
  if (!st) return pass(std::move(st));
  ++out_.names;
  if (user_ != 0 && (above.st_mode & S_ISVTX) != 0 && above.st_uid != user_ && st->st_uid != user_)
    return stays(path, "is not yours to remove; change its owner, or import as root");
  if (user_ != 0 && (S_ISCHR(st->st_mode) || S_ISBLK(st->st_mode)))
    return stays(path, "is a device, which only root can copy; move it away");
  const bool is_folder = S_ISDIR(st->st_mode);
  if (is_folder && st->st_dev != above.st_dev)
    return stays(path, "is another file system; unmount it, or move it away");
  if (auto counted = is_folder ? Result<void>() : count(path, *st); !counted) return counted;
  auto file = is_folder              ? folder.open_folder(name)
              : S_ISREG(st->st_mode) ? open_unwritten(folder, name)
                                     : folder.open(name, O_PATH);
  if (!file && file.error().code == Errc::kRefused) file.error().text += "; make it readable, or move it away";
  if (!file) return pass(std::move(file));
  return is_folder ? check_folder(*file) : check_attributes(*file);
}

Result<void> OriginalsCheck::check_folder(const OpenPath& folder) {
  if (removals_ == Removals::kUndo) undo_removal(folder);
  auto st = folder.status();
  if (!st) return pass(std::move(st));
  auto names = folder.names();
  if (!names) return pass(std::move(names));
  if (auto good = check_attributes(folder); !good) return good;
  if (!names->empty() && user_ != 0 && st->st_uid != user_ && ::faccessat(folder.fd(), ".", W_OK, 0) != 0)
    return stays(folder.path(), "has files that are not yours to remove; change its owner, or import as root");
  for (const auto& name : *names) {
    if (const auto good = check(folder, *st, name); !good && good.error().code != Errc::kNotFound)
      (good.error().code == Errc::kBusy ? out_.busy : out_.obstacles).push_back(good.error().text);
  }
  return {};
}

/// Subvolumes of Btrfs and datasets of ZFS have devices of their own, but show the free space that they share.
bool shares_free_space(const OpenPath& folder, const std::string& path) {
  constexpr std::int64_t kBtrfs = 0x9123683E, kZfs = 0x2FC12FC1, kDriftBytes = 64 << 20;
  FileStatus st{};
  if (::stat(path.c_str(), &st) == 0 && folder.status().value_or(FileStatus{}).st_dev == st.st_dev) return true;
  using Disk = struct statfs;
  Disk a{}, b{};
  if (::fstatfs(folder.fd(), &a) != 0 || ::statfs(path.c_str(), &b) != 0 || a.f_type != b.f_type) return false;
  const auto free_of = [](const Disk& disk) { return static_cast<std::int64_t>(disk.f_bavail) * disk.f_bsize; };
  return (a.f_type == kBtrfs || a.f_type == kZfs) && std::abs(free_of(a) - free_of(b)) < kDriftBytes;
}

}  // namespace

ImportSurvey survey_originals(const OpenPath& top, Removals removals) {
  ImportSurvey out;
  if (const auto good = OriginalsCheck(out, removals).check_folder(top); !good)
    out.obstacles.push_back(good.error().text);
  return out;
}

std::uint64_t room_for_blocks(const std::string& path) {
  const auto disk = usage_of_disk(path);
  return disk.free_bytes - std::min(disk.free_bytes, kBlockReserves * reserve_of(disk.total_bytes));
}

Result<void> check_import_room(const OpenPath& top, const ImportSurvey& survey, const ImportRoom& room) {
  if (survey.names == 0) return {};
  std::filesystem::path place = room.data_dir;
  while (place.has_relative_path() && !path_exists(place)) place = place.parent_path();
  const auto disk = usage_of_disk(place);
  const auto reserve = reserve_of(disk.total_bytes);
  // Small files lie in rows, and the database's log holds the latest rows several times.
  const auto own = kBlockReserves * reserve + room.new_stores * (reserve / 8 * 5) + kMaxBlockBytes +
                   survey.names * kRowBytesOfName + std::min(3 * survey.small_bytes, reserve);
  const auto copied = survey.all_bytes - std::min(survey.all_bytes, room.equal_bytes);
  const auto moved =
      shares_free_space(top, place) ? std::min(copied, survey.largest_bytes + survey.staying_bytes) : copied;
  const auto needed = room.moves ? moved : copied;
  if (disk.total_bytes != 0 && own + needed > disk.free_bytes) {
    return fail(
        Errc::kNoSpace,
        fmt::format("the import of {} needs {} for files and {} for kinfs itself, but the disk of {} has only {} "
                    "free; {}make room, or name another disk with --data-dir",
                    printable(top.path()), bytes_words(needed), bytes_words(own), printable(room.data_dir),
                    bytes_words(disk.free_bytes),
                    own + moved <= disk.free_bytes ? "add --move, which needs no room for a second copy, or " : ""));
  }
  std::error_code error;
  const auto here = std::filesystem::space(top.path(), error);
  const auto record = survey.names * kRecordBytesOfName + kMaxBlockBytes;
  if (error || here.capacity == 0 || (::geteuid() == 0 ? here.free : here.available) >= record) return {};
  return fail(Errc::kNoSpace,
              fmt::format("the import needs {} free on the disk of {}, to record its progress; make room",
                          bytes_words(record), printable(top.path())));
}

}  // namespace kinfs::daemon
