// A status as JSON: the daemon's answer, the output of `kinfs status --json`, and the input of the page.
//
// Threading: none.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "daemon/base/status.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

nlohmann::ordered_json json_of(Status status);
nlohmann::ordered_json json_of(Status::Ring ring);
nlohmann::ordered_json json_of(Status::Scrub scrub);

/// Reads the status of a daemon, and passes over unknown fields. The result is safe only if that daemon
/// has said so. Fails with kInternal if a field has the wrong type, or the verdict is missing.
Result<Status> status_from(const nlohmann::ordered_json& json);
/// Reads the answer to "scrub". Throws if a field has the wrong type.
Status::Scrub scrub_from(const nlohmann::ordered_json& json);

}  // namespace kinfs::daemon
