// Makes partition keys, sort keys and numbers from directories and names.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "fs/format/entry.h"

namespace kinfs::fs {

/// The low bits of a name's hash, zero in the key. In the cookies of readdir, they tell apart names that have one
/// hash and the siblings of a row.
inline constexpr unsigned kCookieBits = 8;

DirectoryId root_directory();
/// The result is local if `parent` is.
DirectoryId directory_id(const DirectoryId& parent, std::string_view name, std::uint64_t generation);
FileId file_id(const EventId& created_by);
/// Returns the id of a new file in `directory`. It is local if the directory is.
FileId file_id(const EventId& created_by, const DirectoryId& directory);

/// Whether each host has its own names in this directory, or its own blocks of this file. The id alone says so.
bool is_local(const DirectoryId& id);
/// The same for a file id as the keys of blocks have it.
bool is_local_file(ByteView file_id);
/// Whether the directory is local, and its parent is shared.
bool is_local_top(const DirectoryId& id);
/// Returns the id that a new directory gets instead of `shared` when it is to be the top of a local folder.
DirectoryId as_local_top(const DirectoryId& shared);
/// The same for an own folder of `host` (Entry::own_host). The id says so even if all rows of the folder are lost, and
/// has two bytes of the host's id. An id that was made for this host stays as it is.
DirectoryId as_own_top(const DirectoryId& shared, NodeId host);
bool is_own_top(const DirectoryId& id);
/// The shared row of a local top that lists the hosts with contents. No file can have this name.
inline constexpr std::string_view kHoldersName = "/";

/// Returns 63 bits, of which the lowest kCookieBits are zero.
std::uint64_t name_hash(std::string_view name);
/// Returns be64(name_hash) + name; empty for the directory's own row.
Bytes sort_key(std::string_view name);
/// Returns the name in a sort key; empty for the directory's own row.
std::string_view name_of(ByteView sort_key);
Bytes partition_key(const DirectoryId& directory);
/// Returns the directory in a partition key; nullopt if there is none in it.
std::optional<DirectoryId> directory_of(ByteView partition_key);

/// Node ids, which are also st_ino: 63 bits, never 0; 1 is the root's. They depend on the file alone, so a process
/// that takes a mount over finds the same numbers.
std::uint64_t node_id(const DirectoryId& directory);
/// `branch` is null for the undiverged number.
std::uint64_t node_id(const FileId& file, const EventId* branch);
inline constexpr std::uint64_t kRootNode = 1;

}  // namespace kinfs::fs
