#include "daemon/cli/common/process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <climits>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "cluster/net/awake_clock.h"
#include "storage/base/descriptor.h"

namespace kinfs::daemon {
namespace {

std::atomic<bool> g_interrupted{false};

Descriptor pidfd_open_of(pid_t pid) { return Descriptor(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0))); }

/// Opens a pidfd of exactly this process; none when it is gone. An open pidfd never refers to another process.
Descriptor handle_of(const ProcessId& process) {
  auto handle = pidfd_open_of(process.pid);
  return handle && runs(process) ? std::move(handle) : Descriptor();
}

std::vector<char*> pointers(const std::vector<std::string>& argv) {
  std::vector<char*> out;
  for (const auto& a : argv) out.push_back(const_cast<char*>(a.c_str()));
  out.push_back(nullptr);
  return out;
}

/// `output` becomes the standard output and error, unless it is none. `folder` may be null.
Result<pid_t> spawn(const std::vector<std::string>& argv, const ProgramTerms& terms, const Descriptor& output,
                    const char* folder) {
  auto args = pointers(argv);
  auto variables = terms.environment ? pointers(*terms.environment) : std::vector<char*>();
  (void)std::fflush(nullptr);
  const pid_t child = ::fork();
  if (child < 0) return fail(Errc::kIo, fmt::format("cannot start {}: {}", argv[0], std::strerror(errno)));
  if (child > 0) return child;
  detail::reset_signals();
  if (terms.has_own_session) ::setsid();
  if (!terms.shares_input) ::dup2(terms.input >= 0 ? terms.input : ::open("/dev/null", O_RDONLY), STDIN_FILENO);
  if (output) {
    ::dup2(output.get(), STDOUT_FILENO);
    ::dup2(output.get(), STDERR_FILENO);
  }
  if (terms.errors >= 0) ::dup2(terms.errors, STDERR_FILENO);
  if (folder == nullptr || ::chdir(folder) == 0)
    ::execve(args[0], args.data(), variables.empty() ? environ : variables.data());
  ::_exit(127);
}

}  // namespace

std::int64_t wall_clock_ns() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

std::string read_small(const std::string& file) {
  std::ifstream in(file, std::ios::binary);
  std::ostringstream out;
  out << in.rdbuf();
  return out.str();
}

namespace detail {
std::int64_t mono_now_ms() { return cluster::awake_ms(); }
void pause_ms(int ms) {
  cluster::will_wait(ms);
  ::poll(nullptr, 0, ms);
}

void reset_signals() {
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  for (const int s : {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGCHLD}) ::signal(s, SIG_DFL);
}
}  // namespace detail

void catch_interrupts() {
  struct sigaction action {};
  action.sa_handler = [](int) { g_interrupted = true; };
  for (const int s : {SIGINT, SIGTERM, SIGHUP}) ::sigaction(s, &action, nullptr);
}

bool interrupted() { return g_interrupted; }
void forget_interrupts() { g_interrupted = false; }

std::optional<ProcessId> process_of(pid_t pid) {
  const auto stat = read_small(fmt::format("/proc/{}/stat", pid));
  // The name, in parentheses, may have any characters, so count the fields after it.
  const auto end = stat.rfind(')');
  if (end == std::string::npos) return std::nullopt;
  std::istringstream fields(stat.substr(end + 1));
  std::string word, state;
  fields >> state;
  std::string threads;
  for (int i = 4; i <= 22; ++i) {
    fields >> word;
    if (i == 20) threads = word;
  }
  // The first thread may end before the others. Until the last one ends, files are open and mounts answer.
  if (state == "X" || (state == "Z" && threads == "1")) return std::nullopt;
  ProcessId out{pid, 0, ""};
  if (std::from_chars(word.data(), word.data() + word.size(), out.start).ec != std::errc()) return std::nullopt;
  out.boot = read_small("/proc/sys/kernel/random/boot_id");
  while (!out.boot.empty() && out.boot.back() == '\n') out.boot.pop_back();
  return out;
}

bool runs(const ProcessId& process) { return process.pid > 0 && process_of(process.pid) == process; }

bool signal_process(const ProcessId& process, int signal) {
  const auto handle = handle_of(process);
  return handle && ::syscall(SYS_pidfd_send_signal, handle.get(), signal, nullptr, 0) == 0;
}

bool wait_for_end(const ProcessId& process, std::int64_t timeout_ms) {
  const auto handle = handle_of(process);
  if (!handle) return true;
  const auto deadline = detail::mono_now_ms() + timeout_ms;
  bool ended = false;
  while (!ended) {
    const auto left = deadline - detail::mono_now_ms();
    if (left <= 0) break;
    pollfd p{handle.get(), POLLIN, 0};
    ended = ::poll(&p, 1, static_cast<int>(std::min<std::int64_t>(left, 200))) > 0;
    // Reap the process if it is a child of this one.
    if (ended) ::waitpid(process.pid, nullptr, WNOHANG);
  }
  return ended;
}

