#include "daemon/web/host_calls.h"

#include <set>

#include "daemon/cli/common/evictions.h"
#include "daemon/cli/common/history_notices.h"
#include "daemon/cli/pins/pin.h"

namespace kinfs::daemon {

Result<Json> invite_host(const ShownTree& tree, const WebRequest& /*request*/) {
  return run_own_command({"invite", "--socket=" + socket_of(tree)});
}

Result<Json> pause_host(const ShownTree& tree, const WebRequest& request) {
  std::set<std::string> sockets;
  for (const auto& one : with_other_volumes(tree)) sockets.insert(socket_of(one));
  Result<Json> out;
  for (const auto& socket : sockets) {
    std::vector<std::string> words{request["undo"].empty() ? "pause" : "resume", "--socket=" + socket};
    if (!request["for"].empty()) words.push_back("--for=" + request["for"]);
    if (auto done = run_own_command(std::move(words)); out) out = std::move(done);
  }
  return out;
}

Result<Json> pin_path(const ShownTree& tree, const WebRequest& request) {
  const auto set = [&](const std::string& path) { return set_pin(path, request["undo"].empty()); };
  return tree.live(request).and_then(set).map([](const std::string&) { return Json::object(); });
}

Result<Json> evict_path(const ShownTree& tree, const WebRequest& request) {
  return tree.live(request)
      .and_then(set_eviction)
      .and_then([](const std::string& folder) { return Session::through_mount(folder).status(); })
      .map([](const Status& status) {
        return Json{{"message", one_copy_warning(status)}};
      });
}

Result<Json> dismiss_shown_alarms(const ShownTree& tree, const WebRequest& /*request*/) {
  for (const auto& one : with_other_volumes(tree)) {
    auto done = past_path(one.top).and_then([](const PastPath& path) { return dismiss_alarms(path.mount); });
    if (!done) return pass(std::move(done));
  }
  return Json::object();
}

}  // namespace kinfs::daemon
