#include "daemon/base/numbers.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <initializer_list>
#include <utility>

namespace kinfs::daemon {
namespace {

bool is_decimal_digit(unsigned char c) { return c >= '0' && c <= '9'; }

/// Removes the first characters of `text` for which `belongs` holds, and returns them.
template <class Belongs>
std::string_view take_while(std::string_view& text, Belongs belongs) {
  const auto taken = text.substr(0, std::find_if_not(text.begin(), text.end(), belongs) - text.begin());
  text.remove_prefix(taken.size());
  return taken;
}

/// Returns 0 for a word that is no unit.
std::uint64_t seconds_in_unit(std::string_view word) {
  const auto unit = in_small_letters(word);
  const auto is = [&unit](const char* letter, std::initializer_list<std::string> names) {
    return unit == letter || std::any_of(names.begin(), names.end(),
                                         [&](const auto& name) { return unit == name || unit == name + 's'; });
  };
  if (is("s", {"sec", "second"})) return 1;
  if (is("m", {"min", "minute"})) return 60;
  if (is("h", {"hr", "hour"})) return 3600;
  if (is("d", {"day"})) return 86'400;
  return is("w", {"wk", "week"}) ? 604'800 : 0;
}

}  // namespace

std::string in_small_letters(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return out;
}

std::optional<std::int64_t> parse_decimal(std::string_view word) {
  if (word.starts_with('+') && !word.starts_with("+-")) word.remove_prefix(1);
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value);
  if (error != std::errc() || end != word.data() + word.size()) return std::nullopt;
  return value;
}

std::optional<std::uint64_t> parse_duration_s(std::string_view text) {
  constexpr std::uint64_t kMost = 1'000'000'000'000;  // for each number and for the sum, so that nothing overflows
  const auto skip_spaces = [&text] { take_while(text, [](char c) { return c == ' '; }); };
  std::uint64_t seconds = 0;
  skip_spaces();
  do {
    const auto number = parse_decimal(take_while(text, is_decimal_digit));
    skip_spaces();
    const auto unit = seconds_in_unit(take_while(text, [](unsigned char c) { return std::isalpha(c) != 0; }));
    skip_spaces();
    if (!number || unit == 0 || std::cmp_greater(*number, kMost)) return std::nullopt;
    seconds += static_cast<std::uint64_t>(*number) * unit;
    if (seconds > kMost) return std::nullopt;
  } while (!text.empty());
  return seconds;
}

std::optional<std::int64_t> parse_rate(std::string_view text) {
  if (text.ends_with("/s")) text.remove_suffix(2);
  double number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number, std::chars_format::fixed);
  std::string_view unit(end, text.end());
  if (unit.starts_with(' ')) unit.remove_prefix(1);
  const auto prefix = unit.empty() ? std::string_view::npos : std::string_view("kKmMgG").find(unit.front());
  if (error != std::errc() || prefix == std::string_view::npos) return std::nullopt;
  unit.remove_prefix(1);
  const bool is_bits = unit == "bit" || unit == "bps", is_binary = unit.empty() || unit == "iB";
  if (!is_bits && !is_binary && unit != "B") return std::nullopt;
  for (std::size_t power = 0; power <= prefix / 2; ++power) number *= is_binary ? 1024 : 1000;
  if (is_bits) number /= 8;
  if (!(number >= 0 && number <= static_cast<double>(kMostRate))) return std::nullopt;
  return static_cast<std::int64_t>(number);
}

std::string decimal_address(const std::string& address) {
  std::string out = "tcp://";
  if (!address.starts_with(out)) return address;
  auto rest = std::string_view(address).substr(out.size());
  for (const char after : {'.', '.', '.', ':'}) {
    const auto number = parse_decimal(take_while(rest, is_decimal_digit));
    if (!number || !rest.starts_with(after)) return address;
    rest.remove_prefix(1);
    out += std::to_string(*number) + after;
  }
  return out.append(rest);
}

}  // namespace kinfs::daemon
