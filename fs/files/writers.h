// The handles through which programs may change one open file, and which version of it they know.
//
// A program writes on top of what it has read, perhaps hours ago, and from pages that the kernel keeps for it. So the
// file stays on its version while a handle may write in place. A handle that only appends overwrites nothing, and lets
// the file go on to the versions of other hosts. If its program overwrites or truncates after all, the change is put on
// top of the last version that the program knew, and the others' version becomes a sibling.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "fs/merge/siblings.h"

namespace kinfs::fs {

class Writers {
 public:
  /// `has_begun`: the open itself has made or emptied the file.
  void add(std::uint64_t handle, bool appends, bool has_begun) {
    writers_[handle] = {.appends = appends, .is_writing = has_begun};
  }
  void remove(std::uint64_t handle) { writers_.erase(handle); }
  bool empty() const { return writers_.empty(); }
  std::size_t size() const { return writers_.size(); }

  /// Whether a handle other than `but` may write in place. Then the file must not get the bytes of another host.
  bool keep_base(std::uint64_t but = 0) const;
  /// Whether a program has changed the file, and may not have closed it.
  bool is_writing() const;
  /// Notes that the last descriptor of `handle` is being closed, as far as the mount can tell.
  void close(std::uint64_t handle) {
    if (const auto it = writers_.find(handle); it != writers_.end()) it->second.is_writing = false;
  }

  /// Notes that the file leaves `base` for bytes that another host wrote.
  void leave(const Shown& base);
  /// Notes that the file is being changed through `handle`: at its end if `appends`, else anywhere. Takes no notice of
  /// a handle that was not added.
  void change(std::uint64_t handle, bool appends);
  /// Notes that the program of `handle` knows the present version, because it has locked the file.
  void has_seen(std::uint64_t handle) {
    if (const auto it = writers_.find(handle); it != writers_.end()) it->second.last_seen.reset();
  }
  /// Returns, once, the version on which the next put must stand instead of the file's base; nullopt if the base is
  /// right.
  std::optional<Shown> take_older_base() { return std::exchange(older_base_, std::nullopt); }

 private:
  struct Writer {
    bool appends = false;            // by its last change, or else by its flags
    bool is_writing = false;
    std::optional<Shown> last_seen;  // set once the file has bytes that the program may not know
  };
  std::map<std::uint64_t, Writer> writers_;  // by handle
  std::optional<Shown> older_base_;
};

}  // namespace kinfs::fs
