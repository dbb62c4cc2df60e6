// Takes each call of a Client from one host to the next, until one has served it.
#include <chrono>
#include <condition_variable>
#include <deque>

#include "client/library/routes.h"
#include "client/library/transport.h"
#include "client/task.h"

namespace kinfs::kv {
namespace {

constexpr std::size_t kMostUnderWay = 128;

std::int64_t steady_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

/// Whether a host may have done the request, although the reply is no success.
bool may_have_run(const Reply& reply) {
  return reply.times_sent > 1 ||
         (reply.times_sent == 1 && !reply.is_refused && (reply.status == 0 || reply.status >= 500));
}

}  // namespace

class Client::Impl {
 public:
  explicit Impl(Settings settings) : settings_(std::move(settings)) {}
  Result<void> connect();
  /// Returns when no asynchronous call is left.
  void wait();

  template <class T>
  Result<T> call(Call what) {
    std::optional<Result<Reply>> reply;
    spawn(ask_hosts(what, /*blocks=*/true), [&](Result<Reply> last) { reply = std::move(last); });
    return result_of<T>(what, std::move(*reply));
  }

  template <class T>
  void start(Call call, Done<T> done) {
    enqueue([this, what = std::make_shared<Call>(std::move(call)), done = std::move(done)] {
      spawn(ask_hosts(*what, /*blocks=*/false), [this, what, done](Result<Reply> reply) {
        if (done) done(result_of<T>(*what, std::move(reply)));
        dequeue();
      });
    });
  }

 private:
  template <class T>
  Result<T> result_of(const Call& what, Result<Reply> reply) const {
    auto result = std::move(reply).and_then(result_in<T>);
    if constexpr (std::is_same_v<T, Got>) {
      if (result && result->values.size() > 1 && settings_.reconcile)
        result->values = {settings_.reconcile(what.key, result->values)};
    }
    return result;
  }
  /// `call` must outlive the task. If it `blocks`, the task never suspends.
  Task<Result<Reply>> ask_hosts(Call& call, bool blocks);
  void do_chores();
  void enqueue(std::function<void()> begin);
  void dequeue();

