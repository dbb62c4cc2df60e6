#include "fs/past/times.h"

#include <fmt/format.h>

#include <algorithm>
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
  std::size_t digits() const { return std::min(left_.size(), left_.find_first_not_of("0123456789")); }
  std::string_view after_digits() const { return left_.substr(digits()); }
  void need(bool holds) { is_good_ &= holds; }
  void skip_spaces() { take_all(" ,\t\n"); }
  std::string_view word() { return take_all("abcdefghijklmnopqrstuvwxyz"); }
  std::int64_t number(std::size_t most_digits, std::int64_t most) {
    const auto digits = take_all("0123456789", most_digits);
    const auto value = digits.empty() ? -1 : std::stoll(std::string(digits));
    need(value >= 0 && value <= most);
    return is_good_ ? value : 0;
  }
  std::int64_t fraction_ns() {
    if (left_.starts_with(", ") || (!take(".") && !take(","))) return 0;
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
  if (word == "year") return 31'536'000;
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

std::string in_lower_case(std::string text) {
  for (auto& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

/// The parts of a date and a time of day. Programs print them in many orders, so each is known by its form.
class DateParts {
 public:
  explicit DateParts(TimeText& text) : text_(text) {
    for (text.skip_spaces(); text.goes_on(); text.skip_spaces()) read_part();
  }
  /// Returns -1 if the parts name no time.
  std::time_t second(std::time_t now) const;
  std::int64_t fraction_ns() const { return fraction_ns_; }

 private:
  void set(std::optional<int>& part, std::int64_t value) {
    text_.need(!part);
    part = static_cast<int>(value);
  }
  void read_part();
  void read_word(std::string_view word);
  void read_clock();
  std::time_t in_zone(std::tm day) const;

  TimeText& text_;
  std::optional<int> year_, month_, day_, weekday_, days_back_, hour_, half_, offset_s_;
  int minute_ = 0, second_ = 0;
  std::int64_t fraction_ns_ = 0;
  std::string zone_;
};

void DateParts::read_clock() {
  set(hour_, text_.number(2, 23));
  if (text_.take(":")) minute_ = static_cast<int>(text_.number(2, 59));
  if (!text_.take(":")) return;
  second_ = static_cast<int>(text_.number(2, 60));
  fraction_ns_ = text_.fraction_ns();
}

void DateParts::read_word(std::string_view word) {
  constexpr std::array<std::string_view, 19> kNames{
      "january",  "february", "march",  "april",  "may",     "june",      "july",     "august", "september", "october",
      "november", "december", "sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"};
  const auto index =
      std::ranges::find_if(kNames, [&](auto name) { return word == name || word == name.substr(0, 3); }) -
      kNames.begin();
  if (index < 12) return set(month_, index + 1);
  if (index < 19) return set(weekday_, index - 12);
  if (word == "today" || word == "yesterday") return set(days_back_, word == "today" ? 0 : 1);
  text_.need(hour_ && !word.empty() && zone_.empty());
  if (word == "am" || word == "pm") return set(half_, word == "am" ? 0 : 12);
  if (word == "z" || word == "utc" || word == "gmt") return set(offset_s_, 0);
  zone_ = word;
}

void DateParts::read_part() {
  const auto digits = text_.digits();
  const auto next = text_.after_digits();
  if (digits == 4 && next.starts_with('-')) {
    set(year_, text_.number(4, 2200));
    text_.take("-");
    set(month_, text_.number(2, 12));
    text_.need(text_.take("-"));
    set(day_, text_.number(2, 31));
    if (text_.take("t") || text_.take("_")) text_.need(text_.after_digits().starts_with(':'));
  } else if (digits == 4) {
    set(year_, text_.number(4, 2200));
  } else if (digits > 0) {
    const auto is_next = [&](const char* word) { return next.starts_with(word); };
    if (std::ranges::any_of(std::array{":", "am", "pm", " am", " pm"}, is_next)) return read_clock();
    set(day_, text_.number(2, 31));
  } else if (const bool is_east = text_.take("+"); is_east || text_.take("-")) {
    auto offset = text_.number(2, 14) * 3600;
    if (text_.take(":") || text_.digits() > 0) offset += text_.number(2, 59) * 60;
    text_.need(hour_.has_value());
    set(offset_s_, is_east ? offset : -offset);
  } else {
    read_word(text_.word());
  }
}

std::time_t DateParts::in_zone(std::tm day) const {
  if (offset_s_) return ::timegm(&day) - *offset_s_;
  for (const int is_summer : {-1, 0, 1}) {
    auto local = day;
    local.tm_isdst = is_summer;
    const auto out = std::mktime(&local);
    if (zone_.empty() || (out != -1 && in_lower_case(local.tm_zone) == zone_)) return out;
  }
  return -1;
}

std::time_t DateParts::second(std::time_t now) const {
  if (month_.has_value() != day_.has_value() || (year_ && !day_) || (days_back_ && (day_ || weekday_))) return -1;
  if ((half_ && (hour_ == 0 || hour_ > 12)) || !(day_ || weekday_ || days_back_ || hour_)) return -1;
  std::tm day{};
  ::localtime_r(&now, &day);
  if (hour_ || days_back_ != 1) {
    day.tm_hour = half_ ? hour_.value_or(0) % 12 + *half_ : hour_.value_or(0);
    day.tm_min = minute_;
    day.tm_sec = second_;
  }
  if (!day_ || !month_) {
    day.tm_mday -= weekday_ ? (day.tm_wday - *weekday_ + 7) % 7 : days_back_.value_or(0);
    if (weekday_ && in_zone(day) > now) day.tm_mday -= 7;
    return in_zone(day);
  }
  const bool is_to_come = std::pair(*month_ - 1, *day_) > std::pair(day.tm_mon, day.tm_mday);
  day.tm_year = year_ ? *year_ - 1900 : day.tm_year - (is_to_come ? 1 : 0);
  day.tm_mon = *month_ - 1;
  day.tm_mday = *day_;
  return (std::chrono::year(day.tm_year + 1900) / *month_ / *day_).ok() ? in_zone(day) : -1;
}

std::string second_in_words(std::time_t second, bool is_local) {
  std::tm day{};
  (is_local ? ::localtime_r : ::gmtime_r)(&second, &day);
  std::array<char, 40> text{};
  return {text.data(), std::strftime(text.data(), text.size(), is_local ? "%F %T" : "%FT%T", &day)};
}

}  // namespace

std::optional<std::int64_t> parse_time(std::string text, std::int64_t now_ns) {
  text = in_lower_case(std::move(text));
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
    const DateParts parts(in);
    second = parts.second(second);
    fraction_ns = parts.fraction_ns();
  }
  if (!in.is_read() || second < 0 || second > kLatestSecond) return std::nullopt;
  return second * kSecondNs + fraction_ns;
}

std::string exact_time(std::int64_t time_ns) {
  return fmt::format("{}.{:09}Z", second_in_words(time_ns / kSecondNs, false), time_ns % kSecondNs);
}

std::string local_time(std::int64_t time_ns) {
  const auto ms = (time_ns - 1) / kMillisecondNs + 1;
  const std::time_t second = ms / 1000;
  const auto words = second_in_words(second, true);
  const auto reads_alike = [&](int shift) { return second_in_words(second + shift, true) == words; };
  std::array<char, 8> zone{};
  if (std::tm day{}; std::ranges::any_of(std::array{-3600, -1800, 1800, 3600}, reads_alike))
    std::strftime(zone.data(), zone.size(), "%z", ::localtime_r(&second, &day));
  return fmt::format("{}.{:03}{}", words, ms % 1000, zone.data());
}

std::string as_local_time(const std::string& text) {
  const auto time_ns = parse_time(text, 0);
  return time_ns ? local_time(*time_ns) : text;
}

}  // namespace kinfs::fs
