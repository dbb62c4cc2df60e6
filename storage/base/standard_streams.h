// Standard output and standard error of the programs. After guard_standard_streams(), two rules hold for all that
// goes through stdout and stderr, also from libraries:
//  - It passes printable_lines(). A name still needs printable(), or its newlines would break a list.
//  - No write fails, throws or raises SIGPIPE, so a reader that goes away never stops a change halfway.
//
// Threading: any threads.
#pragma once

#include <cstdio>
#include <string_view>

namespace kinfs {

/// Replaces stdout and stderr with streams that have no fileno(3). Call it first in main().
void guard_standard_streams();
/// Writes to stdout or stderr without escaping, for the program's own control sequences.
void print_raw(std::FILE* stream, std::string_view bytes);
/// Prints stored data on standard output. A pipe or a file gets the exact bytes; a terminal gets printable_lines().
void print_data(std::string_view bytes);
/// Flushes standard output. Returns 0, or the errno of the first write that has failed; later output was dropped.
int flush_output();

}  // namespace kinfs
