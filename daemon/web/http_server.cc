#include "daemon/web/http_server.h"

#include <fmt/format.h>
#include <httplib.h>
#include <poll.h>
#include <sys/random.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>

#include "daemon/web/peer_user.h"
#include "fs/watch/descriptor.h"
#include "storage/base/bytes.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kLoopback = "127.0.0.1";
constexpr const char* kPlainText = "text/plain; charset=utf-8";
constexpr std::size_t kMostHeadBytes = 32 << 10;
constexpr std::size_t kTokenBytes = 16;
constexpr auto kHeadPatience = std::chrono::seconds(5);
constexpr int kWritePatienceS = 120;  // a browser may ask where to save a download

/// A connection of which cpp-httplib can read only a head of bounded size. By itself, it reads lines of any length.
class HeadStream : public httplib::Stream {
 public:
  enum class Head { kWhole, kTooLarge, kMissing };
  explicit HeadStream(int fd) : fd_(fd) {}

  Head receive() {
    const auto deadline = std::chrono::steady_clock::now() + kHeadPatience;
    while (head_.find("\r\n\r\n") == std::string::npos) {
      if (head_.size() >= kMostHeadBytes) return Head::kTooLarge;
      const auto left_ms = (deadline - std::chrono::steady_clock::now()) / std::chrono::milliseconds(1);
      pollfd ready{socket(), POLLIN, 0};
      if (left_ms <= 0 || ::poll(&ready, 1, static_cast<int>(left_ms)) <= 0) return Head::kMissing;
      std::array<char, 4096> buffer{};
      const auto count = ::recv(socket(), buffer.data(), buffer.size(), 0);
      if (count <= 0) return Head::kMissing;
      head_.append(buffer.data(), static_cast<std::size_t>(count));
    }
    return Head::kWhole;
  }
  /// Compares digests, so that the time taken says nothing about the token.
  bool has_path_prefix(const std::string& prefix) const {
    return sha256(ByteView(head_).substr(head_.find(' ') + 1, prefix.size())) == sha256(prefix);
  }
  void refuse(const char* status, std::string_view words) {
    const auto text =
        fmt::format("HTTP/1.1 {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}", status,
                    kPlainText, words.size(), words);
    write(text.data(), text.size());
  }

  bool is_readable() const override { return true; }
  bool is_writable() const override { return true; }
  ssize_t read(char* to, std::size_t size) override {
    const auto count = head_.copy(to, size, taken_);
    taken_ += count;
    return static_cast<ssize_t>(count);
  }
  ssize_t write(const char* from, std::size_t size) override { return ::send(socket(), from, size, MSG_NOSIGNAL); }
  void get_remote_ip_and_port(std::string& ip, int& /*port*/) const override { ip = kLoopback; }
  void get_local_ip_and_port(std::string& ip, int& /*port*/) const override { ip = kLoopback; }
  socket_t socket() const override { return fd_.get(); }

 private:
  fs::Descriptor fd_;
  std::string head_;
  std::size_t taken_ = 0;
};

/// Whether `user` has started this process, or can act as its user anyway.
bool may_use_page(uid_t user) {
  const char* before_sudo = std::getenv("SUDO_UID");
  return user == ::geteuid() || user == 0 || (before_sudo != nullptr && std::to_string(user) == before_sudo);
}

/// Takes one request from each connection, and parses it only if it has the token and comes from the right user.
class TokenServer : public httplib::Server {
 public:
  explicit TokenServer(std::string prefix) : prefix_(std::move(prefix)) {}

 private:
  bool process_and_close_socket(socket_t fd) override {
    HeadStream stream(fd);
    const auto head = stream.receive();
    if (head == HeadStream::Head::kTooLarge) {
      stream.refuse("431 Request Header Fields Too Large", "The request is too large.\n");
    } else if (head == HeadStream::Head::kWhole && !stream.has_path_prefix(prefix_)) {
      stream.refuse("403 Forbidden", "Open the whole link that `kinfs web` has printed. Each start has a new one.\n");
    } else if (head == HeadStream::Head::kWhole) {
      serve_own_user(stream);
    }
    ::shutdown(fd, SHUT_RDWR);  // a command that runs may have inherited the socket
    return true;
  }

  void serve_own_user(HeadStream& stream) {
    const auto user = peer_user(stream.socket());
    if (user && may_use_page(*user)) return process(*this, stream);
    stream.refuse("403 Forbidden",
                  user ? "This page serves only the user who started it. Run `kinfs web` yourself.\n"
                       : "The user of this connection is unknown. The kernel needs its module tcp_diag to tell.\n");
  }

