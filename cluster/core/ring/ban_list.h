// The bans that this node knows, and what it knows of those of its peers. BanKeeper (bans.h) changes them.
//
// Each message has the sum of its sender's bans, and the bans themselves unless the receiver is known to have the same
// ones on its disk. So bans cost a few bytes once all have them, and still no message overtakes a ban.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "cluster/core/message.h"

namespace kinfs::cluster {

class BanList {
 public:
  const Bans& all() const { return bans_; }
  bool has(NodeId node) const { return bans_.contains(node); }
  bool is_stolen(NodeId node) const { return is_stolen_in(bans_, node); }
  /// The number of stolen hosts, which only grows.
  std::size_t thefts() const { return thefts_; }
  void set(Bans bans) {
    bans_ = std::move(bans);
    thefts_ = std::ranges::count_if(bans_, [](const auto& entry) { return entry.second.is_theft; });
    sum_ = bans_.empty() ? 0 : read_be64(bytes_view(md5(encode_bans(bans_))));
  }
  /// Notes the sum that came with a message.
  void note(const Message& received) { sums_[received.from] = received.ban_sum; }
  /// Whether `received` may have left before its sender knew of all these thefts.
  bool is_news_to(const Message& received) const {
    const auto is_missing = [&](const auto& entry) {
      return entry.second.is_theft && !is_stolen_in(received.bans, entry.first);
    };
    return received.ban_sum != sum_ && std::ranges::any_of(bans_, is_missing);
  }
  /// Adds what the receiver needs to a message that is about to leave.
  void stamp(Message& message) const {
    message.ban_sum = sum_;
    if (bans_.empty()) return;
    const auto sum = sums_.find(message.to);
    const auto has_it = [&](const auto& entry) { return entry.second.heard.contains(message.to); };
    const bool has_all = sum != sums_.end() && sum->second == sum_ && std::all_of(bans_.begin(), bans_.end(), has_it);
    // The receiver's disk may be empty since it sent its sum. It then gets its layouts by gossip, and the bans too.
    if (!has_all || std::holds_alternative<Gossip>(message.body)) message.bans = bans_;
  }

 private:
  static bool is_stolen_in(const Bans& bans, NodeId node) { return bans.contains(node) && bans.at(node).is_theft; }

  Bans bans_;
  std::size_t thefts_ = 0;
  std::uint64_t sum_ = 0;
  std::map<NodeId, std::uint64_t> sums_;  // of each peer, as it said last
};

}  // namespace kinfs::cluster
