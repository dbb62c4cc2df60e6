// Tunes malloc for programs that move blocks all day, and rest all night.
#pragma once

#include <cstdint>
#include <functional>

namespace kinfs {

/// Makes malloc reuse the memory of blocks, within bounds. main() calls it before it starts other threads.
void keep_block_memory();

/// Returns memory to the kernel when a program has had no work for a while, and has grown since the last time.
class MemoryAtRest {
 public:
  /// Call it about once a second, or more often. `rested_ms`: the time since the last work. `drop_caches` frees what
  /// the program can do without, at once or within some seconds.
  void tick(std::int64_t rested_ms, const std::function<void()>& drop_caches);

 private:
  std::int64_t next_ms_ = 0;       // of the present rest
  std::uint64_t least_bytes_ = 0;  // resident, after caches were last dropped
  bool has_dropped_ = false;       // at the last look
};

}  // namespace kinfs
