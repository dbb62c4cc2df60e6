// A request and its answer share one buffer. For the history, each is a packed record. For local folders, each is a
// list of words, which an empty one ends. A word is a letter that says what it is, its text, and a zero byte.
#include "fs/control/older_calls.h"

#include <sys/ioctl.h>

#include "fs/past/control.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kWordsBytes = 16'000, kRecordBytes = 8192;
constexpr unsigned kWordsCommand = _IOC(_IOC_READ | _IOC_WRITE, 'k', 0xC1, kWordsBytes);
constexpr unsigned kRecordCommand = _IOC(_IOC_READ | _IOC_WRITE, 'k', 0xC2, kRecordBytes);
constexpr char kDescribe = '?', kSetRule = '+', kWithdrawRule = '-', kOwnRule = 'r', kDeepRule = 'R', kTop = 't',
               kInside = 'i', kHolder = 'h', kHidesOwners = 'o', kRefusal = 'e', kNoAnswer = 'u';
constexpr int kMostUnheard = 15;  // these names fit into an answer

struct OlderRequest {
  HistoryLimits limits;
  bool forgets = false;
  std::int64_t since_ns = 0;
  bool calls_hosts = false;
  std::uint64_t mark = 0;
  static auto fields(auto& v) { return std::tie(v.limits, v.forgets, v.since_ns, v.calls_hosts, v.mark); }
};

struct OlderAnswer {
  std::string refusal;
  bool may_pass = false;
  Bytes state = pack(HistoryState{});
  std::uint64_t forgotten = 0;
  bool has_others = false;
  std::vector<std::string> unheard;
  std::uint64_t mark = 0;
  static auto fields(auto& v) {
    return std::tie(v.refusal, v.may_pass, v.state, v.forgotten, v.has_others, v.unheard, v.mark);
  }
};

Bytes word(char letter, const std::string& text = {}) { return letter + text + '\0'; }
Bytes word(const settle::LocalRule& rule) { return word(rule.at_any_depth() ? kDeepRule : kOwnRule, rule.name()); }

Result<settle::Answer> from_words(ByteView bytes) {
  settle::Answer out;
  auto& folder = *out.mutable_folder();
  for (auto end = bytes.find('\0'); end != 0 && end != ByteView::npos; end = bytes.find('\0')) {
    const char letter = bytes.front();
    const std::string text(bytes.substr(1, end - 1));
    bytes.remove_prefix(end + 1);
    if (letter == kRefusal) return fail(Errc::kRefused, text);
    if (letter == kNoAnswer) return fail(Errc::kUnavailable, text);
    if (letter == kTop || letter == kInside) folder.set_is_local(true);
    if (letter == kTop) folder.set_is_top(true);
    if (letter == kHidesOwners) folder.set_hides_owners(true);
    if (letter == kHolder) folder.add_holders(text);
    if (letter == kOwnRule || letter == kDeepRule) folder.add_rules()->set_name(text);
    if (letter == kDeepRule) folder.mutable_rules()->rbegin()->set_at_any_depth(true);
  }
  return out;
}

/// Leaves out the words that do not fit.
Bytes to_words(const Result<settle::Answer>& answer) {
  if (!answer) return word(may_pass(answer.error()) ? kNoAnswer : kRefusal, answer.error().text) + '\0';
  const auto& folder = answer->folder();
  Bytes out;
  if (folder.is_local()) out += word(folder.is_top() ? kTop : kInside);
  if (folder.hides_owners()) out += word(kHidesOwners);
  for (const auto& rule : folder.rules()) out += word(rule);
  for (const auto& host : folder.holders()) out += word(kHolder, host);
  return out.substr(0, out.rfind('\0', kWordsBytes - 2) + 1) + '\0';
}

Result<settle::Answer> from_record(const OlderAnswer& older) {
  if (!older.refusal.empty()) return fail(older.may_pass ? Errc::kUnavailable : Errc::kRefused, older.refusal);
  settle::Answer out;
  auto& history = *out.mutable_history();
  history.set_state(older.state);
  history.set_forgotten(older.forgotten);
  history.set_has_others(older.has_others);
  history.mutable_unheard()->Add(older.unheard.begin(), older.unheard.end());
  history.set_mark(older.mark);
  return out;
}

OlderAnswer to_record(const Result<settle::Answer>& answer) {
  if (!answer) return {answer.error().text.substr(0, kRecordBytes / 4), may_pass(answer.error())};
  const auto& history = answer->history();
  const auto first = history.unheard().begin(), last = first + std::min(history.unheard_size(), kMostUnheard);
  return {"", false, history.state(), history.forgotten(), history.has_others(), {first, last}, history.mark()};
}

std::optional<settle::Request> request_in(ByteView call) {
  settle::Request out;
  if (call.size() == kRecordBytes) {
    const auto older = unpack<OlderRequest>(call);
    if (!older) return std::nullopt;
    auto& history = *out.mutable_history() = call_to_set(older->limits);
    history.set_forgets(older->forgets);
    history.set_since_ns(older->since_ns);
    history.set_calls_hosts(older->calls_hosts);
    history.set_mark(older->mark);
  } else if (call.starts_with(kDescribe)) {
    out.set_describe(true);
  } else {
    const auto words = from_words(call);
    const bool has_verb = call.starts_with(kSetRule) || call.starts_with(kWithdrawRule);
    if (!has_verb || !words || words->folder().rules_size() != 1) return std::nullopt;
    *out.mutable_rule() = words->folder().rules(0);
    out.mutable_rule()->set_is_withdrawn(call.starts_with(kWithdrawRule));
  }
  return out;
}

}  // namespace

Result<settle::Answer> call_older_mount(int directory, const settle::Request& request) {
  if (const auto& call = request.history(); request.has_history()) {
    const OlderRequest older{limits_of(call), call.forgets(), call.since_ns(), call.calls_hosts(), call.mark()};
    return send_ioctl(directory, kRecordCommand, pack(older)).and_then(unpack<OlderAnswer>).and_then(from_record);
  }
  const auto& rule = request.rule();
  auto words = request.has_rule() ? word(rule.is_withdrawn() ? kWithdrawRule : kSetRule) + word(rule) : word(kDescribe);
  return send_ioctl(directory, kWordsCommand, std::move(words)).and_then(from_words);
}

bool is_older_call(unsigned command, std::size_t bytes) {
  return (command == kWordsCommand || command == kRecordCommand) && bytes == _IOC_SIZE(command);
}

Task<Result<Bytes>> answer_older_call(Bytes call, ControlChannel::Serve serve) {
  const auto request = request_in(call);
  if (!request) co_return fail(Errc::kInvalid, "an unknown request");
  const auto answer = co_await serve(*request);
  co_return request->has_history() ? pack(to_record(answer)) : to_words(answer);
}

}  // namespace kinfs::fs
