// See block_files.h. Space is reclaimed by punching holes where blocks were; offsets never move, so readers and the
// index do not notice.
#include "storage/disk/block_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <vector>

namespace kinfs {
namespace {

constexpr ByteView kHeader{"kinfs blocks 1\n\0", 16};
constexpr std::size_t kMaxOpenFiles = 128;
constexpr std::uint64_t kStretchBytes = 8 << 20;
constexpr std::string_view kSuffix = ".blocks";

/// 0, or errno.
int write_fully(int fd, ByteView bytes, std::uint64_t offset) {
  while (!bytes.empty()) {
    const ssize_t n = ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return n < 0 ? errno : EIO;
    bytes.remove_prefix(static_cast<std::size_t>(n));
    offset += static_cast<std::uint64_t>(n);
  }
  return 0;
}

/// The number of bytes read, less than out.size() at the end of the file, or -errno.
ssize_t read_fully(int fd, Bytes& out, std::uint64_t offset) {
  std::size_t done = 0;
  while (done < out.size()) {
    const ssize_t n = ::pread(fd, out.data() + done, out.size() - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return -errno;
    if (n == 0) break;
    done += static_cast<std::size_t>(n);
  }
  return static_cast<ssize_t>(done);
}

/// The kernel writes zeros where the range covers only a part of a block of the disk.
bool punch_hole(int fd, std::uint64_t from, std::uint64_t to) {
  return ::fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(from),
                     static_cast<off_t>(to - from)) == 0;
}

/// XFS doubles the space of a file that grows, and would take up to 128 MiB that programs were promised. A size for the
/// extents of a new file ends that. Other file systems refuse it, and need none.
void limit_preallocation(int fd) {
  fsxattr attributes{};
  if (::ioctl(fd, FS_IOC_FSGETXATTR, &attributes) != 0) return;
  attributes.fsx_xflags |= FS_XFLAG_EXTSIZE;
  attributes.fsx_extsize = 4 << 20;
  (void)::ioctl(fd, FS_IOC_FSSETXATTR, &attributes);
}

/// Makes a range read as zeros, also without holes, and writes nothing where it does already. Returns 0, or errno.
int wipe_range(int fd, std::uint64_t from, std::uint64_t to) {
  constexpr std::uint64_t kBytesAtOnce = 64 << 10;
  for (Bytes part; from < to; from += part.size()) {
    const auto data = ::lseek(fd, static_cast<off_t>(from), SEEK_DATA);
    if (data < 0 && errno == ENXIO) break;
    if (data >= 0) from = std::min(to, static_cast<std::uint64_t>(data));
    part.assign(std::min(to - from, kBytesAtOnce), '\0');
    if (read_fully(fd, part, from) >= 0 && part.find_first_not_of('\0') == Bytes::npos) continue;
    if (punch_hole(fd, from, to)) break;
    if (const int error = write_fully(fd, Bytes(part.size(), '\0'), from); error != 0) return error;
  }
  return 0;
}

constexpr auto kByPosition = [](const auto& a, const auto& b) {
  return std::pair(a.segment, a.offset) < std::pair(b.segment, b.offset);
};

/// Returns the ranges that `used` leaves of segments with these sizes, ascending.
std::vector<BlockLocation> unused_ranges(const std::map<std::uint32_t, std::uint64_t>& sizes,
                                         std::vector<BlockFiles::Extent> used) {
  std::erase_if(used, [&](const auto& at) { return !sizes.contains(at.segment) || at.offset > sizes.at(at.segment); });
  for (const auto& [segment, size] : sizes) used.emplace_back(BlockLocation{segment, size, 0});
  std::sort(used.begin(), used.end(), kByPosition);
  std::vector<BlockLocation> out;
  std::uint32_t segment = 0;
  std::uint64_t end = 0;
  for (const auto& at : used) {
    if (std::exchange(segment, at.segment) != at.segment) end = kHeader.size();
    if (end < at.offset) out.push_back({segment, end, static_cast<std::uint32_t>(at.offset - end)});
    end = std::max<std::uint64_t>(end, at.offset + at.length);  // an empty block has the place of the next one
  }
  return out;
}

std::uint64_t taken_by(const std::string& path) {
  struct stat st {};
  return ::stat(path.c_str(), &st) == 0 ? static_cast<std::uint64_t>(st.st_blocks) * 512 : 0;
}

/// Returns the number of the segment with this file name; nullopt: no segment.
std::optional<std::uint32_t> segment_of(std::string_view name) {
  if (!name.ends_with(kSuffix)) return std::nullopt;
  name.remove_suffix(kSuffix.size());
  std::uint32_t segment = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), segment);
  if (error != std::errc{} || end != name.data() + name.size() || segment == 0) return std::nullopt;
  return segment;
}

