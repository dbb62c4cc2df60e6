// Serves keys to programs beside the node: the HTTP interface, and lists of keys.
//
// Threading: the loop's thread.
#pragma once

#include <functional>
#include <memory>

#include "cluster/net/event_loop.h"
#include "daemon/base/config.h"
#include "daemon/serve/kv/pace.h"
#include "daemon/host/peer_calls.h"
#include "daemon/host/tree/tree_care.h"

namespace kinfs::daemon {

class HttpApi;
class HttpServer;

class KeyService {
 public:
  /// `run`: see RunFile::name. `access` must end all requests before this object goes. If HTTP cannot be served, the
  /// files still are: the service logs the reason, and tries again every ten seconds.
  KeyService(cluster::EventLoop& loop, NodeAccess& access, const Config& config, ByteView run, PeerCalls::Send send);
  ~KeyService();

  /// Returns whether `command` is one of this service. Then `reply` is called once.
  bool ask(const cluster::AdminRequest& command, std::function<void(cluster::Answer)> reply);
  /// Returns whether the message was for this service.
  bool receive(const cluster::Message& message) { return peers_.receive(message); }
  /// The store has taken `batch`.
  void saved(const Batch& batch);
  /// Ends the calls that wait. Call it after `access` has ended its requests.
  void close() {
    peers_.close();
    pace_.close();
  }
  bool idle() const { return peers_.idle() && pace_.idle(); }
  /// Empty if HTTP is turned off.
  const std::string& url() const { return url_; }
  /// The reason why HTTP is not served although it is turned on; else empty.
  const std::string& trouble() const { return trouble_; }

 private:
  void listen();
  std::optional<cluster::Answer> serve_peer(const cluster::AdminRequest& command);

  NodeAccess& access_;
  const std::string url_;
  PeerCalls peers_;
  KeyPace pace_{*access_.node()};
  std::unique_ptr<HttpApi> api_;
  std::unique_ptr<HttpServer> server_;
  std::string trouble_;
};

}  // namespace kinfs::daemon
