// After ESTALE the kernel repeats a system call once, and then gives the error to the program. But a lock file may be
// replaced hundreds of times a second. So the second try looks its name up at a quorum, and then stays with the file
// that it has found, as if the call had ended before the next removal.
//
// Threading: inside the strand.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "fs/files/calls.h"
#include "fs/rows/link_rows.h"

namespace kinfs::fs {

class SecondTries {
 public:
  /// The file of a node as a lookup has found it.
  struct Sighting {
    Attr attr;
    RowId at;
    RowPtr row;
    std::optional<Shown> shown;  // none: it had no row yet
    Entry entry;
  };

  explicit SecondTries(Env& env) : env_(env) {}

  /// A call of `thread` for the file `name` has failed with ESTALE.
  void begin(std::uint32_t thread, const std::string& name) { tries_[thread] = {name, env_.mono_ms() + kTryMs}; }
  /// The same, since the path to the row `at` may have changed (path_check.h).
  void walk_again(std::uint32_t thread, const std::string& name, const RowId& at) {
    begin(thread, name);
    tries_[thread].walks_to = at;
  }
  /// Returns true once after walk_again().
  bool has_walked_again(std::uint32_t thread, const RowId& at) {
    const auto it = tries_.find(thread);
    return it != tries_.end() && std::exchange(it->second.walks_to, std::nullopt) == at;
  }
  /// The thread has opened a file.
  void end(std::uint32_t thread) { tries_.erase(thread); }
  /// Whether a call for `name` may be a second try. No table knows the names of a linked file.
  bool has(std::uint32_t thread, const std::string& name) const {
    const auto it = tries_.find(thread);
    return it != tries_.end() && (it->second.name == name || it->second.name == kBodyName);
  }
  void found(std::uint32_t thread, Sighting sighting) {
    if (const auto it = tries_.find(thread); it != tries_.end()) it->second.sighting = std::move(sighting);
  }
  /// Returns null unless the last lookup of the thread's second try has found `node`.
  const Sighting* sighting(std::uint32_t thread, std::uint64_t node) const {
    const auto it = tries_.find(thread);
    return it != tries_.end() && it->second.sighting.attr.node == node ? &it->second.sighting : nullptr;
  }
  bool is_sighted(std::uint64_t node) const {
    return std::ranges::any_of(tries_, [node](const auto& one) { return one.second.sighting.attr.node == node; });
  }
  /// The kernel does not say when a system call has ended.
  void tick() {
    std::erase_if(tries_, [this](const auto& one) { return one.second.until_ms < env_.mono_ms(); });
  }

 private:
  static constexpr std::int64_t kTryMs = 3'000;
  struct Try {
    std::string name;
    std::int64_t until_ms = 0;
    Sighting sighting = {};
    std::optional<RowId> walks_to = {};
  };

  Env& env_;
  std::unordered_map<std::uint32_t, Try> tries_;  // by thread
};

}  // namespace kinfs::fs
