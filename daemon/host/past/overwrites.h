// The last good versions of large files that were overwritten within a day. A bad program that encrypts or scrambles
// files must not get the space for that from their only good versions.
//
// A version is *held* if a save has replaced a good part of it, and its name had no such save in the day and a half
// before. So a disk image or a nightly copy holds one version once, and none from then on. While many files have a held
// version, these are *protected*: they give way to no write, and are no free space.
//
// Its keys in the table of the past are "!over" with the hash of a name, and "!allow". All times are of the history's
// calendar. Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <map>

#include "fs/past/records.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class Overwrites {
 public:
  static constexpr std::size_t kManyFiles = 8;

  /// `store` must outlive the object. Entries that cannot be read hold nothing.
  explicit Overwrites(Store& store);

  // These three add their entries to a batch, and keep them in memory even if that batch fails.
  /// The version with this stamp, of `bytes`, was overwritten at that time.
  void add(const fs::NamePlace& place, std::uint64_t stamp, std::uint64_t bytes, Batch* batch);
  /// The history drops the content of this version. Its file still counts as one of many.
  void dropped(std::uint64_t stamp, Batch* batch);
  void restored(const fs::NamePlace& place, Batch* batch);
  /// Ends the holds that are a day old.
  void expire(std::int64_t now_ns);
  /// Ends all holds, and begins none for so long. Returns false if that was known already. Fails as Store::apply(),
  /// and with kBusy before the first expire().
  Result<bool> allow_for(std::int64_t ns);
  /// Returns 0 before the first expire(), which tells the time.
  std::int64_t allowed_for_ns() const { return now_ns_ == 0 ? 0 : std::max(allowed_until_ns_, now_ns_) - now_ns_; }

  bool holds(std::uint64_t stamp) const { return held_.contains(stamp); }
  /// Whether an overwrite at this place would hold a further version.
  bool would_hold(const fs::NamePlace& place) const;
  std::size_t files() const { return held_.size(); }
  bool are_many() const { return files() >= kManyFiles; }
  std::uint64_t held_bytes() const { return held_bytes_; }
  std::uint64_t protected_bytes() const { return are_many() ? held_bytes_ : 0; }

 private:
  struct Name {
    std::int64_t last_ns = 0;  // of an overwrite
    std::uint64_t stamp = 0;   // of its held version; 0: none
    std::uint64_t bytes = 0;
    static auto fields(auto& v) { return std::tie(v.last_ns, v.stamp, v.bytes); }
  };
  void release(Name& name);

  Store& store_;
  std::map<Bytes, Name> names_;          // by their keys
  std::map<std::uint64_t, Bytes> held_;  // the keys by the stamps
  std::uint64_t held_bytes_ = 0;
  std::int64_t now_ns_ = 0, swept_ns_ = 0, allowed_until_ns_ = 0;
};

}  // namespace kinfs::daemon
