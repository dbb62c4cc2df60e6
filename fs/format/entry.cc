// Encodes and decodes the values of rows. The bytes of a row come from other hosts, and nothing checks a decoded
// value again. So decoding checks every rule that encoding keeps.
#include "fs/format/entry.h"

#include <algorithm>
#include <tuple>

#include "fs/format/access.h"
#include "fs/format/audience.h"
#include "fs/format/format.pb.h"
#include "fs/format/keys.h"
#include "fs/format/openings.h"
#include "fs/format/parse.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMaxSymlinkBytes = 4095;
constexpr std::size_t kMaxHostBytes = 255;

template <std::size_t N>
bool read_digest(const std::string& in, std::array<std::uint8_t, N>& out) {
  if (in.empty()) return true;
  if (in.size() != N) return false;
  std::copy(in.begin(), in.end(), out.begin());
  return out != std::array<std::uint8_t, N>{};  // encoding writes an all-zero digest as nothing
}

template <std::size_t N>
void write_digest(const std::array<std::uint8_t, N>& in, std::string* out) {
  if (in != std::array<std::uint8_t, N>{}) out->assign(in.begin(), in.end());
}

Branch read_branch(const format::Branch& in) {
  return {read_event(in.event()), Hlc{in.hlc()}, in.host(), read_event(in.base()), in.left()};
}

void write_branch(const Branch& in, format::Branch& out) {
  write_event(in.event, *out.mutable_event());
  out.set_hlc(in.hlc.value);
  out.set_host(in.host);
  if (in.base != EventId{}) write_event(in.base, *out.mutable_base());
  out.set_left(in.left);
}

using StoredXattrs = google::protobuf::RepeatedPtrField<format::Xattr>;

void write_xattrs(const Xattrs& in, StoredXattrs* out) {
  for (const auto& [name, xattr] : in) {
    auto& to = *out->Add();
    to.set_name(name);
    if (xattr.value) to.set_value(*xattr.value);
    to.set_set(xattr.set.value);
  }
}

Xattrs read_xattrs(const StoredXattrs& in) {
  Xattrs out;
  for (const auto& one : in)
    out[one.name()] = {one.has_value() ? std::optional(one.value()) : std::nullopt, Hlc{one.set()}};
  return out;
}

/// Changes what a move changes, and keeps all other fields.
Bytes encode_unreadable(const Entry& entry) {
  const Bytes& value = entry.unreadable->value;
  format::Entry out;
  if (!parse(out, value, "an entry")) return value;
  out.set_generation(entry.generation);
  out.clear_branch();
  if (entry.branch) write_branch(*entry.branch, *out.mutable_branch());
  return out.SerializeAsString();
}

template <class Stored>
void write_own_file(const std::optional<OwnFile>& own, Stored& out) {
  if (!own) return;
  out.set_own_name(own->host_name);
  out.set_own_since(own->since.value);
}

template <class Stored>
std::optional<OwnFile> read_own_file(const Stored& in) {
  if (in.own_since() == 0) return std::nullopt;
  return OwnFile{in.own_name(), Hlc{in.own_since()}};
}

bool may_be_own_file(ByteView value) {
  constexpr std::string_view kSinceTag = "\xf9\x01";  // field 31, of eight bytes
  constexpr std::size_t kFieldBytes = kSinceTag.size() + sizeof(std::uint64_t);
  return value.size() >= kFieldBytes && value.substr(value.size() - kFieldBytes).starts_with(kSinceTag);
}

