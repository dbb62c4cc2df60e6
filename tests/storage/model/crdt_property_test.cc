// The laws of crdt.h, on states that histories of several actors lead to, held against a log of operations.
//
// The pool holds states beside the attempts that made them. An operation goes onto any state of the pool, new or
// stale; a retry is its actor's last event once more, on another one.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "storage/model/crdt.h"

namespace kinfs::crdt {
namespace {

struct Attempt {
  EventId event;
  int kind = 0;  // add, insert, erase, remove the key
  Bytes element;
  std::int64_t amount = 0;
  std::set<EventId> saw;
};

struct Known {
  State state;
  std::set<std::size_t> attempts;
};

class World {
 public:
  explicit World(std::uint64_t seed) : random_(seed) {
    pool.push_back({State(seed % 2 == 0 ? Type::kCounter : Type::kSet)});
  }

  std::size_t below(std::size_t n) { return random_() % n; }
  const Known& pick() { return pool[below(pool.size())]; }

  void step() {
    if (below(3) == 0) {
      pool.push_back(joined(pick(), pick()));
      return;
    }
    auto& mine = events_[below(events_.size())];
    Attempt a;
    if (!mine.empty() && below(4) == 0) {
      a = mine.back();
    } else {
      a = {{ClientId{static_cast<std::uint64_t>(&mine - events_.data())}, 1,
            (mine.empty() ? 0 : mine.back().event.sequence) + 1 + below(3)},
           some_kind(),
           below(2) ? "x" : "y",
           static_cast<std::int64_t>(below(200)) - 100,
           {}};
      mine.push_back(a);
    }
    run(a, mine.size() > 1 ? mine[mine.size() - 2].event.sequence : 0);
  }

  Known joined(const Known& a, const Known& b) {
    Known out{*merge(a.state, b.state), a.attempts};
    out.attempts.insert(b.attempts.begin(), b.attempts.end());
    return out;
  }

  std::set<EventId> events(const Known& k) const {
    std::set<EventId> out;
    for (const auto i : k.attempts) out.insert(log[i].event);
    return out;
  }

  /// What of this kind no removal in `k` has seen.
  std::set<EventId> live(const Known& k, int kind, const Bytes& element) const {
    std::set<EventId> out;
    for (const auto i : k.attempts) {
      if (log[i].kind == kind && (kind != 1 || log[i].element == element)) out.insert(log[i].event);
    }
    for (const auto i : k.attempts) {
      const Attempt& a = log[i];
      const bool removes = a.kind == 3 || (kind == 1 && a.element == element);
      if (!removes) continue;
      for (const EventId& e : a.saw) out.erase(e);
    }
    return out;
  }

  std::int64_t amount(const EventId& e) const {
    for (const Attempt& a : log) {
      if (a.event == e) return a.amount;
    }
    return 0;
  }

  std::vector<Known> pool;
  std::vector<Attempt> log;

 private:
  int some_kind() {
    if (below(4) == 0) return 3;
    return pool.front().state.type == Type::kCounter ? 0 : static_cast<int>(1 + below(2));
  }

  void run(Attempt a, std::uint64_t previous) {
    Known k = pick();
    a.saw = events(k);
    const bool again = a.saw.contains(a.event);
    const State before = k.state;
    Writer by{a.event, std::nullopt};
    if (previous == 0 || a.saw.contains({a.event.client, 1, previous})) by.previous = previous;
    Result<void> done;
    if (a.kind == 0) done = add(k.state, by, a.amount);
    if (a.kind == 1) done = insert(k.state, by, a.element);
    if (a.kind == 2) done = erase(k.state, by, a.element);
    if (a.kind == 3 && !again) {
      k.state = cleared(k.state);
      k.state.context.add({{a.event.client, 1}, by.previous.value_or(a.event.sequence - 1), a.event.sequence});
    }
    ASSERT_TRUE(done);
    if (again) {
      ASSERT_EQ(k.state, before);
      return;
    }
    k.attempts.insert(log.size());
    log.push_back(std::move(a));
    pool.push_back(std::move(k));
  }

  std::mt19937_64 random_;
  std::array<std::vector<Attempt>, 3> events_;
};

void expect_twin(const World& w, const Known& k) {
  std::int64_t sum = 0;
  for (const EventId& e : w.live(k, 0, "")) sum += w.amount(e);
  ASSERT_EQ(value(k.state).value_or(0), sum);
  for (const char* element : {"x", "y"}) {
    ASSERT_EQ(contains(k.state, element).value_or(false), !w.live(k, 1, element).empty()) << element;
  }
  const auto bytes = encode(k.state);
  ASSERT_EQ(*decode(k.state.type, *bytes), k.state);
}

TEST(CrdtProperty, StatesAreWhatTheirHistoriesSayAndMergeIsAJoin) {
  for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    World w(seed);
    for (int i = 0; i < 40; ++i) w.step();
    for (const Known& k : w.pool) expect_twin(w, k);
    for (int i = 0; i < 5; ++i) {
      const Known &a = w.pick(), &b = w.pick(), &c = w.pick();
      expect_twin(w, w.joined(a, b));
      ASSERT_EQ(*merge(a.state, a.state), a.state);
      ASSERT_EQ(*merge(a.state, b.state), *merge(b.state, a.state));
      ASSERT_EQ(*merge(a.state, *merge(b.state, c.state)), *merge(*merge(a.state, b.state), c.state));
    }
    if (testing::Test::HasFatalFailure()) return;
  }
}

}  // namespace
}  // namespace kinfs::crdt
