// See keys.h. All these keys and numbers are on disk: nothing here may ever change.
//
// Ids come from SHA-256 because users choose the names: with MD5, a user could make two directories with one id.
#include "fs/format/keys.h"

#include <algorithm>

namespace kinfs::fs {
namespace {

// The first word of each hash's input, so that equal fields of different kinds give different numbers.
constexpr std::uint64_t kForDirectory = 1;
constexpr std::uint64_t kForFile = 2;
constexpr std::uint64_t kForName = 3;
constexpr std::uint64_t kForDirectoryNode = 4;
constexpr std::uint64_t kForFileNode = 5;
constexpr std::uint64_t kForRoot = 6;

constexpr char kDirectoryPrefix = 'd';  // of partition keys; other kinds of partitions get other letters

// Local ids end with one of these. A shared id does so by chance once in 2^55, and 72 bits of the hash remain.
constexpr std::string_view kLocalTopMark = "\xFFlocalT";
constexpr std::string_view kOwnTopMark = "\xFFlocalO";
constexpr std::string_view kLocalMark = "\xFFlocalI";

Digest128 marked(Digest128 id, std::string_view mark) {
  std::copy_backward(mark.begin(), mark.end(), id.end());
  return id;
}

Digest128 id_within(const DirectoryId& parent, const Digest128& id) {
  return is_local(parent) ? marked(id, kLocalMark) : id;
}

Digest128 id_of(const CanonicalWriter& w) { return short_sha256(w.out()); }

std::uint64_t number_of(const CanonicalWriter& w) {
  const Digest256 full = sha256(w.out());
  return read_be64(bytes_view(full)) >> 1;
}

std::uint64_t as_node_id(std::uint64_t number) { return number <= kRootNode ? number + 2 : number; }

}  // namespace

DirectoryId root_directory() {
  static const auto id = id_of(CanonicalWriter().u64(kForRoot));
  return id;
}

DirectoryId directory_id(const DirectoryId& parent, std::string_view name, std::uint64_t generation) {
  CanonicalWriter w;
  return id_within(parent, id_of(w.u64(kForDirectory).bytes(bytes_view(parent)).bytes(name).u64(generation)));
}

FileId file_id(const EventId& created_by) {
  CanonicalWriter w;
  w.u64(kForFile).u64(static_cast<std::uint64_t>(created_by.client)).u64(created_by.boot).u64(created_by.sequence);
  return id_of(w);
}

FileId file_id(const EventId& created_by, const DirectoryId& directory) {
  return id_within(directory, file_id(created_by));
}

bool is_local(const DirectoryId& id) { return bytes_view(id).ends_with(kLocalMark) || is_local_top(id); }
bool is_local_file(ByteView file_id) { return file_id.ends_with(kLocalMark); }
bool is_local_top(const DirectoryId& id) { return bytes_view(id).ends_with(kLocalTopMark) || is_own_top(id); }
bool is_own_top(const DirectoryId& id) { return bytes_view(id).ends_with(kOwnTopMark); }
DirectoryId as_local_top(const DirectoryId& shared) {
  return is_own_top(shared) ? shared : marked(shared, kLocalTopMark);
}

DirectoryId as_own_top(const DirectoryId& shared, NodeId host) {
  Bytes whole;
  append_be64(whole, static_cast<std::uint64_t>(host));
  return marked(shared, whole.substr(6).append(kOwnTopMark));
}

std::uint64_t name_hash(std::string_view name) {
  CanonicalWriter w;
  const std::uint64_t hash = number_of(w.u64(kForName).bytes(name)) >> kCookieBits << kCookieBits;
  return hash == 0 ? 1ull << kCookieBits : hash;  // lower cookies are those of "." and ".."
}

Bytes sort_key(std::string_view name) {
  Bytes out;
  if (name.empty()) return out;  // the directory's own row
  out.reserve(8 + name.size());
  append_be64(out, name_hash(name));
  out.append(name);
  return out;
}

std::string_view name_of(ByteView sort_key) { return sort_key.size() <= 8 ? ByteView{} : sort_key.substr(8); }

Bytes partition_key(const DirectoryId& directory) {
  Bytes out(1, kDirectoryPrefix);
  out.append(bytes_view(directory));
  return out;
}

std::optional<DirectoryId> directory_of(ByteView partition_key) {
  DirectoryId out{};
  if (partition_key.size() != 1 + out.size() || partition_key.front() != kDirectoryPrefix) return std::nullopt;
  std::copy(partition_key.begin() + 1, partition_key.end(), out.begin());
  return out;
}

std::uint64_t node_id(const DirectoryId& directory) {
  if (directory == root_directory()) return kRootNode;
  CanonicalWriter w;
  return as_node_id(number_of(w.u64(kForDirectoryNode).bytes(bytes_view(directory))));
}

std::uint64_t node_id(const FileId& file, const EventId* branch) {
  CanonicalWriter w;
  w.u64(kForFileNode).bytes(bytes_view(file));
  if (branch != nullptr) w.u64(static_cast<std::uint64_t>(branch->client)).u64(branch->boot).u64(branch->sequence);
  return as_node_id(number_of(w));
}

}  // namespace kinfs::fs
