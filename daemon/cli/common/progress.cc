#include "daemon/cli/common/progress.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string_view>
#include <vector>
#include "daemon/cli/common/process.h"

namespace kinfs::daemon {
namespace {

/// Describes what is still to be done; empty when nothing is.
std::string left_to_do(const Json& status, bool self_leaves) {
  for (const auto& task : status.value("tasks", Json::array())) {
    const auto names = task.value("waits_for", std::vector<std::string>());
    const auto obstacle = obstacle_of(task);
    return fmt::format("{} ({:.0f} % of this host's are); waits for {}{}{}", task.value("step", ""),
                       100 * task.value("done", 0.0), fmt::join(names, ", "), obstacle.empty() ? "" : "; ", obstacle);
  }
  return self_leaves && !status.at("cluster").value("has_left", false) ? "the other hosts are told" : "";
}

}  // namespace

std::string text_at(const Json& json, const char* key, const std::string& none) {
  const auto found = json.find(key);
  return found != json.end() && found->is_string() ? found->get<std::string>() : none;
}

std::string bytes_words(std::uint64_t n) {
  if (n < 10'000) return fmt::format("{} B", n);
  constexpr std::string_view kUnits[] = {"KiB", "MiB", "GiB", "TiB", "PiB"};
  double v = static_cast<double>(n);
  std::size_t unit = 0;
  for (v /= 1024; v >= 1000 && unit + 1 < std::size(kUnits); ++unit) v /= 1024;
  return fmt::format("{:.1f} {}", v, kUnits[unit]);
}

std::string obstacle_of(const Json& task) {
  std::vector<std::string> down;
  for (const auto& host : task.value("down", Json::array())) {
    down.push_back(fmt::format("{} is down, and the change ends when it is back. If it is gone for good, run: {}",
                               text_at(host, "host"), text_at(host, "command")));
  }
  if (task.contains("obstacle")) {
    const auto& obstacle = task.at("obstacle");
    down.insert(down.begin(), fmt::format("{} says: {}", printable(text_at(obstacle, "host")),
                                          printable(text_at(obstacle, "error"))));
  }
  return fmt::format("{}", fmt::join(down, "; "));
}

Result<Json> follow_status(const OpenSession& open, const std::function<std::string(const Json&, Session&)>& left) {
  constexpr int kLookMs = 200;
  for (std::string said;;) {
    auto session = open();
    auto status = session ? session->admin("status") : Result<Json>(tl::unexpected(session.error()));
    if (!status) return status;
    auto words = left(*status, *session);
    if (words.empty()) return status;
    if (words != said) complain(words);
    said = std::move(words);
    detail::pause_ms(kLookMs);
  }
}

Result<void> follow_change(const std::string& socket, bool self_leaves) {
  auto done =
      follow_status(by_socket(socket), [&](const Json& status, Session&) { return left_to_do(status, self_leaves); });
  if (!done) return pass(std::move(done));
  return {};
}

}  // namespace kinfs::daemon
