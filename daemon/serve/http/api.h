// The routes of the HTTP interface; see kinfs-http(7).
//
// Threading: the loop's thread.
#pragma once

#include "daemon/host/peer_calls.h"
#include "daemon/serve/http/key_call.h"
#include "daemon/serve/http/server.h"
#include "daemon/serve/kv/token_check.h"

namespace kinfs::daemon {

/// Returns the URL at which programs reach this host; empty if it serves no HTTP.
std::string http_url_of(const Config& config);

class HttpApi : public HttpHandler {
 public:
  /// `client`: see RowEvents. `access`, `peers` and `pace` must end all calls before this object goes.
  HttpApi(NodeAccess& access, PeerCalls& peers, KeyPace& pace, const Config& config, ClientId client)
      : access_(access),
        node_(access.node()),
        peers_(peers),
        pace_(pace),
        tokens_(access),
        writer_(access, pace, client, config.name),
        url_(http_url_of(config)) {}

  Task<std::optional<HttpResponse>> screen(const HttpRequest& request) override;
  Task<HttpResponse> answer(HttpRequest& request) override;
  /// The store has taken `batch`.
  void saved(const Batch& batch);

 private:
  Task<Result<std::shared_ptr<const AccessToken>>> authenticate(const HttpRequest& request);
  Task<OrRefusal<KeyCall>> key_call_in(const HttpRequest& request);
  Task<HttpResponse> serve_key(HttpRequest& request);
  Task<HttpResponse> serve_read(const KeyCall& call);
  Task<HttpResponse> serve_list(const HttpRequest& request);
  Task<HttpResponse> serve_layout(const HttpRequest& request);
  Task<Unit> learn_url(NodeId host, std::map<NodeId, std::string>& urls);
  HttpResponse health(std::string_view query) const;
  std::string layout_name() const;

  NodeAccess& access_;
  const cluster::Node& node_;
  PeerCalls& peers_;
  KeyPace& pace_;
  AsyncSemaphore reads_{32};  // each may bring a row of 4 MiB
  TokenCheck tokens_;
  KeyWriter writer_;
  const std::string url_;
  Volumes volumes_ = node_.volumes();
};

}  // namespace kinfs::daemon
