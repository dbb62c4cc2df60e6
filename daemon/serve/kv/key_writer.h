// Writes the changes that programs make to keys. One put is under way for each key. The changes that come meanwhile go
// together into the next one, so a busy key costs one fsync for many writers.
//
// Threading: the loop's thread.
#pragma once

#include <deque>
#include <map>
#include <tuple>

#include "daemon/serve/kv/key_change.h"
#include "daemon/serve/kv/node_calls.h"
#include "daemon/serve/kv/pace.h"
#include "daemon/serve/kv/row_events.h"

namespace kinfs::daemon {

struct KeyWritten {
  ShownValues shown;  // the new value; none if a later change has replaced it
  bool is_degraded = false;
};

class KeyWriter {
 public:
  /// `client`: see RowEvents. `access` and `pace` must end all requests before this object goes.
  KeyWriter(NodeAccess& access, KeyPace& pace, ClientId client, std::string host)
      : access_(access), pace_(pace), host_(std::move(host)), events_(client) {}

  /// Fails with kExists if the condition does not hold, and with kTimeout if the change may be stored, but not as
  /// surely as it asks. After any other error nothing is stored.
  Task<Result<KeyWritten>> write(crdt::Type type, RowKey key, KeyChange change);

 private:
  struct Waiting {
    crdt::Type type;
    KeyChange change;
    Promise<Result<KeyWritten>> done;
    std::int64_t until_ms = 0;
  };
  struct Group {
    crdt::Type type;
    RowKey key;
    std::span<const KeyChange> changes;  // with equal quorums; one with a condition is alone
    std::int64_t until_ms = 0;
  };
  struct Base {
    Row row;
    bool is_own_copy = false;  // or includes it
    bool is_whole = false;     // see RowEvents::next
    bool is_degraded = false;
  };
  using Outcome = Result<std::vector<KeyWritten>>;

  Task<Unit> drain(RowKey key);
  Task<Result<Base>> read(const Group& group);
  Task<Outcome> write_group(const Group& group);
  /// Returns no entries if a condition has met a later state, which `base` then has.
  Task<Outcome> put(const Group& group, Base& base);
  void note_outcome(const Group& group, const Base& base, const EventId& last, const Result<PutResult>& done);

  NodeAccess& access_;
  KeyPace& pace_;
  AsyncSemaphore slots_{128};  // for groups, each of which holds a row
  const std::string host_;
  RowEvents events_;
  std::tuple<LayoutId, bool, std::uint64_t> era_;  // when this changes, the own copy may lack own writes
  std::map<RowKey, std::deque<Waiting>> queues_;
};

}  // namespace kinfs::daemon
