// kinfs volume create, list, set and remove.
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
  bool files = false;  // create: of kind fs
  bool json = false;   // list
  bool force = false;  // remove: a volume of kind kv need not be empty
};
int volume_create(const VolumeOptions& options);
/// Makes a volume of kind fs through the daemon at `socket`, unless it exists. Returns whether it is new.
Result<bool> create_file_volume(Session& session, const std::string& socket, const std::string& name);
int volume_set(const VolumeOptions& options);
/// Removes each volume of that name. It erases no file and no key.
int volume_remove(const VolumeOptions& options);
int volume_list(const VolumeOptions& options);

}  // namespace kinfs::daemon
