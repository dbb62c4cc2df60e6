// Tells askers that their questions have been read, while the replies wait for a slow disk.
//
// Without that, an asker cannot tell a slow disk from a thin line or a lost message. It would send less, give up, and
// send the same again. A receipt takes the question off the asker's window (window.h), and extends its deadline until
// the next receipt is due (calls.h). A quick reply needs none.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "cluster/core/network/sender.h"

namespace kinfs::cluster {

class Receipts : Uses<Run, const Ring> {
 public:
  using Token = std::shared_ptr<const void>;
  /// No receipt tells of a longer wait, so a disk that stands still holds up no asker for ever.
  static constexpr std::int64_t kMostWaitedMs = 40'000;
  /// Returns the pause that follows a receipt.
  static std::int64_t pause_ms(std::int64_t waited_ms) {
    return std::clamp<std::int64_t>(waited_ms, 500, kMostWaitedMs);
  }

  Receipts(Uses shared, Sender& sender) : Uses(shared), sender_(sender) {}
  /// The question `id` of `asker` has just been read. It gets receipts for as long as a copy of the result lives.
  Token begin(NodeId asker, std::uint64_t id);
  void tick();

 private:
  struct Question {
    std::weak_ptr<const void> token;
    NodeId asker{};
    std::uint64_t id = 0;
    std::int64_t read_ms = 0, next_ms = 0;
  };

  Sender& sender_;
  std::vector<Question> questions_;
};

}  // namespace kinfs::cluster
