// Works out which versions `kinfs resolve` keeps. Pure functions.
#pragma once

#include <string>
#include <vector>

#include "fs/settle/settle.pb.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// At most one is set; none: the newest version.
struct Preference {
  std::string host;
  std::string name;  // of a sibling, or the end of its path
};

struct Choice {
  const settle::File* file;
  const settle::Sibling* kept;  // null: the file belongs to the losing side of a unit, and goes
};

/// Returns the steps that settle `conflict`, in their order; they point into it. All files of a unit come from one
/// host. Fails with kNotFound if no version fits, and with kInvalid if a name fits those of several hosts.
Result<std::vector<Choice>> choose(const settle::Conflict& conflict, const Preference& preference);

}  // namespace kinfs::daemon
