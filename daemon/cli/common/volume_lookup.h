// Finds the volume that a command names, and the row of a key in it.
#pragma once

#include <map>
#include <string>
#include "daemon/cli/common/session.h"
#include "fs/format/tops.h"
#include "storage/model/volumes.h"

namespace kinfs::daemon {

/// Returns the daemon's list of volumes, after the change that `request` asks for.
Result<Volumes> ask_volumes(Session& session, cluster::VolumesRequest request);

/// Whether the top directory of a volume of kind fs has a name in it.
Result<bool> has_files(Session& session, const std::string& volume);
/// Returns the names of the volumes of kind fs, home first. A removed one counts while it has files: a host may have
/// written them while it was away. The session must have the socket.
Result<std::vector<std::string>> file_volumes(Session& session);
/// Returns the name of the volume that is mounted at `directory`; home if there is no such mount.
std::string volume_at(const std::string& directory);

/// Returns a directory for each volume that is mounted through the daemon at `socket`.
std::map<std::string, std::string> mounted_volumes(const std::string& socket);
/// Returns what a path in `volume` begins with for the user: its mount among `mounted`, or else its prefix.
std::string top_path(const std::string& volume, const std::map<std::string, std::string>& mounted);

/// The kind of values that a command needs.
enum class Holds { kValues, kCounters, kSets, kAnything };
/// Fails with kRefused when there is no such volume, or when its values are of another kind; the error names the right
/// command.
Result<Volume> find_volume(Session& session, const std::string& name, Holds what);
/// Returns the row of a key in the volume. Fails with kNameTooLong.
Result<RowKey> row_in(const Volume& volume, const std::string& key);

}  // namespace kinfs::daemon