  /// A template, because the arguments differ between cpp-httplib 0.11 and 0.18.
  template <class Self>
  static void process(Self& self, httplib::Stream& stream) {
    const std::function<void(httplib::Request&)> simplify = [](httplib::Request& request) {
      request.ranges.clear();
      request.headers.erase("Accept-Encoding");  // on loopback, compression only costs time
    };
    bool is_closed = false;
    if constexpr (requires { self.process_request(stream, true, is_closed, simplify); }) {
      self.process_request(stream, true, is_closed, simplify);
    } else {
      self.process_request(stream, kLoopback, 0, kLoopback, 0, true, is_closed, simplify);
    }
  }

  std::string prefix_;
};

std::optional<WebReply> refusal_of(const httplib::Request& request, int port) {
  const auto host = request.get_header_value("Host");
  const auto suffix = port == 80 ? "" : fmt::format(":{}", port);
  if (host != kLoopback + suffix && host != "localhost" + suffix) {
    return WebReply{403, kPlainText, fmt::format("This page is served only as {}{}.\n", kLoopback, suffix)};
  }
  const bool is_post = request.method == "POST";
  if (!is_post && request.method != "GET") return WebReply{405, kPlainText, "Use GET or POST.\n"};
  if ((is_post || request.has_header("Origin")) && request.get_header_value("Origin") != "http://" + host) {
    return WebReply{403, kPlainText, "Only the page itself may send requests.\n"};
  }
  const auto length = request.get_header_value("Content-Length");
  if (request.has_header("Transfer-Encoding") || (!length.empty() && length != "0")) {
    return WebReply{413, kPlainText, "A request must have no body.\n"};
  }
  for (const auto& [name, value] : request.params) {
    if (value.find('\0') != std::string::npos) return WebReply{400, kPlainText, "A value has a zero byte.\n"};
  }
  return std::nullopt;
}

void fill_response(const WebReply& reply, httplib::Response& response) {
  response.status = reply.status;
  if (reply.file) response.set_header("Content-Disposition", "attachment");
  if (reply.file_bytes == 0) return response.set_content(reply.body, reply.type);
  const auto send_part = [file = reply.file](std::size_t offset, std::size_t left, httplib::DataSink& sink) {
    std::string part(std::min<std::size_t>(left, 1 << 20), '\0');
    const auto count = ::pread(file->fd(), part.data(), part.size(), static_cast<off_t>(offset));
    return count > 0 && sink.write(part.data(), static_cast<std::size_t>(count));
  };
  response.set_content_provider(reply.file_bytes, reply.type, send_part);
}

}  // namespace

Result<void> serve_http(int port, const WebHandler& handler, const std::function<bool(const std::string&)>& on_ready) {
  Bytes token(kTokenBytes, '\0');
  if (::getentropy(token.data(), token.size()) != 0) return failure_at("make", "a token");
  const auto prefix = "/" + to_hex(token) + "/";
  TokenServer server(prefix);
  // The default is SO_REUSEPORT, with which two servers would share a port.
  server.set_socket_options([](socket_t fd) {
    const int yes = 1;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  });
  server.set_write_timeout(kWritePatienceS);
  server.set_default_headers({{"Content-Security-Policy",
                               "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                               "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                               "require-trusted-types-for 'script'"},
                              {"Cross-Origin-Resource-Policy", "same-origin"},
                              {"X-Content-Type-Options", "nosniff"},
                              {"Referrer-Policy", "same-origin"},
                              {"Cache-Control", "no-store"}});
  const int bound = port == 0 ? server.bind_to_any_port(kLoopback) : server.bind_to_port(kLoopback, port) ? port : -1;
  if (bound < 0) {
    return fail(Errc::kRefused, fmt::format("cannot listen on port {} of {}: {}; choose another one with --port", port,
                                            kLoopback, std::strerror(errno)));
  }
  server.set_pre_routing_handler([&](const httplib::Request& request, httplib::Response& response) {
    auto reply = refusal_of(request, bound);
    if (!reply) reply = handler({request.method == "POST", request.path.substr(prefix.size()), request.params});
    fill_response(*reply, response);
    return httplib::Server::HandlerResponse::Handled;
  });
  if (!on_ready(fmt::format("http://{}:{}{}", kLoopback, bound, prefix))) return {};
  server.listen_after_bind();
  return fail(Errc::kIo, fmt::format("port {} takes no more connections; start `kinfs web` again", bound));
}

}  // namespace kinfs::daemon
