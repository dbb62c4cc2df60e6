// Reads and writes that came under a layout which this node does not know yet.
//
// A message waits here until gossip has brought its layout, at most for kPatienceMs and for as long as its sender
// waits. Messages leave in the order in which they came.
//
// Threading: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/core/admission/admission.h"
#include "cluster/core/base/run.h"

namespace kinfs::cluster {

class DeferredMessages : Uses<Run> {
 public:
  static constexpr std::int64_t kPatienceMs = 300;
  static constexpr std::size_t kMost = 512;

  DeferredMessages(Uses shared, const Admission& admission) : Uses(shared), admission_(admission) {}

  bool has_room() const;
  /// Keeps the message; there must be room.
  void add(Message message);
  /// Tells that the layouts or the time have changed: take() looks at the messages again.
  void look_again() { may_be_due_ = !messages_.empty(); }
  /// Removes and returns the first message that can be served or refused now, or whose time is up; nullopt when there
  /// is none.
  std::optional<Message> take();

 private:
  struct Deferred {
    Message message;
    std::int64_t until_ms = 0;
    HeldBytes held;
  };

  const Admission& admission_;
  std::vector<Deferred> messages_;
  bool may_be_due_ = false;
};

}  // namespace kinfs::cluster
