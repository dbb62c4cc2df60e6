// Logs who is refused, without flooding the log: a host that is refused dials again several times a second, for weeks.
//
// The first refusal of each kind and host is logged at once. The next line about it follows after a minute, and each
// pause is four times the last, up to a day. A host that was not refused for a whole pause counts as new.
//
// Threading: one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace kinfs::cluster {

class RefusalLog {
 public:
  /// Counts a refusal, which `words` describe. Returns the line to log now, if any.
  std::optional<std::string> refused(const std::string& words, std::int64_t mono_ms) {
    if (!kinds_.contains(words) && kinds_.size() >= kMostKinds) {
      std::erase_if(kinds_, [&](const auto& entry) { return entry.second.is_over(mono_ms); });
    }
    const bool has_room = kinds_.contains(words) || kinds_.size() < kMostKinds;
    auto& kind = has_room ? kinds_[words] : all_others_;
    if (kind.is_over(mono_ms)) kind = {};
    kind.last_ms = mono_ms;
    ++kind.count;
    if (kind.pause_ms != 0 && mono_ms < kind.logged_ms + kind.pause_ms) return std::nullopt;
    kind.logged_ms = mono_ms;
    kind.pause_ms = std::clamp(4 * kind.pause_ms, kFirstPauseMs, kLongestPauseMs);
    const auto count = std::exchange(kind.count, 0);
    if (count == 1) return words;
    return words + " (" + std::to_string(count) + (has_room ? " times" : " such refusals") + " since the last line)";
  }

  static constexpr std::size_t kMostKinds = 32;  // all further ones share one pause

 private:
  static constexpr std::int64_t kFirstPauseMs = 60'000;
  static constexpr std::int64_t kLongestPauseMs = 86'400'000;
  struct Kind {
    std::int64_t logged_ms = 0, last_ms = 0, pause_ms = 0;
    std::uint64_t count = 0;  // since the last line
    bool is_over(std::int64_t mono_ms) const { return mono_ms - last_ms > pause_ms; }
  };
  std::map<std::string, Kind> kinds_;
  Kind all_others_;
};

}  // namespace kinfs::cluster
