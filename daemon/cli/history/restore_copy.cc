#include "daemon/cli/history/restore_copy.h"

#include <fcntl.h>
#include <unistd.h>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/history/restore_progress.h"
#include "daemon/cli/tree/tree_copy.h"

namespace kinfs::daemon {
namespace {

/// Whether a file has the mode and time that a new copy would get on its disk, which may store neither exactly.
bool looks_like_copy(const CopyItem& item, const FileStatus& present) {
  const auto matches = [&](const FileStatus& st) {
    return st.st_mode == present.st_mode && st.st_mtime == present.st_mtime;
  };
  if (!S_ISREG(item.st.st_mode) || matches(item.st)) return true;
  const auto sample = item.to.open(unfinished_name(), O_WRONLY | O_CREAT | O_EXCL).and_then([&](const OpenPath& empty) {
    Keeping unreported(Keep::kWhatDiskCan);
    return item.from.open(item.name, O_PATH)
        .and_then([&](const OpenPath& original) { return copy_attributes(original, empty, unreported); })
        .and_then([&] { return empty.status(); });
  });
  remove_unfinished(item.to);
  return sample && matches(*sample);
}

class HistoryCopy : public TreeCopy {
 public:
  HistoryCopy(const OpenPath& top, std::set<std::string> only)
      : TreeCopy(top, Keep::kWhatDiskCan), only_(std::move(only)) {}

  void run(const OpenPath& from, const std::string& name, const OpenPath& to, const std::string& new_name) {
    progress_.survey(from, name, only_);
    if (!name_for(from, name, to).empty())
      note(from.status(name).and_then([&](const FileStatus& st) { return copy({from, name, st, to, new_name}); }));
    ProgressLine::erase();
    keeping().print_notes();
    if (failures() > 0) return;
    for (const auto& path : only_) note(stays(path, "is not copied: the history does not show it any more"));
  }

  Result<void> copy(const CopyItem& item) override {
    auto done = TreeCopy::copy(item);
    if (done && is_privileged_copy(item).value_or(false) && !mount_above(absolute_path(item.to.path()))) {
      ProgressLine::erase();
      complain("warning: " + printable(item.target()) +
               " gives its users further rights outside of kinfs; remove it unless you trust it");
    }
    progress_.passed(item.st);
    return done;
  }

  Result<void> fill(const OpenPath& from, const OpenPath& to, bool sets_times) override {
    const Writable writable(to);
    remove_leftovers(to);
    return TreeCopy::fill(from, to, sets_times).and_then([&] { return sync_folder(to); });
  }

 private:
  std::string name_for(const OpenPath& from, const std::string& name, const OpenPath& /*to*/) override {
    return only_.erase(from.path_of(name)) != 0 ? name : "";
  }

  Result<bool> meet(const CopyItem& item, const FileStatus& present) override {
    if (has_same_content(item).value_or(false) && looks_like_copy(item, present)) return true;
    return stays(item.target(), "exists; move it away, or choose another place with --to");
  }

  void copied(off_t offset) override { progress_.copied(offset); }

  std::set<std::string> only_;  // the paths that are still to come
  RestoreProgress progress_;
};

}  // namespace

Result<CopyCounts> copy_from_history(const std::filesystem::path& source, const std::filesystem::path& target,
                                     std::set<std::string> only) {
  auto from = OpenPath::folder(source.parent_path()), to = OpenPath::folder(target.parent_path());
  if (!from || !to) return pass(std::move(from ? to : from));
  use_own_unfinished_name();
  remove_leftovers(*to);
  HistoryCopy copy(*to, std::move(only));
  copy.run(*from, source.filename(), *to, target.filename());
  return sync_folder(*to).map([&] { return CopyCounts{copy.made(), copy.failures()}; });
}

}  // namespace kinfs::daemon
