// The value of a directory's row: the whole file.
//
// The bytes are protobuf (format.proto, append-only). Equality goes by content_digest(), which leaves the
// branch out: two hosts that write the same bytes do not conflict.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "fs/format/local_rules.h"
#include "fs/format/xattrs.h"
#include "storage/base/bytes.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::fs {

using FileId = Digest128;       // hash of the event that created the file
using DirectoryId = Digest128;  // hash(parent id, name, generation); see keys.h

// Most source files fit into the row. They need no block, so a write waits once instead of twice: a save of 16 KiB
// takes 4.6 ms instead of 5.5. Of 8,965 headers, 1,142 have between 8 and 16 KiB.
inline constexpr std::size_t kInlineBytes = 16 << 10;              // content up to this size lies in the row
inline constexpr std::size_t kBlockBytes = BlockTree::kLeafBytes;  // stored without its trailing zeros
inline constexpr std::size_t kFanOut = BlockTree::kFanOut;         // a level-1 node covers one span
inline constexpr std::uint64_t kMaxFileBytes = 1ull << 50;

enum class FileType : std::uint8_t {
  kRegular = 1,
  kDirectory = 2,
  kSymlink = 3,
  kFifo = 4,
  kSocket = 5,
  kCharacterDevice = 6,
  kBlockDevice = 7
};

/// A name, by the directory and the key of its row.
using NamePlace = std::pair<DirectoryId, std::string>;

/// The root of a tree of blocks. Level 0 is one data block; level n covers kFanOut^n data blocks. An all-zero hash
/// is a hole.
struct TreeRoot {
  std::uint8_t level = 0;
  Digest256 hash{};
  bool operator==(const TreeRoot&) const = default;
};

/// Returns the level of the tree for a file of `size` bytes: the least level that covers them, so that equal bytes
/// have one root.
std::uint8_t tree_level(std::uint64_t size);

/// The branch of concurrent versions that a version continues. It is set when a program writes over a version that
/// was shown beside siblings, so that editing a sibling does not rename it.
struct Branch {
  EventId event;  // the first event of the branch
  Hlc hlc;
  std::string host;
  /// The newest ancestor that the branch shared with another one when it was shown; all zero if there was none.
  /// Without `base`, the first event of the other branch could not be found once Facts::recent of this one no longer
  /// reaches the fork.
  EventId base{};
  /// The plain name was removed, and the version stayed under its sibling name. It keeps that name, whoever writes
  /// to it.
  bool left = false;
  bool operator==(const Branch&) const = default;
};

/// The stored value of an entry that is damaged.
struct Unreadable {
  Bytes value;
  std::optional<BlockTree> tree;
  bool operator==(const Unreadable&) const = default;
};

/// Marks a version or a marker as part of an *own file*: one that each host has for itself.
struct OwnFile {
  std::string host_name;  // a later host of this name shows the file too, until it has one of its own
  Hlc since;              // of the rule that has made it so, and never 0; only a later withdrawal ends it
  bool operator==(const OwnFile&) const = default;
};

struct Entry {
  FileType type = FileType::kRegular;
  std::uint32_t mode = 0;  // permission bits, 07777
  std::uint32_t uid = 0, gid = 0;
  std::int64_t mtime_ns = 0;
  std::int64_t atime_ns = 0;  // as set by utimes; reading does not change it
  std::uint64_t size = 0;
  FileId file_id{};
  Bytes content;                 // inline, size bytes; or the target of a symlink
  std::optional<TreeRoot> root;  // set if `content` does not hold the bytes
  DirectoryId directory_id{};    // type kDirectory: only this field, the generation and `own_host` count
  std::uint64_t generation = 0;
  std::optional<Branch> branch;
  bool blocks_synced = false;  // every block below the root was fsynced at W before this entry was put
  /// Set if the other fields are only what could be read. The file is listed, and can be moved and removed; nothing
  /// else may change it.
  std::optional<Unreadable> unreadable;
  std::uint64_t device = 0;  // of a device file: its number
  std::uint64_t holes = 0;   // blocks below the root that take no space; 0 in old versions
  Bytes acl;                 // see acl.h
  Xattrs xattrs;
  /// Set in a pointer (links.h). It has only a type besides, and `file_id` is the id of its link.
  std::optional<DirectoryId> body;
  /// A file or the top of a local folder may be one host's own, which no other host shows.
  NodeId own_host = kAllHosts;
  std::optional<OwnFile> own_file = {};  // set if that is no folder
  bool operator==(const Entry&) const = default;
};

