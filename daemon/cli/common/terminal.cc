#include "daemon/cli/common/terminal.h"

#include <sys/ioctl.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>

namespace kinfs::daemon {
namespace {

/// Returns how many bytes the first `count` characters take.
std::size_t bytes_of_first(std::string_view text, std::size_t count) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    const bool begins_character = (static_cast<unsigned char>(text[at]) & 0xc0) != 0x80;
    if (begins_character && count-- == 0) return at;
  }
  return text.size();
}

}  // namespace

std::optional<TerminalSize> terminal_at(int fd) {
  const char* kind = std::getenv("TERM");
  winsize size{};
  if (::ioctl(fd, TIOCGWINSZ, &size) != 0 || (kind != nullptr && std::string_view(kind) == "dumb")) return std::nullopt;
  if (size.ws_col == 0 || size.ws_row == 0) return TerminalSize{};  // a serial line does not know its size
  return TerminalSize{size.ws_col, size.ws_row};
}

bool is_confirmed(const std::string& question) {
  std::cerr << "kinfs: " << question << " [y/N] ";
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "y" || answer == "Y" || answer == "yes";
}

std::vector<std::string> wrapped(std::string_view line, std::size_t columns, std::size_t indent) {
  columns = std::max<std::size_t>(columns, 1);
  std::vector<std::string> rows;
  do {
    const auto margin = rows.empty() ? 0 : std::min(indent, columns / 2);
    auto end = bytes_of_first(line, columns - margin);
    const auto space = line.rfind(' ', end);
    if (end < line.size() && space != std::string_view::npos && space > 0) end = space;
    rows.emplace_back(margin, ' ').append(line.substr(0, end));
    line.remove_prefix(std::min(line.size(), line.find_first_not_of(' ', end)));
  } while (!line.empty());
  return rows;
}

}  // namespace kinfs::daemon
