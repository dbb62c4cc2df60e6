// Serves HTTP to one user on loopback.
//
// Every user of the machine and every site in the browser can reach a port on loopback. So a request gets to the
// handler only if its path begins with a random token, and its Host and Origin are those of this server. The token is
// no cookie, because browsers send a cookie to all ports of a host.
// Other users can read the token in a browser's arguments, so the owner of the connecting socket is checked too.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {

struct WebRequest {
  bool is_post = false;
  std::string path;  // after the token and its slash
  std::multimap<std::string, std::string> query;
  std::string body;  // of up to 16 MiB
  /// Returns a decoded value of the query, which has no zero byte; empty if it is absent.
  std::string operator[](const std::string& name) const {
    const auto found = query.find(name);
    return found == query.end() ? "" : found->second;
  }
};

struct WebReply {
  int status = 200;
  const char* type = nullptr;  // a literal
  std::string body;
  std::shared_ptr<OpenPath> file;  // a download, instead of the body
  std::uint64_t file_bytes = 0;
};

/// Runs on several threads at once.
using WebHandler = std::function<WebReply(const WebRequest&)>;

/// Listens on 127.0.0.1, gives the link to `on_ready`, and serves for ever unless that returns false. Port 0 means any
/// free one. Fails with kRefused if the port cannot be used.
Result<void> serve_http(int port, const WebHandler& handler, const std::function<bool(const std::string&)>& on_ready);

}  // namespace kinfs::daemon
