#include "fs/mount/crash.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <utility>

namespace kinfs::fs {
namespace {

constexpr std::size_t kCrashStackBytes = 128 << 10;

void on_crash(int signal) {
  // The main thread does the work. A notice thread has descriptors of its own, and cannot close those of the others.
  // And a main thread that went on would take the closed connection for an unmount.
  if (::gettid() != ::getpid()) {
    ::tgkill(::getpid(), ::getpid(), signal);
    for (;;) ::pause();
  }
  ::close_range(0, ~0U, 0);
  ::signal(signal, SIG_DFL);
  ::raise(signal);
}

}  // namespace

void close_descriptors_on_crash() {
  reserve_crash_stack();
  struct sigaction action {};
  action.sa_handler = on_crash;
  action.sa_flags = SA_ONSTACK | SA_NODEFER;
  for (const int signal : {SIGSEGV, SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGQUIT, SIGXCPU, SIGXFSZ}) {
    struct sigaction before {};
    if (::sigaction(signal, nullptr, &before) != 0 || before.sa_handler != SIG_DFL) continue;
    ::sigaction(signal, &action, nullptr);
  }
}

void reserve_crash_stack() {
  thread_local bool is_reserved = false;
  if (std::exchange(is_reserved, true)) return;
  stack_t stack{};
  if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
  // Never unmapped: the threads of a mount last as long as its process.
  void* memory = ::mmap(nullptr, kCrashStackBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return;
  stack = {memory, 0, kCrashStackBytes};
  ::sigaltstack(&stack, nullptr);
}

}  // namespace kinfs::fs
