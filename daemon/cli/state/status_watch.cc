#include "daemon/cli/state/status_watch.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <map>
#include <memory>
#include <new>
#include <sstream>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/terminal.h"
#include "daemon/cli/state/status_text.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kStatusEveryMs = 2000;
constexpr std::size_t kLabelColumns = 18;

std::string status_as_text(const Status& status, bool verbose) {
  std::string text;
  cookie_io_functions_t calls{};
  calls.write = [](void* to, const char* bytes, std::size_t size) {
    static_cast<std::string*>(to)->append(bytes, size);
    return static_cast<ssize_t>(size);
  };
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> stream(::fopencookie(&text, "w", calls), std::fclose);
  if (!stream) throw std::bad_alloc();
  print_status(stream.get(), status, verbose);
  stream.reset();
  return text;
}

std::string watch_heading() {
  const auto now = std::time(nullptr);
  std::tm local{};
  std::array<char, 64> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "kinfs status at %F %T", ::localtime_r(&now, &local))};
}

/// Returns a line for each task that is under way. `meters` keeps those of the last look.
std::string task_lines(const Status& status, std::map<std::string, Meter>& meters) {
  std::vector<Stage> stages{first_copy_stage(status), change_stage(status), pinning_stage(status)};
  if (const auto waiting = status.only_here; waiting > 0) {
    stages.push_back({"sending changes", {.left = waiting}});
  }
  stages.push_back({"traffic out", {.moved = status.line.bytes_sent}});
  stages.push_back({"traffic in", {.moved = status.line.bytes_received}});
  auto before = std::exchange(meters, {});
  std::string out;
  for (const auto& stage : stages) {
    auto& meter = meters[stage.words] = before[stage.words];
    const auto figures = meter.note(stage.reading, detail::mono_now_ms());
    if (!figures.empty()) out += fmt::format("{:<{}}  {}\n", stage.words, kLabelColumns - 2, figures);
  }
  return out;
}

/// Returns what draws `text` over the last screen. A text that is too long loses its end, so the verdict stays.
/// No mode of the terminal is changed, so a signal leaves nothing to clean up.
std::string screen_of(const std::string& text, TerminalSize size) {
  std::vector<std::string> rows;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const auto indent = line.find("  ") < kLabelColumns ? kLabelColumns : 2;
    for (auto& row : wrapped(line, size.columns - 1, indent)) rows.push_back(std::move(row));
  }
  if (const auto room = std::max<std::ptrdiff_t>(static_cast<std::ptrdiff_t>(size.rows) - 1, 3);
      std::ssize(rows) > room) {
    rows.resize(static_cast<std::size_t>(room));
    rows.back() = wrapped("... (a larger window shows more)", size.columns - 1).front();
  }
  return fmt::format("\033[H{}\033[K\n\033[J", fmt::join(rows, "\033[K\n"));
}

}  // namespace

int watch_status(const std::function<Result<Status>()>& look, bool json, bool verbose) {
  std::map<std::string, Meter> meters;
  for (bool is_first = true;; is_first = false) {
    const auto began_ms = detail::mono_now_ms();
    const auto status = look();
    const auto took_ms = detail::mono_now_ms() - began_ms;
    if (!status && is_first) return give_up(status.error());
    if (!json) {
      const auto terminal = terminal_at(STDOUT_FILENO);
      auto text = watch_heading() + (terminal ? "; Ctrl-C ends it\n" : "\n");
      text += status ? task_lines(*status, meters) + "\n" + status_as_text(*status, verbose)
                     : "\n" + status.error().text + "\n";
      text = printable_lines(text);
      print_raw(stdout, terminal ? screen_of(text, *terminal) : text + '\n');
    } else if (status) {
      print_json(json_of(*status));
    } else {
      complain(status.error().text);
    }
    if (flush_output() != 0) return kExitDone;             // main() judges the error
    while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;  // children that have asked a silent mount
    // The search for lost files walks the whole tree, and must not keep the host busy.
    detail::pause_ms(static_cast<int>(std::max(kStatusEveryMs, took_ms)));
  }
}

}  // namespace kinfs::daemon