Result<void> check_shape(const Entry& e) {
  if (e.own_file && (e.own_host == kAllHosts || e.type == FileType::kDirectory || e.body))
    return corrupt("an own file has no host, or is a directory or a hard link");
  if (e.own_host != kAllHosts && !e.own_file && !is_local_top(e.directory_id))
    return corrupt("an entry of one host is neither an own file nor a local folder");
  if (e.blocks_synced && !e.root) return corrupt("an entry without blocks says that they are synced");
  const bool has_content = e.root.has_value() || !e.content.empty() || e.size != 0;
  if (e.body) {
    if (has_content || e.type == FileType::kDirectory) return corrupt("a hard link has content, or is a directory");
  } else if (e.type == FileType::kRegular) {
    if (e.size > kMaxFileBytes) return corrupt("an entry's size is over the limit");
    if (!e.root) {
      if (e.size > kInlineBytes || e.content.size() != e.size) return corrupt("an entry's content is not of its size");
    } else if (!e.content.empty() || e.size <= kInlineBytes || e.root->level != tree_level(e.size)) {
      return corrupt("an entry's tree does not fit its size");
    }
  } else if (e.type == FileType::kSymlink) {
    if (e.root || e.content.empty() || e.content.size() > kMaxSymlinkBytes || e.content.size() != e.size) {
      return corrupt("a symbolic link's target is not of its size, empty or over 4095 bytes");
    }
    if (e.content.find('\0') != Bytes::npos) return corrupt("a symbolic link's target has a zero byte");
  } else if (has_content) {
    return corrupt("an entry that is no file has content");
  }
  if ((e.type == FileType::kDirectory) != (e.directory_id != DirectoryId{})) {
    return corrupt("an entry has a directory's id and is none, or the other way round");
  }
  return {};
}

}  // namespace

std::uint8_t tree_level(std::uint64_t size) {
  std::uint8_t level = 0;
  for (std::uint64_t blocks = (size + kBlockBytes - 1) / kBlockBytes; blocks > 1; ++level) {
    blocks = (blocks + kFanOut - 1) / kFanOut;
  }
  return level;
}

// --- Entry ---

std::optional<BlockTree> tree_of(const Entry& entry) {
  if (entry.unreadable) return entry.unreadable->tree;
  if (!entry.root || entry.root->hash == Digest256{}) return std::nullopt;
  return BlockTree{Bytes(bytes_view(entry.file_id)), entry.root->level, entry.root->hash};
}

std::uint64_t used_bytes(std::uint64_t size, std::uint64_t holes) {
  const auto blocks = (size + kBlockBytes - 1) / kBlockBytes;
  return std::min(size, (blocks - std::min(blocks, holes)) * kBlockBytes);
}

Bytes encode(const Entry& entry) {
  if (entry.unreadable) return encode_unreadable(entry);
  format::Entry out;
  out.set_type(static_cast<format::Entry::Type>(entry.type));
  out.set_mode(entry.mode);
  out.set_uid(entry.uid);
  out.set_gid(entry.gid);
  out.set_mtime_ns(entry.mtime_ns);
  out.set_atime_ns(entry.atime_ns);
  out.set_size(entry.size);
  write_digest(entry.file_id, out.mutable_file_id());
  out.set_content(entry.content);
  if (entry.root) {
    out.mutable_root()->set_level(entry.root->level);
    write_digest(entry.root->hash, out.mutable_root()->mutable_hash());
    out.set_blocks_synced(entry.blocks_synced);
    out.set_holes(entry.holes);
  }
  out.set_device(entry.device);
  if (!entry.acl.empty()) out.set_acl(entry.acl);
  write_xattrs(entry.xattrs, out.mutable_xattrs());
  if (entry.body) write_digest(*entry.body, out.mutable_body());
  write_digest(entry.directory_id, out.mutable_directory_id());
  out.set_own_host(static_cast<std::uint64_t>(entry.own_host));
  write_own_file(entry.own_file, out);
  out.set_generation(entry.generation);
  if (entry.branch) write_branch(*entry.branch, *out.mutable_branch());
  return out.SerializeAsString();
}

bool may_be_directory(ByteView value) {
  constexpr std::size_t kMostBytes = 138;            // of a directory's entry; its branch may come on top
  constexpr std::string_view kBegin("\x08\x02", 2);  // field 1, the type: DIRECTORY
  constexpr std::size_t kAudienceBytes = 4 + kLargestAudience * sizeof(NodeId);
  return value.size() <= kMostBytes + kMaxHostBytes + kAudienceBytes && value.substr(0, kBegin.size()) == kBegin;
}

