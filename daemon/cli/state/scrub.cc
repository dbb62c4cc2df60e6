#include "daemon/cli/state/scrub.h"

#include <fmt/format.h>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {
namespace {

/// Waits for the end of a pass that began after `before`, and returns the counters then. Fails when the daemon
/// restarts meanwhile.
Result<Status::Scrub> follow(const std::string& socket, const Status::Scrub& before) {
  // A pass that was under way may have read a block before it was damaged, so wait for the next one too.
  const auto enough = before.passes + (before.done > 0 ? 2 : 1);
  const auto is_of_another_start = [&](const Status::Scrub& now) {
    return now.passes < before.passes || now.blocks < before.blocks;
  };
  const auto passes_left = [&](const Status::Scrub& now) {
    return static_cast<double>(enough - now.passes) - now.done;
  };
  auto status = follow_status(by_socket(socket), [&](const Status& all, Session& session) {
    const auto& now = all.scrub;
    if (is_of_another_start(now) || now.passes >= enough) return Stage{};
    (void)session.admin("scrub");  // start the next pass at once, also after a restart of the daemon
    const auto read = static_cast<double>(now.rows + now.blocks);
    return Stage{"checking the stored data", {passes_left(now), passes_left(before), read, "rows and blocks"}};
  });
  if (!status) return pass(std::move(status));
  if (is_of_another_start(status->scrub)) {
    return fail(Errc::kUnavailable, "kinfsd has restarted meanwhile; run `kinfs scrub` again");
  }
  return status->scrub;
}

}  // namespace

int scrub(const ScrubOptions& options) {
  const auto socket = socket_path_of(options.socket);
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  auto before = session->admin("scrub").map(scrub_from);
  if (!before) return give_up(before.error());
  const auto of_local = session->admin("scrub-local");
  if (!of_local) return give_up(of_local.error());
  auto after = follow(socket, *before);
  if (!after) return give_up(after.error());
  const auto lost = after->beyond_repair;
  fmt::print("{} rows and {} blocks were read; {} were damaged, and {} of them were repaired from other hosts\n",
             after->rows - before->rows, after->blocks - before->blocks, after->damaged - before->damaged,
             after->mended - before->mended);
  if (lost != 0)
    fmt::print("{} are still damaged, because no other host can supply a copy now; see `kinfs status`\n", lost);
  auto again = Session::open(socket);  // the daemon may have been started anew
  if (!again) return give_up(again.error());
  auto status = counted_status(*again, INT32_MAX);
  if (!status) return give_up(status.error());
  print_lost_files(*status);
  if (const auto words = uncounted_words(*status); !words.empty()) return complain(words), kExitAttention;
  return after->damaged == before->damaged && lost == 0 && !may_have_lost_files(*status) ? kExitDone : kExitAttention;
}

}  // namespace kinfs::daemon
