#include "daemon/cli/history/restore_progress.h"

namespace kinfs::daemon {
namespace {

// Making a name takes about as long as copying this many bytes.
constexpr double kBytesPerName = 256 << 10;

}  // namespace

void RestoreProgress::Amount::add(const FileStatus& st) {
  ++names;
  if (S_ISREG(st.st_mode)) bytes += static_cast<double>(st.st_size);
}

void RestoreProgress::survey(const OpenPath& folder, const std::string& name, const std::set<std::string>& only) {
  if (!only.contains(folder.path_of(name))) return;
  const auto st = folder.status(name);
  if (!st) return;
  all_.add(*st);
  line_.show({"counting the files to restore", {.moved = all_.names, .unit = "files"}});
  if (!S_ISDIR(st->st_mode)) return;
  const auto below = folder.open_folder(name);
  if (!below) return;
  for (const auto& child : below->names().value_or(std::vector<std::string>())) survey(*below, child, only);
}

void RestoreProgress::copied(off_t offset) {
  const auto bytes = done_.bytes + static_cast<double>(offset);
  const auto total = all_.bytes + kBytesPerName * all_.names;
  const bool are_small = all_.bytes < kBytesPerName * all_.names;
  line_.show({"restoring",
              {.left = total - bytes - kBytesPerName * done_.names,
               .total = total,
               .moved = are_small ? done_.names : bytes,
               .unit = are_small ? "files" : nullptr}});
}

void RestoreProgress::passed(const FileStatus& st) {
  done_.add(st);
  copied(0);
}

}  // namespace kinfs::daemon
