// Owns a file descriptor, and closes it when it is destroyed. An assignment hands the old one to its source.
#pragma once

#include <unistd.h>

#include <utility>

namespace kinfs {

class Descriptor {
 public:
  /// `fd` may be the -1 of a call that has failed.
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_;
};

}  // namespace kinfs
