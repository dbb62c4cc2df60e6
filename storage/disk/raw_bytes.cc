#include "storage/disk/raw_bytes.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>

#include "storage/base/descriptor.h"

namespace kinfs {

ByteView RawFields::take(std::uint64_t size) {
  ok_ &= size <= rest_.size();
  if (!ok_) return rest_ = {};
  return std::exchange(rest_, rest_.substr(size)).substr(0, size);
}

std::uint64_t RawFields::fixed(std::size_t size) {
  const auto bytes = take(size);
  std::uint64_t out = 0;
  for (auto i = bytes.size(); i-- > 0;) out = out << 8 | static_cast<std::uint8_t>(bytes[i]);
  return out;
}

std::uint64_t RawFields::varint() {
  std::uint64_t out = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const auto byte = fixed(1);
    out |= (byte & 0x7f) << shift;
    if (byte < 0x80) return out;
  }
  ok_ = false;
  return 0;
}

RawFamily raw_family(std::uint64_t number) {
  return static_cast<RawFamily>(std::min(number, static_cast<std::uint64_t>(RawFamily::kUnknown)));
}

Bytes key_beyond(ByteView prefix) {
  Bytes out(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (out.empty()) return Bytes(32, '\xff');
  ++out.back();
  return out;
}

std::uint32_t masked_crc(ByteView bytes) {
  static constexpr auto kTable = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t i = 0; i < table.size(); ++i) {
      table[i] = i;
      for (int bit = 0; bit < 8; ++bit) table[i] = table[i] >> 1 ^ (table[i] & 1) * 0x82f63b78U;
    }
    return table;
  }();
  std::uint32_t crc = ~0U;
  for (const char byte : bytes) crc = crc >> 8 ^ kTable[(crc ^ static_cast<std::uint8_t>(byte)) & 0xff];
  return std::rotr(~crc, 15) + 0xa282ead8U;
}

Result<Bytes> read_what_is_left(const std::string& path, std::uint64_t offset, std::uint64_t size) {
  constexpr std::size_t kSectorBytes = 4096;
  const auto is_lost = [] { return errno == ENOENT || errno == EIO || errno == EUCLEAN || errno == EBADMSG; };
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat st {};
  if (!file || ::fstat(file.get(), &st) != 0)
    return is_lost() ? Result<Bytes>() : file_error("cannot open", path, errno);
  const auto end = static_cast<std::uint64_t>(st.st_size);
  Bytes out(std::min(size, end - std::min(end, offset)), '\1');  // zeros would look like the end of a log
  if (::pread(file.get(), out.data(), out.size(), static_cast<off_t>(offset)) == std::ssize(out)) return out;
  for (std::size_t done = 0; done < out.size();) {
    const auto part = std::min(out.size() - done, kSectorBytes - (offset + done) % kSectorBytes);
    if (::pread(file.get(), out.data() + done, part, static_cast<off_t>(offset + done)) < 0 && !is_lost())
      return file_error("cannot read", path, errno);
    done += part;
  }
  return out;
}

}  // namespace kinfs
