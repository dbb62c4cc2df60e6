#include "fs/locks/kept_locks.h"

#include <algorithm>

namespace kinfs::fs {

Bytes encode_locks(const KeptLocks& locks) {
  Bytes out;
  if (locks.table.all().empty()) return out;
  out.append(bytes_view(locks.file_id)).append(bytes_view(locks.directory));
  append_be64(out, locks.holder);
  for (const auto& [range, owner, handle, pid] : locks.table.all()) {
    for (const auto number :
         {range.first, range.last, std::uint64_t{range.is_exclusive}, owner, handle, std::uint64_t{pid}}) {
      append_be64(out, number);
    }
  }
  return out;
}

std::optional<KeptLocks> decode_locks(ByteView bytes) {
  constexpr std::size_t kNumberBytes = 8;
  constexpr std::size_t kHeadBytes = sizeof(FileId) + sizeof(DirectoryId) + kNumberBytes;
  if (bytes.size() <= kHeadBytes || (bytes.size() - kHeadBytes) % (6 * kNumberBytes) != 0) return std::nullopt;
  const auto take = [&bytes](std::size_t size) {
    const auto front = bytes.substr(0, size);
    bytes.remove_prefix(size);
    return front;
  };
  const auto number = [&] { return read_be64(take(kNumberBytes)); };
  KeptLocks out;
  std::ranges::copy(take(sizeof(FileId)), out.file_id.begin());
  std::ranges::copy(take(sizeof(DirectoryId)), out.directory.begin());
  out.holder = number();
  while (!bytes.empty()) {
    out.table.set({{number(), number(), number() != 0}, number(), number(), static_cast<std::uint32_t>(number())});
  }
  return out;
}

}  // namespace kinfs::fs