/// Numbers and their checksum: a damaged line of SYNCED is ignored.
std::string mark_line(const std::string& numbers) {
  return fmt::format("{} {}\n", numbers, to_hex(bytes_view(md5(numbers))));
}
std::string segment_line(std::uint32_t segment) { return mark_line(fmt::format("{:010}", segment)); }
std::string position_line(std::uint32_t segment, std::uint64_t offset) {
  return mark_line(fmt::format("{:010} {:020}", segment, offset));
}

}  // namespace

BlockFiles::~BlockFiles() = default;

std::string BlockFiles::path_of(const std::string& directory, std::uint32_t segment) {
  return fmt::format("{}/{:010}{}", directory, segment, kSuffix);
}

std::optional<BlockFiles::Position> BlockFiles::end_of_last_sync(std::string directory) {
  BlockFiles files(std::move(directory), kSegmentBytes);
  files.read_mark();
  return files.lost_from_;
}

Result<std::unique_ptr<BlockFiles>> BlockFiles::open(std::string directory, std::uint64_t segment_bytes) {
  std::unique_ptr<BlockFiles> files(new BlockFiles(std::move(directory), segment_bytes));
  struct statfs disk {};
  files->is_btrfs_ = ::statfs(files->directory_.c_str(), &disk) == 0 && disk.f_type == BTRFS_SUPER_MAGIC;
  if (auto ok = files->find_segments(); !ok) return pass(std::move(ok));
  return files;
}

void BlockFiles::read_mark() {
  std::ifstream file(mark_path(), std::ios::binary);
  std::string line;
  Position at;
  if (!std::getline(file, line)) return;
  if (std::istringstream(line) >> at.first && segment_line(at.first) == line + "\n") doubt_from_ = at.first;
  if (!std::getline(file, line)) return;
  // In old data, the first line may be newer than the second.
  if (std::istringstream(line) >> at.first >> at.second && position_line(doubt_from_, at.second) == line + "\n") {
    lost_from_ = marked_ = at;
  }
}

/// Called with sync_mutex_ held. If it fails, the older mark holds.
bool BlockFiles::write_mark(bool with_sync) {
  if (!synced_) return false;
  const int fd = ::open(mark_path().c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return false;
  const Descriptor file(fd);
  const auto [segment, offset] = *synced_;
  if (write_fully(fd, segment_line(segment) + position_line(segment, offset), 0) != 0) return false;
  if (with_sync && ::fdatasync(fd) != 0) return false;
  marked_ = synced_;
  return true;
}

Result<void> BlockFiles::find_segments() {
  read_mark();
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory_, error), end; !error && it != end; it.increment(error)) {
    const auto segment = segment_of(it->path().filename().native());
    if (!segment) continue;
    struct stat st {};
    if (::stat(it->path().c_str(), &st) != 0) return file_error("cannot look at", it->path(), errno);
    const auto size = static_cast<std::uint64_t>(st.st_size);
    const auto taken = static_cast<std::uint64_t>(st.st_blocks) * 512;
    sizes_[*segment] = size;
    freed_bytes_ += size - std::min(size, taken);
    if (*segment >= doubt_from_) dirty_[*segment] = nullptr;
  }
  if (error) return file_error("cannot list", directory_, error.value());
  if (sizes_.empty()) return {};
  current_ = sizes_.rbegin()->first;
  first_own_ = current_ + 1;
  // A crash while the newest segment was made leaves it without its header, and without blocks.
  if (sizes_[current_] < kHeader.size()) {
    auto file = start_segment(current_);
    if (!file) return pass(std::move(file));
  }
  // The newest one is opened now, so that a foreign file is refused before anything is appended to it.
  auto newest = file_of(current_);
  if (!newest) return pass(std::move(newest));
  return {};
}

