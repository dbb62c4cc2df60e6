#include "daemon/cli/kv/typed.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/kv/writes.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

struct Found {
  Session session;
  crdt::Type type;
  RowKey row;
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
  Found found{std::move(*session), volume->type, std::move(*row)};
  if (auto done = read(found, writes); !done) return pass(std::move(done));
  return found;
}

/// The result of a command: the new state, and the versions that it supersedes.
struct Change {
  crdt::State state;
  std::vector<Dot> superseded;
  bool removed = false;
};
using Make = std::function<Result<Change>(const Found&, const crdt::Writer&)>;

std::vector<Dot> all_in(const Found& found) { return dots_to_supersede(found.begun.got.row, /*all=*/true); }

/// Applies the operation to the merged state, and supersedes all versions that were read. Concurrent writers do the
/// same, and the next read merges their versions.
Make on_all(std::function<Result<void>(crdt::State&, const crdt::Writer&)> operation) {
  return [operation = std::move(operation)](const Found& found, const crdt::Writer& by) -> Result<Change> {
    Change out{found.state, all_in(found)};
    if (auto done = operation(out.state, by); !done) return pass(std::move(done));
    return out;
  };
}

crdt::Writer writer_of(const Found& found) { return {found.begun.by.event, found.begun.by.previous}; }

Result<void> put(Found& found, const Change& change, Bytes value) {
  const auto& shown = found.begun.got.row;
  auto version = new_version(found.begun.by, shown);
  version.tombstone = change.removed;
  version.value = std::move(value);
  auto done = put_row(found.session, found.row, superseding(shown, change.superseded), std::move(version));
  if (!done) return pass(std::move(done));
  return {};
}

/// Writes the change. Concurrent writers each leave a whole state, so the row may run out of space. Then this reads
/// the row again and supersedes all their versions. `by` is the event of the last try. An event from before this
/// run keeps its number, because it may have had its effect; a refused event has had none, so a new one replaces
/// it.
Result<void> write(Found& found, crdt::Writer& by, const Make& make) {
  constexpr std::int64_t kPatienceMs = 30'000;
  const auto end = detail::mono_now_ms() + kPatienceMs;
  std::minstd_rand random{std::random_device{}()};
  const bool is_new = by.event == found.begun.by.event;
  while (!found.state.context.covers({by.event.client, by.event.boot}, by.event.sequence)) {  // else it is there
    auto change = make(found, by);
    if (!change) return pass(std::move(change));
    // The next run assumes that the state includes this run's own event (Writer::previous), so add it.
    const auto own = writer_of(found);
    change->state.context.add({{own.event.client, own.event.boot}, *own.previous, own.event.sequence});
    auto value = crdt::encode(change->state);
    if (!value) return pass(std::move(value));
    const auto done = put(found, *change, std::move(*value));
    if (done || done.error().code != Errc::kTooLarge) return done;
    if (detail::mono_now_ms() > end) {
      return fail(
          Errc::kTooLarge,
          fmt::format(
              "nothing was changed, because too many others write this key at the same time; try again later ({})",
              done.error().text));
    }
    detail::pause_ms(static_cast<int>(random() % 200));
    if (auto again = read(found, /*writes=*/true); !again) return again;
    if (is_new) by = writer_of(found);
  }
  return {};
}

int exit_code(const Result<void>& done) { return done ? kExitDone : give_up(done.error()); }

void note_degraded(const Found& found) {
  if (found.begun.got.degraded) {
    complain("note: fewer hosts answered than a read should ask; changes made on the others may be missing");
  }
}

int remove(const TypedOptions& options, Holds what) {
  auto found = find(options, what, /*writes=*/true);
  if (!found) return give_up(found.error());
  const auto& versions = found->begun.got.row.versions;
  if (std::all_of(versions.begin(), versions.end(), [](const Version& v) { return v.tombstone; })) {
    complain(fmt::format("there is no key {}", printable(options.key)));
    return kExitAttention;
  }
  auto by = writer_of(*found);
  return exit_code(write(*found, by, [](const Found& now, const auto&) -> Result<Change> {
    return Change{crdt::cleared(now.state), all_in(now), /*removed=*/true};
  }));
}

}  // namespace

int counter_del(const TypedOptions& options) { return remove(options, Holds::kCounters); }
int set_del(const TypedOptions& options) { return remove(options, Holds::kSets); }

int counter_add(const TypedOptions& options) {
  const auto again = event_of(options.event);
  if (!options.event.empty() && !again) {
    complain("--event: give the id that a failed `kinfs counter add` printed");
    return kExitUsage;
  }
  auto found = find(options, Holds::kCounters, /*writes=*/true);
  if (!found) return give_up(found.error());
  // For the row, a second try is another write, with another base. Only the counter must see the same event.
  auto writer = again ? crdt::Writer{*again, std::nullopt} : writer_of(*found);
  const auto done = write(*found, writer, on_all([&](crdt::State& state, const crdt::Writer& as) {
    return crdt::add(state, as, {}, options.amount);
  }));
  if (!done && done.error().code == Errc::kTimeout) {
    complain(fmt::format("it may be counted already; to count it exactly once, try again with --event {}",
                         event_words(writer.event)));
  }
  return exit_code(done);
}

int counter_get(const TypedOptions& options) {
  const auto found = find(options, Holds::kCounters, /*writes=*/false);
  if (!found) return give_up(found.error());
  const auto value = crdt::value(found->state, {});
  if (!value) return give_up(value.error());
  note_degraded(*found);
  if (options.json) {
    print_json({{"key", options.key}, {"value", *value}, {"degraded", found->begun.got.degraded}});
  } else {
    fmt::print("{}\n", *value);
  }
  return kExitDone;
}

int set_add(const TypedOptions& options) {
  auto found = find(options, Holds::kSets, /*writes=*/true);
  if (!found) return give_up(found.error());
  auto by = writer_of(*found);
  return exit_code(write(*found, by, on_all([&](crdt::State& state, const crdt::Writer& as) {
    return crdt::insert(state, as, {}, options.member);
  })));
}

int set_remove(const TypedOptions& options) {
  auto found = find(options, Holds::kSets, /*writes=*/true);
  if (!found) return give_up(found.error());
  auto by = writer_of(*found);
  return exit_code(write(*found, by, [&](const Found& now, const auto&) -> Result<Change> {
    const auto is_member = crdt::contains(now.state, {}, options.member);
    if (!is_member) return tl::unexpected<Error>(is_member.error());
    if (!*is_member) {
      note_degraded(now);
      return fail(Errc::kNotFound,
                  fmt::format("{} is not in the set {}", printable(options.member), printable(options.key)));
    }
    auto removal = crdt::erase(now.begun.got.row, writer_of(now), options.member);
    if (!removal) return pass(std::move(removal));
    return Change{std::move(removal->state), std::move(removal->superseded)};
  }));
}

int set_list(const TypedOptions& options) {
  const auto found = find(options, Holds::kSets, /*writes=*/false);
  if (!found) return give_up(found.error());
  const auto members = crdt::elements(found->state, {});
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
