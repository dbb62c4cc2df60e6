// Other processes. Each program that a command starts is started here.
// A process is never mistaken for an earlier one with its number.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

/// Names one process for ever: its number may be used again, but not with the same start time in the same boot.
struct ProcessId {
  pid_t pid = 0;
  std::uint64_t start = 0;  // clock ticks since boot, field 22 of /proc/PID/stat
  std::string boot;  // /proc/sys/kernel/random/boot_id
  bool operator==(const ProcessId&) const = default;
};

/// Returns nullopt when there is no such process, or it has ended and only waits to be collected.
std::optional<ProcessId> process_of(pid_t pid);
bool runs(const ProcessId& process);
/// Sends `signal`. Returns false when the process is gone.
bool signal_process(const ProcessId& process, int signal);
/// Waits until the process has ended. Returns false when `timeout_ms` passed first.
bool wait_for_end(const ProcessId& process, std::int64_t timeout_ms);
/// Sends SIGTERM and, after `patience_ms`, SIGKILL. Returns false when the process is stuck in the kernel.
bool end_process(const ProcessId& process, std::int64_t patience_ms);

/// Returns the path of another program of kinfs: beside the running binary, in ../sbin from there (installed below a
/// prefix), or in /usr/sbin, /sbin or /usr/bin. Fails with kRefused, which names these places.
Result<std::string> find_program(const std::string& name);
/// Returns the path of a program in one of the absolute folders of `search_path`, a value of PATH.
std::optional<std::string> find_in_path(const std::string& name, const std::string& search_path);

/// How run_program() runs a program.
struct ProgramTerms {
  /// Then the program is killed, and the run fails with kTimeout.
  std::optional<std::int64_t> timeout_ms = {};
  /// Gets its standard output and error in pieces. Without it, the program shares those of this process.
  std::function<void(std::string_view)> output = {};
  /// Words of the form NAME=VALUE, in place of the environment of this process.
  std::optional<std::vector<std::string>> environment = {};
  bool has_own_session = false;  // so it cannot ask at a terminal
  bool may_clean_up = false;     // an interrupt is passed on to it, instead of killing it
  bool shares_input = false;     // it reads the standard input of this process, instead of /dev/null
  int input = -1;                // a file that it reads instead
  int errors = -1;               // a file that gets its standard error, apart from `output`
};
/// Runs the program at the path `argv[0]`, and waits for it. Returns its exit code, 128 + the signal that has ended it,
/// or 127 if it cannot be run.
Result<int> run_program(const std::vector<std::string>& argv, const ProgramTerms& terms);
/// `output` gets about 64 KiB at most, and may be null.
Result<int> run_program(const std::vector<std::string>& argv, std::int64_t timeout_ms, std::string* output = nullptr);
/// Starts a program that outlives this process, in a session of its own. Appends its output to `log_file`.
Result<ProcessId> start_program(const std::vector<std::string>& argv, const std::string& log_file);

/// Returns the absolute path without links and dots. Does not touch the last component, which may be a dead mount.
std::string absolute_path(const std::string& path);
/// Whether `path` exists; a symbolic link at its end is not followed. If not, errno says why.
bool is_there(const std::string& path);
/// Returns the value of an environment variable; `otherwise` if it is unset or empty.
std::string variable_or(const char* name, const std::string& otherwise = "");
/// Returns the last `lines` lines of a file.
std::string tail_of(const std::string& file, std::size_t lines);

/// Calls `holds` every 20 ms until it is true, or the time is over, or the user interrupts (see catch_interrupts).
template <class F>
bool wait_until(std::int64_t timeout_ms, F holds);
/// From now on SIGINT, SIGTERM and SIGHUP end every wait_until() instead of this process, so that it can clean up.
void catch_interrupts();
bool interrupted();
void forget_interrupts();

/// Returns the nanoseconds since 1970.
std::int64_t wall_clock_ns();
/// Returns a whole file of /proc; empty when it cannot be read.
std::string read_small(const std::string& file);

namespace detail {
std::int64_t mono_now_ms();
void pause_ms(int ms);
/// Call in a child: restores the default signal handlers and mask.
void reset_signals();
}  // namespace detail

template <class F>
bool wait_until(std::int64_t timeout_ms, F holds) {
  const auto deadline = detail::mono_now_ms() + timeout_ms;
  while (!holds()) {
    if (interrupted() || detail::mono_now_ms() >= deadline) return false;
    detail::pause_ms(20);
  }
  return true;
}

}  // namespace kinfs::daemon