Result<Entry> decode_entry(ByteView bytes) {
  format::Entry in;
  if (auto ok = parse(in, bytes, "an entry"); !ok) return pass(std::move(ok));
  Entry e;
  if (in.type() < format::Entry::REGULAR || in.type() > format::Entry::BLOCK_DEVICE) {
    return corrupt("an entry is of type " + std::to_string(in.type()) + ", which there is none of");
  }
  e.type = static_cast<FileType>(in.type());
  if (in.mode() > 07777) return corrupt("an entry's mode has more than permission bits");
  e.mode = in.mode();
  e.uid = in.uid();
  e.gid = in.gid();
  e.mtime_ns = in.mtime_ns();
  e.atime_ns = in.atime_ns();
  e.size = in.size();
  if (!read_digest(in.file_id(), e.file_id) || !read_digest(in.directory_id(), e.directory_id)) {
    return corrupt("an entry's file or directory id is not of 16 bytes");
  }
  e.content = std::move(*in.mutable_content());
  if (in.has_root()) {
    TreeRoot root;
    if (in.root().level() > std::numeric_limits<std::uint8_t>::max()) return corrupt("an entry's tree is too high");
    root.level = static_cast<std::uint8_t>(in.root().level());
    if (!read_digest(in.root().hash(), root.hash)) return corrupt("an entry's root is not of 32 bytes");
    e.root = root;
    e.holes = in.holes();
  }
  e.device = in.device();
  e.acl = in.acl();
  e.xattrs = read_xattrs(in.xattrs());
  if (!in.body().empty() && !read_digest(in.body(), e.body.emplace())) return corrupt("a hard link leads nowhere");
  e.blocks_synced = in.blocks_synced();
  e.own_host = NodeId{in.own_host()};
  e.own_file = read_own_file(in);
  e.generation = in.generation();
  if (in.has_branch()) {
    if (in.branch().host().size() > kMaxHostBytes) return corrupt("a branch's host name is over 255 bytes");
    if (!in.branch().has_event()) return corrupt("a branch has no first event");
    e.branch = read_branch(in.branch());
  }
  if (auto ok = check_shape(e); !ok) return pass(std::move(ok));
  return e;
}

Entry unreadable_entry(const Version& version) {
  Entry e;
  e.unreadable = Unreadable{version.value, version.tree};
  e.file_id = file_id(version.event);
  format::Entry in;
  if (!parse(in, version.value, "an entry")) return e;
  if (in.type() >= format::Entry::REGULAR && in.type() <= format::Entry::BLOCK_DEVICE) {
    e.type = static_cast<FileType>(in.type());
  }
  e.mode = in.mode() & 07777;
  e.uid = in.uid();
  e.gid = in.gid();
  e.mtime_ns = in.mtime_ns();
  e.atime_ns = in.atime_ns();
  e.size = in.size();
  e.generation = in.generation();
  FileId id{};
  if (read_digest(in.file_id(), id) && id != FileId{}) e.file_id = id;
  const bool has_directory = read_digest(in.directory_id(), e.directory_id) && e.directory_id != DirectoryId{};
  if (e.type == FileType::kDirectory && !has_directory) e.type = FileType::kRegular;
  if (e.type != FileType::kDirectory) e.directory_id = {};
  if (in.has_branch() && in.branch().has_event()) e.branch = read_branch(in.branch());
  return e;
}

// --- DirectoryAttributes ---

