#include "fs/past/times.h"

#include <fmt/format.h>

#include <array>
#include <cctype>
#include <chrono>
#include <ctime>

#include "fs/past/records.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kLatestSecond = 7'289'654'400;

/// Takes pieces from the front of a text. A piece that is wrong spoils the whole.
class TimeText {
 public:
  explicit TimeText(std::string_view text) : left_(text) {}
  bool goes_on() const { return is_good_ && !left_.empty(); }
  bool is_read() const { return is_good_ && left_.empty(); }
  bool take(std::string_view word) {
    const bool is_there = left_.starts_with(word);
    if (is_there) left_.remove_prefix(word.size());
    return is_there;
  }
  void need(bool holds) { is_good_ &= holds; }
  void skip_spaces() { take_all(" "); }
  std::string_view word() { return take_all("abcdefghijklmnopqrstuvwxyz"); }
  std::int64_t number(std::size_t most_digits, std::int64_t most) {
    const auto digits = take_all("0123456789", most_digits);
    const auto value = digits.empty() ? -1 : std::stoll(std::string(digits));
    need(value >= 0 && value <= most);
    return is_good_ ? value : 0;
  }
  std::int64_t fraction_ns() {
    if (!take(".") && !take(",")) return 0;
    std::string digits(take_all("0123456789"));
    need(!digits.empty());
    digits.resize(9, '0');
    return std::stoll(digits);
  }

 private:
  std::string_view take_all(std::string_view characters, std::size_t most = std::string_view::npos) {
    const auto taken = left_.substr(0, std::min(most, left_.find_first_not_of(characters)));
    left_.remove_prefix(taken.size());
    return taken;
  }
  std::string_view left_;
  bool is_good_ = true;
};

/// Returns 0 for a word that is no unit.
std::int64_t seconds_of_unit(std::string_view word) {
  if (word.size() > 2 && word.ends_with('s')) word.remove_suffix(1);
  if (word == "s" || word == "sec" || word == "second") return 1;
  if (word == "m" || word == "min" || word == "minute") return 60;
  if (word == "h" || word == "hr" || word == "hour") return 3600;
  if (word == "d" || word == "day") return 86'400;
  if (word == "w" || word == "week") return 604'800;
  return word == "month" ? 2'592'000 : 0;
}

std::int64_t read_time_ago(TimeText& text, std::int64_t second) {
  do {
    const auto count = text.take("a ") || text.take("an ") ? 1 : text.number(10, kLatestSecond);
    text.skip_spaces();
    const auto unit = seconds_of_unit(text.word());
    second -= count * unit;
    text.need(unit != 0 && second >= 0);
    text.skip_spaces();
  } while (text.goes_on() && !text.take("ago"));
  return second;
}

void read_date(TimeText& text, std::tm& day) {
  day.tm_year = text.number(4, 2200) - 1900;
  text.need(text.take("-"));
  day.tm_mon = text.number(2, 12) - 1;
  text.need(text.take("-"));
  day.tm_mday = text.number(2, 31);
  text.need((std::chrono::year(day.tm_year + 1900) / (day.tm_mon + 1) / day.tm_mday).ok());
  if (text.take("t") || text.take("_")) text.need(text.goes_on());
}

/// Reads the time of day and the zone, as far as they are there. Returns the second.
std::int64_t read_time_of_day(TimeText& text, std::tm day, std::int64_t* fraction_ns) {
  text.skip_spaces();
  if (text.goes_on()) {
    day.tm_hour = text.number(2, 23);
    text.need(text.take(":"));
    day.tm_min = text.number(2, 59);
    const bool has_seconds = text.take(":");
    day.tm_sec = has_seconds ? text.number(2, 60) : 0;
    *fraction_ns = has_seconds ? text.fraction_ns() : 0;
    text.skip_spaces();
  }
  day.tm_isdst = -1;
  if (!text.goes_on()) return std::mktime(&day);
  if (text.take("z") || text.take("utc")) return ::timegm(&day);
  const bool is_east = text.take("+");
  text.need(is_east || text.take("-"));
  auto offset = text.number(2, 14) * 3600;
  if (text.take(":") || text.goes_on()) offset += text.number(2, 59) * 60;
  return ::timegm(&day) + (is_east ? -offset : offset);
}

std::string second_in_words(std::time_t second, bool is_local) {
  std::tm day{};
  (is_local ? ::localtime_r : ::gmtime_r)(&second, &day);
  std::array<char, 40> text{};
  return {text.data(), std::strftime(text.data(), text.size(), is_local ? "%F %T" : "%FT%T", &day)};
}

}  // namespace

std::optional<std::int64_t> parse_time(std::string text, std::int64_t now_ns) {
  for (auto& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  if (text.find_first_not_of(' ') == std::string::npos) return std::nullopt;
  if (text == "now") return now_ns;
  TimeText in(text);
  std::time_t second = now_ns / kSecondNs;
  std::int64_t fraction_ns = 0;
  if (in.take("@")) {
    second = in.number(10, kLatestSecond);
    fraction_ns = in.fraction_ns();
  } else if (text.ends_with(" ago")) {
    second = read_time_ago(in, second);
    fraction_ns = now_ns % kSecondNs;
  } else {
    std::tm day{};
    ::localtime_r(&second, &day);
    if (in.take("yesterday")) {
      --day.tm_mday;
    } else {
      day.tm_hour = day.tm_min = day.tm_sec = 0;
      if (!in.take("today") && text.find('-') == 4) read_date(in, day);
    }
    second = read_time_of_day(in, day, &fraction_ns);
  }
  if (!in.is_read() || second < 0 || second > kLatestSecond) return std::nullopt;
  return second * kSecondNs + fraction_ns;
}

std::string exact_time(std::int64_t time_ns) {
  return fmt::format("{}.{:09}Z", second_in_words(time_ns / kSecondNs, false), time_ns % kSecondNs);
}

std::string local_time(std::int64_t time_ns) {
  const auto ms = (time_ns - 1) / kMillisecondNs + 1;
  return fmt::format("{}.{:03}", second_in_words(ms / 1000, true), ms % 1000);
}

}  // namespace kinfs::fs
