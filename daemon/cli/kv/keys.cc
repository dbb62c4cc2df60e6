#include "daemon/cli/kv/keys.h"

#include <fmt/format.h>
#include <algorithm>

#include "daemon/base/key_calls.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/volume_lookup.h"

namespace kinfs::daemon {
namespace {

/// The list comes from one copy, which may lack the last writes through other hosts.
bool has_caught_up(Session& session) {
  constexpr std::int64_t kCatchUpMs = 5000;
  const auto status = session.status();
  if (!status) return false;
  if (status->node.roaming) return true;  // as each read of such a host
  std::vector<std::string> since;
  const bool has_compared = wait_until(kCatchUpMs, [&] {
    const auto state = session.admin("catch-up", since);
    if (state) since = {state->at("since").get<std::string>()};
    return state && state->at("left").empty();
  });
  const auto is_missed = [](const Status::Host& host) { return !host.is_up() && !host.roaming; };
  return has_compared && std::ranges::count_if(status->hosts, is_missed) < status->quorum.w;
}

std::string with_doubled_backslashes(std::string_view key) {
  std::string out;
  for (const char c : key) out.append(c == '\\' ? 2 : 1, c);
  return out;
}

Result<std::vector<Bytes>> all_keys(Session& session, const Volume& volume, const std::string& prefix) {
  std::vector<Bytes> keys;
  for (KeysCall::Request request{volume, prefix}; !request.from.is_end();) {
    auto page = session.ask<KeysCall>(request);
    if (!page) return pass(std::move(page));
    std::ranges::move(page->keys, std::back_inserter(keys));
    request.from = std::move(page->next);
  }
  std::ranges::sort(keys);
  return keys;
}

}  // namespace

Result<void> check_has_no_keys(Session& session, const Volume& volume) {
  auto status = session.status();
  if (!status) return pass(std::move(status));
  if (!std::ranges::all_of(status->hosts, &Status::Host::is_up) || !has_caught_up(session)) {
    return fail(Errc::kRefused, fmt::format("hosts that are away or not in sync may have keys in volume {}; wait for "
                                            "them, or add --force",
                                            volume.name));
  }
  auto keys = all_keys(session, volume, "");
  if (!keys) return pass(std::move(keys));
  if (keys->empty()) return {};
  return fail(Errc::kRefused, fmt::format("volume {0} has keys, which `kinfs keys --volume {0}` lists; delete them, or "
                                          "add --force",
                                          volume.name));
}

int kv_keys(const KvOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  const auto volume = find_volume(*session, options.volume, Holds::kAnything);
  if (!volume) return give_up(volume.error());
  if (const auto row = row_in(*volume, options.key); !row) return give_up(row.error());
  if (!has_caught_up(*session))
    complain("note: this host is not in sync with the others, so their latest changes may be missing");
  const auto keys = all_keys(*session, *volume, options.key);
  if (!keys) return give_up(keys.error());
  for (const auto& key : *keys) {
    if (options.json) {
      print_json({{"key", key}, {"key_base64", to_base64(key)}});
    } else {
      fmt::print("{}\n", printable(with_doubled_backslashes(key)));
    }
  }
  return kExitDone;
}

}  // namespace kinfs::daemon
