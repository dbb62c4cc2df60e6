#include "daemon/web/http_server.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/random.h>
#include <unistd.h>

#include "daemon/serve/http/server.h"  // tidy: allow part, all servers share one adapter
#include "daemon/web/peer_user.h"
#include "storage/base/bytes.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kLoopback = "127.0.0.1";
constexpr std::size_t kTokenBytes = 16;
constexpr HeadLimits kPageHeadLimits{32 << 10, 5000};
constexpr std::int64_t kMostPageBodyBytes = 16 << 20;
constexpr unsigned kSendTimeoutS = 120;  // a browser may ask where to save a download

/// Whether `user` has started this process, or can act as its user anyway.
bool may_use_page(uid_t user) {
  const char* before_sudo = std::getenv("SUDO_UID");
  return user == ::geteuid() || user == 0 || (before_sudo != nullptr && std::to_string(user) == before_sudo);
}

/// Lets a request be parsed only if it has the token and comes from the right user.
std::optional<HttpResponse> screen_head(int socket, std::string_view head, const std::string& prefix) {
  const auto forbidden = [](const char* words) { return HttpResponse{403, words, kPlainTextType}; };
  // Compares digests, so that the time taken says nothing about the token.
  if (sha256(head.substr(head.find(' ') + 1, prefix.size())) != sha256(prefix))
    return forbidden("Open the whole link that `kinfs web` has printed. Each start has a new one.\n");
  const auto user = peer_user(socket);
  if (user && may_use_page(*user)) return std::nullopt;
  return forbidden(user ? "This page serves only the user who started it. Run `kinfs web` yourself.\n"
                        : "The user of this connection is unknown. The kernel needs its module tcp_diag to tell.\n");
}

std::optional<WebReply> refusal_of(const BlockingRequest& request, int port) {
  const auto header = [&](const char* name) {
    const auto found = request.headers.find(name);
    return found == request.headers.end() ? "" : found->second;
  };
  const auto host = header("host");
  const auto suffix = port == 80 ? "" : fmt::format(":{}", port);
  if (host != kLoopback + suffix && host != "localhost" + suffix) {
    return WebReply{403, kPlainTextType, fmt::format("This page is served only as {}{}.\n", kLoopback, suffix)};
  }
  const bool is_post = request.method == "POST";
  if (!is_post && request.method != "GET") return WebReply{405, kPlainTextType, "Use GET or POST.\n"};
  if ((is_post || request.headers.contains("origin")) && header("origin") != "http://" + host) {
    return WebReply{403, kPlainTextType, "Only the page itself may send requests.\n"};
  }
  const auto length = header("content-length");
  if (request.headers.contains("transfer-encoding") ||
      (!length.empty() && length != std::to_string(request.body.size()))) {
    return WebReply{413, kPlainTextType, fmt::format("A request may have up to {} MiB.\n", kMostPageBodyBytes >> 20)};
  }
  for (const auto& [name, value] : request.query) {
    if (value.find('\0') != std::string::npos) return WebReply{400, kPlainTextType, "A value has a zero byte.\n"};
  }
  return std::nullopt;
}

BlockingResponse response_of(WebReply reply) {
  BlockingResponse out{{static_cast<unsigned>(reply.status), std::move(reply.body), reply.type}};
  out.response.headers = {{"Content-Security-Policy",
                           "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                           "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                           "require-trusted-types-for 'script'"},
                          {"Cross-Origin-Resource-Policy", "same-origin"},
                          {"X-Content-Type-Options", "nosniff"},
                          {"Referrer-Policy", "same-origin"},
                          {"Cache-Control", "no-store"}};
  if (!reply.file) return out;
  out.response.headers.emplace_back("Content-Disposition", "attachment");
  out.read = [file = reply.file](std::uint64_t offset, std::span<char> to) {
    return ::pread(file->fd(), to.data(), to.size(), static_cast<off_t>(offset));
  };
  out.read_bytes = reply.file_bytes;
  return out;
}

}  // namespace

Result<void> serve_http(int port, const WebHandler& handler, const std::function<bool(const std::string&)>& on_ready) {
  Bytes token(kTokenBytes, '\0');
  if (::getentropy(token.data(), token.size()) != 0) return failure_at("make", "a token");
  const auto prefix = "/" + to_hex(token) + "/";
  const auto listening = listen_at(kLoopback, static_cast<std::uint16_t>(port));
  if (!listening) {
    return fail(Errc::kRefused, fmt::format("cannot listen on port {} of {}: {}; choose another one with --port", port,
                                            kLoopback, listening.error().text));
  }
  const Descriptor listener(*listening);
  sockaddr_in address{};
  socklen_t size = sizeof address;
  if (::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&address), &size) != 0)
    return failure_at("find", "the port");
  const int bound = ntohs(address.sin_port);
  const auto screen = [&](int socket, std::string_view head) { return screen_head(socket, head, prefix); };
  const auto answer = [&](const BlockingRequest& request) {
    auto reply = refusal_of(request, bound);
    if (!reply)
      reply = handler({request.method == "POST", request.path.substr(prefix.size()), request.query, request.body});
    return response_of(std::move(*reply));
  };
  if (!on_ready(fmt::format("http://{}:{}{}", kLoopback, bound, prefix))) return {};
  const auto served =
      serve_on_threads(listener.get(), {kPageHeadLimits, kSendTimeoutS, screen, answer, kMostPageBodyBytes});
  return fail(Errc::kIo, fmt::format("port {} takes no more connections{}; start `kinfs web` again", bound,
                                     served ? "" : ": " + served.error().text));
}

}  // namespace kinfs::daemon
