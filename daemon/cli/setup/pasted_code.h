// Finds an invitation code in what a person has pasted. Mail and chat programs break the code into lines, indent it,
// and put quotes around it or a dot after it. The code's checksum tells where it ends.
#pragma once

#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/wire/invitation.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the first whole invitation in `text`, ignoring all characters that no code has. Fails with kInvalid.
Result<cluster::Invitation> find_invitation(std::string_view text);

/// Reads lines until they hold an invitation, or the input ends. Two empty lines in a row end it too if `is_terminal`.
/// Fails with kInvalid.
Result<cluster::Invitation> read_invitation(std::istream& in, bool is_terminal);

/// Returns the arguments of `kinfs join` with the pieces of a code as one argument; those of other commands unchanged.
/// The shell splits a code with spaces, and a piece that begins with a hyphen would look like an option.
std::vector<std::string> with_code_in_one_piece(std::vector<std::string> words);

}  // namespace kinfs::daemon
