#include "storage/base/printable.h"

#include <fmt/format.h>

#include <array>
#include <bit>
#include <cstdint>
#include <optional>

namespace kinfs {
namespace {

struct Character {
  std::string_view bytes;
  std::optional<std::uint32_t> code;  // nullopt: one byte that is not UTF-8
};

/// Refuses overlong forms too, because a lenient terminal would read a control character in them.
Character first_character(std::string_view text) {
  constexpr std::array<std::uint32_t, 5> kLeastByLength{0, 0, 0x80, 0x800, 0x10000};
  const auto lead = static_cast<unsigned char>(text.front());
  const auto length = static_cast<std::size_t>(std::countl_one(lead));
  if (length == 0) return {text.substr(0, 1), lead};
  const Character invalid{text.substr(0, 1), std::nullopt};
  if (length == 1 || length >= kLeastByLength.size() || length > text.size()) return invalid;
  std::uint32_t code = lead & (0x7fU >> length);
  for (const char next : text.substr(1, length - 1)) {
    if ((next & 0xc0) != 0x80) return invalid;
    code = code << 6 | (next & 0x3f);
  }
  if (code < kLeastByLength[length] || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return invalid;
  return {text.substr(0, length), code};
}

bool is_control(std::uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) || code == 0x61c || code == 0x200e || code == 0x200f ||
         (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

std::string with_escapes(std::string_view text, std::string (*escape)(const Character&)) {
  std::string out;
  while (!text.empty()) {
    const auto next = first_character(text);
    if (next.code && !is_control(*next.code)) {
      out += next.bytes;
    } else {
      out += escape(next);
    }
    text.remove_prefix(next.bytes.size());
  }
  return out;
}

std::string hex_escape(const Character& character) {
  std::string out;
  for (const char byte : character.bytes) out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
  return out;
}

}  // namespace

std::string printable(std::string_view name) { return with_escapes(name, hex_escape); }

std::string printable_lines(std::string_view text) {
  return with_escapes(text, [](const Character& c) {
    return c.bytes == "\n" || c.bytes == "\t" ? std::string(c.bytes) : hex_escape(c);
  });
}

std::string printable_json(std::string_view json) {
  return with_escapes(json, [](const Character& c) { return fmt::format("\\u{:04x}", c.code.value_or(0xfffd)); });
}

}  // namespace kinfs
