// Tells the mount of a roaming host which rows others have changed, so that the mount can answer from its memory.
//
// Changes are numbered. The mount asks for those after the last number that it has heard, and gets the answer as soon
// as there is one. After a gap, such as a new start, the answer is "everything". The numbers of two starts never meet.
//
// Only one mount follows. With two, a file that one has closed might still be old in the memory of the other. So while
// several ask, none follows.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "cluster/core/core.h"

namespace kinfs::cluster {

class ChangeFeed {
 public:
  explicit ChangeFeed(Core& core) : core_(core) {}
  /// Answers at once if the mount cannot follow. Otherwise go_on() answers.
  void ask(const Asker& asker, const ChangesRequest& request);
  /// Answers the waiting mount if there is a reason. Call it after each input, once its saves are carried out.
  void go_on();

 private:
  bool can_be_followed() const;
  void stop();
  void answer(Changes changes);

  Core& core_;
  std::optional<ClientId> last_client_;
  std::int64_t asked_ms_ = 0;         // by last_client_, or when that was answered
  std::int64_t shared_until_ms_ = 0;  // another mount has asked lately
  std::optional<Asker> waiting_;
  std::deque<RowKey> changes_;  // that the mount has not confirmed
  std::uint64_t before_ = 0;    // the number before the first of them
};

}  // namespace kinfs::cluster
