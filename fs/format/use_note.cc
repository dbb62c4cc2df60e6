#include "fs/format/use_note.h"

#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::fs {

Bytes encode_notes(const std::vector<UseNote>& notes) {
  CanonicalWriter out;
  for (const auto& note : notes) {
    out.u64(static_cast<std::uint64_t>(note.kind));
    out.u64(note.bytes);
    out.u64(note.process);
    out.u64(note.from_ms);
    out.u64(note.until_ms);
    out.bytes(Bytes(bytes_view(note.file)) + note.row);
  }
  return out.out();
}

Result<std::vector<UseNote>> decode_notes(ByteView bytes) {
  constexpr std::size_t kNumberBytes = 8, kNumbers = 6;
  const auto number = [&bytes] { return read_be64(std::exchange(bytes, bytes.substr(kNumberBytes))); };
  const auto malformed = [] { return fail(Errc::kInvalid, "the notes of used files cannot be read"); };
  std::vector<UseNote> out;
  while (!bytes.empty()) {
    if (bytes.size() < kNumbers * kNumberBytes) return malformed();
    auto& note = out.emplace_back();
    note.kind = static_cast<UseNote::Kind>(number());
    note.bytes = number();
    note.process = number();
    note.from_ms = static_cast<std::int64_t>(number());
    note.until_ms = static_cast<std::int64_t>(number());
    const auto rest = number();
    if (rest < note.file.size() || rest > bytes.size() || note.kind > UseNote::Kind::kImport) return malformed();
    std::copy_n(bytes.begin(), note.file.size(), note.file.begin());
    note.row = bytes.substr(note.file.size(), rest - note.file.size());
    bytes.remove_prefix(rest);
  }
  return out;
}

}  // namespace kinfs::fs
