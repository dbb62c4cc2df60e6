// Answers "is my work safe?" from a status, in words that need no glossary. `kinfs status` and the page both show it.
//
// The answer follows from the kinds of the problems. A kind that verdict.cc does not list counts as a danger to files.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "daemon/base/status.h"

namespace kinfs::daemon {

/// All texts are safe to print, and have their commands between backquotes.
struct Verdict {
  enum class Tone : std::uint8_t {
    kGood,
    kCalm,  // files have fewer copies than they could have, and nobody needs to act
    kWarn,  // a person should act
  };
  struct Item {
    std::string words;
    std::string way_out;  // empty if the words have it
  };
  Tone tone = Tone::kWarn;
  std::string headline;            // one line
  std::vector<std::string> files;  // the unsent ones; the last line may stand for more
  std::vector<Item> problems;
  std::vector<std::string> notes;  // sentences that change no exit code
};

/// Call it when the command has added all of its parts to the status.
Verdict verdict_on(const Status& status);
/// Returns words such as "last seen 3 days ago" for a host that is not up.
std::string last_seen_words(const Status::Host& host);

}  // namespace kinfs::daemon
