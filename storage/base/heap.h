// Tunes malloc for programs that move blocks all day.
#pragma once

namespace kinfs {

/// Makes malloc reuse the memory of blocks, within bounds. main() calls it before it starts other threads.
void keep_block_memory();

}  // namespace kinfs
