// The steps of --import, as the commands that mount see them. They come in this order.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

class Importer {
 public:
  enum class Start : std::uint8_t {
    kNewHost,
    kMember,
    kResumed,  // the originals have their name with kImportSuffix
  };
  struct Target {
    std::string socket, volume;
    std::vector<std::string> options;  // of the mount; agree() may add a map of user numbers
    bool is_mounted = false;
    /// Returns the path of a mount of the volume, with these options.
    std::function<Result<std::string>()> show = {};
  };

  virtual ~Importer() = default;
  /// If so, the caller must change nothing, and leave run() out.
  virtual bool is_dry_run() const = 0;
  /// Makes the checks that need no cluster, and asks about ignored files. Fails if the import must not go on.
  virtual Result<void> confirm(const std::string& directory, const std::string& data_dir, Start start) = 0;
  /// Compares with the cluster's files, and asks about the plan. Changes no file. Returns an exit code.
  virtual int agree(Target& target) = 0;
  /// Moves the files, which are set aside by now, into the mount at `place`. Prints the outcome; returns an exit
  /// code.
  virtual int run(const std::string& place) = 0;
};

}  // namespace kinfs::daemon
