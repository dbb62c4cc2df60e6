#include "daemon/serve/key_service.h"

#include <spdlog/spdlog.h>

#include "daemon/serve/http/api.h"
#include "daemon/serve/kv/key_list.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kListenAgainMs = 10'000, kKeysTickMs = 10;

cluster::Answer answer_with(Result<std::string> text) {
  if (!text) return std::move(text).error();
  return cluster::AdminAnswer{std::move(*text)};
}

}  // namespace

KeyService::KeyService(cluster::EventLoop& loop, NodeAccess& access, const Config& config, ByteView run,
                       PeerCalls::Send send)
    : access_(access),
      url_(http_url_of(config)),
      peers_(*access.node(), std::move(send), [this](const auto& command) { return serve_peer(command); }) {
  loop.every(kKeysTickMs, [this] { peers_.tick(); });
  if (url_.empty()) return;
  loop.every(kKeysTickMs, [this] { pace_.tick(); });
  CanonicalWriter name;
  name.bytes("kinfs http").bytes(run);
  api_ = std::make_unique<HttpApi>(access, peers_, pace_, config, ClientId{read_be64(bytes_view(md5(name.out())))});
  server_ = std::make_unique<HttpServer>(loop, config.http, *api_);
  listen();
  loop.every(kListenAgainMs, [this] {
    if (!trouble_.empty()) listen();
  });
}

KeyService::~KeyService() = default;

void KeyService::listen() {
  const auto listens = server_->listen();
  const auto before = std::exchange(trouble_, listens ? "" : "HTTP is not served: " + listens.error().text);
  if (listens) spdlog::info("serving keys at {}", url_);
  if (!listens && trouble_ != before) spdlog::error("{}", trouble_);
}

void KeyService::saved(const Batch& batch) {
  if (api_) api_->saved(batch);
}

bool KeyService::ask(const cluster::AdminRequest& command, std::function<void(cluster::Answer)> reply) {
  if (command.command != kKeysCommand) return false;
  spawn(list_keys(access_, peers_, command),
        [reply = std::move(reply)](Result<std::string> page) { reply(answer_with(std::move(page))); });
  return true;
}

std::optional<cluster::Answer> KeyService::serve_peer(const cluster::AdminRequest& command) {
  if (command.command == kKeysCommand) return answer_with(list_own_keys(access_, command.arguments));
  // Another program may have the port, and must get no tokens.
  if (command.command == kHttpUrlCommand) return answer_with(trouble_.empty() ? url_ : "");
  return std::nullopt;
}

}  // namespace kinfs::daemon