Result<std::shared_ptr<Descriptor>> BlockFiles::file_of(std::uint32_t segment) const {
  bool is_newest = false;
  {
    const std::lock_guard lock(mutex_);
    if (const auto it = files_.find(segment); it != files_.end()) return it->second;
    is_newest = segment == current_;
  }
  const std::string path = path_of(segment);
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  if (fd < 0 && errno == ENOENT) return fail(Errc::kCorrupt, path + " is missing: its blocks are lost here");
  if (fd < 0) return file_error("cannot open", path, errno);
  auto file = std::make_shared<Descriptor>(fd);
  Bytes header(kHeader.size(), '\0');
  const ssize_t n = read_fully(fd, header, 0);
  const bool ours = header.starts_with(kHeader.substr(0, 13));
  // The newest segment has told the version. Damage to another header must not cost the blocks: each has its hash.
  const bool reads_on = !is_newest && (n == -EIO || (n >= 0 && ours));
  if (n < 0 && !reads_on) return file_error("cannot read", path, static_cast<int>(-n));
  if (header != kHeader && !reads_on) {
    return fail(ours ? Errc::kFormat : Errc::kCorrupt, path + (ours ? " was written by another version of kinfs"
                                                                    : " is not a kinfs block file, or is damaged"));
  }
  const std::lock_guard lock(mutex_);
  keep_open(segment, file);
  return file;
}

/// Called with mutex_ held. A file that is dropped from the cache stays open for its present users.
void BlockFiles::keep_open(std::uint32_t segment, const std::shared_ptr<Descriptor>& file) const {
  if (files_.size() >= kMaxOpenFiles) {
    files_.erase(files_.begin()->first == current_ ? std::next(files_.begin()) : files_.begin());
  }
  files_[segment] = file;
}

