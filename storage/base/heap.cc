// By default, glibc's malloc gets every allocation over 128 KiB from the kernel, and returns it at once. Each
// buffer of a block, some at each hop, then consists of pages that the kernel clears and maps one by one: about a
// hundred page faults for each MiB written, and three hundred for each MiB read.
#include "storage/base/heap.h"

#include <malloc.h>

namespace kinfs {
namespace {

constexpr int kFromTheKernelBytes = 4 << 20;  // larger than any message
constexpr int kKeptBytes = 32 << 20;          // what stays free at the top of an arena
constexpr int kArenas = 2;                    // each arena has unused gaps: more arenas would only hold more memory

}  // namespace

void keep_block_memory() {
  ::mallopt(M_MMAP_THRESHOLD, kFromTheKernelBytes);
  ::mallopt(M_TRIM_THRESHOLD, kKeptBytes);
  ::mallopt(M_ARENA_MAX, kArenas);
}

}  // namespace kinfs
