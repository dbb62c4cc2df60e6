// Takes one event out of a context. A pure function.
#pragma once

#include "storage/model/version.h"

namespace kinfs {

/// `event` must be that of no version, like an opening (fs/format/openings.h): a merge would bring the version back.
inline CausalContext without_event(const CausalContext& context, const EventId& event) {
  CausalContext out;
  for (const auto& dots : context.nodes()) out.add(dots);
  for (auto events : context.clients()) {
    const auto number = event.sequence;
    if (events.key == ClientBoot{event.client, event.boot} && events.after < number && number <= events.last) {
      if (events.after < number - 1) out.add(Interval<ClientBoot>{events.key, events.after, number - 1});
      events.after = number;
    }
    if (events.after < events.last) out.add(events);
  }
  return out;
}

}  // namespace kinfs
