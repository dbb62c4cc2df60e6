// The table of calls: each question of this node that waits for a peer, with its id, deadline and receiver (after
// Garage's RPC helper). A part asks, and its receiver gets the reply, the refusal or the silence.
//
//  - A call ends once. Repeated answers are dropped, and so are those of another peer or of another kind.
//  - A receiver runs in deliver(), tick() or after a sync, never inside ask(), and never after its OpenCalls has gone.
//    So it may rely on the operation that holds them, and may end that operation.
//  - A question goes out again only as its CallTerms say. So a put is never forwarded twice to one host.
//
// Probes and gossip are no calls, since they find out which peers are silent (heartbeat.h).
//
// Threading: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/network/sender.h"

namespace kinfs::cluster {

class Calls;

/// The end of a call. It is true if the peer has replied.
struct Outcome {
  NodeId from{};
  std::optional<Error> error = {};  // the peer's refusal, or kTimeout
  bool is_silent = false;           // no answer has come, so the peer may have done what it was asked
  bool is_late = false;             // the call had ended before this reply (CallTerms::hears_late)
  bool went_whole = false;          // see CallTerms::whole
  std::int64_t took_ms = 0;         // since the question was first sent
  Message* message = nullptr;       // the reply; valid while the receiver runs
  explicit operator bool() const { return !error; }
};

/// An Outcome with the type of its reply, which the receiver may move out.
template <class T>
struct Response : Outcome {
  T& operator*() const { return std::get<T>(message->body); }
  T* operator->() const { return &**this; }
};

struct CallTerms {
  std::uint64_t id = 0;      // 0: a new one. One id may go to several peers; to the same peer, it replaces the call.
  std::uint64_t origin = 0;  // of the Send; 0: the id
  /// None: Ring::patience_ms(), which receipts extend (receipts.h), and which may grow unless `hears_late`.
  std::optional<std::int64_t> wait_ms = {};
  std::int64_t least_wait_ms = 0;            // a lower limit for that patience
  std::optional<std::int64_t> ttl_ms = {};   // of the message; none: as long as the wait
  std::optional<LayoutId> layout = {};       // none: the latest
  bool outlasts_suspicion = false;           // else the call ends as soon as its peer is suspected
  bool hears_late = false;                   // replies after the end of the call reach the receiver too
  /// Unless this is 0, the question is repeated after this pause until it has a reply, and no refusal ends the call.
  std::int64_t again_ms = 0;
  std::int64_t backoff = 1;  // each pause is so many times as long as the one before
  /// For a question with patches: returns it without them, which is sent with a new deadline if the peer cannot apply
  /// them; nullopt: the refusal stands. The asker has counted only the patches, so a far peer gets one such block at a
  /// time.
  std::function<std::optional<Body>()> whole = {};
  /// Runs at the first receipt, if one comes. It gets the round trip without the wait at the peer.
  std::function<void(std::int64_t took_ms)> on_receipt = {};
};

/// The calls of one operation that have not ended. Destroying or replacing it cancels all of its calls.
class OpenCalls {
 public:
  std::size_t size() const { return group_ ? group_->open : 0; }
  bool empty() const { return size() == 0; }
  /// The peer of each call, in the order in which they were asked.
  std::vector<NodeId> peers() const;
  void cancel() { group_.reset(); }

 private:
  friend Calls;
  using Key = std::pair<std::uint64_t, NodeId>;  // the id and the peer
  struct Group {
    ~Group();
    Calls* table = nullptr;
    std::vector<Key> keys;  // also of ended calls that hear late replies
    std::size_t open = 0;
  };
  std::unique_ptr<Group> group_;
};

class Calls : Uses<Run, const Ring, Effects> {
 public:
  using Receiver = std::function<void(const Outcome&)>;

  /// The table must outlive all OpenCalls.
  Calls(Uses shared, Sender& sender) : Uses(shared), sender_(sender) {}
  /// Sends `question`, as one of `open`. `receiver` takes a Response<ReplyTo<Q>>.
  template <IsQuestion Q, class F>
  void ask(OpenCalls& open, NodeId to, Q question, CallTerms terms, F receiver) {
    auto typed = [then = std::move(receiver)](const Outcome& outcome) { then(Response<ReplyTo<Q>>{outcome}); };
    begin(open, to, std::move(question), {std::move(terms), std::move(typed), is_one_of<ReplyTo<Q>>});
  }
  /// Syncs this node's disk, as a call to this node. Its outcome has no message.
  void sync_here(OpenCalls& open, std::int64_t wait_ms, Receiver receiver);
  /// Takes a reply, a Refusal or a Receipt.
  void deliver(Message& answer);
  /// Ends or repeats the calls that are due, and asks for a tick at the next such time.
  void tick();

 private:
  friend OpenCalls;
  using Key = OpenCalls::Key;
  enum class State : std::uint8_t { kSent, kWantsWhole, kWholeSent, kEnded };
  struct Call {
    CallTerms terms;
    Receiver receiver;
    bool (*is_reply)(const Body&) = [](const Body&) { return false; };
    OpenCalls::Group* group = nullptr;
    State state = State::kSent;
    std::unique_ptr<Body> again = {};  // the question, while it may go out once more
    std::int64_t began_ms = 0, sent_ms = 0, waits_since_ms = 0, deadline_ms = 0;
  };
  void begin(OpenCalls& open, NodeId to, Body question, Call call);
  void enter(OpenCalls& open, Key key, Call call);
  void send(Key key, Call& call, std::uint64_t origin, Body question);
  std::int64_t wait_ms(Key key, const Call& call) const;
  void start_waiting(Key key, Call& call) const;
  void take_receipt(Key key, Call& call, const Receipt& receipt) const;
  bool goes_whole(Key key, Call& call, const Error& refusal);
  void send_whole(Key key, Call& call);
  std::int64_t deadline_ms(Key key, const Call& call) const;
  std::int64_t due_ms(Key key, const Call& call) const;
  void attend(Key key, Call& call);
  void end(Key key, Outcome outcome);
  void erase(Key key);

  Sender& sender_;
  std::map<Key, Call> calls_;
};

}  // namespace kinfs::cluster
