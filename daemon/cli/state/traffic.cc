#include "daemon/cli/state/traffic.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <ctime>

#include "daemon/base/numbers.h"
#include "daemon/base/status_json.h"
#include "daemon/cli/common/session.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint64_t kLongestPauseS = 366ull * 86'400;

/// Returns the status afterwards.
Result<Status> set_line(const std::string& socket, const std::vector<std::string>& words) {
  auto session = Session::open_as_user(socket);
  if (!session) return pass(std::move(session));
  return session->admin("line", words).and_then(status_from);
}

/// Returns 0 for no limit.
Result<std::int64_t> limit_in(const std::string& word) {
  if (word == "none" || word == "off" || word == "0") return 0;
  const auto rate = parse_rate(word);
  if (!rate)
    return fail(Errc::kInvalid,
                fmt::format("'{}' is no rate; write it as 500k, 2M or 8Mbit, or none", printable(word)));
  if (*rate >= kLeastRate) return *rate;
  return fail(
      Errc::kInvalid,
      fmt::format("{} is too slow for large files; the least is 1Mbit (125kB). `kinfs pause` stops all copying", word));
}

std::string limit_in_words(std::optional<std::uint64_t> limit) {
  if (!limit) return "no limit";
  const auto rate = static_cast<double>(*limit);
  return fmt::format("at most {:.0f} KiB/s ({:.1f} Mbit/s)", rate / 1024, rate * 8 / 1e6);
}

}  // namespace

int pause_traffic(const std::string& socket, const TrafficOptions& options) {
  std::time_t until_s = -1;
  if (options.duration) {
    const auto seconds = parse_duration_s(*options.duration).value_or(0);
    if (seconds == 0 || seconds > kLongestPauseS) {
      return wrong_usage(fmt::format("--for takes a time of up to a year, such as 30min or 2h, not '{}'",
                                     printable(*options.duration)));
    }
    until_s = std::time(nullptr) + static_cast<std::time_t>(seconds);
  }
  if (const auto done = set_line(socket, {fmt::format("pause={}", until_s)}); !done) return give_up(done.error());
  fmt::print(
      "This host is paused until {}you run `kinfs resume`.\nYou can go on working; your changes stay on this host "
      "meanwhile.\n",
      options.duration ? fs::local_time(until_s * 1'000'000'000) + ", or until " : "");
  return kExitDone;
}

int resume_traffic(const std::string& socket) {
  if (const auto done = set_line(socket, {"pause=0"}); !done) return give_up(done.error());
  fmt::print("This host exchanges changes with the others. `kinfs sync` waits until they are in sync.\n");
  return kExitDone;
}

int limit_traffic(const std::string& socket, const TrafficOptions& options) {
  std::vector<std::string> words;
  for (const auto& [way, own] : {std::pair{"send", options.send}, std::pair{"receive", options.receive}}) {
    if (!own && !options.both) continue;
    const auto rate = limit_in(own ? *own : *options.both);
    if (!rate) return wrong_usage(rate.error().text);
    words.push_back(fmt::format("{}={}", way, *rate));
  }
  const auto status = set_line(socket, words);
  if (!status) return give_up(status.error());
  const auto &send = status->line.send_limit, &receive = status->line.receive_limit;
  fmt::print("sending    {}\nreceiving  {}\n", limit_in_words(send), limit_in_words(receive));
  if (!status->node.roaming && (send || receive)) {
    complain(
        fmt::format("note: this is a near host, so only its traffic with roaming hosts is limited. To limit all of it, "
                    "run: kinfs nodes {} --roaming yes",
                    status->node.name));
  }
  return kExitDone;
}

}  // namespace kinfs::daemon
