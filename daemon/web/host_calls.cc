#include "daemon/web/host_calls.h"

#include "daemon/cli/common/evictions.h"
#include "daemon/cli/pins/pin.h"

namespace kinfs::daemon {

Result<Json> invite_host(const ShownTree& tree, const WebRequest& /*request*/) {
  return run_own_command({"invite", "--socket=" + socket_of(tree)});
}

Result<Json> pause_host(const ShownTree& tree, const WebRequest& request) {
  std::vector<std::string> words{request["undo"].empty() ? "pause" : "resume", "--socket=" + socket_of(tree)};
  if (!request["for"].empty()) words.push_back("--for=" + request["for"]);
  return run_own_command(std::move(words));
}

Result<Json> pin_path(const ShownTree& tree, const WebRequest& request) {
  const auto set = [&](const std::string& path) { return set_pin({.path = path}, request["undo"].empty()); };
  return tree.live(request).and_then(set).map([](const std::string&) { return Json::object(); });
}

Result<Json> evict_path(const ShownTree& tree, const WebRequest& request) {
  return tree.live(request)
      .and_then([](const std::string& path) { return set_eviction({.path = path}); })
      .and_then([](const std::string& socket) { return status_at(socket); })
      .map([](const Status& status) {
        return Json{{"message", one_copy_warning(status)}};
      });
}

}  // namespace kinfs::daemon
