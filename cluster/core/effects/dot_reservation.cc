#include "cluster/core/effects/dot_reservation.h"

#include <utility>

namespace kinfs::cluster {

void DotReservation::tick() {
  const bool is_saving = effects_.saved_in() >= std::exchange(ticked_in_, run_.round());
  if (run_.now.mono_ms < next_ms_) return;
  const auto record = disk_.dots.extend(run_.clock.last(), run_.now.wall_ms, is_saving);
  if (!record) return;
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) {
    disk_.dots.not_reserved();
    next_ms_ = run_.now.mono_ms + kSaveAgainMs;
  });
  effects_.save(origin, {.meta = *record});
  effects_.after_sync(origin, [this, record = *record] { disk_.dots.reserved(record); });
}

}  // namespace kinfs::cluster
