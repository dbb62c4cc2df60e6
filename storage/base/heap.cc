// By default, glibc's malloc gets every allocation over 128 KiB from the kernel, and returns it at once. Each
// buffer of a block, some at each hop, then consists of pages that the kernel clears and maps one by one: about a
// hundred page faults for each MiB written, and three hundred for each MiB read.
#include "storage/base/heap.h"

#include <malloc.h>
#include <unistd.h>

#include <fstream>
#include <utility>

// Null unless the program is linked with tcmalloc, whose headers are in another package.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" [[gnu::weak]] void MallocExtension_MarkThreadIdle(), MallocExtension_ReleaseFreeMemory();

namespace kinfs {
namespace {

constexpr int kFromTheKernelBytes = 4 << 20;  // larger than any message
constexpr int kKeptBytes = 32 << 20;          // what stays free at the top of an arena
constexpr int kArenas = 2;                    // each arena has unused gaps: more arenas would only hold more memory

constexpr std::int64_t kRestBeforeDropMs = 15'000;
constexpr std::int64_t kLookAtMemoryMs = 5000;
constexpr std::uint64_t kGrownBytes = 4 << 20;

/// Returns 0 if the kernel does not tell.
std::uint64_t resident_bytes() {
  std::uint64_t all_pages = 0, resident_pages = 0;
  std::ifstream("/proc/self/statm") >> all_pages >> resident_pages;
  return resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

void release_free_memory() {
  if (MallocExtension_ReleaseFreeMemory == nullptr) return (void)::malloc_trim(0);
  MallocExtension_MarkThreadIdle();
  MallocExtension_ReleaseFreeMemory();
}

}  // namespace

void MemoryAtRest::tick(std::int64_t rested_ms, const std::function<void()>& drop_caches) {
  if (rested_ms < kRestBeforeDropMs) {
    next_ms_ = kRestBeforeDropMs;
    has_dropped_ = false;  // the work has filled the caches again
  }
  if (rested_ms < next_ms_) return;
  next_ms_ = rested_ms + kLookAtMemoryMs;
  if (std::exchange(has_dropped_, false)) {
    release_free_memory();
    least_bytes_ = resident_bytes();
  } else if (resident_bytes() > least_bytes_ + kGrownBytes) {
    drop_caches();
    has_dropped_ = true;
  }
}

void keep_block_memory() {
  ::mallopt(M_MMAP_THRESHOLD, kFromTheKernelBytes);
  ::mallopt(M_TRIM_THRESHOLD, kKeptBytes);
  ::mallopt(M_ARENA_MAX, kArenas);
}

}  // namespace kinfs
