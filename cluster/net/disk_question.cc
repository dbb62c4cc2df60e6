#include "cluster/net/disk_question.h"

#include <cerrno>

#include "cluster/net/socket_client.h"

namespace kinfs::cluster {

void DiskQuestion::look(std::int64_t now_ms, bool is_wanted) {
  constexpr std::int64_t kAnswerMs = 1000;
  if (asked_) {
    char answer = kDiskWorks;
    if (::read(asked_.get(), &answer, 1) < 0 && errno == EAGAIN) {
      stalls_ = stalls_ && now_ms - asked_ms_ < kAnswerMs;
      return;
    }
    stalls_ = answer == kDiskStalls;
  }
  asked_ = Descriptor(is_wanted || stalls_ ? connect_to(path_).value_or(-1) : -1);
  asked_ms_ = now_ms;
  stalls_ = stalls_ && asked_;
}

}  // namespace kinfs::cluster
