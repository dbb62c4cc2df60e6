#include "client/library/transport.h"

#include <curl/curl.h>
#include <strings.h>
#include <array>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

namespace kinfs::kv {
namespace {

/// One handle of libcurl, for one request after the other.
class Transfer {
 public:
  explicit Transfer(const Settings& settings);
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;
  ~Transfer() { curl_easy_cleanup(handle_); }

  CURL* handle() const { return handle_; }
  void begin(const std::string& url, const Call& call);
  Reply end(CURLcode code);

 private:
  static std::size_t on_body(char* data, std::size_t /*one*/, std::size_t size, void* self) {
    static_cast<Transfer*>(self)->reply_.body.append(data, size);
    return size;
  }
  static std::size_t on_header(char* data, std::size_t /*one*/, std::size_t size, void* self);
  /// libcurl repeats a request by itself when a connection that it has kept ends without an answer.
  static int before_sending(void* self, char* /*peer*/, char* /*own*/, int /*peer_port*/, int /*own_port*/) {
    auto& transfer = *static_cast<Transfer*>(self);
    const bool is_again = ++transfer.reply_.times_sent > 1;
    return is_again && transfer.goes_once_ ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
  }

  CURL* const handle_ = curl_easy_init();
  // A name alone turns a header of libcurl off. The last line is that of the call.
  std::array<std::string, 5> lines_{"", "Accept:", "Expect:", "Content-Type:"};
  std::array<curl_slist, 5> headers_{};
  std::array<char, CURL_ERROR_SIZE> words_{};
  bool goes_once_ = false;
  Reply reply_;
};

Transfer::Transfer(const Settings& settings) {
  constexpr long kKeptConnections = 64, kKeptSeconds = 25;  // proxies end idle connections soon
  if (handle_ == nullptr) throw std::bad_alloc();
  lines_.front() = "Authorization: Bearer " + settings.token;
  curl_easy_setopt(handle_, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(handle_, CURLOPT_PROXY, "");
  curl_easy_setopt(handle_, CURLOPT_PATH_AS_IS, 1L);
  curl_easy_setopt(handle_, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(handle_, CURLOPT_MAXCONNECTS, kKeptConnections);
  curl_easy_setopt(handle_, CURLOPT_MAXAGE_CONN, kKeptSeconds);
  curl_easy_setopt(handle_, CURLOPT_TIMEOUT_MS, static_cast<long>(settings.timeout_ms));
  curl_easy_setopt(handle_, CURLOPT_ERRORBUFFER, words_.data());
  curl_easy_setopt(handle_, CURLOPT_WRITEFUNCTION, on_body);
  curl_easy_setopt(handle_, CURLOPT_HEADERFUNCTION, on_header);
  curl_easy_setopt(handle_, CURLOPT_PREREQFUNCTION, before_sending);
  for (const auto option : {CURLOPT_WRITEDATA, CURLOPT_HEADERDATA, CURLOPT_PREREQDATA})
    curl_easy_setopt(handle_, option, this);
  if (settings.ca_file.empty()) return;
  curl_easy_setopt(handle_, CURLOPT_CAINFO, settings.ca_file.c_str());
  curl_easy_setopt(handle_, CURLOPT_CAPATH, nullptr);
}

std::size_t Transfer::on_header(char* data, std::size_t /*one*/, std::size_t size, void* self) {
  auto& reply = static_cast<Transfer*>(self)->reply_;
  std::string_view line(data, size);
  line = line.substr(0, line.find_last_not_of(" \r\n") + 1);
  const auto is = [&](std::string_view name) {
    return size >= name.size() && ::strncasecmp(data, name.data(), name.size()) == 0;
  };
  const auto value = line.substr(line.find_last_of(": ") + 1);
  if (is("kinfs-context:")) reply.context = value;
  if (is("kinfs-layout:")) reply.layout = value;
  reply.is_degraded |= is("kinfs-degraded:");
  reply.is_refused |= is("kinfs-refused:");
  reply.is_json |= is("content-type: application/json");
  return size;
}

void Transfer::begin(const std::string& url, const Call& call) {
  goes_once_ = call.goes_once;
  words_.front() = '\0';
  lines_.back() = call.header;
  for (std::size_t i = 0; i < lines_.size(); ++i) {
    headers_[i] = {lines_[i].data(), i + 1 < lines_.size() && !lines_[i + 1].empty() ? &headers_[i + 1] : nullptr};
  }
  curl_easy_setopt(handle_, CURLOPT_HTTPHEADER, &headers_[call.has_token ? 0 : 1]);
  curl_easy_setopt(handle_, CURLOPT_URL, url.c_str());
  curl_easy_setopt(handle_, CURLOPT_CUSTOMREQUEST, call.method);
  curl_easy_setopt(handle_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(call.body.size()));
  curl_easy_setopt(handle_, CURLOPT_POSTFIELDS, call.body.c_str());
  if (call.reads()) curl_easy_setopt(handle_, CURLOPT_HTTPGET, 1L);
}

Reply Transfer::end(CURLcode code) {
  if (code == CURLE_OK) {
    curl_easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &reply_.status);
  } else if (code == CURLE_ABORTED_BY_CALLBACK) {
    reply_.body = "the connection has ended without an answer";
  } else {
    reply_.body = words_.front() != '\0' ? words_.data() : curl_easy_strerror(code);
  }
  return std::exchange(reply_, {});
}

using Transfers = std::vector<std::unique_ptr<Transfer>>;

std::unique_ptr<Transfer> take_one(Transfers& spare, const Settings& settings) {
  if (spare.empty()) return std::make_unique<Transfer>(settings);
  auto last = std::move(spare.back());
  spare.pop_back();
  return last;
}

CURLM* new_multi() {
  static const auto kStarted = curl_global_init(CURL_GLOBAL_DEFAULT);
  auto* multi = kStarted == CURLE_OK ? curl_multi_init() : nullptr;
  if (multi == nullptr) throw std::bad_alloc();
  curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, 256L);
  return multi;
}

}  // namespace

struct Transport::Impl {
  struct Started {
    std::unique_ptr<Transfer> transfer;
    std::function<void(Reply)> done;
  };
  explicit Impl(const Settings& given) : settings(given) {}
  void run();
  void end(CURL* handle, CURLcode code);

