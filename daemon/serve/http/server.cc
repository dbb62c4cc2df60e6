#include "daemon/serve/http/server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <malloc.h>
#include <microhttpd.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <algorithm>
#include <cstring>
#include <unordered_map>

#include "cluster/net/awake_clock.h"
#include "cluster/wire/hop.h"
#include "daemon/base/numbers.h"
#include "daemon/serve/http/tls.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostConnections = 1024;
constexpr unsigned kSpareConnections = 32;    // that are accepted while those which make room are closing
constexpr std::size_t kHeadBytes = 96 << 10;  // for the request line and the headers
constexpr std::int64_t kSmallBodyBytes = 16 << 10;
constexpr std::size_t kMostHeldBytes = 160 << 20;  // of all bodies
constexpr std::int64_t kFirstRequestMs = 5000, kTransferMs = 30'000, kIdleMs = 120'000;

struct Connection {
  enum class State : std::uint8_t { kNew, kIdle, kScreening, kReceiving, kAnswering, kDismissed };
  MHD_Connection* handle = nullptr;
  int socket = -1;
  State state = State::kNew;
  std::int64_t since_ms = cluster::awake_ms();
  bool awaits_handler = false;
  bool is_suspended = false;
  std::size_t held_bytes = 0;
  std::shared_ptr<const Certificate> certificate;  // null without TLS
  std::int64_t began_us = 0;                       // the request
  HttpRequest request;
  std::optional<HttpResponse> response;

