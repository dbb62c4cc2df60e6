// A request and its answer share one buffer. Each is a list of words, which an empty one ends. A word is a letter that
// says what it is, its text, and a zero byte. Readers pass over letters that they do not know.
#include "fs/local/control.h"

#include <sys/ioctl.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "fs/control/write_proof.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kControlBytes = 16'000;  // the number of an ioctl has 14 bits for the size
constexpr unsigned kControlCommand = _IOC(_IOC_READ | _IOC_WRITE, 'k', 0xC1, kControlBytes);

enum class Letter : char {
  kDescribe = '?',
  kSet = '+',       // the rule that follows
  kWithdraw = '-',  // the same
  kOwnRule = 'r',
  kDeepRule = 'R',
  kTop = 't',
  kInside = 'i',
  kHolder = 'h',
  kHidesOwners = 'o',
  kRefusal = 'e',
  kNoAnswer = 'u',  // from the hosts
};

struct ControlWord {
  Letter letter;
  std::string text = {};
};
using ControlWords = std::vector<ControlWord>;

/// Leaves out the words that do not fit.
Bytes pack_words(const ControlWords& words) {
  Bytes out;
  for (const auto& word : words) {
    if (out.size() + word.text.size() + 2 < kControlBytes) out += static_cast<char>(word.letter) + word.text + '\0';
  }
  return out + '\0';
}

ControlWords unpack_words(ByteView bytes) {
  ControlWords out;
  for (auto end = bytes.find('\0'); end != 0 && end != ByteView::npos; end = bytes.find('\0')) {
    out.push_back({static_cast<Letter>(bytes.front()), std::string(bytes.substr(1, end - 1))});
    bytes.remove_prefix(end + 1);
  }
  return out;
}

ControlWord word_of(const LocalRule& rule) {
  return {rule.at_any_depth ? Letter::kDeepRule : Letter::kOwnRule, rule.name};
}

std::optional<LocalRule> rule_in(const ControlWord& word) {
  if (word.letter != Letter::kOwnRule && word.letter != Letter::kDeepRule) return std::nullopt;
  return LocalRule{word.text, word.letter == Letter::kDeepRule};
}

Bytes pack_error(const Error& error) {
  const bool may_pass = error.code == Errc::kUnavailable || error.code == Errc::kTimeout;
  return pack_words({{may_pass ? Letter::kNoAnswer : Letter::kRefusal, error.text}});
}

Bytes pack_description(const LocalFolders::Description& folder) {
  ControlWords words;
  if (folder.kind == LocalFolders::Kind::kTop) words.push_back({Letter::kTop});
  if (folder.kind == LocalFolders::Kind::kInside) words.push_back({Letter::kInside});
  if (folder.hides_owners) words.push_back({Letter::kHidesOwners});
  for (const auto& rule : folder.rules) words.push_back(word_of(rule));
  for (const auto& host : folder.holders) words.push_back({Letter::kHolder, host});
  return pack_words(words);
}

Result<ControlWords> ask_mount(int directory, const ControlWords& request) {
  auto buffer = pack_words(request);
  buffer.resize(kControlBytes);
  if (::ioctl(directory, kControlCommand, buffer.data()) != 0) {
    if (errno != ENOTTY && errno != ENOSYS) return fail(Errc::kRefused, std::strerror(errno));
    return fail(
        Errc::kUnsupported,
        "this folder is not in a mount of kinfs, or the mount runs an older release; in that case, mount it again");
  }
  auto answer = unpack_words(buffer);
  for (const auto& word : answer) {
    if (word.letter == Letter::kRefusal) return fail(Errc::kRefused, word.text);
    if (word.letter == Letter::kNoAnswer) return fail(Errc::kUnavailable, word.text);
  }
  return answer;
}

}  // namespace

Result<LocalFolders::Description> describe_folder(int directory) {
  auto answer = ask_mount(directory, {{Letter::kDescribe}});
  if (!answer) return pass(std::move(answer));
  LocalFolders::Description out;
  for (const auto& word : *answer) {
    if (word.letter == Letter::kTop) out.kind = LocalFolders::Kind::kTop;
    if (word.letter == Letter::kInside) out.kind = LocalFolders::Kind::kInside;
    out.hides_owners |= word.letter == Letter::kHidesOwners;
    if (word.letter == Letter::kHolder) out.holders.push_back(word.text);
    if (auto rule = rule_in(word)) out.rules.push_back(std::move(*rule));
  }
  return out;
}

Result<void> set_local_rule(int directory, const LocalRule& rule, bool holds) {
  if (auto proven = prove_writable(directory); !proven) return proven;
  auto answer = ask_mount(directory, {{holds ? Letter::kSet : Letter::kWithdraw}, word_of(rule)});
  if (!answer) return pass(std::move(answer));
  return {};
}

bool is_local_control(unsigned command, std::size_t bytes) {
  return command == kControlCommand && bytes == kControlBytes;
}

Task<Result<Bytes>> answer_local_control(LocalFolders& folders, std::uint64_t node, Bytes request, bool is_read_only,
                                         LocalFolders::ActsFor acts_for) {
  const auto words = unpack_words(request);
  if (words.empty()) co_return fail(Errc::kInvalid, "an empty request");
  const auto verb = words.front().letter;
  if (verb == Letter::kDescribe) {
    const auto folder = co_await folders.describe(node);
    co_return folder ? pack_description(*folder) : pack_error(folder.error());
  }
  const auto rule = rule_in(words.back());
  if (!rule || (verb != Letter::kSet && verb != Letter::kWithdraw))
    co_return fail(Errc::kInvalid, "an unknown request");
  if (is_read_only) co_return pack_error({Errc::kRefused, kNoWriteProof});
  const auto done = co_await folders.set_rule(node, *rule, verb == Letter::kSet, std::move(acts_for));
  co_return done ? pack_words({}) : pack_error(done.error());
}

}  // namespace kinfs::fs
