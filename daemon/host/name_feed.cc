#include "daemon/host/name_feed.h"

#include <algorithm>
#include <utility>

#include "fs/format/keys.h"
#include "fs/format/links.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kFeedKeepsMs = 10'000;
constexpr std::size_t kMostFeedChanges = 65'536;

}  // namespace

void NameFeed::saving(const Batch& batch) {
  saving_.clear();
  for (const auto& key : batch.erase_rows) changing(key, store_.get(key).value_or(Row{}), {});
}

void NameFeed::changing(const RowKey& key, const Row& before, const Row& after) {
  const auto now_ms = env_.mono_ms();
  if (mounts_.empty() && now_ms - left_ms_ > kFeedKeepsMs) return;
  const auto directory = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  const auto name = fs::name_of(key.sort_key);
  if (!directory || (name.empty() && !key.sort_key.empty()) || name.size() > fs::kMaxNameBytes) return;
  if (name.starts_with('/') && name != fs::kBodyName) return;
  const auto author = fs::author_of(before, after);
  if (author && mounts_.size() == 1 && mounts_.begin()->second.client == author) return;
  for (auto& change : fs::changes_of({*directory, std::string(name)}, before, after, self_)) {
    saving_.push_back({std::move(change), author, now_ms});
  }
}

void NameFeed::saved(const Batch& /*batch*/) {
  has_news_ |= !saving_.empty();
  for (auto& noted : saving_) noted_.push_back(std::move(noted));
  saving_.clear();
}

bool NameFeed::follow(int number, const fs::FeedHello& hello) {
  auto& mount = mounts_.at(number);
  if (mount.client) return false;
  const auto from = std::ranges::lower_bound(noted_, hello.since_ms, {}, &Noted::at_ms);
  mount.client = hello.client;
  mount.next = first_ + static_cast<std::uint64_t>(from - noted_.begin());
  send(mount);
  return true;
}

void NameFeed::disconnect(int mount) {
  mounts_.erase(mount);
  left_ms_ = env_.mono_ms();
}

void NameFeed::tick() {
  auto needed = first_ + noted_.size();
  for (auto& [number, mount] : mounts_) {
    if (!mount.client) continue;
    if (has_news_) send(mount);
    needed = std::min(needed, mount.next);
  }
  has_news_ = false;
  const auto old_ms = env_.mono_ms() - kFeedKeepsMs;
  for (; noted_.size() > kMostFeedChanges || (first_ < needed && noted_.front().at_ms < old_ms); ++first_) {
    noted_.pop_front();
  }
}

void NameFeed::send(Mount& mount) {
  const auto end = first_ + noted_.size();
  for (mount.next = std::max(mount.next, first_); mount.next < end;) {
    std::vector<fs::NameChange> changes;
    auto next = mount.next;
    for (; next < end && changes.size() < fs::kChangesOfPacket; ++next) {
      if (const auto& noted = noted_[next - first_]; noted.author != mount.client) changes.push_back(noted.change);
    }
    if (!changes.empty() && !mount.send(changes)) return;
    mount.next = next;
  }
}

}  // namespace kinfs::daemon
