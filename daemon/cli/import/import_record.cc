#include "daemon/cli/import/import_record.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/tree/file_copy.h"
#include "fs/format/file_time.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr char kStoreLine = 'v', kMountLine = 'p', kCommitLine = 's';
constexpr char kAttributesLine = 'x';  // has a digest in place of the time

}  // namespace

ImportRecord::Key ImportRecord::key_of(const std::string& path, const FileStatus& st) {
  if (S_ISDIR(st.st_mode)) return short_sha256("/" + path);
  return short_sha256(fmt::format("{} {} {} {} {} {}", st.st_size, fs::stored_time(st.st_mtim), st.st_mode, st.st_uid,
                                  st.st_gid, path));
}

ImportRecord::Key ImportRecord::store_of(const Status& status, const std::string& volume) {
  const auto database = read_small(status.disk.path + "/db/IDENTITY");
  return short_sha256(fmt::format("{} {} {}", status.node.id, database, volume));
}

Result<void> ImportRecord::open(const std::string& directory, const Key& store, bool writes) {
  path_ = directory + kImportRecordSuffix;
  const int access = writes ? O_RDWR | O_APPEND | O_CREAT : O_RDONLY;
  Descriptor file(::open(path_.c_str(), access | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600));
  if (!file && !writes && errno == ENOENT) return {};
  FileStatus st{}, above{};
  if (!file || ::fstat(file.get(), &st) != 0) return failure_at("open", path_);
  // FAT gives all files one owner. The owner of the folder above could exchange the originals anyway.
  (void)::stat(path_.substr(0, path_.rfind('/') + 1).c_str(), &above);
  if (!S_ISREG(st.st_mode) || st.st_nlink != 1 || (st.st_uid != ::geteuid() && st.st_uid != above.st_uid))
    return stays(path_, "is no record of your import; move it away");
  std::ifstream lines(fmt::format("/proc/self/fd/{}", file.get()));
  for (std::string line; std::getline(lines, line);) {
    char kind = 0;
    std::string hex;
    Folder found;
    Key key{};
    if (!line.ends_with('.') || !(std::istringstream(line) >> kind >> hex >> found.mtime_ns >> found.mode)) continue;
    const auto bytes = from_hex(hex).value_or("");
    if (bytes.size() != key.size()) continue;
    std::ranges::copy(bytes, key.begin());
    take(kind, key, found);
  }
  if (!lines.eof()) return failure_at("read", path_);
  if (writes) file_ = std::move(file);
  const auto mount = mount_process_of(directory);
  const auto life = mount ? mount->process : process_of(::getpid()).value_or(ProcessId());
  auto begun = append(kStoreLine, store, {});
  if (begun) begun = append(kMountLine, short_sha256(fmt::format("{} {} {}", life.boot, life.pid, life.start)), {});
  return begun && writes ? sync_folder_of(path_) : begun;
}

void ImportRecord::take(char kind, const Key& key, const Folder& folder) {
  if (kind == kCommitLine) return uncommitted_.clear();
  if (kind == kAttributesLine) attributes_[key] = folder.mtime_ns;
  if (kind == kStoreLine && std::exchange(store_, key) != key) {
    begun_.clear();
    made_.clear();
  }
  if (kind == kMountLine && std::exchange(mount_, key) != key) {
    for (const auto& one : std::exchange(uncommitted_, {})) made_.erase(one);
  }
  const auto is = [kind](Mark one) { return kind == static_cast<char>(one); };
  if (is(Mark::kBegun)) begun_.insert(key);
  if (is(Mark::kBegun) && S_ISDIR(folder.mode)) folders_.emplace(key, folder);
  if (is(Mark::kCancelled)) begun_.erase(key);
  if (is(Mark::kMade) && made_.insert(key).second) uncommitted_.push_back(key);
  if (is(Mark::kSetApart)) apart_.insert(key);
}

Result<void> ImportRecord::append(char kind, const Key& key, const Folder& folder) {
  take(kind, key, folder);
  // The line break comes first and a dot last, so that a torn line neither counts nor spoils the next one.
  const auto line = fmt::format("\n{} {} {} {}.", kind, to_hex(bytes_view(key)), folder.mtime_ns, folder.mode);
  errno = ENOSPC;  // the reason for a short write
  if (file_ && ::write(file_.get(), line.data(), line.size()) != std::ssize(line)) return failure_at("write", path_);
  return {};
}

bool ImportRecord::has_arrived(const Key& key, bool is_present) const {
  return made_.contains(key) || (is_present && begun_.contains(key));
}

bool ImportRecord::has_all_arrived(const OpenPath& from, const std::string& name, const std::string& path) const {
  const auto st = from.status(name);
  if (!st || !made_.contains(key_of(path, *st))) return false;
  if (!S_ISDIR(st->st_mode)) return true;
  const auto inner = from.open_folder(name);
  const auto names = inner.and_then(&OpenPath::names);
  const auto prefix = path + "/";
  return names &&
         std::ranges::all_of(*names, [&](const auto& one) { return has_all_arrived(*inner, one, prefix + one); });
}

const ImportRecord::Folder* ImportRecord::folder(const Key& key) const {
  const auto found = folders_.find(key);
  return found == folders_.end() ? nullptr : &found->second;
}

Result<void> ImportRecord::mark(Mark mark, const std::string& path, const FileStatus& st) {
  const auto key = key_of(path, st);
  if (mark == Mark::kMade && made_.contains(key)) return {};
  return append(static_cast<char>(mark), key,
                S_ISDIR(st.st_mode) ? Folder{fs::stored_time(st.st_mtim), st.st_mode} : Folder());
}

std::int64_t ImportRecord::attributes(const Key& key) const {
  const auto found = attributes_.find(key);
  return found == attributes_.end() ? 0 : found->second;
}

Result<void> ImportRecord::mark_attributes(const Key& key, std::int64_t digest) {
  return append(kAttributesLine, key, {digest});
}

Result<void> ImportRecord::sync() {
  if (file_ && ::fdatasync(file_.get()) != 0) return failure_at("sync", path_);
  return {};
}

Result<void> ImportRecord::commit() {
  return append(kCommitLine, {}, {}).and_then([this] { return sync(); });
}

}  // namespace kinfs::daemon
