#include "daemon/serve/key_service.h"

#include <spdlog/spdlog.h>

#include "daemon/base/status.h"
#include "daemon/serve/http/api.h"
#include "daemon/serve/http/tls.h"
#include "daemon/serve/kv/key_list.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kListenAgainMs = 10'000;

}  // namespace

KeyService::KeyService(cluster::EventLoop& loop, Host& host, const Config& config, ByteView run, HttpObserver observer)
    : access_(host), config_(config.http), url_(http_url_of(config)), peers_(host.peers()) {
  if (url_.empty()) return;
  CanonicalWriter name;
  name.bytes("kinfs http").bytes(run);
  api_ = std::make_unique<HttpApi>(host, peers_, pace_, config, ClientId{read_be64(bytes_view(md5(name.out())))});
  server_ = std::make_unique<HttpServer>(loop, config.http, *api_, std::move(observer));
  listen(config_.certificate.empty() ? certificate_ : Certificate::read(config_.certificate, config_.private_key, {}));
  loop.every(kListenAgainMs, [this] { listen_again(); });
}

KeyService::~KeyService() = default;

/// The files may lie on a stalled disk, or in a mount that this very loop serves.
void KeyService::listen_again() {
  if (config_.certificate.empty()) return listen(certificate_);
  if (std::exchange(is_reading_, true)) return;
  const auto latest = std::make_shared<LatestCertificate>();
  const auto read = [latest, config = config_, known = certificate_] {
    *latest = Certificate::read(config.certificate, config.private_key, known);
    return Bytes();
  };
  spawn(access_.compute(read), [this, latest](const Result<Bytes>& has_run) {
    is_reading_ = false;
    if (has_run) listen(*latest);
  });
}

void KeyService::listen(const LatestCertificate& latest) {
  const bool was_listening = server_->is_listening();
  const auto listens = latest.and_then([this](const auto& one) { return server_->listen(certificate_ = one); });
  const auto* outcome = was_listening ? "HTTP goes on with the certificate from before: " : "HTTP is not served: ";
  const auto before = std::exchange(trouble_, listens ? "" : outcome + listens.error().text);
  if (listens && !was_listening) spdlog::info("serving keys at {}", url_);
  if (!listens && trouble_ != before) spdlog::error("{}", trouble_);
}

void KeyService::saved(const Batch& batch) {
  if (api_) api_->saved(batch);
}

std::vector<Command> KeyService::commands() {
  // Another program may have the port, and must get no tokens.
  const auto url = [this](const Call&, HttpUrlCall::Request, const Respond<HttpUrlCall>& respond) {
    respond(server_ && server_->is_listening() ? url_ : "");
  };
  return {command_for<KeysCall>(std::bind_front(&KeyService::list, this)), command_for<HttpUrlCall>(url)};
}

void KeyService::report(Status& status) const {
  if (url_.empty()) return;
  status.http = url_;
  if (trouble_.empty()) return;
  status.problems.push_back(
      {Problem::Kind::kHttp, status.node.name, trouble_, "check [http] in the configuration, and its files"});
}

void KeyService::list(const Call& call, const KeysCall::Request& request, const Respond<KeysCall>& respond) {
  if (call.caller == Caller::kPeer) return respond(list_own_keys(access_, request));
  spawn(list_keys(access_, peers_, request), respond);
}

}  // namespace kinfs::daemon
