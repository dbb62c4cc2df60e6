// See system_env.h.
#include "fs/mount/system_env.h"

#include <signal.h>
#include <spdlog/spdlog.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <sstream>

namespace kinfs::fs {
namespace {

constexpr std::int64_t kRecentThreadsMs = 200;
constexpr std::int64_t kNsPerSecond = 1'000'000'000;

std::int64_t now_ns(clockid_t clock) {
  timespec t{};
  clock_gettime(clock, &t);
  return t.tv_sec * kNsPerSecond + t.tv_nsec;
}

std::optional<std::uint32_t> process_of_thread(std::uint32_t thread) {
  std::ifstream status("/proc/" + std::to_string(thread) + "/status");
  for (std::string line; std::getline(status, line);) {
    if (line.rfind("Tgid:", 0) == 0) return static_cast<std::uint32_t>(std::strtoul(&line[5], nullptr, 10));
  }
  return std::nullopt;
}

/// Returns when the process started: field 22 of stat, clock ticks since boot. It shows that another process has
/// got the same number since.
std::optional<std::int64_t> start_of(std::uint32_t process) {
  std::ifstream file("/proc/" + std::to_string(process) + "/stat");
  std::string line;
  std::getline(file, line);
  const auto name_end = line.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  std::istringstream fields(line.substr(name_end + 1));
  std::string field;
  constexpr int kStartField = 20;  // counted after the name
  for (int i = 0; i < kStartField; ++i) fields >> field;
  if (field.empty()) return std::nullopt;
  return std::strtoll(field.c_str(), nullptr, 10) * 1000 / ::sysconf(_SC_CLK_TCK);
}

}  // namespace

std::int64_t SystemEnv::mono_us() { return now_ns(CLOCK_BOOTTIME) / 1000; }

std::int64_t SystemEnv::wall_ns() { return now_ns(CLOCK_REALTIME); }

void SystemEnv::report(const std::string& words) { spdlog::error("{}", words); }

std::optional<ProcessId> SystemEnv::process_of(std::uint32_t thread) {
  if (const auto now_ms = mono_ms(); now_ms >= recent_until_ms_) {
    recent_threads_.clear();
    recent_until_ms_ = now_ms + kRecentThreadsMs;
  }
  if (const auto known = recent_threads_.find(thread); known != recent_threads_.end()) return known->second;
  const auto number = process_of_thread(thread);
  const auto started = number ? start_of(*number) : std::nullopt;
  if (!started) return std::nullopt;
  return recent_threads_[thread] = {*number, *started};
}

/// Each open for reading comes here. std::filesystem would add a stat(2), and a cache would miss an execve(2).
std::string SystemEnv::executable_of(std::uint32_t thread) {
  std::array<char, PATH_MAX> path{};
  const auto size = ::readlink(("/proc/" + std::to_string(thread) + "/exe").c_str(), path.data(), path.size());
  return {path.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))};
}

bool SystemEnv::has_ended(const ProcessId& process) {
  if (::kill(static_cast<pid_t>(process.number), 0) != 0 && errno == ESRCH) return true;
  return start_of(process.number).value_or(process.started_ms) != process.started_ms;
}

bool is_dying(pid_t thread) {
  constexpr std::array kSpare{SIGCHLD, SIGURG, SIGWINCH, SIGCONT, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU};
  std::uint64_t pending = 0, spared = 0;
  for (const int number : kSpare) spared |= std::uint64_t{1} << (number - 1);
  std::ifstream status("/proc/" + std::to_string(thread) + "/status");
  if (!status) return true;
  for (std::string line; std::getline(status, line);) {
    const auto name = line.substr(0, line.find(':'));
    if (!name.starts_with("Sig") && name != "ShdPnd") continue;
    const auto set = std::strtoull(line.c_str() + name.size() + 1, nullptr, 16);
    if (name == "SigPnd" || name == "ShdPnd") pending |= set;
    if (name == "SigBlk" || name == "SigIgn" || name == "SigCgt") spared |= set;
  }
  return (pending & ~spared) != 0;
}

}  // namespace kinfs::fs