Bytes encode(const DirectoryAttributes& attributes) {
  format::DirectoryAttributes out;
  out.set_mode(attributes.mode);
  out.set_uid(attributes.uid);
  out.set_gid(attributes.gid);
  out.set_mtime_ns(attributes.mtime_ns);
  out.set_mtime_set(attributes.mtime_set.value);
  out.set_mode_set(attributes.mode_set.value);
  out.set_owner_set(attributes.owner_set.value);
  out.set_acl(attributes.acl);
  write_xattrs(attributes.xattrs, out.mutable_xattrs());
  out.set_atime_ns(attributes.atime_ns);
  attributes.local_rules.write(out);
  out.set_own_host(static_cast<std::uint64_t>(attributes.own_host));
  for (const auto& mode : attributes.earlier_modes) out.add_earlier_modes(mode);
  for (const auto& opening : attributes.openings) {
    auto& to = *out.add_openings();
    write_event(opening.event, *to.mutable_event());
    to.set_bits(opening.bits);
    to.set_has_new_owner(opening.has_new_owner);
  }
  if (attributes.uid_set) out.set_uid_set(attributes.uid_set->value);
  if (attributes.gid_set) out.set_gid_set(attributes.gid_set->value);
  return out.SerializeAsString();
}

Result<DirectoryAttributes> decode_attributes(ByteView bytes) {
  format::DirectoryAttributes in;
  if (auto ok = parse(in, bytes, "a directory's row"); !ok) return pass(std::move(ok));
  if (in.mode() > 07777) return corrupt("a directory's mode has more than permission bits");
  DirectoryAttributes out{in.mode(),
                          in.uid(),
                          in.gid(),
                          in.mtime_ns(),
                          Hlc{in.mtime_set()},
                          Hlc{in.mode_set()},
                          Hlc{in.owner_set()},
                          in.acl(),
                          read_xattrs(in.xattrs()),
                          in.atime_ns()};
  out.local_rules.read(in);
  out.earlier_modes.insert(in.earlier_modes().begin(), in.earlier_modes().end());
  for (const auto& one : in.openings())
    out.openings.push_back({read_event(one.event()), one.bits(), one.has_new_owner()});
  if (in.has_uid_set()) out.uid_set = Hlc{in.uid_set()};
  if (in.has_gid_set()) out.gid_set = Hlc{in.gid_set()};
  out.own_host = NodeId{in.own_host()};
  return out;
}

DirectoryAttributes merge_attributes(const Row& row) {
  // A field that was never set by hand has clock 0. The version's own clock and event then decide, so that all
  // hosts agree. Versions that cannot be decoded are skipped.
  using Rank = std::tuple<Hlc, Hlc, EventId>;
  DirectoryAttributes out;
  Rank mode, owner, group, mtime, atime;
  const auto take = [](Rank& best, Hlc set, const Version& v) {
    const Rank rank{set, v.hlc, v.event};
    if (rank < best) return false;
    best = rank;
    return true;
  };
  for (const Version& v : row.versions) {
    if (v.tombstone) continue;
    const auto a = decode_attributes(v.value);
    if (!a) continue;
    merge_xattrs(a->xattrs, &out.xattrs);
    if (take(atime, v.hlc, v)) out.atime_ns = a->atime_ns;
    out.local_rules.merge(a->local_rules);
    out.own_host = std::max(out.own_host, a->own_host);
    for (const auto& opening : a->openings) {
      if (std::ranges::count(out.openings, opening) == 0) out.openings.push_back(opening);
    }
    if (take(mode, a->mode_set, v)) {
      out.acl = a->acl;
      out.mode = a->mode;
      out.mode_set = a->mode_set;
      out.earlier_modes = a->earlier_modes;
    }
    if (take(owner, a->uid_set.value_or(a->owner_set), v)) out.uid = a->uid;
    if (take(group, a->gid_set.value_or(a->owner_set), v)) out.gid = a->gid;
    out.owner_set = std::max(out.owner_set, a->owner_set);
    if (take(mtime, a->mtime_set, v)) {
      out.mtime_ns = a->mtime_ns;
      out.mtime_set = a->mtime_set;
    }
  }
  if (std::get<0>(owner) != out.owner_set) out.uid_set = std::get<0>(owner);
  if (std::get<0>(group) != out.owner_set) out.gid_set = std::get<0>(group);
  honour_closings(row, &out);
  keep_private(row, &out);
  if (!row.context.empty()) undo_pending_openings(row.context, &out);
  return out;
}

