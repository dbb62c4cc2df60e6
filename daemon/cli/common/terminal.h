// The size of a terminal, text that fits into it, and questions. Each character counts as one column.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kinfs::daemon {

struct TerminalSize {
  std::size_t columns = 80;
  std::size_t rows = 24;
};

/// Returns nullopt if `fd` is no terminal, or one that cannot move its cursor.
std::optional<TerminalSize> terminal_at(int fd);

/// Asks on standard error, and reads a line from standard input. Only y or yes confirms.
bool is_confirmed(const std::string& question);

/// Breaks one line of UTF-8 into rows of at most `columns`, at spaces where it can. All rows but the first begin with
/// `indent` spaces. Returns at least one row.
std::vector<std::string> wrapped(std::string_view line, std::size_t columns, std::size_t indent = 0);

}  // namespace kinfs::daemon
