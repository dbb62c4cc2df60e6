// kinfs volume create, list and set. The other commands find their volume here too.
#pragma once

#include <string>

#include "daemon/cli/common/session.h"
#include "storage/model/volumes.h"

namespace kinfs::daemon {

struct VolumeOptions {
  std::string socket;
  std::string name;
  std::string policy;  // siblings or lww
  std::string type;    // create: counter or set
  bool json = false;   // list
};
int volume_create(const VolumeOptions& options);
int volume_set(const VolumeOptions& options);
int volume_list(const VolumeOptions& options);

/// The kind of values that a command needs.
enum class Holds { kValues, kCounters, kSets, kAnything };
/// Fails with kRefused when there is no such volume, or when its values are of another kind; the error names the right
/// command.
Result<Volume> find_volume(Session& session, const std::string& name, Holds what);
/// Returns the row of a key in the volume. Fails with kNameTooLong.
Result<RowKey> row_in(const Volume& volume, const std::string& key);

}  // namespace kinfs::daemon