Result<std::shared_ptr<Descriptor>> BlockFiles::start_segment(std::uint32_t segment) {
  const std::string path = path_of(segment);
  const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return file_error("cannot create", path, errno);
  auto file = std::make_shared<Descriptor>(fd);
  limit_preallocation(fd);
  if (const int error = write_fully(fd, kHeader, 0); error != 0) return file_error("cannot write", path, error);
  // Sync the file before its name: else a power cut may leave a header of zeros, which would be refused.
  if (::fdatasync(fd) != 0) return file_error("cannot sync", path, errno);
  const Descriptor folder(::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return file_error("cannot open", directory_, errno);
  if (::fsync(folder.get()) != 0) return file_error("cannot sync", directory_, errno);
  const std::lock_guard lock(mutex_);
  current_ = segment;
  sizes_[segment] = kHeader.size();
  keep_open(segment, file);
  dirty_[segment] = file;
  return file;
}

Result<std::shared_ptr<Descriptor>> BlockFiles::file_to_append(std::size_t bytes) {
  std::uint32_t segment = 0;
  std::uint64_t size = 0;
  {
    const std::lock_guard lock(mutex_);
    segment = current_;
    if (segment != 0) size = sizes_[segment];
  }
  return segment < first_own_ || size + bytes > segment_bytes_ ? start_segment(segment + 1) : file_of(segment);
}

Result<BlockLocation> BlockFiles::append(ByteView bytes) {
  auto file = file_to_append(bytes.size());
  if (!file) return pass(std::move(file));
  BlockLocation at;
  at.length = static_cast<std::uint32_t>(bytes.size());
  {
    const std::lock_guard lock(mutex_);
    at.segment = current_;
    at.offset = sizes_[current_];
  }
  if (const int error = write_block(**file, bytes, at.offset); error != 0) {
    // Frees the part that reached the disk. If that fails too, the next block overwrites it.
    if (::ftruncate((*file)->get(), static_cast<off_t>(at.offset)) != 0) errno = 0;
    return file_error("cannot write a block to", path_of(at.segment), error);
  }
  begin_writing(**file, at);
  const std::lock_guard lock(mutex_);
  sizes_[at.segment] = at.offset + at.length;
  dirty_[at.segment] = *file;
  return at;
}

/// Btrfs frees an extent only as a whole, and makes one extent of all that is written out together. So each large block
/// ends an extent there. Its last partial page is left out, since the next block would have to wait for that page.
int BlockFiles::write_block(const Descriptor& file, ByteView bytes, std::uint64_t offset) const {
  constexpr std::uint64_t kExtentBytes = 128 << 10;
  const auto end = offset + bytes.size();
  if (!is_btrfs_ || end / kExtentBytes == offset / kExtentBytes) return write_fully(file.get(), bytes, offset);
  const auto cut = end - end % static_cast<std::uint64_t>(::getpagesize());
  if (const int error = write_fully(file.get(), bytes.substr(0, cut - offset), offset); error != 0) return error;
  const auto from = offset - std::min(offset, kExtentBytes);
  // Only a hint: sync() finds write errors.
  (void)::sync_file_range(file.get(), static_cast<off_t>(from), static_cast<off_t>(cut - from), SYNC_FILE_RANGE_WRITE);
  return write_fully(file.get(), bytes.substr(cut - offset), cut);
}

/// Starts writing full stretches to the disk early, so that a sync finds little left to do.
void BlockFiles::begin_writing(const Descriptor& file, const BlockLocation& at) {
  const auto stretch = (at.offset + at.length) / kStretchBytes;
  if (stretch == at.offset / kStretchBytes) return;
  const auto from = static_cast<off_t>((stretch - 1) * kStretchBytes);
  // Only a hint: sync() finds write errors.
  (void)::sync_file_range(file.get(), from, kStretchBytes, SYNC_FILE_RANGE_WRITE);
}

bool BlockFiles::appended(const BlockLocation& at) const {
  const std::lock_guard lock(mutex_);
  const auto size = sizes_.find(at.segment);
  return at.segment >= first_own_ && size != sizes_.end() && at.offset + at.length <= size->second;
}

bool BlockFiles::in_doubt(const BlockLocation& at) const {
  const std::lock_guard lock(mutex_);
  return at.segment >= doubt_from_ && at.segment < first_own_;
}

bool BlockFiles::may_be_lost(const BlockLocation& at) const {
  return lost_from_ && Position(at.segment, at.offset) >= *lost_from_;
}

BlockFiles::Position BlockFiles::end() const {
  const std::lock_guard lock(mutex_);
  return sizes_.empty() ? Position() : Position(*sizes_.rbegin());
}

void BlockFiles::doubt_cache() {
  std::vector<std::uint32_t> segments;
  {
    const std::lock_guard lock(mutex_);
    for (auto it = sizes_.lower_bound(doubt_from_); it != sizes_.end() && it->first < first_own_; ++it) {
      segments.push_back(it->first);
    }
  }
  for (const auto segment : segments) {
    if (auto file = file_of(segment)) (void)::posix_fadvise((*file)->get(), 0, 0, POSIX_FADV_DONTNEED);
  }
}

Result<SharedBytes> BlockFiles::read(const BlockLocation& at, const Digest256& hash) const {
  auto bytes = read_unchecked(at, hash, {});
  if (!bytes) return pass(std::move(bytes));
  if (sha256(*bytes) != hash) return mismatch(at, hash);
  return share(std::move(*bytes));
}

tl::unexpected<Error> BlockFiles::mismatch(const BlockLocation& at, const Digest256& hash) const {
  return corrupt(fmt::format("block {} at {} of {} does not match its hash: another replica has it",
                             to_hex(bytes_view(hash)), at.offset, path_of(at.segment)));
}

Result<Bytes> BlockFiles::read_unchecked(const BlockLocation& at, const Digest256& hash, BlockRange range) const {
  range = range.within(at.length);
  auto file = file_of(at.segment);
  if (!file) return pass(std::move(file));
  Bytes bytes(range.length, '\0');
  const ssize_t n = read_fully((*file)->get(), bytes, at.offset + range.offset);
  if (n == -EIO) {  // an unreadable sector counts as changed bytes, and is restored in the same way
    return fail(Errc::kCorrupt, fmt::format("block {} at {} of {} cannot be read: another replica has it",
                                            to_hex(bytes_view(hash)), at.offset, path_of(at.segment)));
  }
  if (n < 0) return file_error("cannot read", path_of(at.segment), static_cast<int>(-n));
  if (static_cast<std::size_t>(n) != bytes.size()) return mismatch(at, hash);
  return bytes;
}

Result<void> BlockFiles::sync() {
  const std::lock_guard one_at_a_time(sync_mutex_);
  auto end = sync_segments();
  if (!end) return pass(std::move(end));
  synced_ = *end;
  // Without any mark on the disk, the next start could not tell lost blocks from freed ones.
  if (synced_ != marked_) write_mark(/*with_sync=*/!marked_);
  return {};
}

Result<void> BlockFiles::write_out() {
  const std::lock_guard one_at_a_time(sync_mutex_);
  auto end = sync_segments();
  return end ? Result<void>() : pass(std::move(end));
}

bool BlockFiles::sync_mark() {
  const std::lock_guard one_at_a_time(sync_mutex_);
  return write_mark(/*with_sync=*/true);
}

/// Called with sync_mutex_ held. Returns the end of what is synced.
Result<BlockFiles::Position> BlockFiles::sync_segments() {
  std::map<std::uint32_t, std::shared_ptr<Descriptor>> dirty;
  Position end;  // nothing is appended below it any more
  {
    const std::lock_guard lock(mutex_);
    if (sync_failure_) return tl::unexpected<Error>(*sync_failure_);
    dirty.swap(dirty_);
    if (current_ != 0) end = {current_, sizes_[current_]};
  }
  for (auto& [segment, file] : dirty) {
    if (file == nullptr) {
      auto opened = file_of(segment);
      // The file is damaged or gone: reading its blocks reports that, and there is nothing to sync.
      if (!opened && (opened.error().code == Errc::kCorrupt || opened.error().code == Errc::kFormat)) continue;
      if (opened) file = std::move(*opened);
    }
    if (file != nullptr && ::fdatasync(file->get()) == 0) continue;
    auto failure = file_error("cannot sync", path_of(segment), file != nullptr ? errno : EIO);
    failure.value().text += "; nothing more is confirmed as synced until the daemon is started again";
    const std::lock_guard lock(mutex_);
    sync_failure_ = failure.value();
    return failure;
  }
  return end;
}

/// Neighbours go together, because each edge of a range costs a write.
void BlockFiles::free(std::vector<BlockLocation> places) {
  std::sort(places.begin(), places.end(), kByPosition);
  BlockLocation run;
  for (const auto& at : places) {
    if (at.segment == run.segment && at.offset == run.offset + run.length) {
      run.length += at.length;
    } else {
      free_one(std::exchange(run, at));
    }
  }
  free_one(run);
}

/// syncfs(2) would also write out all that other programs have in the cache.
void BlockFiles::commit_freed() const {
  if (!is_btrfs_) return;
  const Descriptor folder(::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  std::uint64_t transaction = 0;
  if (folder && ::ioctl(folder.get(), BTRFS_IOC_START_SYNC, &transaction) == 0)
    (void)::ioctl(folder.get(), BTRFS_IOC_WAIT_SYNC, &transaction);
}

void BlockFiles::free_one(const BlockLocation& at) {
  if (at.length == 0) return;
  auto file = file_of(at.segment);
  if (!file) return;
  std::uint64_t from = 0, to = 0;  // all that is free around it
  {
    const std::lock_guard lock(mutex_);
    freed_.add({at.segment, at.offset, at.offset + at.length});
    freed_bytes_ += at.length;
    const auto* around = freed_.find(at.segment, at.offset + at.length);
    from = around->after;
    to = around->last;
  }
  // A purge tries again what fails here.
  if (!punch_hole((*file)->get(), from, to)) (void)wipe_range((*file)->get(), at.offset, at.offset + at.length);
}

Result<void> BlockFiles::wipe_all_but(std::vector<Extent> used, Position end, const std::atomic<bool>& stops) {
  std::map<std::uint32_t, std::uint64_t> sizes{end};
  {
    const std::lock_guard lock(mutex_);
    sizes.insert(sizes_.begin(), sizes_.lower_bound(end.first));
  }
  const auto ranges = unused_ranges(sizes, std::move(used));
  for (auto at = ranges.begin(); at != ranges.end(); ++at) {
    if (stops) return fail(Errc::kBusy, directory_ + " is being closed");
    // With a descriptor of its own, a failed sync is still reported to sync().
    const Descriptor file(::open(path_of(at->segment).c_str(), O_RDWR | O_CLOEXEC));
    int error = file ? wipe_range(file.get(), at->offset, at->offset + at->length) : errno;
    const bool is_last = at + 1 == ranges.end() || at[1].segment != at->segment;
    if (error == 0 && is_last && ::fdatasync(file.get()) != 0) error = errno;
    if (error != 0 && error != ENOENT) return file_error("cannot wipe erased blocks in", path_of(at->segment), error);
  }
  return {};
}

void BlockFiles::free_all_but(std::vector<Extent> used) {
  std::map<std::uint32_t, std::uint64_t> sizes;
  std::uint64_t freed = 0;
  {
    const std::lock_guard lock(mutex_);
    sizes = {sizes_.lower_bound(doubt_from_), sizes_.lower_bound(first_own_)};
    freed = freed_bytes_;
  }
  const auto taken = [&] {
    std::uint64_t sum = 0;
    for (const auto& [segment, size] : sizes) sum += taken_by(path_of(segment));
    return sum;
  };
  const auto before = taken();
  free(unused_ranges(sizes, std::move(used)));
  const std::lock_guard lock(mutex_);
  freed_bytes_ = freed + before - std::min(before, taken());  // some of that were holes already
}

std::uint64_t BlockFiles::bytes() const {
  const std::lock_guard lock(mutex_);
  std::uint64_t sum = 0;
  for (const auto& [segment, size] : sizes_) sum += size;
  return sum - std::min(sum, freed_bytes_);
}

}  // namespace kinfs
