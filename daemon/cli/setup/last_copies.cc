#include "daemon/cli/setup/last_copies.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/waiting.h"

namespace kinfs::daemon {
namespace {

/// Says why a near host may lack files that it owns; null if there is no such sign.
const char* doubt_about(const Json& host) {
  if (host.at("state") != "up") return "does not answer";
  if (host.value("full", false)) return "has a full disk";
  if (host.value("incomplete", false)) return "is incomplete";
  return host.value("hints", std::uint64_t{0}) != 0 ? "lacks changes that wait here" : nullptr;
}

std::string other_owners_words(const Json& status) {
  std::size_t near = 0;
  std::vector<std::string> doubts;
  for (const auto& host : status.at("hosts")) {
    if (host.value("roaming", false)) continue;
    ++near;
    const auto name = host.at("name").get<std::string>();
    const auto* doubt = name == own_name(status) ? nullptr : doubt_about(host);
    if (doubt != nullptr) doubts.push_back(fmt::format("{} {}", name, doubt));
  }
  // At worst, this host and all hosts in doubt own the same file.
  const auto owners = std::min(near, status.at("quorum").at("n").get<std::size_t>());
  const std::size_t own = status.at("node").value("roaming", false) ? 0 : 1;
  if (own + doubts.size() < owners) return {};
  if (near == own)
    return "it is the only near host, and a roaming host may lack files; `kinfs not-here` lists them there";
  if (owners == own) return "this cluster keeps one copy of each file";
  return fmt::format("{}; correct that, and run `kinfs sync` first", fmt::join(doubts, ", "));
}

}  // namespace

std::string last_copy_words(const Json& status) {
  // A daemon on a new disk has nothing to lose until it has reached another host.
  if (!status.at("cluster").value("knows_members", true) && status.at("disk").at("block_bytes") == 0) return {};
  if (status.value("line", Json::object()).value("paused", false))
    return "it is paused; run `kinfs resume` and `kinfs sync` first";
  if (status.value("only_here", std::uint64_t{0}) != 0) return "it has unsent changes; run `kinfs sync` first";
  if (auto words = withheld_words(status); !words.empty()) return words;
  if (!status.at("tasks").empty()) return "the members are changing; `kinfs status` shows when that has ended";
  return other_owners_words(status);
}

}  // namespace kinfs::daemon
