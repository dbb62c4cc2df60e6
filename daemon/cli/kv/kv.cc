#include "daemon/cli/kv/kv.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "daemon/cli/common/volume_lookup.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

/// N, R and W belong to the volume. Refuse other values rather than ignore them.
Result<void> check_quorum(Session& session, const KvOptions& options) {
  if (!options.r && !options.w) return {};
  auto status = session.status();
  if (!status) return pass(std::move(status));
  const auto& q = status->quorum;
  const auto check = [&](const char* name, std::optional<std::uint32_t> asked, std::uint32_t is) -> Result<void> {
    if (!asked || *asked == is) return {};
    return fail(
        Errc::kRefused,
        fmt::format(
            "--{} {} is not supported: this cluster's {} is {} (of n = {}), set in [quorum] of its configuration", name,
            *asked, name, is, q.n));
  };
  if (auto r = check("r", options.r, q.r); !r) return r;
  return check("w", options.w, q.w);
}

/// The session, volume and row of a command. Looked up before the command reads standard input.
struct Place {
  Session session;
  Volume volume;
  RowKey row;
  bool lww() const { return volume.type == crdt::Type::kLww; }
};

Result<Place> place_of(const KvOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return pass(std::move(session));
  auto volume = find_volume(*session, options.volume, Holds::kValues);
  if (!volume) return pass(std::move(volume));
  auto row = row_in(*volume, options.key);
  if (!row) return pass(std::move(row));
  if (auto good = check_quorum(*session, options); !good) return pass(std::move(good));
  return Place{std::move(*session), std::move(*volume), std::move(*row)};
}

Result<Bytes> read_stdin() {
  Bytes out;
  char buffer[65536];
  while (true) {
    const auto n = ::read(STDIN_FILENO, buffer, sizeof buffer);
    if (n == 0) return out;
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return fail(Errc::kIo, fmt::format("cannot read standard input: {}", std::strerror(errno)));
    out.append(buffer, static_cast<std::size_t>(n));
    if (out.size() > kMaxValueBytes) {
      return fail(Errc::kTooLarge, fmt::format("the value has more than {} bytes, the most that a value may have; "
                                               "files have no such limit: kinfs mount home DIR",
                                               kMaxValueBytes));
    }
  }
}

Json version_json(const Version& v, bool winner, bool degraded, const std::string& key, const std::string& token) {
  return {{"key", key},
          {"key_base64", to_base64(key)},
          {"value", to_base64(v.value)},
          {"host", v.host},
          {"time", iso_time(v.time_ns)},
          {"event", event_words(v.event)},
          {"removed", v.tombstone},
          {"winner", winner},
          {"degraded", degraded},
          {"context", token}};
}

/// Returns what `get` shows, the value that it prints first. If the last writer wins, that is only the latest
/// version, or nothing when that version removed the key.
std::vector<std::vector<const Version*>> shown_in(const Place& place, const Row& row, bool all) {
  return all ? shown_versions(row) : values_in(place.volume.type, row);
}

void print_versions(const KvOptions& options, const Place& place, const GetResult& got) {
  const auto groups = shown_in(place, got.row, options.all);
  const bool all = options.all || place.lww();
  ContextToken token{dots_to_supersede(got.row, all), all || groups.size() == 1, got.row.context};
  if (options.json) {
    const auto word = encode_token(token, place.row);
    const auto* latest = place.lww() ? crdt::winner(got.row) : groups[0][0];
    const auto print = [&](const Version& v) {
      print_json(version_json(v, &v == latest, got.degraded, options.key, word));
    };
    for (std::size_t i = 0; i < (options.all ? groups.size() : 1); ++i) print(*groups[i][0]);
    for (const auto& v : got.row.versions) {
      if (options.all && v.tombstone) print(v);
    }
    return;
  }
  if (!options.all || groups.size() == 1) return print_data(groups[0][0]->value);
  for (const auto& group : groups) {
    const auto& v = *group[0];
    fmt::print("==> {} at {}, {} bytes <==\n", printable(v.host), iso_time(v.time_ns), v.value.size());
    print_data(v.value + "\n");
  }
}

std::string changed_words(const std::string& key) {
  return fmt::format("{} was changed meanwhile: see it with `kinfs get --all`", printable(key));
}

