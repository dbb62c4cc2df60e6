#include "daemon/web/overview.h"

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/conflict_stamp.h"
#include "daemon/cli/common/history_notices.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"

namespace kinfs::daemon {

Result<Json> page_overview(const ShownTree& tree, const RecentChanges& changes) {
  const auto mount = mount_above(tree.top);
  if (!mount) return fail(Errc::kUnavailable, printable(tree.top) + " is not mounted any more; mount it again");
  auto session = Session::through_mount(tree.top);
  auto status = session.admin("status");
  if (!status) return status;
  add_mount_status(*status, socket_of_mount(mount->directory, ""));
  add_pin_status(*status);
  add_history_notices(*status);
  if (!(*status)["scrub"]["lost_parts"].empty()) {
    (*status)["safe"] = false;
    (*status)["attention"].push_back("files may have lost parts; `kinfs status` names them for root");
  }
  Json out{{"top", printable(tree.top)}, {"status", std::move(*status)}, {"changes", changes.shown()}};
  if (const auto found = volume_conflicts(session, "", tree.top, /*needs_index=*/true)) {
    std::string stamps;
    for (const auto& conflict : found->conflicts()) stamps += conflict.path() + conflict_stamp(conflict);
    out["conflicts"] = {{"count", found->conflicts_size()}, {"stamp", to_hex(bytes_view(short_sha256(stamps)))}};
  }
  return out;
}

}  // namespace kinfs::daemon
