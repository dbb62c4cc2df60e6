#include "daemon/cli/setup/last_copies.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/cli/common/host_status.h"

namespace kinfs::daemon {
namespace {

/// Says why a near host may lack files that it owns; null if there is no such sign.
const char* doubt_about(const Status::Host& host) {
  if (!host.is_up()) return "does not answer";
  if (host.full) return "has a full disk";
  if (host.incomplete) return "is incomplete";
  return host.hints != 0 ? "lacks changes that wait here" : nullptr;
}

std::string other_owners_words(const Status& status) {
  std::size_t near = 0;
  std::vector<std::string> doubts;
  for (const auto& host : status.hosts) {
    if (host.roaming) continue;
    ++near;
    const auto* doubt = host.is_self ? nullptr : doubt_about(host);
    if (doubt != nullptr) doubts.push_back(fmt::format("{} {}", host.name, doubt));
  }
  // At worst, this host and all hosts in doubt own the same file.
  const auto owners = std::min<std::size_t>(near, status.quorum.n);
  const std::size_t own = status.node.roaming ? 0 : 1;
  if (own + doubts.size() < owners) return {};
  if (near == own)
    return "it is the only near host, and a roaming host may lack files; `kinfs not-here` lists them there";
  if (owners == own) return "this cluster keeps one copy of each file";
  return fmt::format("{}; correct that, and run `kinfs sync` first", fmt::join(doubts, ", "));
}

}  // namespace

std::string last_copy_words(const Status& status) {
  // A daemon on a new disk has nothing to lose until it has reached another host.
  if (!status.cluster.knows_members && status.disk.block_bytes == 0) return {};
  if (status.line && status.line->paused) return "it is paused; run `kinfs resume` and `kinfs sync` first";
  if (status.only_here != 0) return "it has unsent changes; run `kinfs sync` first";
  if (auto words = withheld_words(status); !words.empty()) return words;
  if (!status.tasks.empty()) return "the members are changing; `kinfs status` shows when that has ended";
  return other_owners_words(status);
}

}  // namespace kinfs::daemon
