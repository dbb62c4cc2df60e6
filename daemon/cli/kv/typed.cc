#include "daemon/cli/kv/typed.h"

#include <fmt/format.h>

#include <cstdio>
#include <random>
#include <utility>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/kv/writes.h"
#include "storage/base/base64.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

struct Found {
  Session session;
  crdt::Type type;
  RowKey row;
  std::string key;            // as typed
  Session::Begun begun = {};  // `by` is not set for a command that only reads
  crdt::State state{type};
};

Result<void> read(Found& found, bool writes) {
  if (writes) {
    auto done = found.session.begin(found.row);
    if (!done) return pass(std::move(done));
    found.begun = std::move(*done);
  } else {
    auto got = found.session.call([&](auto& c) { return c.get(found.row.volume, found.row.partition_key, ""); });
    if (!got) return pass(std::move(got));
    found.begun.got = std::move(*got);
  }
  auto state = crdt::merged(found.type, found.begun.got.row);
  if (!state) return pass(std::move(state));
  found.state = std::move(*state);
  return {};
}

Result<Found> find(const TypedOptions& options, Holds what, bool writes) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return pass(std::move(session));
  const auto* usual = what == Holds::kCounters ? "counters" : "sets";
  auto volume = find_volume(*session, options.volume.empty() ? usual : options.volume, what);
  if (!volume) return pass(std::move(volume));
  auto row = row_in(*volume, options.key);
  if (!row) return pass(std::move(row));
  Found found{std::move(*session), volume->type, std::move(*row), options.key};
  if (auto done = read(found, writes); !done) return pass(std::move(done));
  return found;
}

void note_degraded(const Found& found) {
  if (found.begun.got.degraded) {
    complain("note: fewer hosts answered than a read should ask; changes made on the others may be missing");
  }
}

/// Fails with kNotFound if the set lacks `member`.
Result<void> check_member(const Found& found, const Bytes& member) {
  const auto is_member = crdt::contains(found.state, member);
  if (!is_member) return tl::unexpected<Error>(is_member.error());
  if (*is_member) return {};
  note_degraded(found);
  return fail(Errc::kNotFound, fmt::format("{} is not in the set {}", printable(member), printable(found.key)));
}

/// Returns the event under which `change` counts. An event from before this run keeps its number, because it may have
/// had its effect. A refused event has had none, so that of the next read replaces it.
EventId event_for(const Found& found, const KeyChange& change) {
  return change.first_try.value_or(found.begun.by.event);
}

/// Writes the change. Concurrent writers each leave a whole state, so the row may run out of space. Then this reads
/// the row again and supersedes all their versions.
Result<void> write(Found& found, const KeyChange& change) {
  constexpr std::int64_t kPatienceMs = 30'000;
  const auto end = detail::mono_now_ms() + kPatienceMs;
  std::minstd_rand random{std::random_device{}()};
  while (true) {
    const auto event = event_for(found, change);
    if (found.state.context.covers({event.client, event.boot}, event.sequence)) return {};
    if (change.verb == KeyChange::Verb::kErase) {
      if (auto there = check_member(found, change.bytes); !there) return there;
    }
    auto put = put_for(found.type, found.begun, change);
    if (!put) return pass(std::move(put));
    if (put->add.empty()) return {};  // another writer has removed the key meanwhile
    const auto done = put_row(found.session, found.row, std::move(put->base), std::move(put->add.front()));
    if (done) return {};
    if (done.error().code != Errc::kTooLarge) return tl::unexpected(done.error());
    if (detail::mono_now_ms() > end) {
      return fail(
          Errc::kTooLarge,
          fmt::format(
              "nothing was changed, because too many others write this key at the same time; try again later ({})",
              done.error().text));
    }
    detail::pause_ms(static_cast<int>(random() % 200));
    if (auto again = read(found, /*writes=*/true); !again) return again;
  }
}

int exit_code(const Result<void>& done) { return done ? kExitDone : give_up(done.error()); }

int remove(const TypedOptions& options, Holds what) {
  auto found = find(options, what, /*writes=*/true);
  if (!found) return give_up(found.error());
  if (!found->begun.got.row.is_live()) {
    complain(fmt::format("there is no key {}", printable(options.key)));
    return kExitAttention;
  }
  return exit_code(write(*found, {.verb = KeyChange::Verb::kRemove}));
}

int change_set(const TypedOptions& options, KeyChange::Verb verb) {
  auto found = find(options, Holds::kSets, /*writes=*/true);
  return found ? exit_code(write(*found, {.verb = verb, .bytes = options.member})) : give_up(found.error());
}

}  // namespace

int counter_del(const TypedOptions& options) { return remove(options, Holds::kCounters); }
int set_del(const TypedOptions& options) { return remove(options, Holds::kSets); }

int counter_add(const TypedOptions& options) {
  const auto again = event_of(options.event);
  if (!options.event.empty() && !again)
    return wrong_usage("--event: give the id that a failed `kinfs counter add` printed");
  auto found = find(options, Holds::kCounters, /*writes=*/true);
  if (!found) return give_up(found.error());
  // For the row, a second try is another write, with another base. Only the counter must see the same event.
  const KeyChange change{.verb = KeyChange::Verb::kAdd, .amount = options.amount, .first_try = again};
  const auto done = write(*found, change);
  if (!done && done.error().code == Errc::kTimeout) {
    complain(fmt::format("it may be counted already; to count it exactly once, try again with --event {}",
                         event_words(event_for(*found, change))));
  }
  return exit_code(done);
}

int counter_get(const TypedOptions& options) {
  const auto found = find(options, Holds::kCounters, /*writes=*/false);
  if (!found) return give_up(found.error());
  const auto value = crdt::value(found->state);
  if (!value) return give_up(value.error());
  note_degraded(*found);
  if (options.json) {
    print_json({{"key", options.key}, {"value", *value}, {"degraded", found->begun.got.degraded}});
  } else {
    fmt::print("{}\n", *value);
  }
  return kExitDone;
}

int set_add(const TypedOptions& options) { return change_set(options, KeyChange::Verb::kInsert); }
int set_remove(const TypedOptions& options) { return change_set(options, KeyChange::Verb::kErase); }

int set_list(const TypedOptions& options) {
  const auto found = find(options, Holds::kSets, /*writes=*/false);
  if (!found) return give_up(found.error());
  const auto members = crdt::elements(found->state);
  if (!members) return give_up(members.error());
  note_degraded(*found);
  for (const auto& member : *members) {
    if (options.json) {
      print_json({{"member", member}, {"member_base64", to_base64(member)}});
    } else {
      print_data(member + "\n");
    }
  }
  return kExitDone;
}

}  // namespace kinfs::daemon
