// Sends the guards (withholding.h) of rows along with them, so that no host has a file without the chmod(2) or the move
// that has closed its folder before. Hints, comparisons and repairs keep no order, and any message may be lost.
//
// Invariant: a store that has a row also has its guards, as new as the row's sender had them. The receiver saves the
// guards of a message first, and saves no live row of it unless that has succeeded.
//
// The receiver names the guards that it has taken in its next message, and the sender leaves them out from then on. A
// power cut there may undo them, so such a message names the receiver's run. A journal sends the guards among its
// own entries ahead instead (rows/journal_sender.h): its gate must pass these on, and check them after a theft.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/guards/unchecked_openings.h"

namespace kinfs::cluster {

class GuardRows : Uses<const Run, const Ring, OwnDisk, Backlog> {
 public:
  template <class Self>
  struct Ref {
    Self& guards_;
  };
  explicit GuardRows(Uses shared) : Uses(shared) {}

  UncheckedOpenings openings{{run_, ring_, disk_, backlog_}};

  /// Fills Message::guards. `asked` is the question that a reply with rows answers, and null for other messages.
  void add_to(Message& message, const Body* asked);
  /// Returns the guards of `message` that must be saved first. Unless there are none, keeps `message` until release().
  Batch take(Message& message);
  void save_failed(const Error& error) { waiting_.value().failure = error; }
  bool has_message() const { return waiting_.has_value(); }
  /// Call it in a new round, after the save of that batch has been carried out.
  Message release();
  /// Why this round must save no live rows; nullopt if it may.
  std::optional<Error> obstacle() const;
  /// This round saves or erases that row.
  void changes(const RowKey& key) { tags_.erase(key); }
  /// `node` may have started again.
  void forget(NodeId node) { peers_.erase(node); }

 private:
  struct Peer {
    std::uint64_t run = 0;
    std::set<std::uint64_t> has;                     // tags that it has taken in that run
    std::optional<std::vector<std::uint64_t>> owed;  // for GuardNote::taken of the next message
  };
  struct Waiting {
    Message message;
    std::optional<Error> failure;
  };
  std::uint64_t own_run() const;
  std::uint64_t tag_of(const RowKey& key);
  void add_guard(const RowKey& key, const CausalContext* in_body, Message& message, std::size_t& bytes);
  void conclude(const Message& message, std::optional<Error> failure);

  std::map<RowKey, std::uint64_t> tags_;  // a cache; 0: there is no such row to send
  std::map<NodeId, Peer> peers_;
  std::optional<Waiting> waiting_;
  std::optional<Error> obstacle_;
  std::uint64_t obstacle_round_ = 0;
};

}  // namespace kinfs::cluster