  const Settings& settings;
  CURLM* const multi = new_multi();
  // The own thread alone uses these three.
  std::map<CURL*, Started> started;
  Transfers spare;
  bool is_closing = false;
  std::mutex mutex;  // for the next two
  Transfers spare_of_callers;
  std::vector<std::function<void()>> posted;
  std::thread thread;
};

void Transport::Impl::end(CURL* handle, CURLcode code) {
  curl_multi_remove_handle(multi, handle);
  auto [transfer, done] = std::move(started.extract(handle).mapped());
  auto reply = transfer->end(code);
  spare.push_back(std::move(transfer));
  done(std::move(reply));
}

void Transport::Impl::run() {
  constexpr int kRestMs = 3'600'000;
  for (std::unique_lock lock(mutex); !is_closing || !posted.empty(); lock.lock()) {
    const auto work = std::exchange(posted, {});
    lock.unlock();
    for (const auto& one : work) one();
    int unused = 0;
    curl_multi_perform(multi, &unused);
    bool has_worked = !work.empty();
    for (const CURLMsg* news = nullptr; (news = curl_multi_info_read(multi, &unused)) != nullptr; has_worked = true)
      end(news->easy_handle, news->data.result);
    if (!has_worked) curl_multi_poll(multi, nullptr, 0, kRestMs, nullptr);
  }
  while (!started.empty()) end(started.begin()->first, CURLE_ABORTED_BY_CALLBACK);
}

Transport::Transport(const Settings& settings) : impl_(std::make_unique<Impl>(settings)) {
  impl_->thread = std::thread(&Impl::run, impl_.get());
}

Transport::~Transport() {
  post([this] { impl_->is_closing = true; });
  impl_->thread.join();
  curl_multi_cleanup(impl_->multi);
}

Reply Transport::send(const std::string& url, const Call& call) {
  std::unique_lock lock(impl_->mutex);
  auto transfer = take_one(impl_->spare_of_callers, impl_->settings);
  lock.unlock();
  transfer->begin(url, call);
  auto reply = transfer->end(curl_easy_perform(transfer->handle()));
  lock.lock();
  impl_->spare_of_callers.push_back(std::move(transfer));
  return reply;
}

void Transport::post(std::function<void()> work) {
  const std::lock_guard lock(impl_->mutex);
  impl_->posted.push_back(std::move(work));
  if (impl_->posted.size() == 1 && std::this_thread::get_id() != impl_->thread.get_id())
    curl_multi_wakeup(impl_->multi);
}

void Transport::start(const std::string& url, const Call& call, std::function<void(Reply)> done) {
  auto transfer = take_one(impl_->spare, impl_->settings);
  auto* handle = transfer->handle();
  transfer->begin(url, call);
  impl_->started[handle] = {std::move(transfer), std::move(done)};
  if (curl_multi_add_handle(impl_->multi, handle) != CURLM_OK) impl_->end(handle, CURLE_OUT_OF_MEMORY);
}

}  // namespace kinfs::kv
