#include "daemon/cli/kv/writes.h"

#include <fmt/format.h>
#include <algorithm>
#include <charconv>
#include <chrono>
#include <tuple>
#include "cluster/core/base/hlc_clock.h"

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
  version.time_ns =
      std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::system_clock::now().time_since_epoch()).count();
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

}  // namespace kinfs::daemon