  const Settings settings_;
  const Call plain_get_;
  const Call probe_{.has_token = false};  // another program may have the port of a host that has failed
  Routes routes_{settings_};
  std::mutex mutex_;  // for the next three
  std::size_t under_way_ = 0;
  std::deque<std::function<void()>> queued_;
  std::condition_variable all_ended_;
  Transport transport_{settings_};  // the last one, because its thread uses the others
};

Result<void> Client::Impl::connect() {
  Error all{Errc::kUnavailable, ""};
  for (const auto& url : settings_.urls) {
    const auto taken = routes_.take_layout(url, transport_.send(url + "/layout", plain_get_));
    if (taken) return {};
    if (taken.error().code != Errc::kUnavailable) all.code = taken.error().code;
    all.message += (all.message.empty() ? "" : "; ") + url + ": " + taken.error().message;
  }
  return tl::unexpected(std::move(all));
}

void Client::Impl::do_chores() {
  auto chores = routes_.chores(steady_ms());
  if (chores.probes.empty() && chores.layout_from.empty()) return;
  transport_.post([this, chores = std::move(chores)] {
    for (const auto& url : chores.probes) {
      transport_.start(url + "/health", probe_, [this, url](const Reply& reply) { routes_.take_health(url, reply); });
    }
    if (const auto& url = chores.layout_from; !url.empty()) {
      transport_.start(url + "/layout", plain_get_,
                       [this, url](const Reply& reply) { (void)routes_.take_layout(url, reply); });
    }
  });
}

Task<Result<Reply>> Client::Impl::ask_hosts(Call& call, bool blocks) {
  if (!is_header_text(call.header))
    co_return tl::unexpected(Error{Errc::kInvalid, "the context is none that a get or a put has returned"});
  do_chores();
  call.goes_once |= !call.reads() && routes_.last_writer_wins();
  const auto path = "/v1/" + settings_.volume + "/" + call.target();
  const auto urls = routes_.hosts_for(call.key);
  Error all{Errc::kUnavailable, ""};
  for (const auto& url : urls) {
    const Promise<Reply> replied;
    if (blocks) {
      replied.set(transport_.send(url + path, call));
    } else {
      transport_.start(url + path, call, [replied](Reply reply) { replied.set(std::move(reply)); });
    }
    auto reply = co_await replied;
    routes_.note(url, reply);
    if (!call.reads() && may_have_run(reply)) all.code = Errc::kUnconfirmed;
    const bool is_served = reply.status != 0 && reply.status != 408 && reply.status < 500;
    if (is_served && (reply.status < 400 || all.code != Errc::kUnconfirmed)) co_return reply;
    all.message += (all.message.empty() ? "" : "; ") + url + ": " + error_in(reply).message;
    if (is_served || (all.code == Errc::kUnconfirmed && call.goes_once)) break;
  }
  co_return tl::unexpected(std::move(all));
}

/// A call chooses its host only when its turn comes, so that a long queue does not wait for a host that has died.
void Client::Impl::enqueue(std::function<void()> begin) {
  const std::lock_guard lock(mutex_);
  if (under_way_ == kMostUnderWay) return queued_.push_back(std::move(begin));
  ++under_way_;
  transport_.post(std::move(begin));
}

void Client::Impl::dequeue() {
  const std::lock_guard lock(mutex_);
  if (!queued_.empty()) {
    transport_.post(std::move(queued_.front()));
    queued_.pop_front();
  } else if (--under_way_ == 0) {
    all_ended_.notify_all();
  }
}

void Client::Impl::wait() {
  std::unique_lock lock(mutex_);
  all_ended_.wait(lock, [this] { return under_way_ == 0; });
}

Result<Client> Client::connect(Settings settings) {
  const auto invalid = [](std::string words) { return tl::unexpected(Error{Errc::kInvalid, std::move(words)}); };
  if (settings.urls.empty()) return invalid("Settings::urls is empty; name a host, such as http://127.0.0.1:7980");
  for (auto& url : settings.urls) {
    url.erase(url.find_last_not_of('/') + 1);
    if (!url.starts_with("http://") && !url.starts_with("https://"))
      return invalid(url + " does not begin with http:// or https://");
  }
  settings.token.erase(settings.token.find_last_not_of(" \r\n") + 1);  // as read from a file
  if (settings.token.empty() || !is_header_text(settings.token))
    return invalid("Settings::token needs the line that `kinfs token create` prints");
  if (settings.timeout_ms == 0) return invalid("Settings::timeout_ms must be above 0");
  auto impl = std::make_unique<Impl>(std::move(settings));
  if (auto connected = impl->connect(); !connected) return tl::unexpected(std::move(connected).error());
  return Client(std::move(impl));
}

Client::Client(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::Client(Client&& other) noexcept = default;

Client& Client::operator=(Client&& other) noexcept {
  if (impl_) impl_->wait();
  impl_ = std::move(other.impl_);
  return *this;
}

Client::~Client() {
  if (impl_) impl_->wait();
}

Result<Got> Client::get(const std::string& key, Options options) { return impl_->call<Got>(read_call(key, options)); }

void Client::get_async(const std::string& key, Done<Got> done, Options options) {
  impl_->start(read_call(key, options), std::move(done));
}

Result<Written> Client::put(const std::string& key, std::string value, const Context& replaces, Options options) {
  return impl_->call<Written>(put_call(key, std::move(value), replaces, options));
}

void Client::put_async(const std::string& key, std::string value, const Context& replaces, Done<Written> done,
                       Options options) {
  impl_->start(put_call(key, std::move(value), replaces, options), std::move(done));
}

Result<Written> Client::remove(const std::string& key, const Context& removes, Options options) {
  return impl_->call<Written>(remove_call(key, removes, options));
}

void Client::remove_async(const std::string& key, const Context& removes, Done<Written> done, Options options) {
  impl_->start(remove_call(key, removes, options), std::move(done));
}

Result<Count> Client::count(const std::string& key, Options options) {
  return impl_->call<Count>(read_call(key, options));
}

void Client::count_async(const std::string& key, Done<Count> done, Options options) {
  impl_->start(read_call(key, options), std::move(done));
}

Result<Written> Client::add(const std::string& key, std::int64_t amount, Options options) {
  return impl_->call<Written>(change_call(key, "add", std::to_string(amount), options));
}

void Client::add_async(const std::string& key, std::int64_t amount, Done<Written> done, Options options) {
  impl_->start(change_call(key, "add", std::to_string(amount), options), std::move(done));
}

Result<Members> Client::members(const std::string& key, Options options) {
  return impl_->call<Members>(read_call(key, options));
}

void Client::members_async(const std::string& key, Done<Members> done, Options options) {
  impl_->start(read_call(key, options), std::move(done));
}

Result<Written> Client::insert(const std::string& key, std::string member, Options options) {
  return impl_->call<Written>(change_call(key, "insert", std::move(member), options));
}

void Client::insert_async(const std::string& key, std::string member, Done<Written> done, Options options) {
  impl_->start(change_call(key, "insert", std::move(member), options), std::move(done));
}

Result<Written> Client::erase(const std::string& key, std::string member, Options options) {
  return impl_->call<Written>(change_call(key, "erase", std::move(member), options));
}

void Client::erase_async(const std::string& key, std::string member, Done<Written> done, Options options) {
  impl_->start(change_call(key, "erase", std::move(member), options), std::move(done));
}

}  // namespace kinfs::kv
