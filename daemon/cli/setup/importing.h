// The parts of an import that lie between its checks and its mount.
#pragma once

#include "daemon/cli/common/importer.h"

namespace kinfs::daemon {

/// Has the importer agree on its plan while the folder `directory` is still in its place: unless the volume is mounted
/// there, the plan reads a passing mount beside it. Only then, and never in a dry run, it keeps the map of user numbers
/// and gives the folder its name with kImportSuffix. Returns an exit code.
int begin_import(Importer& importer, const std::string& directory, Importer::Target& target);
/// Copies the files after begin_import(). Unless the volume is mounted at `directory` already, it uses a passing mount
/// too, and that path stays absent: a program that mirrors it would take the files that are yet to come for removed. So
/// the caller mounts only after kExitDone.
int run_import(Importer& importer, const std::string& directory, const Importer::Target& target);
/// Says that a dry run has found no obstacle, and returns the exit code.
int end_dry_run();

}  // namespace kinfs::daemon