  void* tls_session() const {
    return certificate ? MHD_get_connection_info(handle, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session : nullptr;
  }
  void enter(State next) {
    if (state != State::kDismissed) state = next;
    since_ms = cluster::awake_ms();
  }
  bool is_between_requests() const { return state == State::kNew || state == State::kIdle; }
  bool may_be_dismissed() const { return !awaits_handler && state != State::kDismissed; }
  std::int64_t deadline_ms() const {
    return since_ms + (state == State::kNew ? kFirstRequestMs : state == State::kIdle ? kIdleMs : kTransferMs);
  }
};

/// The store and the mounts need descriptors too.
std::size_t room_for_connections() {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  if (const rlimit raised{std::min<rlim_t>(files.rlim_max, 65536), files.rlim_max};
      raised.rlim_cur > files.rlim_cur && ::setrlimit(RLIMIT_NOFILE, &raised) == 0)
    files = raised;
  return std::min<std::size_t>(kMostConnections, files.rlim_cur / 4);
}

MHD_Result take_header(void* headers, MHD_ValueKind /*kind*/, const char* name, const char* value) {
  auto& joined = (*static_cast<HttpHeaders*>(headers))[in_small_letters(name)];
  joined.append(joined.empty() ? "" : ", ").append(value != nullptr ? value : "");
  joined.erase(joined.find_last_not_of(" \t") + 1);
  return MHD_YES;
}

/// libmicrohttpd 0.9 ends the head at a line that begins with a colon, and joins a folded line to a name. Either would
/// hide a condition. It parses the head in place, from the method on, and a joined name lies elsewhere.
bool is_head_misread(MHD_Connection* handle, const char* method, const char* version) {
  const auto* size = MHD_get_connection_info(handle, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
  if (*MHD_get_version() != '0' || size == nullptr) return false;
  using Fields = std::vector<std::pair<const char*, const char*>>;  // where each begins and ends
  Fields fields;
  const auto note = [](void* all, MHD_ValueKind, const char* name, const char* value) {
    static_cast<Fields*>(all)->emplace_back(name, value + std::strlen(value));
    return MHD_YES;
  };
  MHD_get_connection_values(handle, MHD_HEADER_KIND, note, &fields);
  if (fields.empty()) return false;
  const auto* end = method + size->header_size;
  if (std::ranges::any_of(fields, [&](const auto& one) { return one.first < method || one.first >= end; })) return true;
  const auto line_end_bytes = fields.front().first - (version + std::strlen(version));
  if (end - fields.back().second > 2 * line_end_bytes) return true;
  // A colon becomes a zero, as CR and LF do. The only trace of ":\n" is a pointer to it in the library's connection.
  std::vector<const char*> words(::malloc_usable_size(handle) / sizeof(const char*));
  std::memcpy(words.data(), handle, words.size() * sizeof(const char*));
  return std::ranges::any_of(words, [&](const char* word) { return word > fields.back().second && word < end; });
}

/// Sends `response` past the library, as the last bytes of a connection.
void send_last(int socket, const HttpResponse& response, void* tls_session = nullptr) {
  auto text = fmt::format("HTTP/1.1 {} {}\r\nConnection: close\r\n", response.status,
                          MHD_get_reason_phrase_for(response.status));
  for (const auto& [name, value] : response.headers) text += fmt::format("{}: {}\r\n", name, value);
  text += fmt::format("Content-Type: {}\r\nContent-Length: {}\r\n\r\n{}", response.type, response.body.size(),
                      response.body);
  if (tls_session != nullptr) return send_encrypted(tls_session, text);
  ::send(socket, text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

/// Sends `body` with the status and the headers of `head`. Owns `body`, which is null if the library lacked memory.
MHD_Result queue_response(MHD_Connection* handle, const HttpResponse& head, MHD_Response* body) {
  if (body == nullptr) return MHD_NO;
  if (head.status != 204 && head.status != 304) MHD_add_response_header(body, "Content-Type", head.type);
  for (const auto& [name, value] : head.headers) MHD_add_response_header(body, name, value.c_str());
  const auto queued = MHD_queue_response(handle, head.status, body);
  MHD_destroy_response(body);
  return queued;
}

HttpResponse body_too_large() {
  return refusal(
      {Errc::kTooLarge, fmt::format("a value has at most {} bytes; store larger data as a file", kMaxValueBytes)});
}

}  // namespace

class HttpServer::Impl {
 public:
  Impl(cluster::EventLoop& loop, HttpConfig config, HttpHandler& handler, HttpObserver observer)
      : loop_(loop), config_(std::move(config)), handler_(handler), observer_(std::move(observer)), lingering_(loop) {
    loop.before_wait([this] { return is_due_ && run(); });
    loop.every(1000, [this] { sweep(); });
  }
  ~Impl() {
    if (daemon_ == nullptr) return;
    is_closing_ = true;
    run();  // the last answers leave
    MHD_stop_daemon(daemon_);
  }
  Result<void> listen(std::shared_ptr<const Certificate> certificate);
  bool is_listening() const { return daemon_ != nullptr; }

 private:
  using State = Connection::State;
  static Impl& self(void* impl) { return *static_cast<Impl*>(impl); }
  static void on_connection(void* impl, MHD_Connection* handle, void** /*unused*/,
                            MHD_ConnectionNotificationCode code) {
    code == MHD_CONNECTION_NOTIFY_STARTED ? self(impl).opened(handle) : self(impl).closed(handle);
  }
  static void* on_target(void* impl, const char* target, MHD_Connection* handle) {
    self(impl).connections_[handle].request.target = origin_form_of(target != nullptr ? target : "");
    return nullptr;
  }
  static MHD_Result on_request(void* impl, MHD_Connection* handle, const char* /*path*/, const char* method,
                               const char* version, const char* data, std::size_t* size, void** /*unused*/) {
    return self(impl).step(self(impl).connections_[handle], method, version, {data, std::exchange(*size, 0)});
  }
  static void on_end(void* impl, MHD_Connection* handle, void** /*unused*/, MHD_RequestTerminationCode /*code*/) {
    self(impl).end_request(self(impl).connections_[handle]);
  }

  Result<void> start();
  bool run();
  void opened(MHD_Connection* handle);
  void closed(MHD_Connection* handle);
  void dismiss(Connection& connection, const HttpResponse& why) const;
  void sweep();
  MHD_Result step(Connection& connection, const char* method, const char* version, ByteView data);
  void begin_request(Connection& connection, const char* method, const char* version);
  void take_body(Connection& connection, ByteView data);
  template <class T>
  void await(Connection& connection, Task<T> task);
  MHD_Result respond(Connection& connection);
  void end_request(Connection& connection);
  void hold(Connection& connection, std::size_t bytes) {
    held_bytes_ += bytes - std::exchange(connection.held_bytes, bytes);
  }
  bool lacks_room_for(std::size_t bytes) const { return bytes > kSmallBodyBytes && held_bytes_ > kMostHeldBytes; }
  static HttpResponse too_busy() {
    return refusal({Errc::kBusy, "this host is too busy to take more requests; try again in a moment"});
  }

  cluster::EventLoop& loop_;
  const HttpConfig config_;
  HttpHandler& handler_;
  const HttpObserver observer_;
  const std::size_t most_connections_ = room_for_connections();
  LingeringSockets lingering_;
  std::shared_ptr<const Certificate> certificate_;  // the latest good one; null without TLS
  MHD_Daemon* daemon_ = nullptr;
  std::unordered_map<MHD_Connection*, Connection> connections_;
  std::size_t held_bytes_ = 0;
  bool is_due_ = false;  // the library has work that no socket will announce
  bool is_closing_ = false;
};

Result<void> HttpServer::Impl::start() {
  unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME;
  std::vector<MHD_OptionItem> tls;
  if (certificate_) {
    static char versions[] = "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1";
    flags |= MHD_USE_TLS;
    tls = {{MHD_OPTION_HTTPS_MEM_CERT, 0, const_cast<char*>(certificate_->chain().c_str())},
           {MHD_OPTION_HTTPS_MEM_KEY, 0, const_cast<char*>(certificate_->key().c_str())},
           {MHD_OPTION_HTTPS_PRIORITIES, 0, versions}};
  }
  tls.push_back({MHD_OPTION_END, 0, nullptr});
  auto socket = listen_at(config_.host, config_.port);
  if (!socket) {
    return fail(Errc::kRefused, fmt::format("cannot listen at {}:{}: {}; correct http.listen", config_.host,
                                            config_.port, socket.error().text));
  }
  // The library owns the socket from here on, also if it fails.
  daemon_ =
      MHD_start_daemon(flags, 0, nullptr, nullptr, on_request, this,                                               //
                       MHD_OPTION_LISTEN_SOCKET, *socket,                                                          //
                       MHD_OPTION_CONNECTION_LIMIT, static_cast<unsigned>(most_connections_) + kSpareConnections,  //
                       MHD_OPTION_CONNECTION_MEMORY_LIMIT, kHeadBytes,                                             //
                       MHD_OPTION_NOTIFY_CONNECTION, on_connection, this,                                          //
                       MHD_OPTION_URI_LOG_CALLBACK, on_target, this,                                               //
                       MHD_OPTION_NOTIFY_COMPLETED, on_end, this,                                                  //
                       MHD_OPTION_ARRAY, tls.data(), MHD_OPTION_END);
  if (daemon_ != nullptr) return {};
  return fail(Errc::kIo, "libmicrohttpd does not start; kinfsd may lack memory or descriptors");
}

Result<void> HttpServer::Impl::listen(std::shared_ptr<const Certificate> certificate) {
  certificate_ = std::move(certificate);
  if (daemon_ != nullptr) return {};
  if (auto started = start(); !started) return started;
  auto added = loop_.add(MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, EPOLLIN,
                         [this](std::uint32_t) { run(); });
  if (!added) MHD_stop_daemon(std::exchange(daemon_, nullptr));
  return added;
}

/// Returns true, so that the loop sends what new requests have brought about.
bool HttpServer::Impl::run() {
  is_due_ = false;
  MHD_run(daemon_);
  MHD_UNSIGNED_LONG_LONG wait_ms = 0;
  is_due_ |= MHD_get_timeout(daemon_, &wait_ms) == MHD_YES && wait_ms == 0;
  return true;
}

// --- Connections ---

void HttpServer::Impl::opened(MHD_Connection* handle) {
  auto& added =
      connections_[handle] = {handle, MHD_get_connection_info(handle, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd};
  added.certificate = certificate_;
  if (certificate_) certificate_->use_for(added.tls_session());
  if (connections_.size() <= most_connections_) return;
  auto* oldest = &added;
  for (auto& [unused, other] : connections_) {
    if (other.may_be_dismissed() && other.since_ms < oldest->since_ms) oldest = &other;
  }
  dismiss(*oldest,
          refusal({Errc::kBusy, fmt::format("this host takes {} connections at most; close those that are idle",
                                            most_connections_)}));
}

void HttpServer::Impl::closed(MHD_Connection* handle) {
  auto gone = connections_.extract(handle);
  if (!gone) return;
  hold(gone.mapped(), 0);
  if (gone.mapped().state != State::kDismissed) lingering_.add(gone.mapped().socket);
}

/// The library closes the connection when it notices the end. A client that has had an answer is told nothing: it would
/// take that for the answer to its next request.
void HttpServer::Impl::dismiss(Connection& connection, const HttpResponse& why) const {
  if (connection.state == State::kNew && config_.certificate.empty()) send_last(connection.socket, why);
  connection.enter(State::kDismissed);
  ::shutdown(connection.socket, SHUT_RDWR);
}

void HttpServer::Impl::sweep() {
  lingering_.tick();
  const auto now_ms = cluster::awake_ms();
  for (auto& [unused, connection] : connections_) {
    if (!connection.may_be_dismissed() || now_ms < connection.deadline_ms()) continue;
    dismiss(
        connection,
        refusal(408, "idle", fmt::format("no request came within {} seconds; connect again", kFirstRequestMs / 1000)));
  }
  is_due_ = daemon_ != nullptr;  // a library that was at its limit accepts again
}

// --- Requests ---

/// The library calls this after the headers, for each piece of the body, and after the body. It repeats a call that has
/// suspended the connection.
MHD_Result HttpServer::Impl::step(Connection& connection, const char* method, const char* version, ByteView data) {
  if (connection.state == State::kDismissed || (is_closing_ && !connection.response)) return MHD_NO;
  if (connection.is_between_requests()) {
    begin_request(connection, method, version);
  } else if (!data.empty()) {
    take_body(connection, data);
    if (!connection.response) return MHD_YES;
    // The library would send it only after the body, which may have no end.
    send_last(connection.socket, *connection.response, connection.tls_session());
    return MHD_NO;
  } else if (connection.state == State::kReceiving) {
    connection.enter(State::kAnswering);
    await(connection, handler_.answer(connection.request));
  }
  if (connection.response) return respond(connection);
  if (!connection.awaits_handler) connection.enter(State::kReceiving);
  return MHD_YES;
}

void HttpServer::Impl::begin_request(Connection& connection, const char* method, const char* version) {
  auto& request = connection.request;
  connection.enter(State::kScreening);
  connection.began_us = cluster::mono_us();
  request.method = method;
  MHD_get_connection_values(connection.handle, MHD_HEADER_KIND, take_header, &request.headers);
  const auto* length = request.header("content-length");
  const auto bytes = length != nullptr ? parse_decimal(*length).value_or(-1) : 0;
  const bool is_chunked = request.header("transfer-encoding") != nullptr;
  if (const auto named = check_header_names(request.headers); !named) {
    connection.response = refusal(named.error());
  } else if (is_head_misread(connection.handle, method, version)) {
    connection.response = refusal({Errc::kInvalid, "a header is malformed; write each as NAME: VALUE on one line"});
  } else if (bytes < 0 || (is_chunked && length != nullptr)) {
    connection.response = refusal({Errc::kInvalid, "the length of the body is unclear; send one Content-Length"});
  } else if (std::cmp_greater(bytes, kMaxValueBytes)) {
    connection.response = body_too_large();
  } else if (lacks_room_for(bytes)) {
    connection.response = too_busy();
  } else if (is_chunked || bytes > kSmallBodyBytes) {
    await(connection, handler_.screen(request));
  }
}

void HttpServer::Impl::take_body(Connection& connection, ByteView data) {
  auto& body = connection.request.body;
  if (body.size() + data.size() > kMaxValueBytes) connection.response = body_too_large();
  if (lacks_room_for(body.size() + data.size())) connection.response = too_busy();
  body.append(data);
  if (connection.response) Bytes().swap(body);
  hold(connection, body.size());
}

/// The library never closes a suspended connection, so the task may refer to it.
template <class T>
void HttpServer::Impl::await(Connection& connection, Task<T> task) {
  connection.awaits_handler = true;
  spawn(std::move(task), [this, &connection](T response) {
    connection.response = std::move(response);
    if (connection.response && lacks_room_for(connection.response->body.size())) {
      (void)std::exchange(*connection.response, too_busy());
    }
    if (connection.response) hold(connection, connection.response->body.size());
    connection.awaits_handler = false;
    connection.enter(connection.state);
    if (!std::exchange(connection.is_suspended, false)) return;
    MHD_resume_connection(connection.handle);
    is_due_ = true;
  });
  connection.is_suspended = connection.awaits_handler;
  if (connection.is_suspended) MHD_suspend_connection(connection.handle);
}

MHD_Result HttpServer::Impl::respond(Connection& connection) {
  auto& body = connection.response->body;
  return queue_response(connection.handle, *connection.response,
                        MHD_create_response_from_buffer(body.size(), body.data(), MHD_RESPMEM_PERSISTENT));
}

void HttpServer::Impl::end_request(Connection& connection) {
  if (connection.response && !is_closing_)
    observer_(connection.request.method, connection.response->status, cluster::mono_us() - connection.began_us);
  hold(connection, 0);
  (void)std::exchange(connection.request, {});  // an assignment would keep the memory of the body
  connection.response.reset();
  connection.enter(State::kIdle);
}

HttpServer::HttpServer(cluster::EventLoop& loop, HttpConfig config, HttpHandler& handler, HttpObserver observer)
    : impl_(std::make_unique<Impl>(loop, std::move(config), handler, std::move(observer))) {}
HttpServer::~HttpServer() = default;
Result<void> HttpServer::listen(std::shared_ptr<const Certificate> certificate) {
  return impl_->listen(std::move(certificate));
}
bool HttpServer::is_listening() const { return impl_->is_listening(); }

// --- Requests whose answer blocks ---

namespace {

MHD_Result take_argument(void* request, MHD_ValueKind /*kind*/, const char* name, std::size_t name_bytes,
                         const char* value, std::size_t value_bytes) {
  static_cast<BlockingRequest*>(request)->query.emplace(std::string(name, name_bytes),
                                                        value != nullptr ? std::string(value, value_bytes) : "");
  return MHD_YES;
}

MHD_Response* streamed_body(BlockingResponse::Reader read, std::uint64_t bytes) {
  using Source = BlockingResponse::Reader;
  constexpr std::uint64_t kPartBytes = 1 << 20;
  const auto read_part = [](void* source, std::uint64_t offset, char* to, std::size_t most_bytes) -> ssize_t {
    const auto count = (*static_cast<Source*>(source))(offset, {to, most_bytes});
    return count > 0 ? count : MHD_CONTENT_READER_END_WITH_ERROR;
  };
  auto* kept = new Source(std::move(read));
  auto* body = MHD_create_response_from_callback(bytes, std::clamp<std::uint64_t>(bytes, 1, kPartBytes), read_part,
                                                 kept, [](void* source) { delete static_cast<Source*>(source); });
  if (body == nullptr) delete kept;
  return body;
}

/// The first call comes after the headers, and a response to it makes the library read no body. Otherwise `pieces`
/// collects the body, until a call brings no more.
MHD_Result answer_blocking(void* given, MHD_Connection* handle, const char* path, const char* method,
                           const char* /*version*/, const char* data, std::size_t* size, void** pieces) {
  const auto& service = *static_cast<const BlockingService*>(given);
  auto* received = static_cast<std::string*>(*pieces);
  if (received != nullptr && *size > 0) {
    received->append(data, std::exchange(*size, 0));
    return MHD_YES;
  }
  BlockingRequest request{method, path};
  MHD_get_connection_values(handle, MHD_HEADER_KIND, take_header, &request.headers);
  MHD_get_connection_values_n(handle, MHD_GET_ARGUMENT_KIND, take_argument, &request);
  if (received != nullptr) {
    request.body = std::move(*received);
  } else if (request.headers.contains("content-length") && !request.headers.contains("transfer-encoding")) {
    const auto length = parse_decimal(request.headers["content-length"]).value_or(0);
    if (length > 0 && length <= service.most_body_bytes) {
      *pieces = new std::string;
      return MHD_YES;
    }
  }
  BlockingResponse out;
  try {
    out = service.answer(request);
  } catch (const std::exception& error) {  // it must not unwind the library
    out.response = {500, fmt::format("{}\n", error.what()), kPlainTextType};
  }
  auto& body = out.response.body;
  out.response.headers.emplace_back("Connection", "close");
  return queue_response(handle, out.response,
                        out.read ? streamed_body(std::move(out.read), out.read_bytes)
                                 : MHD_create_response_from_buffer(body.size(), body.data(), MHD_RESPMEM_MUST_COPY));
}

void drop_pieces(void* /*unused*/, MHD_Connection* /*handle*/, void** pieces, MHD_RequestTerminationCode /*code*/) {
  delete static_cast<std::string*>(std::exchange(*pieces, nullptr));
}

}  // namespace

Result<void> serve_on_threads(int listener, const BlockingService& service) {
  constexpr unsigned kMostThreads = 256;
  constexpr unsigned kFlags = MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC |
                              MHD_USE_NO_LISTEN_SOCKET | MHD_USE_SUPPRESS_DATE_NO_CLOCK;
  const std::unique_ptr<MHD_Daemon, void (*)(MHD_Daemon*)> library(
      MHD_start_daemon(kFlags, 0, nullptr, nullptr, answer_blocking, const_cast<BlockingService*>(&service),  //
                       MHD_OPTION_CONNECTION_LIMIT, kMostThreads,                                             //
                       MHD_OPTION_CONNECTION_MEMORY_LIMIT, kHeadBytes,                                        //
                       MHD_OPTION_NOTIFY_COMPLETED, drop_pieces, nullptr,                                     //
                       MHD_OPTION_CONNECTION_TIMEOUT, service.send_timeout_s, MHD_OPTION_END),
      MHD_stop_daemon);
  if (!library) return fail(Errc::kIo, "libmicrohttpd does not start; the process may lack memory or descriptors");
  return accept_heads(listener, service.limits, [&](Descriptor socket, std::optional<std::string_view> head) {
    std::optional<HttpResponse> refused;
    if (!head) refused = HttpResponse{431, "The request is too large.\n", kPlainTextType};
    if (head && service.screen) refused = service.screen(socket.get(), *head);
    if (refused) {
      // To close a socket with unread bytes would reset the connection.
      std::string unread(kHeadBytes, '\0');
      ::recv(socket.get(), unread.data(), unread.size(), 0);
      return send_last(socket.get(), *refused);
    }
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    if (::getpeername(socket.get(), reinterpret_cast<sockaddr*>(&peer), &size) != 0) return;
    // The library owns the duplicate, also if it fails.
    if (const int given = ::fcntl(socket.get(), F_DUPFD_CLOEXEC, 0); given >= 0)
      MHD_add_connection(library.get(), given, reinterpret_cast<sockaddr*>(&peer), size);
  });
}

}  // namespace kinfs::daemon
