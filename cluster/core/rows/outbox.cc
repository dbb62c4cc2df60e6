#include "cluster/core/rows/outbox.h"

#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kMostBytes = 256 << 10;          // of a message, about
constexpr std::size_t kMostBytesUnderWay = 512 << 10;  // to a roaming host; the rest goes as hints
constexpr std::int64_t kPausePerHostMs = 4;            // in a large cluster; it bounds the messages of a busy writer
}  // namespace

void Outbox::add(std::uint64_t write, NodeId to, Entry entry) {
  queues_[to].entries.emplace_back(write, std::move(entry));
}

void Outbox::forget(std::uint64_t write) {
  for (auto& [to, queue] : queues_) {
    std::erase_if(queue.entries, [write](const auto& entry) { return entry.first == write; });
  }
}

void Outbox::send(NodeId to, std::vector<Entry> entries, std::size_t bytes) {
  auto& under_way = bytes_under_way_[to];
  if (!ring_.peers.healthy(to) || (ring_.is_far(to) && under_way >= kMostBytesUnderWay)) return keep_hints(to, entries);
  HandOver out;
  for (const auto& entry : entries) out.writes.push_back({entry.volume, entry.partition_key, *entry.rows});
  under_way += bytes;
  net_.calls.ask(sent_, to, std::move(out), {}, [this, entries = std::move(entries), bytes](const Outcome& got) {
    bytes_under_way_[got.from] -= bytes;
    if (!got) keep_hints(got.from, entries);
  });
}

void Outbox::keep_hints(NodeId to, const std::vector<Entry>& entries) {
  Batch hints;
  for (const auto& entry : entries) backlog_.keep_hints(hints, to, entry.volume, entry.partition_key, *entry.rows);
  effects_.save(run_.new_id(), std::move(hints));
}

void Outbox::send_from(Queue& queue, NodeId to) {
  std::vector<Entry> part;
  std::size_t bytes = 0;
  for (const auto& [write, entry] : queue.entries) {
    for (const auto& [sort_key, row] : *entry.rows) bytes += scan_weight(sort_key, row);
    part.push_back(entry);
    if (bytes < kMostBytes) continue;
    send(to, std::exchange(part, {}), std::exchange(bytes, 0));
  }
  if (!part.empty() && !(ring_.is_far(to) && saves_.holds_back(queue.waits_since_ms, run_.now.mono_ms)))
    send(to, std::exchange(part, {}), bytes);
  queue.entries.erase(queue.entries.begin(), queue.entries.end() - std::ssize(part));
}

void Outbox::tick() {
  if (run_.now.mono_ms >= next_ms_) {
    if (ring_.placement.head().is_large()) next_ms_ = run_.now.mono_ms + kPausePerHostMs * std::ssize(queues_);
    for (auto& [to, queue] : queues_) send_from(queue, to);
  }
  std::erase_if(queues_, [](const auto& entry) { return entry.second.entries.empty(); });
}

}  // namespace kinfs::cluster
