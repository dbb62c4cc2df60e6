#include "fs/format/links.h"

#include "fs/format/keys.h"

namespace kinfs::fs {

DirectoryId body_directory(const FileId& file, const NamePlace& at) {
  return directory_id(at.first, kBodyName + Bytes(bytes_view(file)) + at.second, 0);
}

bool is_pointer(const Version& version) {
  constexpr std::size_t kMostBytes = 512;  // with a branch
  if (version.tombstone || version.value.size() > kMostBytes) return false;
  const auto entry = decode_entry(version.value);
  return entry && entry->body;
}

Entry pointer_to(const DirectoryId& body, FileType type, const FileId& link) {
  return {.type = type, .file_id = link, .body = body};
}

}  // namespace kinfs::fs