// --- Marker ---

Bytes encode(const Marker& marker) {
  format::Marker out;
  for (const EventId& event : marker.left) write_event(event, *out.add_left());
  for (const Dot& dot : marker.left_dots) {
    auto& to = *out.add_left_dots();
    to.set_node(static_cast<std::uint64_t>(dot.node));
    to.set_counter(dot.counter);
  }
  out.set_generation(marker.generation);
  out.set_own_host(static_cast<std::uint64_t>(marker.own_host));
  write_own_file(marker.own_file, out);
  if (marker.link) {
    write_digest(marker.link->id, out.mutable_link_id());
    write_place(marker.link->place, *out.mutable_link_place());
  }
  for (const auto& [event, branch] : marker.kept) {
    auto& to = *out.add_kept();
    write_event(event, *to.mutable_version());
    write_branch(branch, *to.mutable_branch());
  }
  return out.SerializeAsString();
}

Result<Marker> decode_marker(ByteView bytes) {
  format::Marker in;
  if (auto ok = parse(in, bytes, "a removal"); !ok) return pass(std::move(ok));
  Marker m;
  for (const auto& event : in.left()) m.left.push_back(read_event(event));
  for (const auto& dot : in.left_dots()) {
    if (dot.counter() == 0) return corrupt("a removal names a version without a number");
    m.left_dots.push_back({NodeId{dot.node()}, dot.counter()});
  }
  m.generation = in.generation();
  m.own_host = NodeId{in.own_host()};
  m.own_file = read_own_file(in);
  if (in.has_link_place()) {
    auto place = read_place(in.link_place());
    if (!place || !read_digest(in.link_id(), m.link.emplace().id)) return corrupt("a hard link has no name, or no id");
    m.link->place = std::move(*place);
  }
  for (const auto& kept : in.kept()) m.kept.emplace(read_event(kept.version()), read_branch(kept.branch()));
  return m;
}

NodeId own_host_of(const Version& version) {
  if (version.tombstone) return decode_marker(version.value).value_or(Marker{}).own_host;
  if (!may_be_directory(version.value) && !may_be_own_file(version.value)) return kAllHosts;
  return decode_entry(version.value).value_or(Entry{}).own_host;
}

std::optional<OwnFile> own_file_of(const Version& version) {
  if (version.value.empty()) return std::nullopt;
  if (version.tombstone) return decode_marker(version.value).value_or(Marker{}).own_file;
  return may_be_own_file(version.value) ? decode_entry(version.value).value_or(Entry{}).own_file : std::nullopt;
}

bool has_own_files(const Row& row) {
  return std::ranges::any_of(row.versions, [](const Version& one) { return own_file_of(one).has_value(); });
}

// --- digests ---

bool has_same_content(const Entry& a, const Entry& b) {
  return a.type == b.type && a.size == b.size && a.root == b.root && a.content == b.content &&
         a.unreadable == b.unreadable && a.device == b.device && a.body == b.body;
}

Digest256 content_digest(const Entry& entry) {
  if (entry.unreadable) return sha256(entry.unreadable->value);
  CanonicalWriter w;
  if (entry.body) return sha256(w.u64(0).bytes(bytes_view(*entry.body)).out());
  w.u64(static_cast<std::uint64_t>(entry.type));
  switch (entry.type) {
    case FileType::kRegular:
      w.u64(entry.size);
      if (entry.root) {
        w.u64(1).u64(entry.root->level).bytes(bytes_view(entry.root->hash));
      } else {
        w.u64(0).bytes(entry.content);
      }
      break;
    case FileType::kSymlink:
      w.bytes(entry.content);
      break;
    case FileType::kDirectory:
      w.bytes(bytes_view(entry.directory_id));
      break;
    case FileType::kCharacterDevice:
    case FileType::kBlockDevice:
      w.u64(entry.device);
      break;
    case FileType::kFifo:
    case FileType::kSocket:
      break;
  }
  return sha256(w.out());
}

}  // namespace kinfs::fs
