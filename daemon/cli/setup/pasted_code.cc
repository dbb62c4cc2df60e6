#include "daemon/cli/setup/pasted_code.h"

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <utility>

namespace kinfs::daemon {
namespace {

constexpr std::string_view kCodeBegins = "kinfs-";
constexpr std::size_t kMostPastedBytes = 16 << 10;
constexpr std::size_t kMostBeginnings = 16;  // a cluster's id begins like a code

bool is_of_code(unsigned char c) { return (c < 0x80 && std::isalnum(c) != 0) || c == '-' || c == '_'; }

}  // namespace

Result<cluster::Invitation> find_invitation(std::string_view text) {
  std::string letters;
  std::vector<std::size_t> breaks;  // places in `letters` at which other characters stood
  for (const char c : text.substr(0, kMostPastedBytes)) {
    if (is_of_code(c)) {
      letters += c;
    } else if (breaks.empty() || breaks.back() != letters.size()) {
      breaks.push_back(letters.size());
    }
  }
  breaks.push_back(letters.size());
  const auto first = letters.find(kCodeBegins);
  for (std::size_t begin = first, tried = 0; begin != std::string::npos && tried < kMostBeginnings; ++tried) {
    for (auto end = std::upper_bound(breaks.begin(), breaks.end(), begin); end != breaks.end(); ++end) {
      if (auto found = cluster::decode_invitation(letters.substr(begin, *end - begin))) return found;
    }
    begin = letters.find(kCodeBegins, begin + 1);
  }
  return cluster::decode_invitation(first == std::string::npos ? "" : letters.substr(first));  // says what is wrong
}

Result<cluster::Invitation> read_invitation(std::istream& in, bool is_terminal) {
  std::string text;
  for (char c = 0; text.size() < kMostPastedBytes && in.get(c);) {
    text += c;
    // Stop at the end of the code: a terminal sends no end of file, and the rest of a pipe may be a script.
    if (c == '\n' && (find_invitation(text) || (is_terminal && text.ends_with("\n\n\n")))) break;
  }
  return find_invitation(text);
}

std::vector<std::string> with_code_in_one_piece(std::vector<std::string> words) {
  const auto command = std::find_if(words.begin(), words.end(), [is_value = false](const auto& word) mutable {
    return !std::exchange(is_value, word == "--socket" || word == "--share" || word == "--instance") &&
           !word.starts_with('-');
  });
  if (command == words.end() || (*command != "join" && *command != "replace-disk")) return words;
  const auto is_punctuation = [](const std::string& word) {
    return std::none_of(word.begin(), word.end(), is_of_code);
  };
  // From the end, so that the code begins in the first piece, and an option before it stays one.
  for (auto first = words.end() - 1; first != command; --first) {
    std::string code;
    for (auto last = first; last != words.end(); ++last) {
      code += *last + ' ';
      if (!find_invitation(code)) continue;
      *first = code;
      words.erase(first + 1, std::find_if_not(last + 1, words.end(), is_punctuation));
      return words;
    }
  }
  return words;
}

}  // namespace kinfs::daemon
