#include "cluster/core/admission/deferred_messages.h"

#include <algorithm>
#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// Bytes of the rows or the block that a message carries.
std::size_t carried_bytes(const Body& body) {
  std::size_t bytes = 0;
  const auto add = [&](const std::vector<std::pair<Bytes, Row>>& rows) {
    for (const auto& [sort_key, row] : rows) bytes += scan_weight(sort_key, row);
  };
  if (const auto* write = std::get_if<WriteRows>(&body)) add(write->rows);
  if (const auto* block = std::get_if<WriteBlock>(&body)) bytes += block->payload()->size();
  if (const auto* hand_over = std::get_if<HandOver>(&body)) {
    for (const auto& of_key : hand_over->writes) add(of_key.rows);
  }
  return bytes;
}

}  // namespace

bool DeferredMessages::has_room() const {
  return messages_.size() < kMost && run_.bytes_held() < run_.config.max_bytes_under_way;
}

void DeferredMessages::add(Message message) {
  const auto patience_ms = std::min<std::int64_t>(message.ttl_ms, kPatienceMs);
  const auto bytes = kOperationBytes + carried_bytes(message.body);
  messages_.push_back({std::move(message), run_.now.mono_ms + patience_ms, run_.hold(bytes)});
}

std::optional<Message> DeferredMessages::take() {
  if (!may_be_due_) return std::nullopt;
  const auto due = std::find_if(messages_.begin(), messages_.end(), [this](const Deferred& deferred) {
    return admission_.serving(deferred.message) != Membership::Serving::kDefer || deferred.until_ms <= run_.now.mono_ms;
  });
  may_be_due_ = due != messages_.end();
  if (!may_be_due_) return std::nullopt;
  auto message = std::move(due->message);
  messages_.erase(due);
  return message;
}

}  // namespace kinfs::cluster
