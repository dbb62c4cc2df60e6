#include "daemon/cli/kv/writes.h"

#include <fmt/format.h>
#include <algorithm>
#include <charconv>
#include <tuple>
#include "cluster/core/base/hlc_clock.h"
#include "daemon/base/values.h"
#include "daemon/cli/common/process.h"

namespace kinfs::daemon {

std::string event_words(const EventId& e) {
  return fmt::format("{:016x}-{:x}-{:x}", static_cast<std::uint64_t>(e.client), e.boot, e.sequence);
}

std::optional<EventId> event_of(const std::string& words) {
  std::uint64_t parts[3] = {};
  const char* at = words.data();
  const char* const end = at + words.size();
  for (auto& part : parts) {
    if (&part != parts && (at == end || *at++ != '-')) return std::nullopt;
    const auto [next, error] = std::from_chars(at, end, part, 16);
    if (error != std::errc()) return std::nullopt;
    at = next;
  }
  if (at != end || parts[2] == 0 || parts[2] >= kMaxSequenceNumber) return std::nullopt;
  return EventId{ClientId{parts[0]}, parts[1], parts[2]};
}

Version new_version(const Session::Identity& by, const Row& shown) {
  // Use the daemon's time, not the clock of this process: see Node::time_ms.
  cluster::HlcClock clock;
  for (const auto& v : shown.versions) clock.observe(v.hlc, by.time_ms);
  Version version;
  version.event = by.event;
  version.hlc = clock.next(by.time_ms);
  version.host = by.host;
  version.time_ns = wall_clock_ns();
  return version;
}

Result<std::size_t> put_row(Session& session, const RowKey& row, Row base, Version version, PutOptions how) {
  auto done = session.put(row, std::move(base), std::move(version), how);
  if (!done) return pass(std::move(done));
  if (!done->unseen.empty()) return fail(Errc::kExists, "others have changed it");
  if (done->degraded) {
    complain(
        "note: fewer hosts could be reached than should confirm a write; it is safe on those, and the others get it "
        "when they are back (see kinfs status)");
  }
  return done->rows.empty() ? 0 : done->rows.front().live.size();
}

Result<void> put_value(Session& session, const RowKey& row, std::optional<Bytes> value, bool only_new) {
  auto begun = session.begin(row);
  if (!begun) return pass(std::move(begun));
  const auto& now = begun->got.row;
  if (only_new && now.is_live()) return {};
  auto version = new_version(begun->by, now);
  version.tombstone = !value;
  version.value = std::move(value).value_or("");
  auto base = superseding(now, dots_to_supersede(now, /*all=*/true));
  return put_row(session, row, std::move(base), std::move(version), {.sync = true}).map([](std::size_t) {});
}

}  // namespace kinfs::daemon
