// Finds the conflicts that a command is about, and names them for people.
#pragma once

#include <map>
#include <string>

#include "daemon/cli/common/session.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

/// Returns the conflicts at and below `path` that this user may see, with absolute paths. A sibling stands for its
/// conflict, and a part of a unit for the whole. Fails with kRefused outside of mounts, and with kNotFound if there is
/// no such path.
Result<settle::Findings> conflicts_at(const std::string& path);
/// Returns the conflicts of one volume, with paths that begin with `top`. For a session through a mount, `top` is a
/// folder in a mount, and `volume` does not count. With `needs_index`, it fails instead of reading the whole tree.
Result<settle::Findings> volume_conflicts(Session& session, const std::string& volume, const std::string& top,
                                          bool needs_index);
/// Returns the volumes that the session can search, each with a `top` for that. Fails if they cannot be listed.
Result<std::map<std::string, std::string>> volumes_to_search(Session& session);
/// Returns the conflicts of all these volumes, from the daemon's index.
Result<settle::Findings> all_conflicts(Session& session);
/// Says on standard error why there may be more conflicts.
void note_gaps(const settle::Findings& found);
/// Returns a clause such as "2 conflicts wait for a decision", with the way out.
std::string conflicts_words(int count);
/// Returns `text` as one word for a shell, safe to print on a terminal.
std::string pasteable(std::string_view text);

}  // namespace kinfs::daemon