/// Returns the tree that leads to the file's blocks; nullopt if it has no blocks.
std::optional<BlockTree> tree_of(const Entry& entry);

/// Returns how many bytes of a file of `size` lie outside of its `holes`.
std::uint64_t used_bytes(std::uint64_t size, std::uint64_t holes);

/// A change that has let further users into a directory: see openings.h.
struct Opening {
  EventId event;           // of no version
  std::uint32_t bits = 0;  // of the mode: those that let them in
  bool has_new_owner = false;
  bool operator==(const Opening&) const = default;
};

/// The value of row (directory id, ""): a directory's attributes.
struct DirectoryAttributes {
  std::uint32_t mode = 0755;
  std::uint32_t uid = 0, gid = 0;
  std::int64_t mtime_ns = 0;
  Hlc mtime_set;                  // when utimes set mtime_ns, which holds until a name in the directory changes
  Hlc mode_set, owner_set;        // for merging field by field: the later one wins
  Bytes acl;                      // has the clock of the mode
  Xattrs xattrs;
  std::int64_t atime_ns = 0;  // as set by utimes, by the latest version; 0: never
  LocalRules local_rules = {};
  std::set<Bytes> earlier_modes = {};             // see note_earlier_mode()
  std::optional<Hlc> uid_set = {}, gid_set = {};  // if that was before `owner_set`
  NodeId own_host = kAllHosts;                    // that of its entry, for those who put the entry anew
  std::vector<Opening> openings = {};             // the oldest first
  bool operator==(const DirectoryAttributes&) const = default;
};

/// One name of a linked file, as the file's own row knows it: see links.h.
struct Link {
  FileId id{};
  NamePlace place;
  bool operator==(const Link&) const = default;
};

/// The value of a tombstone: which versions its writer left on purpose. A marker that says nothing encodes to no
/// bytes, and the row is forgotten some time later. This also cleans up the temporary names that editors rename
/// away.
struct Marker {
  std::vector<EventId> left;     // first events of the branches that stay under their sibling names
  std::vector<Dot> left_dots;    // the dots of these versions at the time of the removal
  std::uint64_t generation = 0;  // the greatest directory generation ever seen in the row
  /// The branches of versions, by their events, as if these versions carried them. A marker with these removes nothing.
  std::map<EventId, Branch> kept;
  std::optional<Link> link;  // a marker with this says nothing else
  /// Set in a cover: this host has removed its own folder or file, and still does not show the shared names of the row.
  NodeId own_host = kAllHosts;
  std::optional<OwnFile> own_file = {};
  bool operator==(const Marker&) const = default;
};

Bytes encode(const Entry& entry);
Bytes encode(const DirectoryAttributes& attributes);
Bytes encode(const Marker& marker);
/// Returns what can be read of the value of `version`, which decode_entry() refuses. encode() keeps all that is in it.
Entry unreadable_entry(const Version& version);
/// False for the values of files, without decoding them.
bool may_be_directory(ByteView value);
/// Fail with kCorrupt for bytes that encode() does not make.
Result<Entry> decode_entry(ByteView bytes);
Result<DirectoryAttributes> decode_attributes(ByteView bytes);
Result<Marker> decode_marker(ByteView bytes);
/// These two return that field of an entry or a marker, without decoding shared files.
NodeId own_host_of(const Version& version);
std::optional<OwnFile> own_file_of(const Version& version);
/// Whether any host has an own file in the row, or the marker of one.
bool has_own_files(const Row& row);

/// Whether a reader gets the same from both.
bool has_same_content(const Entry& a, const Entry& b);
/// Returns the digest of what a reader of the file sees: type, size, content or root, target. Attributes and the
/// branch are left out.
Digest256 content_digest(const Entry& entry);

/// Returns the attributes of all live versions of row (id, ""), merged field by field: the last writer wins. They
/// lack the rights of pending openings, unless the row has no context.
DirectoryAttributes merge_attributes(const Row& row);

}  // namespace kinfs::fs
