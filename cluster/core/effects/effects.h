// Collects the effects of one round for the runner (node.h), and tells the parts how their saves and syncs have ended.
#pragma once

#include <functional>
#include <limits>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

#include "cluster/core/effects/commit_barrier.h"
#include "cluster/core/guards/guard_rows.h"

namespace kinfs::cluster {

inline constexpr std::int64_t kSaveAgainMs = 1000;  // pause after a save that the disk did not take

class Effects : Uses<Run, const Ring, OwnDisk, GuardRows> {
 public:
  template <class Self>
  struct Ref {
    Self& effects_;
  };
  explicit Effects(Uses shared) : Uses(shared) {}

  /// Saves `batch` as an effect of `origin`. Does nothing when it is empty. `writer`: the client whose put it is.
  /// A batch that breaks an invariant (save_checks.h) is logged, and fails like one that the disk does not take.
  void save(std::uint64_t origin, Batch batch, std::optional<ClientId> writer = std::nullopt);
  /// Saves the record of this node, if there is one, under an origin of its own.
  void save_record(std::optional<NodeMeta> meta) {
    if (meta) save(run_.new_id(), {.meta = std::move(meta)});
  }
  /// `age_ms`: how long ago the block was put, when another host sends it.
  void save_block(std::uint64_t origin, const BlockKey& key, const SharedBytes& bytes, std::uint64_t age_ms = 0,
                  const SharedBytes& patch = nullptr, Checksum checksum = {});
  /// Saves a block of a commit. Until the next sync, no version with that root leaves this node (commit_barrier.h).
  void save_committed(std::uint64_t origin, const NewBlock& block);
  /// Runs `then` if a Save of `origin` fails in this round. A later call for the same origin replaces it.
  void on_save_failure(std::uint64_t origin, std::function<void(const Error&)> then) {
    failures_[origin] = std::move(then);
  }
  /// Runs `then` once everything saved so far is on disk. Forgets it when the disk has not synced by `until_ms`.
  void after_sync(std::uint64_t origin, std::function<void()> then,
                  std::int64_t until_ms = std::numeric_limits<std::int64_t>::max());
  /// The time of the first save that no Sync has followed; nullopt: there is none.
  std::optional<std::int64_t> unsynced_since_ms() const { return unsynced_since_ms_; }
  /// The number of the last round that has saved something.
  std::uint64_t saved_in() const { return saved_in_; }
  /// Whether the store shows everything that was saved: false once this round has saved something.
  bool is_carried_out() const;
  /// Tells the runner to look at the members and the bans again.
  void say_members() { list_.push_back({run_.new_id(), MembersAre{ring_.peers.members()}}); }
  /// Adds a Send or a Reply, for which nobody waits after `until_ms`. It may wait for a sync (commit_barrier.h).
  void add_output(Only<Sender>, std::uint64_t origin, decltype(Effect::what) what, std::int64_t until_ms);

  // These serve Node.
  /// Returns an origin whose save was refused, with the reason; empty: there is none. Its later effects were dropped,
  /// and the caller reports it to save_failed() before take().
  std::map<std::uint64_t, Error>::node_type take_refusal() {
    if (refused_.empty()) return {};
    return refused_.extract(refused_.begin());
  }
  std::vector<Effect> take() { return std::exchange(list_, {}); }
  void synced(std::uint64_t token);
  bool awaits_sync(std::uint64_t token);
  void save_failed(std::uint64_t origin, const Error& error);
  void begin_round(Only<Core>) {
    failures_.clear();
    held_now_.clear();
  }

 private:
  TreeRef reference_to(const BlockTree& tree, const RowKey& row) const;
  void note_save();
  void refuse_save(std::uint64_t origin, Error error);
  void add_effect(std::uint64_t origin, decltype(Effect::what) what) {
    if (!refused_.contains(origin)) list_.push_back({origin, std::move(what)});
  }

  std::vector<Effect> list_;
  CommitBarrier barrier_;
  std::set<std::uint64_t> held_now_;        // the tokens of the syncs for which outputs of this round wait
  std::map<std::uint64_t, Error> refused_;  // by origin, until take_refusal()
  std::int64_t next_log_ms_ = 0;
  std::optional<std::int64_t> unsynced_since_ms_;
  std::uint64_t saved_in_ = 0;
  struct AfterSync {
    std::uint64_t origin;
    std::function<void()> then;
    std::int64_t until_ms;
  };
  std::unordered_map<std::uint64_t, AfterSync> syncs_;
  std::unordered_map<std::uint64_t, std::function<void(const Error&)>> failures_;
};

}  // namespace kinfs::cluster
