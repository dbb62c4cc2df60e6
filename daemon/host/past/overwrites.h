// The last good versions of large files that were overwritten within a day. A bad program that encrypts or scrambles
// files must not get the space for that from their only good versions.
//
// A version is *held* if a save has replaced a good part of it, and its name had no such save in the day and a half
// before. So a disk image or a nightly copy holds one version once, and none from then on. A held version is
// *protected* while many others are of a like size or larger: it gives way to no write, and is no free space. So the
// documents of a day do not keep a disk image from being rewritten.
//
// Its keys in the table of the past are "!over" with the hash of a name, and "!allow". All times are of the history's
// calendar. Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "fs/past/records.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class Overwrites {
 public:
  static constexpr std::size_t kManyFiles = 8;

  /// `store` must outlive the object. Entries that cannot be read hold nothing.
  explicit Overwrites(Store& store);

  // These three add their entries to a batch, and keep them in memory even if that batch fails.
  /// The version with this stamp, of `bytes`, was overwritten just now.
  void add(const fs::NamePlace& place, std::uint64_t stamp, std::uint64_t bytes, std::int64_t now_ns, Batch* batch);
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
  /// Returns the size up to which held versions are protected; 0 while they are few.
  std::uint64_t largest_protected() const;
  bool protects(std::uint64_t stamp) const;
  std::uint64_t protected_bytes() const;

 private:
  struct Name {
    std::int64_t last_ns = 0;           // of an overwrite
    std::uint64_t stamp = 0;            // of its held version; 0: none
    std::uint64_t size = 0, bytes = 0;  // of that version, and what the history still has of it
    std::int64_t held_ns = 0;           // since when
    static auto fields(auto& v) { return std::tie(v.last_ns, v.stamp, v.size, v.bytes, v.held_ns); }
  };
  void hold(const Bytes& key, const Name& name);
  void release(Name& name);

  Store& store_;
  std::map<Bytes, Name> names_;                                                // by their keys
  std::map<std::uint64_t, Bytes> held_;                                        // the keys by the stamps
  std::set<std::pair<std::uint64_t, std::uint64_t>, std::greater<>> by_size_;  // sizes and stamps
  std::uint64_t held_bytes_ = 0;
  std::int64_t now_ns_ = 0, swept_ns_ = 0, allowed_until_ns_ = 0;
};

}  // namespace kinfs::daemon
