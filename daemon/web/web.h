// kinfs web: serves a page about a mount, with the rights of this user. See kinfs-web(1).
#pragma once

#include <string>

namespace kinfs::daemon {

struct WebOptions {
  std::string path;  // a folder in a mount; empty: the usual mount
  int port = 0;      // 0: any free one
  bool covers_shares = false;  // see means_all_instances()
  /// Starts the browser, and ends when the page has asked nothing for an hour. Errors go to the desktop too.
  bool opens = false;
};
/// Prints the link on standard output, and serves until SIGINT or SIGTERM ends the process with 0.
int web(const WebOptions& options, const std::string& socket_option);

}  // namespace kinfs::daemon
