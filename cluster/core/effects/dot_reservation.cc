#include "cluster/core/effects/dot_reservation.h"

#include <utility>

namespace kinfs::cluster {

void DotReservation::tick() {
  if (core_.now.mono_ms < next_ms_) return;
  const auto record = core_.dots.extend(core_.clock.last(), core_.now.wall_ms);
  if (!record) return;
  const auto origin = core_.new_id();
  core_.on_save_failure(origin, [this](const Error&) {
    core_.dots.not_reserved();
    next_ms_ = core_.now.mono_ms + kSaveAgainMs;
  });
  core_.save(origin, {.meta = *record});
  core_.after_sync(origin, [this, record = *record] { core_.dots.reserved(record); });
}

}  // namespace kinfs::cluster
