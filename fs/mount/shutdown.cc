#include "fs/mount/shutdown.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <sstream>
#include <string>

#include "storage/base/descriptor.h"

namespace kinfs::fs {
namespace {

// systemd kills a unit 90 seconds after it has told it to stop. The rest is for publishing.
constexpr std::chrono::seconds kMostShutdownWait{75};
// Between two units that stop one after the other, there is a moment in which no job runs.
constexpr int kQuietLooks = 2;

bool is_unit_of_mount(std::string_view unit) { return unit.starts_with("kinfs-mount") || unit.ends_with(".mount"); }

/// systemd names the control group of a process after its unit.
bool runs_in_unit_of_mount() {
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (is_unit_of_mount(line.substr(line.rfind('/') + 1))) return true;
  }
  return false;
}

/// Returns nothing if systemd cannot be asked.
std::string jobs_of_systemd() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return {};
  const Descriptor from(ends[0]);
  std::array<std::string, 5> words{"/usr/bin/systemctl", ::geteuid() == 0 ? "--system" : "--user", "list-jobs",
                                   "--full", "--no-legend"};
  std::array<char*, words.size() + 1> argv{};
  for (std::size_t i = 0; i < words.size(); ++i) argv[i] = words[i].data();
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  pid_t child = 0;
  const bool runs = ::posix_spawn(&child, argv[0], &actions, nullptr, argv.data(), environ) == 0;
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  std::string out;
  std::array<char, 4096> buffer{};
  for (ssize_t n = 0; (n = ::read(from.get(), buffer.data(), buffer.size())) > 0;)
    out.append(buffer.data(), static_cast<std::size_t>(n));
  if (runs) ::waitpid(child, nullptr, 0);
  return out;
}

bool shuts_down(std::string_view jobs) { return jobs.find(" shutdown.target ") != std::string_view::npos; }

}  // namespace

bool programs_are_ending(std::string_view jobs) {
  if (!shuts_down(jobs)) return false;
  std::istringstream lines{std::string(jobs)};
  for (std::string number, unit, type, state; lines >> number >> unit >> type >> state;) {
    const bool has_programs = unit.ends_with(".service") || unit.ends_with(".scope");
    if (has_programs && !is_unit_of_mount(unit) && type == "stop" && state == "running") return true;
  }
  return false;
}

ShutdownWait::ShutdownWait() : until_(std::chrono::steady_clock::now() + kMostShutdownWait) {}

bool ShutdownWait::is_over() {
  if (!runs_in_unit_of_mount() || std::chrono::steady_clock::now() >= until_) return true;
  const auto jobs = jobs_of_systemd();
  quiet_looks_ = programs_are_ending(jobs) ? 0 : quiet_looks_ + 1;
  return !shuts_down(jobs) || quiet_looks_ >= kQuietLooks;
}

}  // namespace kinfs::fs
