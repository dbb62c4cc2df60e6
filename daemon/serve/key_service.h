// Serves keys to programs beside the node: the HTTP interface, and lists of keys.
//
// Threading: the loop's thread.
#pragma once

#include <functional>
#include <memory>

#include "cluster/net/event_loop.h"
#include "daemon/base/config.h"
#include "daemon/base/key_calls.h"
#include "daemon/host/host.h"
#include "daemon/serve/http/message.h"
#include "daemon/serve/kv/pace.h"

namespace kinfs::daemon {

class Certificate;
class HttpApi;
class HttpServer;

class KeyService : public Service {
 public:
  /// `run`: see RunFile::name. If HTTP cannot be served, the files still are: the service logs the reason, and tries
  /// again every ten seconds. It looks for a new certificate as often.
  KeyService(cluster::EventLoop& loop, Host& host, const Config& config, ByteView run, HttpObserver observer);
  ~KeyService() override;

  std::vector<Command> commands() override;
  void report(Status& status) const override;
  void saved(const Batch& batch) override;
  void tick() override { pace_.tick(); }
  std::int64_t tick_ms() const override { return 10; }
  bool idle() const override { return pace_.idle(); }
  void close() override { pace_.close(); }

 private:
  using LatestCertificate = Result<std::shared_ptr<const Certificate>>;
  void listen(const LatestCertificate& latest);
  void listen_again();
  void list(const Call& call, const KeysCall::Request& request, const Respond<KeysCall>& respond);

  Host& access_;
  const HttpConfig config_;
  const std::string url_;  // empty if HTTP is turned off
  PeerCalls& peers_;
  KeyPace pace_{access_.node()};
  std::unique_ptr<HttpApi> api_;
  std::unique_ptr<HttpServer> server_;
  std::shared_ptr<const Certificate> certificate_;  // the latest good one; null without TLS
  bool is_reading_ = false;
  std::string trouble_;  // why HTTP is not served, or with an outdated certificate
};

}  // namespace kinfs::daemon
