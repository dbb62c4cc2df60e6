// The one entry of the table of the past that a store looks after: the host's checkpoint (daemon/host/checkpoint.h).
//
// A checkpoint describes rows, references and blocks. So a store drops it in the same write that changes any of these,
// and no crash leaves one that is out of date. Putting a block is such a write too.
#pragma once

#include "storage/model/records.h"

namespace kinfs {

inline constexpr ByteView kCheckpointKey = "k";

inline bool ends_checkpoint(const Batch& batch) {
  return !batch.rows.empty() || !batch.erase_rows.empty() || !batch.erase_blocks.empty() || !batch.put_refs.empty() ||
         !batch.drop_refs.empty();
}

}  // namespace kinfs
