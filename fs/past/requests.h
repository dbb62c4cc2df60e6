// Carries out the requests of control.h in a mount. Threading: inside the strand.
#pragma once

#include "fs/past/control.h"
#include "fs/past/tree.h"

namespace kinfs::fs {

/// Returns the packed PastAnswer, which also carries a refusal. Users forget only versions that they own. Only root
/// and the owner of the top directory set limits. Fails with kInvalid if `request` is malformed.
Task<Result<Bytes>> answer_past_request(PastTree& tree, std::uint64_t node, Bytes request, Viewer viewer,
                                        bool is_read_only);

}  // namespace kinfs::fs
