#include "storage/base/standard_streams.h"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <new>
#include <string>

#include "storage/base/printable.h"

namespace kinfs {
namespace {

std::atomic<int> g_output_error{0};

/// Standard error is tried again after a failure: it may be a log on a disk that was full.
void write_standard(int fd, std::string_view bytes) {
  while (!bytes.empty() && (fd != STDOUT_FILENO || g_output_error == 0)) {
    if (const auto count = ::write(fd, bytes.data(), bytes.size()); count >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(count));
    } else if (errno == EAGAIN) {
      pollfd ready{fd, POLLOUT, 0};
      ::poll(&ready, 1, -1);
    } else if (errno != EINTR) {
      if (fd == STDOUT_FILENO) g_output_error = errno;
      return;
    }
  }
}

/// The stream's buffer may end inside a character, so the bytes after the last ASCII one wait for the next call.
template <int kFd>
ssize_t write_escaped(void* /*cookie*/, const char* bytes, std::size_t size) {
  static auto& pending = *new std::string;  // exit(3) flushes after the destructors have run
  pending.append(bytes, size);
  auto whole = pending.size();
  while (whole > 0 && (pending[whole - 1] & 0x80) != 0) --whole;
  write_standard(kFd, printable_lines(std::string_view(pending).substr(0, whole)));
  pending.erase(0, whole);
  return static_cast<ssize_t>(size);
}

std::FILE* stream_through(cookie_write_function_t* write, int buffering) {
  auto* stream = ::fopencookie(nullptr, "w", {nullptr, write, nullptr, nullptr});
  if (stream == nullptr || std::setvbuf(stream, nullptr, buffering, 0) != 0) throw std::bad_alloc();
  return stream;
}

}  // namespace

void guard_standard_streams() {
  std::signal(SIGPIPE, SIG_IGN);
  stdout = stream_through(write_escaped<STDOUT_FILENO>, ::isatty(STDOUT_FILENO) != 0 ? _IOLBF : _IOFBF);
  stderr = stream_through(write_escaped<STDERR_FILENO>, _IONBF);
}

void print_raw(std::FILE* stream, std::string_view bytes) {
  (void)std::fflush(stream);
  write_standard(stream == stdout ? STDOUT_FILENO : STDERR_FILENO, bytes);
}

void print_data(std::string_view bytes) {
  if (::isatty(STDOUT_FILENO) == 0) return print_raw(stdout, bytes);
  print_raw(stdout, printable_lines(bytes));
}

int flush_output() {
  (void)std::fflush(stdout);
  return g_output_error;
}

}  // namespace kinfs