/// With --if-unchanged: what to tell the user if `now` is not what `get` showed; empty if it is. `exists`: `get` shows
/// a value now.
std::string change_in(const KvOptions& options, const std::optional<ContextToken>& token, const Row& now, bool exists) {
  if (!options.if_unchanged) return {};
  if (!token) return exists ? fmt::format("there is a key {} already", printable(options.key)) : "";
  return is_unchanged(now, *token) ? "" : changed_words(options.key);
}

int write(const KvOptions& options, bool remove) {
  auto place = place_of(options);
  if (!place) return give_up(place.error());
  std::optional<ContextToken> token;
  if (options.context) {
    auto given = decode_token(*options.context, place->row);
    if (!given) return wrong_usage("--context: " + given.error().text);
    token = std::move(*given);
  }
  KeyChange change{.verb = remove ? KeyChange::Verb::kRemove : KeyChange::Verb::kPut};
  if (!remove) {
    auto read = options.value ? Result<Bytes>(*options.value) : read_stdin();
    if (!read) return give_up(read.error());
    change.bytes = std::move(*read);
  }
  auto& session = place->session;
  auto begun = session.begin(place->row);
  if (!begun) return give_up(begun.error());
  const auto& now = begun->got.row;
  const auto groups = shown_in(*place, now, false);
  if (remove && groups.empty()) {
    complain(fmt::format("there is no key {}", printable(options.key)));
    return kExitAttention;
  }
  if (const auto words = change_in(options, token, now, !groups.empty()); !words.empty()) {
    complain(words);
    return kExitAttention;
  }
  change.shown = token ? shown_by(*token) : ShownValues{dots_to_supersede(now, options.all)};
  auto put = put_for(place->volume.type, *begun, change);
  if (!put) return give_up(put.error());
  const auto live = put_row(session, place->row, std::move(put->base), std::move(put->add.front()),
                            {.exclusive = options.if_unchanged});
  if (!live && live.error().code == Errc::kExists) {
    complain(changed_words(options.key));
    return kExitAttention;
  }
  if (!live) return give_up(live.error());
  if (*live >= kManySiblings) {
    complain(
        fmt::format("note: there are {} concurrent versions of {}, and writes that would make more than {} are "
                    "refused; `kinfs put --all` replaces all of them",
                    *live, printable(options.key), kMostSiblings));
  }
  return kExitDone;
}

}  // namespace

ShownValues shown_by(const ContextToken& token) {
  // If the user was shown every live version, the put may supersede the whole context. This also covers replicas
  // that lag behind. Otherwise the context would cover versions that nobody chose to drop.
  return {token.shown, token.all ? token.context : CausalContext(), /*is_exact=*/true};
}

bool is_unchanged(const Row& row, const ContextToken& token) {
  return std::all_of(token.shown.begin(), token.shown.end(),
                     [&](const Dot& dot) { return row.find(dot) != nullptr; }) &&
         std::all_of(row.versions.begin(), row.versions.end(), [&](const Version& version) {
           return token.context.covers(version.dot) || std::ranges::count(token.shown, version.dot) != 0;
         });
}

int kv_get(const KvOptions& options) {
  auto place = place_of(options);
  if (!place) return give_up(place.error());
  auto got = place->session.call([&](auto& c) { return c.get(place->row.volume, place->row.partition_key, ""); });
  if (!got) return give_up(got.error());
  if (got->degraded) {
    complain("note: fewer hosts answered than a read should ask; there may be a newer value on the others");
  }
  const auto groups = shown_in(*place, got->row, options.all);
  if (groups.empty()) {
    complain(fmt::format("there is no key {}", printable(options.key)));
    return kExitAttention;
  }
  print_versions(options, *place, *got);
  if (groups.size() == 1 || place->lww()) return kExitDone;
  if (!options.all) {
    complain(
        fmt::format("{} more concurrent version{} of {}: see them with `kinfs get --all`; `kinfs put --all` "
                    "replaces all of them",
                    groups.size() - 1, groups.size() == 2 ? "" : "s", printable(options.key)));
  }
  return kExitAttention;
}

int kv_put(const KvOptions& options) { return write(options, /*remove=*/false); }
int kv_del(const KvOptions& options) { return write(options, /*remove=*/true); }

}  // namespace kinfs::daemon
