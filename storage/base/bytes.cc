// MD5 and byte order. The only file that includes Crypto++.
#include "storage/base/bytes.h"

#define CRYPTOPP_ENABLE_NAMESPACE_WEAK 1
#include <cryptopp/md5.h>

#include <algorithm>
#include <charconv>

namespace kinfs {
namespace {

const CryptoPP::byte* data_of(ByteView b) { return reinterpret_cast<const CryptoPP::byte*>(b.data()); }

template <class Unsigned>
void append_be(Bytes& out, Unsigned v) {
  char be[sizeof v];
  for (std::size_t i = 0; i < sizeof v; ++i) be[i] = static_cast<char>(v >> (8 * (sizeof v - 1 - i)));
  out.append(be, sizeof v);
}

std::uint64_t read_be(ByteView in, std::size_t at, std::size_t size) {
  std::uint64_t v = 0;
  for (std::size_t i = 0; i < size; ++i) v = v << 8 | static_cast<unsigned char>(in[at + i]);
  return v;
}

}  // namespace

Digest128 md5(ByteView bytes) {
  Digest128 digest;
  CryptoPP::Weak::MD5().CalculateDigest(digest.data(), data_of(bytes), bytes.size());
  return digest;
}

std::string to_hex(ByteView bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const char c : bytes) {
    const auto b = static_cast<unsigned char>(c);
    out.push_back(kDigits[b >> 4]);
    out.push_back(kDigits[b & 15]);
  }
  return out;
}

std::optional<Bytes> from_hex(std::string_view hex) {
  if (hex.size() % 2 != 0) return std::nullopt;
  Bytes out;
  out.reserve(hex.size() / 2);
  for (std::size_t i = 0; i < hex.size(); i += 2) {
    std::uint8_t byte = 0;
    const auto* end = hex.data() + i + 2;
    if (std::from_chars(hex.data() + i, end, byte, 16).ptr != end) return std::nullopt;
    out.push_back(static_cast<char>(byte));
  }
  return out;
}

std::vector<std::string> nonempty_parts(std::string_view text, char separator) {
  std::vector<std::string> out;
  for (std::size_t at = 0, end = 0; at < text.size(); at = end + 1) {
    end = std::min(text.find(separator, at), text.size());
    if (end != at) out.emplace_back(text.substr(at, end - at));
  }
  return out;
}

void append_be16(Bytes& out, std::uint16_t v) { append_be(out, v); }
void append_be32(Bytes& out, std::uint32_t v) { append_be(out, v); }
void append_be64(Bytes& out, std::uint64_t v) { append_be(out, v); }

std::uint16_t read_be16(ByteView in, std::size_t at) { return static_cast<std::uint16_t>(read_be(in, at, 2)); }
std::uint32_t read_be32(ByteView in, std::size_t at) { return static_cast<std::uint32_t>(read_be(in, at, 4)); }
std::uint64_t read_be64(ByteView in, std::size_t at) { return read_be(in, at, 8); }

CanonicalWriter& CanonicalWriter::u64(std::uint64_t v) {
  append_be64(out_, v);
  return *this;
}

CanonicalWriter& CanonicalWriter::bytes(ByteView b) {
  append_be64(out_, b.size());
  out_.append(b);
  return *this;
}

}  // namespace kinfs
