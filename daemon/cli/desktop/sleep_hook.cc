#include "daemon/cli/desktop/sleep_hook.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/ptrace.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kSleepMark = "/run/kinfs-sleep";  // exists while programs are to be held
// The steady clock stands still during the sleep.
constexpr std::chrono::milliseconds kCalmBeforeSleep{200}, kMostBeforeSleep{5000}, kMostHold{60'000};
constexpr int kHoldPauseMs = 5;
constexpr int kCalmLooks =
    20;  // a program with nothing open shows only while it waits, and a busy machine looks rarely

/// Returns the entries of `folder` whose names are numbers.
std::vector<std::filesystem::path> numbered_in(const std::filesystem::path& folder) {
  std::vector<std::filesystem::path> out;
  std::error_code error;
  for (std::filesystem::directory_iterator it(folder, error), end; it != end; it.increment(error)) {
    if (it->path().filename().native().find_first_not_of("0123456789") == std::string::npos) out.push_back(*it);
  }
  return out;
}

/// Whether calls to a mount may depend on the process. That includes a file system above kinfs, such as gocryptfs.
bool serves_calls(const std::filesystem::path& process) {
  return read_small(process / "comm") == "kinfsd\n" ||
         std::ranges::any_of(numbered_in(process / "fd"), [](const std::filesystem::path& link) {
           std::error_code ignored;
           return read_symlink(link, ignored) == "/dev/fuse";
         });
}

bool is_stopped(const std::filesystem::path& thread) {
  const auto stat = read_small(thread / "stat");
  const auto name_end = stat.rfind(") ");
  return name_end == std::string::npos || std::string_view("tTZX").find(stat.at(name_end + 2)) != std::string::npos;
}

class CallerHold {
 public:
  CallerHold() {
    for (const auto& mount : fs::mount_table()) {
      if (mount.type.starts_with(fs::kMountType)) devices_.insert(mount.device);
    }
    // These carry out the sleep.
    for (auto pid = ::getpid(); pid > 0 && spared_.insert(std::to_string(pid)).second;) {
      const auto status = read_small(fmt::format("/proc/{}/status", pid));
      const auto field = status.find("\nPPid:");
      pid = field == std::string::npos ? 0 : std::stoi(status.substr(status.find(':', field) + 1));
    }
  }
  bool has_mounts() const { return !devices_.empty(); }

  /// Stops each process that uses a mount. A thread stops when its present call has ended. Returns whether all have.
  bool hold_all() const {
    bool is_calm = true;
    for (const auto& process : numbered_in("/proc")) {
      if (process.filename() == std::to_string(::getpid()) || spared_.contains(process.filename())) continue;
      const auto threads = numbered_in(process / "task");
      const bool waits = std::ranges::any_of(threads, [](const std::filesystem::path& thread) {
        return read_small(thread / "wchan").starts_with("request_wait_answer");
      });
      const auto uses = [&process](const std::string& device) { return uses_device(process, device); };
      if ((!waits && std::ranges::none_of(devices_, uses)) || serves_calls(process)) continue;
      for (const auto& thread : threads) {
        const pid_t number = std::stoi(thread.filename());
        // That fails if the thread is held already, or has ended.
        if (::ptrace(PTRACE_SEIZE, number, nullptr, nullptr) == 0) ::ptrace(PTRACE_INTERRUPT, number, nullptr, nullptr);
        is_calm &= is_stopped(thread);
      }
    }
    return is_calm;
  }

 private:
  std::set<std::string> devices_, spared_;
};

/// Closes `ready` when the machine may sleep. Never waits for the held threads: that would swallow their signals.
void hold_until_awake(const CallerHold& hold, Descriptor ready) {
  const auto now = std::chrono::steady_clock::now;
  const auto began = now();
  int calm_looks = 0;
  for (auto busy = began; is_there(kSleepMark) && now() < began + kMostHold; detail::pause_ms(kHoldPauseMs)) {
    calm_looks = hold.hold_all() ? calm_looks + 1 : 0;
    if (calm_looks == 0) busy = now();
    const bool is_calm = calm_looks >= kCalmLooks && now() >= busy + kCalmBeforeSleep;
    if (is_calm || now() >= began + kMostBeforeSleep) ready = Descriptor();
  }
}

}  // namespace

int sleep_hook(std::string_view phase) {
  ::unlink(kSleepMark);
  const CallerHold hold;
  if (phase != "pre" || !hold.has_mounts()) return kExitDone;
  std::array<int, 2> ends{};
  if (!Descriptor(::open(kSleepMark, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) || ::pipe(ends.data()) != 0)
    return give_up(failure_at("make", kSleepMark).value());
  const Descriptor is_ready(ends[0]);
  Descriptor ready(ends[1]);
  const pid_t holder = ::fork();
  if (holder < 0) return give_up(failure_at("hold the programs that use", "kinfs").value());
  if (holder == 0) {
    ::close_range(STDIN_FILENO, STDERR_FILENO, 0);  // the caller may wait for the end of the output
    hold_until_awake(hold, std::move(ready));
    ::_exit(kExitDone);
  }
  ready = Descriptor();
  char unused = 0;
  return ::read(is_ready.get(), &unused, 1) == 0 ? kExitDone : kExitInternal;
}

}  // namespace kinfs::daemon
