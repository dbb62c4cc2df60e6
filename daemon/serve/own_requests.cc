#include "daemon/serve/own_requests.h"

#include <memory>

namespace kinfs::daemon {

void OwnRequests::request(cluster::Request request, std::uint32_t ttl_ms,
                          std::function<void(std::optional<cluster::Answer>)> answered) {
  if (closed_) return answered(std::nullopt);
  const auto number = ++last_;
  waiting_.emplace(number, std::move(answered));
  ask_(number, std::move(request), ttl_ms);
}

void OwnRequests::answer(std::uint64_t number, cluster::Answer answer) {
  const auto shared = std::make_shared<cluster::Answer>(std::move(answer));
  loop_.post([this, number, shared] { end(number, std::move(*shared)); });
}

void OwnRequests::end(std::uint64_t number, std::optional<cluster::Answer> answer) {
  auto found = waiting_.extract(number);
  if (found) found.mapped()(std::move(answer));
}

void OwnRequests::close() {
  closed_ = true;
  while (!waiting_.empty()) end(waiting_.begin()->first, std::nullopt);
}

}  // namespace kinfs::daemon
