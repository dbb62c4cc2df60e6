// Counts the work of sha256(), the largest cost of a write, so that tests can bound it on a busy machine.
#pragma once

#include <atomic>
#include <cstdint>

namespace kinfs {

/// The bytes that all threads of this process have hashed.
inline std::atomic<std::uint64_t> hashed_bytes{0};

}  // namespace kinfs
