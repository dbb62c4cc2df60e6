#include "daemon/cli/backup/restic.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstring>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress_line.h"
#include "storage/base/descriptor.h"

namespace kinfs::daemon {
namespace {

constexpr int kSomeFilesUnread = 3;  // an exit code of restic
constexpr std::size_t kMostResticWords = 2000;
constexpr int kResticPollMs = 200;

std::vector<char*> null_ended(std::vector<std::string>& words) {
  std::vector<char*> out(words.size() + 1, nullptr);
  std::ranges::transform(words, out.begin(), [](std::string& word) { return word.data(); });
  return out;
}

/// Calls `take` with each line of `pipe`, until `child` has ended. An ssh that it has started may keep the pipe open.
int follow_lines(int pipe, pid_t child, const std::function<void(const std::string&)>& take) {
  std::string buffer;
  std::array<char, 16 << 10> bytes{};
  int status = 0;
  bool is_open = true, has_ended = false, is_told = false;
  for (;;) {
    if (interrupted() && !has_ended && !std::exchange(is_told, true)) ::kill(child, SIGINT);
    pollfd ready{is_open ? pipe : -1, POLLIN, 0};
    if (::poll(&ready, 1, has_ended ? 0 : kResticPollMs) > 0) {
      const auto size = ::read(pipe, bytes.data(), bytes.size());
      is_open = size > 0 || (size < 0 && errno == EINTR);
      buffer.append(bytes.data(), std::max<ssize_t>(size, 0));
      for (auto end = buffer.find('\n'); end != std::string::npos; end = buffer.find('\n')) {
        take(buffer.substr(0, end));
        buffer.erase(0, end + 1);
      }
      if (is_open) continue;
    }
    if (has_ended) break;
    const auto ended = ::waitpid(child, &status, is_open ? WNOHANG : 0);
    if (ended < 0 && errno != EINTR) return EXIT_FAILURE;
    has_ended = ended == child;
  }
  take(buffer);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

Stage saving_stage(const Json& line) {
  const auto total = line.value("total_bytes", 0.0), done = line.value("bytes_done", 0.0);
  return {"saving", {.left = std::max(total - done, 0.0), .total = total, .moved = done}};
}

}  // namespace

Result<Restic> Restic::find(Environment environment, bool is_unattended) {
  auto program = find_in_path("restic", environment["PATH"]);
  if (!program) return fail(Errc::kRefused, "backups need the program restic; install it: apt install restic");
  environment["RESTIC_PROGRESS_FPS"] = "2";
  return Restic(std::move(*program), std::move(environment), is_unattended);
}

Result<pid_t> Restic::start(std::vector<std::string> words, int output) const {
  words.insert(words.begin(), program_);
  std::vector<std::string> variables;
  for (const auto& [name, value] : environment_) variables.push_back(fmt::format("{}={}", name, value));
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) ::posix_spawn_file_actions_adddup2(&files, output, fd);
  posix_spawnattr_t how;
  ::posix_spawnattr_init(&how);
  sigset_t ignored_here;
  sigemptyset(&ignored_here);
  sigaddset(&ignored_here, SIGPIPE);
  ::posix_spawnattr_setsigdefault(&how, &ignored_here);
  ::posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGDEF | (is_unattended_ ? POSIX_SPAWN_SETSID : 0));
  pid_t child = 0;
  const int error =
      ::posix_spawn(&child, program_.c_str(), &files, &how, null_ended(words).data(), null_ended(variables).data());
  ::posix_spawnattr_destroy(&how);
  ::posix_spawn_file_actions_destroy(&files);
  if (error != 0) return fail(Errc::kRefused, fmt::format("cannot start {}: {}", program_, std::strerror(error)));
  return child;
}

Result<Restic::Ended> Restic::run(std::vector<std::string> words, const std::function<void(const Json&)>& take) const {
  std::array<int, 2> ends{-1, -1};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return file_error("cannot make", "a pipe", errno);
  const Descriptor from(ends[0]);
  auto child = start(std::move(words), Descriptor(ends[1]).get());
  if (!child) return pass(std::move(child));
  Ended out;
  out.code = follow_lines(from.get(), *child, [&](const std::string& line) {
    const auto json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
    const auto type = json.is_object() ? json.value("message_type", "") : "";
    if (take && !type.empty() && type != "exit_error") return take(json);
    if (line.empty()) return;
    out.words += (out.words.empty() ? "" : "\n") + printable(type.empty() ? line : json.value("message", line));
    out.words.erase(0, out.words.size() - std::min(out.words.size(), kMostResticWords));
  });
  if (interrupted()) return fail(Errc::kCancelled, "the backup was interrupted; the next one goes on from there");
  if (out.words.empty()) out.words = fmt::format("it has ended with status {}", out.code);
  return out;
}

Result<void> Restic::run_to_success(std::vector<std::string> words) const {
  auto ended = run(std::move(words));
  if (!ended) return pass(std::move(ended));
  if (ended->code == 0) return {};
  // Only later versions of restic have exit codes for these two.
  const auto says = [&](const char* text) { return ended->words.find(text) != std::string::npos; };
  const auto code = says("wrong password")          ? Errc::kAccess
                    : says("Is there a repository") ? Errc::kNotFound
                                                    : Errc::kUnavailable;
  return fail(code, "restic says: " + ended->words);
}

Result<void> Restic::open() const { return run_to_success({"cat", "config", "--no-lock"}); }

Result<void> Restic::create() const { return run_to_success({"init"}); }

Result<void> Restic::mark_good(const std::string& snapshot) const {
  (void)run({"unlock"});  // only the locks of programs that have died
  auto ended = run({"tag", "--set", "kinfs", snapshot});
  if (!ended) return pass(std::move(ended));
  // restic only warns if it cannot change a snapshot.
  if (ended->code == 0 && ended->words.find("no snapshots were modified") == std::string::npos) return {};
  return fail(Errc::kUnavailable,
              "all files are saved, but the backup cannot be marked as good; run it again when no other program uses "
              "the repository. restic says: " +
                  ended->words);
}

Result<Restic::Saved> Restic::save(const std::string& host, const std::vector<std::string>& folders) const {
  std::vector<std::string> words{"backup", "--json", "--one-file-system", "--tag=incomplete", "--host=" + host, "--"};
  words.insert(words.end(), folders.begin(), folders.end());
  Saved out;
  ProgressLine progress;
  auto ended = run(std::move(words), [&](const Json& line) {
    const auto type = line.value("message_type", "");
    const auto number = [&line](const char* name) { return line.value(name, std::uint64_t{0}); };
    if (type == "status") progress.show(saving_stage(line));
    // The scan only estimates the size.
    if (type == "error" && line.value("during", "") != "scan") out.unread.push_back(line.value("item", ""));
    if (type != "summary") return;
    out.snapshot = line.value("snapshot_id", "");
    out.files = number("total_files_processed");
    out.bytes = number("total_bytes_processed");
    out.read_files = number("files_new") + number("files_changed");
    out.added_bytes = number("data_added");
  });
  if (!ended) return pass(std::move(ended));
  const bool is_explained = ended->code == 0 || (ended->code == kSomeFilesUnread && !out.unread.empty());
  if (is_explained && !out.snapshot.empty()) return out;
  return fail(Errc::kUnavailable, "restic says: " + ended->words);
}

}  // namespace kinfs::daemon
