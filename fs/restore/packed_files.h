// Some files of a wanted tree (wanted.h) as compressed bytes. Each takes about a tenth of the memory of a Wanted, so
// that a restore can plan for a million files.
//
// Threading: inside the strand.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs::fs {

struct Wanted;

/// Bytes that are compressed if that pays.
class SmallBytes {
 public:
  explicit SmallBytes(Bytes plain);
  Bytes get() const;

 private:
  std::size_t size_;
  Bytes bytes_;
};

class PackedFiles {
 public:
  using Files = std::vector<std::pair<std::string, Wanted>>;
  static constexpr std::size_t kMost = 64;

  /// False for directories, hard links and names with an obstacle.
  static bool can_pack(const Wanted& one);
  /// can_pack() must hold for all. Their records lose the stamps, which only the check of rights needs.
  explicit PackedFiles(const Files& files);
  /// Each file has its Wanted::packed. Costs nothing while an earlier result is in use.
  std::shared_ptr<Files> unpacked() const;

 private:
  SmallBytes bytes_;
  mutable std::weak_ptr<Files> in_use_;
};

/// Refers to a name of a wanted tree, also to a packed one, for as long as the tree does not change.
class WantedRef {
 public:
  WantedRef() = default;
  /// Null refers to nothing.
  explicit WantedRef(const Wanted* one);
  explicit operator bool() const { return own_ != nullptr || files_ != nullptr; }
  std::shared_ptr<const Wanted> get() const;
  auto operator<=>(const WantedRef&) const = default;

 private:
  friend PackedFiles;
  const Wanted* own_ = nullptr;
  const PackedFiles* files_ = nullptr;
  std::size_t index_ = 0;
};

}  // namespace kinfs::fs
