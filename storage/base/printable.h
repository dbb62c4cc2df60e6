// Makes the names and texts of other users safe to show on a terminal. Pure functions.
//
// A control character is one of C0, DEL and C1, a separator of lines or paragraphs, or one that sets the direction of
// text (Bidi_Control in Unicode).
#pragma once

#include <string>
#include <string_view>

namespace kinfs {

/// Writes the bytes of control characters, and bytes that are not UTF-8, as \xNN. A second call changes nothing.
std::string printable(std::string_view name);
/// Does the same, but keeps newlines and tabs.
std::string printable_lines(std::string_view text);
/// Writes the control characters in one line of valid JSON as \uNNNN, which keeps its values.
std::string printable_json(std::string_view json);

}  // namespace kinfs
