#include "daemon/cli/common/progress_line.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <utility>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/terminal.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kRedrawMs = 150;
constexpr std::int64_t kFirstFiguresMs = 2000;
constexpr std::int64_t kPlainEveryMs = 5000;

std::atomic<bool> g_is_line_drawn = false;  // the threads of the page have lines too, which never draw

/// A line that wraps cannot be redrawn, so the words give way to the figures. The last column stays free.
void draw_progress(const std::string& words, const std::string& figures, std::size_t columns) {
  const auto room = columns > figures.size() ? columns - figures.size() - 1 : 0;
  print_raw(stderr, "\r" + wrapped(wrapped(printable(words), room).front() + figures, columns - 1).front() + "\033[K");
  g_is_line_drawn = true;
}

}  // namespace

ProgressLine::ProgressLine(std::int64_t quiet_ms) : quiet_until_ms_(detail::mono_now_ms() + quiet_ms) {}

void ProgressLine::erase() {
  if (g_is_line_drawn.exchange(false)) print_raw(stderr, "\r\033[K");
}

void ProgressLine::show(const Stage& stage) {
  if (std::exchange(notice_, stage.notice) != stage.notice && !notice_.empty()) {
    erase();
    complain(printable(notice_));
  }
  const auto now_ms = detail::mono_now_ms();
  if (words_ != stage.words) {
    words_ = stage.words;
    meter_ = Meter();
    last_plain_.clear();
  } else if (now_ms < next_reading_ms_) {
    return;
  }
  next_reading_ms_ = now_ms + kRedrawMs;
  auto figures = meter_.note(stage.reading, now_ms);
  if (words_.empty() || now_ms < quiet_until_ms_) return erase();
  if (!figures.empty()) figures.insert(0, ": ");
  if (const auto terminal = terminal_at(STDERR_FILENO)) return draw_progress(words_, figures, terminal->columns);
  print_plain(words_ + figures, now_ms);
}

void ProgressLine::print_plain(const std::string& line, std::int64_t now_ms) {
  if (line == last_plain_ || (!last_plain_.empty() && now_ms < next_plain_ms_)) return;
  next_plain_ms_ = now_ms + (last_plain_.empty() ? kFirstFiguresMs : kPlainEveryMs);
  last_plain_ = line;
  complain(printable(line));
}

}  // namespace kinfs::daemon
