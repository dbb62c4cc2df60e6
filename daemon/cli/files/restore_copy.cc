#include "daemon/cli/files/restore_copy.h"

#include <fcntl.h>
#include <unistd.h>
#include <array>
#include <map>

#include "daemon/cli/common/session.h"
#include "daemon/cli/files/restore_progress.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kInTheWay = "exists; move it away, or choose another place with --to";

/// One name in an open folder.
struct Spot {
  const OpenPath& folder;
  const std::string& name;
  std::string path() const { return folder.path_of(name); }
};

bool is_unchanged(const Spot& from, const FileStatus& old, const Spot& to, const FileStatus& now) {
  if (old.st_mode != now.st_mode || old.st_size != now.st_size || old.st_mtime != now.st_mtime) return false;
  if (S_ISLNK(old.st_mode)) return link_target(from.folder, from.name) == link_target(to.folder, to.name);
  if (!S_ISREG(old.st_mode)) return old.st_rdev == now.st_rdev;
  const auto one = from.folder.open(from.name, O_RDONLY), other = to.folder.open(to.name, O_RDONLY);
  return one && other && is_safe_copy(*one, *other).value_or(false);
}

struct HistoryCopy {
  const OpenPath& top;  // all targets lie below it
  std::set<std::string> only;
  std::map<ino_t, std::string> linked;  // the first name of each linked file, below `top`
  CopyCounts counts;
  RestoreProgress progress;

  void bring(const Spot& from, const Spot& to) {
    if (only.erase(from.path()) == 0) return;
    const auto done = from.folder.status(from.name).and_then([&](const FileStatus& st) {
      auto brought = S_ISDIR(st.st_mode) ? bring_folder(from, st, to) : bring_file(from, st, to);
      progress.passed(st);
      return brought;
    });
    if (done) return;
    ProgressLine::erase();
    complain(done.error().text);
    ++counts.failed;
  }

  Result<void> bring_file(const Spot& from, const FileStatus& st, const Spot& to) {
    const auto now = to.folder.status(to.name);
    if (now && !is_unchanged(from, st, to, *now)) return stays(to.path(), kInTheWay);
    if (!now) {
      Result<void> done;
      const OnCopied on_copied = [this](off_t offset) { progress.copied(offset); };
      if (!linked.contains(st.st_ino) || !link_below(top, linked.at(st.st_ino), to.folder, unfinished_name()))
        done = copy_unfinished(from.folder, from.name, st, to.folder, Owner::kMayChange, on_copied);
      done = finish_copy(std::move(done), to.folder, to.name);
      if (!done) return done;
      ++counts.copied;
    }
    if (st.st_nlink > 1) linked.emplace(st.st_ino, to.path().substr(top.path_of("").size()));
    return {};
  }

  Result<void> bring_folder(const Spot& from, const FileStatus& st, const Spot& to) {
    const auto old = from.folder.open_folder(from.name);
    auto names = old.and_then([](const OpenPath& open) { return open.names(); });
    if (!names) return pass(std::move(names));
    const auto before = to.folder.status(to.name);
    if (before && !S_ISDIR(before->st_mode)) return stays(to.path(), kInTheWay);
    if (!before) {
      if (auto made = make_folder_like(*old, to.folder, to.name, Owner::kMayChange); !made) return made;
      ++counts.copied;
    }
    auto now = to.folder.open_folder(to.name);
    if (!now) return pass(std::move(now));
    const Writable writable(*now);
    if (before) remove_leftovers(*now);
    for (const auto& name : *names) bring({*old, name}, {*now, name});
    if (!before) ::futimens(now->fd(), std::array{st.st_atim, st.st_mtim}.data());
    return ::fsync(now->fd()) == 0 ? Result<void>() : failure_at("sync", now->path());
  }
};

}  // namespace

Result<CopyCounts> copy_from_history(const std::filesystem::path& source, const std::filesystem::path& target,
                                     std::set<std::string> only) {
  auto from = OpenPath::folder(source.parent_path()), to = OpenPath::folder(target.parent_path());
  if (!from || !to) return pass(std::move(from ? to : from));
  use_own_unfinished_name();
  remove_leftovers(*to);
  HistoryCopy copy{*to, std::move(only)};
  const std::string old_name = source.filename(), name = target.filename();
  copy.progress.survey(*from, old_name, copy.only);
  copy.bring({*from, old_name}, {*to, name});
  ProgressLine::erase();
  for (const auto& path : copy.counts.failed == 0 ? copy.only : std::set<std::string>()) {
    complain(printable(path) + " is not copied: the history does not show it any more");
    ++copy.counts.failed;
  }
  if (::fsync(to->fd()) != 0) return failure_at("sync", to->path());
  return copy.counts;
}

}  // namespace kinfs::daemon
