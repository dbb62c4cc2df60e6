// How `kinfs local` speaks with a mount: one ioctl(2) on an open directory. An ordinary user has no access to the
// daemon's socket, and the kernel tells the mount who calls.
#pragma once

#include <cstddef>

#include "fs/files/local_folders.h"

namespace kinfs::fs {

// --- For programs. Both fail with kUnsupported if `directory` lies in no mount that knows local folders. ---

/// See LocalFolders::describe.
Result<LocalFolders::Description> describe_folder(int directory);
/// See LocalFolders::set_rule.
Result<void> set_local_rule(int directory, const LocalRule& rule, bool holds);

// --- For the mount ---

/// Whether an ioctl with this number and so many bytes comes from the functions above.
bool is_local_control(unsigned command, std::size_t bytes);
/// Returns the bytes for the caller of such an ioctl; they also carry a refusal, with its words. Fails with kInvalid if
/// `request` is malformed. Call it inside the strand.
Task<Result<Bytes>> answer_local_control(LocalFolders& folders, std::uint64_t node, Bytes request, bool is_read_only,
                                         LocalFolders::ActsFor acts_for);

}  // namespace kinfs::fs
