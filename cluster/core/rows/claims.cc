#include "cluster/core/rows/claims.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {

/// Steele, Lea, Flood 2014, "Fast Splittable Pseudorandom Number Generators": the finalizer of SplitMix64.
std::uint64_t mixed(std::uint64_t x) {
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

auto rank(const Attempt& attempt) {
  const auto node = static_cast<std::uint64_t>(attempt.node);
  return std::pair{mixed(node ^ mixed(attempt.id)), node};
}

}  // namespace

bool outranks(const Attempt& a, const Attempt& b) { return rank(a) > rank(b); }

void Claims::claim(std::uint64_t id, std::vector<RowKey> keys, std::optional<ClientId> writer) {
  for (const auto& key : keys) claimed_.emplace(key, id);
  puts_[id] = {std::move(keys), writer};
}

bool Claims::are_all_of(ClientId writer) const {
  return ready_.empty() && std::ranges::all_of(puts_, [writer](const auto& entry) {
           return entry.second.writer == writer && entry.second.waiting.empty();
         });
}

std::optional<std::uint64_t> Claims::of(const std::vector<RowKey>& keys) const {
  for (const auto& key : keys) {
    if (const auto it = claimed_.find(key); it != claimed_.end()) return it->second;
  }
  return std::nullopt;
}

void Claims::release(std::uint64_t id) {
  auto put = std::move(puts_.extract(id).mapped());
  for (const auto& key : put.keys) claimed_.erase(key);
  for (auto& then : put.waiting) ready_.push_back(std::move(then));
}

std::function<void()> Claims::next() {
  if (ready_.empty()) return nullptr;
  auto then = std::move(ready_.front());
  ready_.pop_front();
  return then;
}

}  // namespace kinfs::cluster
