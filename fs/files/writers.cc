#include "fs/files/writers.h"

#include <algorithm>

namespace kinfs::fs {

bool Writers::keep_base(std::uint64_t but) const {
  return older_base_ || std::any_of(writers_.begin(), writers_.end(),
                                    [but](const auto& one) { return one.first != but && !one.second.appends; });
}

bool Writers::is_writing() const {
  return std::ranges::any_of(writers_, [](const auto& one) { return one.second.is_writing; });
}

void Writers::leave(const Shown& base) {
  for (auto& [handle, writer] : writers_) {
    if (!writer.last_seen) writer.last_seen = base;
  }
}

void Writers::change(std::uint64_t handle, bool appends) {
  const auto it = writers_.find(handle);
  if (it == writers_.end()) return;
  it->second.appends = appends;
  it->second.is_writing = true;
  if (appends || !it->second.last_seen) return;
  older_base_ = std::move(it->second.last_seen);
  // The version that these have not seen stays as a sibling, so none of them can overwrite it any more.
  for (auto& [other, writer] : writers_) writer.last_seen.reset();
}

}  // namespace kinfs::fs
