// A host's requests to a cluster before it is a member.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cluster/core/message.h"
#include "cluster/net/names.h"
#include "cluster/net/zmq_line.h"
#include "cluster/wire/invitation.h"
#include "storage/base/result.h"

namespace kinfs::cluster {

/// A connection to the host that gave an invitation. Blocks the calling thread.
class Guest {
 public:
  /// If that host dials this one (Invitation::dials), the guest waits for it at `listen`.
  static Result<Guest> open(const Invitation& invitation, const std::string& listen = {});
  Guest(Guest&&) noexcept = default;
  ~Guest() {
    if (line_) line_->close();
  }

  /// Asks to admit that host, and waits for the answer. Fails with kUnavailable when none comes within `timeout_ms`:
  /// the host may have been admitted, and asking again is safe. Passes on the error when the other host refuses.
  Result<Admitted> ask(const AdmitRequest& host, std::uint32_t timeout_ms);

 private:
  Guest(const Invitation& invitation, ZmqContext context)
      : invitation_(invitation), context_(std::move(context)), line_(std::make_unique<ZmqLine>()) {}
  std::optional<Result<Answer>> answer();

  Invitation invitation_;
  ZmqContext context_;
  std::unique_ptr<ZmqLine> line_;
  std::uint64_t last_id_ = 0;
  bool stood_ = false;
};

}  // namespace kinfs::cluster
