#include "storage/disk/ballast.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "storage/base/descriptor.h"
#include "storage/base/whole_file.h"
#include "storage/disk/disk_room.h"

namespace kinfs {
namespace {

constexpr std::uint64_t kPieceBytes = 2 << 20;

bool is_whole_piece(const std::string& path) {
  struct stat st {};
  return ::stat(path.c_str(), &st) == 0 && static_cast<std::uint64_t>(st.st_blocks) * 512 >= kPieceBytes;
}

/// A step may rewrite two tables, and those of old data may exceed the usual ballast.
std::uint64_t pieces_for_large_tables(const std::string& path) {
  constexpr std::uint64_t kLargestUsualBytes = 36 << 20;
  std::uint64_t largest = 0, second = 0;
  std::error_code error, unknown;
  for (std::filesystem::directory_iterator it(path + "/db", error), end; !error && it != end; it.increment(error)) {
    const std::uint64_t size = it->file_size(unknown);
    if (unknown || it->path().extension() != ".sst" || size <= kLargestUsualBytes) continue;
    second = std::max(second, std::min(largest, size));
    largest = std::max(largest, size);
  }
  return (largest + second) / kPieceBytes;
}

}  // namespace

/// The 40 MiB of a usual disk suffice to rewrite the largest table.
Ballast::Ballast(std::string path)
    : path_(std::move(path)),
      usual_pieces_(reserve_of(usage_of_disk(path_).total_bytes) / 8 * 5 / kPieceBytes),
      wanted_pieces_(usual_pieces_ + pieces_for_large_tables(path_)) {
  while (is_whole_piece(piece_path(pieces_))) ++pieces_;
  while (path_exists(piece_path(own_pieces_))) ++own_pieces_;
}

void Ballast::refill() {
  for (const std::lock_guard lock(mutex_); own_pieces_ > wanted_pieces_; pieces_ = std::min(pieces_, own_pieces_))
    (void)::unlink(piece_path(--own_pieces_).c_str());
  grow(UINT64_MAX, kBlockReserves);
}

void Ballast::lend(const std::function<void()>& work) {
  std::unique_lock lock(mutex_);
  const auto before = pieces_;
  lent_bytes_ = lent_pieces_ = 0;
  lock.unlock();
  work();
  grow(before, 1);
}

/// Another program may take each piece that is given up. So the work gets no more pieces than it fills itself, and
/// never the last tenth.
bool Ballast::borrow(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  lent_bytes_ += bytes;
  for (; (own_pieces_ - pieces_) * kPieceBytes < lent_bytes_ || free_bytes() < bytes + kSlackBytes; ++lent_pieces_) {
    if (pieces_ <= own_pieces_ / 10 || lent_pieces_ * kPieceBytes >= lent_bytes_ + 3 * kSlackBytes) return false;
    give_up_piece();
  }
  return true;
}

std::uint64_t Ballast::missing_bytes() {
  const std::lock_guard lock(mutex_);
  return (usual_pieces_ - std::min(usual_pieces_, own_pieces_)) * kPieceBytes;
}

void Ballast::give_up_piece() {
  const auto name = piece_path(--pieces_);
  if (::truncate(name.c_str(), 0) != 0 || is_whole_piece(name)) (void)::unlink(name.c_str());
}

void Ballast::grow(std::uint64_t pieces, std::uint64_t reserves) {
  for (const std::lock_guard lock(mutex_); pieces_ < std::min(pieces, wanted_pieces_); ++pieces_) {
    if (const auto disk = usage_of_disk(path_);
        disk.free_bytes < reserves * reserve_of(disk.total_bytes) + 2 * kPieceBytes)
      return;
    (void)::mkdir((path_ + "/ballast").c_str(), 0700);
    const auto name = piece_path(pieces_);
    const Descriptor file(::open(name.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!file) return;
    const bool is_full = ::fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, kPieceBytes) != 0 && errno == ENOSPC;
    if (!is_whole_piece(name)) {
      if (pieces_ == own_pieces_) (void)::unlink(name.c_str());
      if (!is_full) wanted_pieces_ = pieces_;  // the file system cannot do it
      return;
    }
    own_pieces_ = std::max(own_pieces_, pieces_ + 1);
  }
}

bool Ballast::make_room(std::uint64_t bytes, Spend most) {
  for (const std::lock_guard lock(mutex_); free_bytes() < bytes;) {
    if (pieces_ <= (most == Spend::kAll ? 0 : own_pieces_ / 2)) return false;
    give_up_piece();
  }
  return true;
}

std::uint64_t Ballast::room() {
  const std::lock_guard lock(mutex_);
  return free_bytes() + pieces_ * kPieceBytes;
}

/// If root has filled its own share of the disk too, freed space goes to that share first. Only the growth of the share
/// counts, because ext4 keeps a part of it even from root.
std::uint64_t Ballast::free_bytes() {
  struct statvfs fs {};
  if (::statvfs(path_.c_str(), &fs) != 0) return 0;
  const std::uint64_t for_all = fs.f_bavail * fs.f_frsize, for_root = fs.f_bfree * fs.f_frsize;
  if (for_all == 0 && ::geteuid() == 0) least_root_bytes_ = std::min(least_root_bytes_, for_root);
  if (for_all >= reserve_of(fs.f_blocks * fs.f_frsize)) least_root_bytes_ = UINT64_MAX;
  return std::max(for_all, for_root - std::min(for_root, least_root_bytes_));
}

}  // namespace kinfs
