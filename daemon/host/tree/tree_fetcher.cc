#include "daemon/host/tree/tree_fetcher.h"

#include <algorithm>

namespace kinfs::daemon {

void TreeFetcher::add(const BlockTree& tree, std::uint64_t bytes, Ended ended) {
  auto& job = jobs_[tree];
  if (job) return;
  job = std::make_shared<Job>(Job{tree, bytes, std::move(ended)});
  blocks_.push_back({job, {tree.level, 0, tree.root}});
}

void TreeFetcher::drop_if(const std::function<bool(const BlockTree&)>& is_dropped) {
  std::erase_if(jobs_, [&](const auto& job) { return is_dropped(job.first); });
}

std::uint64_t TreeFetcher::bytes_to_come() const {
  std::uint64_t sum = 0;
  for (const auto& [tree, job] : jobs_) sum += job->bytes_to_come;
  return sum;
}

void TreeFetcher::tick() {
  constexpr std::size_t kBlocksAtOnce = 256, kMostFetches = 4;
  constexpr std::uint32_t kFetchMs = 15'000;
  if (jobs_.empty()) blocks_.clear();
  for (std::size_t looks = 0; looks < kBlocksAtOnce && !blocks_.empty() && under_way_ < kMostFetches; ++looks) {
    const auto block = blocks_.back();
    blocks_.pop_back();
    const auto job = block.job.lock();
    if (!job) continue;
    const auto& top = block.top;
    const BlockKey key{kVolumeHome, job->tree.file_id, cluster::span_of(top.level, top.index), top.hash};
    const auto node = top.level > 0 ? access_.store().read_block(key, {}).value_or(nullptr) : nullptr;
    if (node || (top.level == 0 && access_.node().has_block(key))) {
      end_block(block, node ? *node : Bytes());
      continue;
    }
    ++under_way_;
    access_.request(cluster::GetBlockRequest{key}, kFetchMs,
                    [this, block, key](const cluster::Answer& answer) { fetched(block, key, answer); });
  }
}

void TreeFetcher::fetched(const Block& block, const BlockKey& key, const cluster::Answer& answer) {
  --under_way_;
  if (block.job.expired()) return;
  const auto* found = std::get_if<cluster::BlockFound>(&answer);
  if (found == nullptr) {
    const auto* error = std::get_if<Error>(&answer);
    block.job.lock()->outcome =
        error != nullptr ? tl::unexpected(*error) : fail(Errc::kTimeout, "no host has sent a block in time");
    return end_block(block, {});
  }
  if (!access_.node().has_block(key)) {
    for (const auto& [tree, job] : std::exchange(jobs_, {})) job->ended(tree, fail(Errc::kNoSpace, "the disk is full"));
    return;
  }
  end_block(block, *found->bytes);
  tick();
}

void TreeFetcher::end_block(const Block& block, const Bytes& bytes) {
  const auto job = block.job.lock();
  for (const auto& below : cluster::children(block.top, bytes)) {
    ++job->open_blocks;
    blocks_.push_back({job, below});
  }
  if (block.top.level == 0) job->bytes_to_come -= std::min(job->bytes_to_come, BlockTree::kLeafBytes);
  if (--job->open_blocks != 0) return;
  jobs_.erase(job->tree);
  job->ended(job->tree, job->outcome);
}

bool RetryBackoff::is_due(const cluster::Node& node, std::int64_t now_ms) {
  constexpr std::int64_t kLeastMs = 1000, kMostAtWorkMs = 30'000, kMostMs = 3'600'000;
  if (now_ms - tried_ms_ < kLeastMs) return false;
  const std::size_t reached = std::ranges::count(node.peers(), false, &cluster::PeerView::suspected);
  const std::pair situation(reached, node.only_here() == 0);
  const bool rests = node.rested_ms() != 0;
  has_rested_ |= rests;
  if (std::exchange(situation_, situation) != situation) pause_ms_ = 0;
  const auto pause_ms = rests ? pause_ms_ : has_rested_ ? 0 : std::min(pause_ms_, kMostAtWorkMs);
  if (reached == 0 || now_ms - tried_ms_ < pause_ms) return false;
  tried_ms_ = now_ms;
  pause_ms_ = std::clamp(pause_ms_ * 2, kLeastMs, kMostMs);
  has_rested_ = false;
  return true;
}

}  // namespace kinfs::daemon
