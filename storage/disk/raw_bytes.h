// Reads the numbers, checksums and entries that RocksDB's tables, logs and manifests have in common. See raw_files.h.
//
// Threading: any.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs {

/// Takes little-endian fields from the front of some bytes. Beyond their end it returns zeros, and ok() turns false.
class RawFields {
 public:
  explicit RawFields(ByteView bytes) : rest_(bytes) {}
  ByteView take(std::uint64_t size);
  std::uint64_t fixed(std::size_t size);
  std::uint64_t varint();
  /// A length as a varint, then that many bytes.
  ByteView sized() { return take(varint()); }
  ByteView rest() const { return rest_; }
  bool ok() const { return ok_; }

 private:
  ByteView rest_;
  bool ok_ = true;
};

struct RawEntry {
  enum class Kind : std::uint8_t { kDelete = 0, kPut = 1, kMerge = 2 };  // the numbers are RocksDB's
  Bytes key, value;
  std::uint64_t sequence = 0;  // of two entries with one key, the greater one counts
  Kind kind = Kind::kPut;
};
/// In tables and manifests, sequence and kind follow each key in this many bytes.
inline constexpr std::size_t kRawKeyTail = 8;

/// RocksDB numbers the column families in the order of their making: the default one, then those of Family.
enum class RawFamily : std::uint8_t { kPast, kRows, kStats, kHints, kBlocks, kMeta, kRefs, kSums, kUnknown };
RawFamily raw_family(std::uint64_t number);

/// Returns a key that is greater than all keys of a store that begin with `prefix`, and than no later ones.
Bytes key_beyond(ByteView prefix);

/// Returns the CRC-32C in the form that RocksDB stores.
std::uint32_t masked_crc(ByteView bytes);

/// Returns what a file has of that range: nothing if the file is missing, and wrong bytes for sectors that the disk
/// does not give. Fails only for reasons that are no damage, such as missing rights.
Result<Bytes> read_what_is_left(const std::string& path, std::uint64_t offset = 0, std::uint64_t size = UINT64_MAX);

}  // namespace kinfs
