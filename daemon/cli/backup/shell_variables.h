// Reads a file of variables as sh(1) does, and runs nothing. People give the same file to a shell for a restore, so a
// password must mean the same to both.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "storage/base/result.h"

namespace kinfs::daemon {

using Environment = std::map<std::string, std::string>;

/// Returns `variables` with the assignments in `text`. Knows `export`, comments, quotes, backslashes, and ~, $NAME and
/// ${NAME} for variables that are set. Fails with kRefused for all else. That error names the line, `file` and the
/// cause, but no part of a value.
Result<Environment> with_shell_variables(Environment variables, std::string_view text, const std::string& file);

}  // namespace kinfs::daemon
