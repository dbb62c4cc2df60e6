// Counts the files that a long command has dealt with, and prints the count every two seconds.
#pragma once

#include <fmt/format.h>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"

namespace kinfs::daemon {

class FileCount {
 public:
  /// `doing` is a word such as "copying".
  explicit FileCount(const char* doing) : doing_(doing) {}
  void add(std::uint64_t files, std::uint64_t bytes) {
    files_ += files;
    bytes_ += bytes;
    const auto now_ms = detail::mono_now_ms();
    if (now_ms - said_ms_ < 2000) return;
    said_ms_ = now_ms;
    complain(fmt::format("{}: {} so far, {}/s", doing_, words(), bytes_words(bytes_ * 1000 / (now_ms - began_ms_))));
  }
  std::string words() const {
    return fmt::format("{} file{} ({})", files_, files_ == 1 ? "" : "s", bytes_words(bytes_));
  }

 private:
  const char* doing_;
  std::uint64_t files_ = 0, bytes_ = 0;
  std::int64_t began_ms_ = detail::mono_now_ms(), said_ms_ = began_ms_;
};

}  // namespace kinfs::daemon
