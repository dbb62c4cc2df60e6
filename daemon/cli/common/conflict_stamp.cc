#include "daemon/cli/common/conflict_stamp.h"

#include <set>
#include <sstream>

#include "storage/base/bytes.h"

namespace kinfs::daemon {

std::string conflict_stamp(const settle::Conflict& conflict) {
  CanonicalWriter all;
  for (const auto* files : {&conflict.files(), &conflict.logs()}) {
    for (const auto& file : *files) {
      for (const auto& one : file.siblings())
        all.bytes(one.name()).bytes(one.event()).u64(one.size()).i64(one.time_ns());
    }
  }
  return to_hex(bytes_view(short_sha256(all.out())));
}

Result<settle::Findings> with_stamp(Result<settle::Findings> found, const std::string& stamp) {
  if (!found || stamp.empty()) return found;
  std::set<std::string> wanted;
  std::istringstream list(stamp);
  for (std::string one; std::getline(list, one, ',');) wanted.insert(one);
  settle::Findings out;
  for (const auto& conflict : found->conflicts()) {
    if (wanted.erase(conflict_stamp(conflict)) != 0) *out.add_conflicts() = conflict;
  }
  if (wanted.empty()) return out;
  return fail(Errc::kNotFound, "the conflict has changed meanwhile, so all versions stay; look at it again");
}

}  // namespace kinfs::daemon