bool end_process(const ProcessId& process, std::int64_t patience_ms) {
  if (!signal_process(process, SIGTERM)) return true;
  if (wait_for_end(process, patience_ms)) return true;
  signal_process(process, SIGKILL);
  return wait_for_end(process, 10'000);
}

Result<std::string> find_program(const std::string& name) {
  std::vector<std::string> folders;
  std::error_code error;
  const auto self = std::filesystem::read_symlink("/proc/self/exe", error);
  if (!error) {
    folders.push_back(self.parent_path());
    folders.push_back((self.parent_path().parent_path() / "sbin").string());
  }
  for (const char* f : {"/usr/sbin", "/sbin", "/usr/bin"}) folders.emplace_back(f);
  for (const auto& folder : folders) {
    auto path = folder + "/" + name;
    if (::access(path.c_str(), X_OK) == 0) return path;
  }
  return fail(Errc::kRefused, fmt::format("there is no program {} in {}; is kinfs installed completely?", name,
                                          fmt::join(folders, ", ")));
}

std::optional<std::string> find_in_path(const std::string& name, const std::string& search_path) {
  std::istringstream folders(search_path);
  for (std::string path; std::getline(folders, path, ':');) {
    if (path.starts_with('/') && ::access(path.append("/").append(name).c_str(), X_OK) == 0) return path;
  }
  return std::nullopt;
}

Result<int> run_program(const std::vector<std::string>& argv, std::int64_t timeout_ms, std::string* output) {
  const auto keep = [output](std::string_view piece) {
    if (output->size() < 65536) output->append(piece);
  };
  ProgramTerms terms{timeout_ms};
  if (output != nullptr) terms.output = keep;
  return run_program(argv, terms);
}

Result<int> run_program(const std::vector<std::string>& argv, const ProgramTerms& terms) {
  std::array ends{-1, -1};
  if (terms.output != nullptr && ::pipe2(ends.data(), O_CLOEXEC) != 0) {
    return fail(Errc::kIo, fmt::format("cannot make a pipe: {}", std::strerror(errno)));
  }
  Descriptor from(ends[0]);
  (void)::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the exit code is lost
  const auto started = spawn(argv, terms, Descriptor(ends[1]), nullptr);
  if (!started) return tl::unexpected(started.error());
  const pid_t child = *started;
  const auto handle = pidfd_open_of(child);
  const auto deadline = terms.timeout_ms ? detail::mono_now_ms() + *terms.timeout_ms : INT64_MAX;
  bool ended = false, is_told = false;
  while (!ended && detail::mono_now_ms() < deadline && (terms.may_clean_up || !interrupted())) {
    if (interrupted() && !std::exchange(is_told, true)) ::kill(child, SIGINT);
    pollfd p[2] = {{handle.get(), POLLIN, 0}, {from.get(), POLLIN, 0}};
    ::poll(p, 2, 200);
    // A daemon that the program started may keep the pipe open, so wait for the program's end, not for the pipe's.
    if ((p[1].revents & (POLLIN | POLLHUP)) != 0) {
      char buffer[4096];
      const auto n = ::read(from.get(), buffer, sizeof buffer);
      if (n > 0) terms.output({buffer, static_cast<std::size_t>(n)});
      if (n > 0) continue;
      from = Descriptor();
    }
    ended = (p[0].revents & POLLIN) != 0;
  }
  if (!ended) ::kill(child, SIGKILL);
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  if (!ended) {
    if (interrupted()) return fail(Errc::kCancelled, "interrupted");
    return fail(Errc::kTimeout,
                fmt::format("{} did not end within {} s", argv[0], terms.timeout_ms.value_or(0) / 1000));
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

Result<ProcessId> start_program(const std::vector<std::string>& argv, const std::string& log_file) {
  const Descriptor log(::open(log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!log) return fail(Errc::kRefused, fmt::format("cannot open {}: {}", log_file, std::strerror(errno)));
  // The daemon must not keep the current directory of this command busy.
  auto child = spawn(argv, {.has_own_session = true}, log, "/");
  if (!child) return pass(std::move(child));
  auto process = process_of(*child);
  if (process) return *process;
  constexpr std::size_t kLastLines = 12;
  return fail(Errc::kInternal,
              fmt::format("{} ended at once; see {}\n{}", argv[0], log_file, tail_of(log_file, kLastLines)));
}

std::string absolute_path(const std::string& path) {
  std::error_code error;
  auto p = std::filesystem::absolute(path, error).lexically_normal();
  if (p.filename().empty() && p.has_relative_path()) p = p.parent_path();
  // readlink, unlike stat, never calls a file system that is mounted there, which may hang.
  char target[PATH_MAX];
  if (::readlink(p.c_str(), target, sizeof target) > 0) {
    auto whole = std::filesystem::weakly_canonical(p, error);
    if (!error) return whole;
  }
  auto parent = std::filesystem::weakly_canonical(p.parent_path(), error);
  if (error) parent = p.parent_path();
  return p.has_filename() ? (parent / p.filename()).string() : p.string();
}

bool is_there(const std::string& path) {
  struct stat st {};
  return ::lstat(path.c_str(), &st) == 0;
}

std::string variable_or(const char* name, const std::string& otherwise) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : otherwise;
}

std::string tail_of(const std::string& file, std::size_t lines) {
  const auto text = read_small(file);
  std::size_t at = text.size();
  if (at > 0 && text[at - 1] == '\n') --at;
  while (at > 0 && lines > 0) {
    const auto newline = text.rfind('\n', at - 1);
    if (newline == std::string::npos) return text;
    at = newline;
    --lines;
  }
  return text.substr(std::min(at + 1, text.size()));
}

}  // namespace kinfs::daemon
