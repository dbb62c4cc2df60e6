#include "cluster/core/effects/dot_reservation.h"

#include <utility>

namespace kinfs::cluster {

void DotReservation::renew() {
  if (run_.now.mono_ms < next_ms_) return;
  auto record = disk_.dots.extend(run_.clock.last(), run_.now.wall_ms, /*is_saving=*/false);
  const bool is_awaited = record.has_value();  // the clock alone needs no sync of its own
  if (!record && effects_.saved_in() == run_.round()) record = disk_.dots.extend(run_.clock.last(), run_.now.wall_ms);
  if (!record) return;
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) {
    disk_.dots.not_reserved();
    next_ms_ = run_.now.mono_ms + kSaveAgainMs;
  });
  effects_.save(origin, {.meta = *record});
  if (is_awaited) effects_.after_sync(origin, [this, record = *record] { disk_.dots.reserved(record); });
}

}  // namespace kinfs::cluster
