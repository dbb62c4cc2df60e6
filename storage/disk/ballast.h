// Disk space that a store holds for itself. A removal must write before it frees anything, and another program may
// have filled the disk to the last byte.
//
// The space belongs to empty files in ballast/ (fallocate(2) beyond their ends), so copies and backups do not grow. A
// file system that cannot do this has no ballast. A file stays when it gives its space up, so the files tell how much
// of the disk is the store's own, and no part of the reserve.
//
// Threading: any.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

namespace kinfs {

class Ballast {
 public:
  /// A write needs that much beyond its bytes: for the file system's records, and for the next part of the log.
  static constexpr std::uint64_t kSlackBytes = 2 << 20;

  /// Finds the ballast of the data directory `path`, and changes nothing. Very large tables ask for more.
  explicit Ballast(std::string path);

  /// Takes as much of the missing ballast as the disk has beyond the room for rows.
  void refill();
  /// Runs `work`, and takes back what was given up meanwhile, as far as the reserve stays free.
  void lend(const std::function<void()>& work);
  /// Gives `bytes` more to the work of lend(). Returns false if the ballast does not suffice.
  bool borrow(std::uint64_t bytes);
  /// Returns the part of the usual ballast that this disk has never given. Rows must leave it free instead.
  std::uint64_t missing_bytes();
  enum class Spend : std::uint8_t { kHalf, kAll };
  /// Gives ballast up until `bytes` are free. Returns false if they are not.
  bool make_room(std::uint64_t bytes, Spend most);
  /// Returns the free bytes of the disk, with those of the ballast.
  std::uint64_t room();

 private:
  std::string piece_path(std::uint64_t number) const { return path_ + "/ballast/" + std::to_string(number); }
  std::uint64_t free_bytes();
  void give_up_piece();
  void grow(std::uint64_t pieces, std::uint64_t reserves);

  const std::string path_;
  std::mutex mutex_;
  const std::uint64_t usual_pieces_;
  std::uint64_t pieces_ = 0, wanted_pieces_ = 0;
  std::uint64_t own_pieces_ = 0;  // with those that are given up for now
  std::uint64_t lent_bytes_ = 0, lent_pieces_ = 0;
  std::uint64_t least_root_bytes_ = UINT64_MAX;  // that were free for root while none were for others
};

}  // namespace kinfs
