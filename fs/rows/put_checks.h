// The one way from the file layer to Client::put, and the invariants that each put must keep. They are checked in
// release too: a wrong put reaches all hosts within seconds, and a refused one leaves the last version as it is. The
// checks are pure functions, and fail with kInternal.
#pragma once

#include <vector>

#include "fs/rows/env.h"
#include "fs/rows/row_state.h"

namespace kinfs::fs {

/// Checks a change of a row:
///  - the context of its base covers each version that is to stay;
///  - it was made from a view that shows or hides each live version once, under names that differ;
///  - each new version has facts that can be read, and is not its own ancestor;
///  - in the row of a name, each new version names the blocks that its entry needs.
Result<void> check_put(const RowChange& change);

/// Checks a save by a program: other hosts can read its entry, and it replaces the versions of one name at most.
Result<void> check_save(const RowChange& change);

/// Reports that a change of `name` is `broken`, and returns the error for the caller that has asked for it.
tl::unexpected<Error> refuse_put(Env& env, std::string_view name, const Error& broken);

/// As Client::put. If one of `rows` fails check_put(), sends none of them, and fails as refuse_put() does. `rows` must
/// outlive the call. A version whose event a replayed machine has used before is put under a new one; the result then
/// says that it was superseded. `known`: empty, or the present states of the rows, with which the put may go ahead
/// (Client::put_ahead). They must live until the call first waits.
Task<Result<PutResult>> put_checked(Client& client, Env& env, VolumeId volume, Bytes partition,
                                    const std::vector<RowChange>& rows, PutOptions options,
                                    std::vector<const Row*> known = {});

}  // namespace kinfs::fs
