#include "daemon/cli/common/waiting.h"

#include <fmt/format.h>
#include <optional>
#include <utility>
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"

namespace kinfs::daemon {
namespace {

// A laptop that has just woken up finds the others within that time.
constexpr std::int64_t kObstacleMayLastMs = 5000;

/// `passes`: how many had ended at the first call. In a busy folder another is always due, so one that began after
/// that call is enough.
Left left_of_pins(const Status& status, std::optional<std::uint64_t>& passes) {
  const auto& copy = status.own_copy;
  const auto ended = copy.pin_passes;
  passes = std::min(ended, passes.value_or(ended));
  if (copy.pinned_are_here || ended >= *passes + 2) return {};
  auto stage = first_copy_stage(status);
  if (stage.is_over()) stage = pinning_stage(status);
  if (auto paused = pause_words(status); !paused.empty() && !stage.is_over()) return {std::move(paused), true, true};
  if (stage.is_over()) stage.words = "looking for pinned files";
  if (copy.first_copy_percent < 100 && others_up(status).empty()) {
    return {"the first copy is not done; pinned files come when another host is reached", true};
  }
  const auto missing = fmt::format("{} of {} pinned large files are not here", copy.pinned_not_here, copy.pinned_files);
  if (!copy.obstacle) return under_way(std::move(stage));
  if (others_up(status).empty()) return {missing + "; they come when another host is reached", true};
  stage.notice = printable(*copy.obstacle);
  if (copy.is_stuck) return {missing + ": " + stage.notice, true, true};
  return under_way(std::move(stage));
}

}  // namespace

Left under_way(Stage stage) {
  return {.words = std::move(stage.words), .reading = stage.reading, .notice = std::move(stage.notice)};
}

std::vector<Status::Host> others_up(const Status& status) {
  std::vector<Status::Host> out;
  for (const auto& h : status.hosts) {
    if (!h.is_self && h.is_up()) out.push_back(h);
  }
  return out;
}

Part pins_part() {
  return [passes = std::optional<std::uint64_t>()](const Status& status, Session&) mutable {
    return left_of_pins(status, passes);
  };
}

Part choosing_part() {
  return
      [since_ms = std::optional<std::int64_t>(), known_ms = std::uint64_t{0}](const Status& status, Session&) mutable {
        // `status` was taken after the previous call.
        since_ms = since_ms.value_or(detail::mono_now_ms());
        const bool has_looked = status.own_copy.behind_ms <= std::exchange(known_ms, detail::mono_now_ms() - *since_ms);
        if (status.own_copy.unread_folders != 0) {
          return Left{
              "this host cannot read some folders, so it neither evicts nor fetches their large files; "
              "run `kinfs scrub`",
              true, true};
        }
        if (has_looked) return Left{};
        const bool lacks_rows = status.own_copy.first_copy_percent < 100 || status.database.incomplete != 0;
        return Left{"choosing the large files for this host",
                    status.disk.full || (lacks_rows && others_up(status).empty())};
      };
}

int wait_for_all(const OpenSession& open, const std::vector<Part>& parts, const char* done_words) {
  Left left;
  bool has_waited = false;
  auto moved = detail::mono_now_ms();
  std::uint64_t least = 0;  // of the counts since then
  const auto last = follow_status(open, [&](const Status& status, Session& session) {
    const bool was_in_vain = std::exchange(left, {}).in_vain;
    for (auto part = parts.begin(); part != parts.end() && left.words.empty(); ++part) {
      left = (*part)(status, session);
    }
    has_waited |= !left.words.empty();
    if (!was_in_vain || left.count < least) {
      least = left.count;
      moved = detail::mono_now_ms();
    }
    if (left.words.empty()) return Stage{};
    if (!left.in_vain) return Stage{"waiting: " + left.words, left.reading, left.notice};
    if (detail::mono_now_ms() - moved >= kObstacleMayLastMs) return Stage{};
    return left.needs_a_person ? Stage{"", {}, left.words} : Stage{"waiting: " + left.meanwhile};
  });
  if (!last) return give_up(last.error());
  if (left.in_vain) {
    if (!left.needs_a_person) complain(printable(left.words));
    complain(left.needs_a_person ? "not done" : "not done; run this again later");
    return kExitAttention;
  }
  if (has_waited) complain(done_words);
  return kExitDone;
}

}  // namespace kinfs::daemon
