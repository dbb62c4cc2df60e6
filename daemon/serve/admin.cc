#include "daemon/serve/admin.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "cluster/net/introduction.h"
#include "daemon/base/status_json.h"
#include "daemon/host/status/node_status.h"
#include "daemon/serve/loop_platform.h"
#include "fs/settle/finder.h"
#include "storage/base/hashed_bytes.h"
#include "storage/disk/damage.h"
#include "storage/disk/data_directory.h"

namespace kinfs::daemon {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::int64_t kAnsweredLatelyMs = 2000;  // several probes
constexpr std::int64_t kSettleMs = 2500;          // longer than it takes to suspect a peer

/// Names in rows may be any bytes; JSON is UTF-8.
std::string text_of(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); }

template <class T>
bool parse_number(const std::string& text, T& out) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
  return error == std::errc() && end == text.data() + text.size() && !text.empty();
}

std::uint64_t value_of(NodeId id) { return static_cast<std::uint64_t>(id); }

void report_database(const std::string& data_dir, Status& status) {
  if (is_on_read_only_disk(data_dir)) {
    std::erase_if(status.problems, [](const Problem& one) { return one.kind == Problem::Kind::kFailedWrites; });
    status.add_own(Problem::Kind::kFailedWrites, "has a disk that has become read-only", kReadOnlyAdvice);
  }
  status.database.damage = noted_damage(data_dir);
  status.database.kept = kept_databases(data_dir);
  if (!status.database.damage.empty())
    status.add_own(Problem::Kind::kDamagedDatabase, "has a damaged database",
                   "read the daemon's log, and check the disk");
  if (!status.database.kept.empty())
    status.add_own(Problem::Kind::kKeptDatabase, "has a kept database",
                   "delete it once you know that no file is missing");
}

void report_sockets(const CutSwitch& sockets, Status& status) {
  const auto& own = sockets.own_client_counters();
  const auto& others = sockets.client_counters();
  status.overload.refused += others.turned_away + others.held_back;
  status.overload.turned_away = own.turned_away;
  status.overload.cut_off = own.cut_off;
  status.overload.held_back = own.held_back;
  status.overload.dropped_late += own.dropped_late + others.dropped_late;
  status.overload.dropped_full = sockets.counters().dropped_full;
  if (sockets.line == nullptr) return;
  sockets.line->report(status);
  status.line.bytes_sent = sockets.counters().bytes_sent;
  status.line.bytes_received = sockets.counters().bytes_received;
}

}  // namespace

Result<IdentityPool::Lent> IdentityPool::lend(ByteView row, std::int64_t mono_ms) {
  std::erase_if(slots_, [&](const auto& entry) {
    const auto& [number, s] = entry;
    return s.out_until_ms == 0 ? s.last_of.size() >= kMaxRows / (number + 1) : s.out_until_ms <= mono_ms;
  });
  std::uint32_t number = 0;
  while (slots_.contains(number) && slots_.at(number).out_until_ms != 0) ++number;
  if (number >= kMaxSlots) {
    return fail(Errc::kBusy,
                fmt::format("{} commands are writing through this daemon already; try again in a moment", kMaxSlots));
  }
  auto& slot = slots_[number];
  if (slot.boot == 0) slot.boot = ++started_;
  slot.out_until_ms = mono_ms + kKeepMs;
  CanonicalWriter w;
  w.bytes("kinfs command line").bytes(run_).u64(number);
  slot.client = ClientId{read_be64(bytes_view(md5(w.out())))};
  slot.row = read_be64(bytes_view(md5(row)));
  slot.previous = std::exchange(slot.last_of[slot.row], ++slot.sequence);
  return Lent{{slot.client, slot.boot, slot.sequence}, slot.previous};
}

void IdentityPool::give_back(const EventId& event, Use use) {
  const auto it = std::find_if(slots_.begin(), slots_.end(), [&](const auto& entry) {
    const auto& s = entry.second;
    return s.out_until_ms != 0 && EventId{s.client, s.boot, s.sequence} == event;
  });
  if (it == slots_.end()) return;
  auto& slot = it->second;
  slot.out_until_ms = 0;
  if (use == Use::kNone) slot.last_of[slot.row] = slot.previous;
  if (use == Use::kUnknown) slots_.erase(it);
}

Admin::Admin(const Config& config, cluster::Node& node, CutSwitch transport, const cluster::KeyPair& keys, Bytes run,
             std::function<Status()> host_status, Reception::Invite invite, Reception* reception)
    : config_(config),
      node_(node),
      transport_(std::move(transport)),
      self_(cluster::node_id_of(keys.public_key)),
      client_keys_(cluster::client_keys_of(keys)),
      host_status_(std::move(host_status)),
      invite_(std::move(invite)),
      reception_(reception),
      identities_(std::move(run)),
      started_ms_(machine_time().mono_ms) {}

std::vector<Command> Admin::commands() {
  using enum Access;
  const auto by = [this](auto method) { return answer_with(std::bind_front(method, this)); };
  const auto plain = [](auto run) { return answer_with([run](const Arguments&) { return run(); }); };
  return {
      {"status", kUsers, plain([this] { return shown_status(/*with_paths=*/true); })},
      {fs::kPublicStatusCommand, kUsers, plain([this] { return shown_status(/*with_paths=*/false); })},
      {fs::kQuietStatusCommand, kUsers, plain([this] { return shown_status(/*with_paths=*/false); }),
       Command::When::kAtOnce},
      {"ring", kUsers, by(&Admin::ring)},
      {"counters", kUsers, plain([this] { return counters(); })},
      {"scrub", kUsers, plain([this] { return scrub(); })},
      {"catch-up", kUsers, by(&Admin::catch_up)},
      {"cut", kUsers, by(&Admin::set_cut)},
      {"line", kUsers, by(&Admin::set_line)},
      {fs::kUserLineCommand, kUsers, by(&Admin::set_line_for_user)},
      {cluster::kIntroductionCommand, kUsers, plain([this] { return others(); }), Command::When::kAtOnce},
      {cluster::kReadyCommand, kClients,
       plain([this] { return cluster::encode_ready(reach().reads && !node_.is_sealed()); })},
      {"invite", kAdmins, by(&Admin::invite)},
      {"dial-guest", kAdmins, by(&Admin::dial_guest)},
      {"invitations", kUsers, plain([this] { return invitations(); })},
      {"withdraw", kAdmins, by(&Admin::withdraw)},
      {"identity", kUsers, by(&Admin::identity)},
      {"identity-done", kUsers, by(&Admin::identity_done)},
  };
}

Result<std::string> Admin::set_line(const std::vector<std::string>& arguments) {
  if (arguments.empty()) return shown_status(/*with_paths=*/true);
  return transport_.line->set(arguments).map([this] { return shown_status(/*with_paths=*/true); });
}

Result<std::string> Admin::set_line_for_user(const std::vector<std::string>& arguments) {
  if (!arguments.empty() && !node_.roams(self_))
    return fail(Errc::kRefused, config_.name + " is a near host, and the others rely on it; run this with sudo");
  return set_line(arguments).map([this](const std::string&) { return shown_status(/*with_paths=*/false); });
}

std::string Admin::shown_status(bool with_paths) const {
  auto status = host_status_();
  if (!with_paths) status.hide_paths();
  return text_of(json_of(std::move(status)));
}

void Admin::report(Status& status) const {
  status.cluster.id = config_.cluster_id;
  status.cluster.by_invitation = config_.by_invitation;
  status.disk.path = config_.data_dir;
  status.disk.room_after_s = config_.reclaim_after_s;
  status.uptime_s = (machine_time().mono_ms - started_ms_) / 1000;
  for (const auto node : transport_.cut()) status.cut.push_back(name_of(node));
  report_database(config_.data_dir, status);
  report_sockets(transport_, status);
}

Result<std::string> Admin::ring(const std::vector<std::string>& arguments) const {
  auto out = json_of(ring_of(node_));
  if (arguments.empty()) return text_of(out);
  std::uint32_t volume = 0;
  const auto key = arguments.size() == 2 && parse_number(arguments[0], volume) ? from_hex(arguments[1]) : std::nullopt;
  if (!key) return fail(Errc::kInvalid, "ring takes the number of a volume and a key in hexadecimal");
  const auto partition = partition_of(VolumeId{volume}, *key);
  Json owners = Json::array();
  for (const auto node : node_.owners(shard_of(VolumeId{volume}, *key))) owners.push_back(name_of(node));
  out["key"] = {{"volume", volume}, {"partition", partition}, {"owners", std::move(owners)}};
  return text_of(out);
}

Result<std::string> Admin::counters() const {
  const auto& c = node_.counters();
  const auto& t = transport_.counters();
  const auto& others = transport_.client_counters();
  const Json out = {{"node",
                     {{"puts", c.puts},
                      {"gets", c.gets},
                      {"scans", c.scans},
                      {"blocks_put", c.blocks_put},
                      {"blocks_got", c.blocks_got},
                      {"put_rows", c.put_rows},
                      {"degraded_puts", c.degraded_puts},
                      {"degraded_reads", c.degraded_reads},
                      {"leased_reads", c.leased_reads},
                      {"repairs", c.repairs},
                      {"hints_kept", c.hints_kept},
                      {"hints_delivered", c.hints_delivered},
                      {"siblings_made", c.siblings_made},
                      {"retries_collapsed", c.retries_collapsed},
                      {"dropped_late", c.dropped_late},
                      {"refused", c.refused},
                      {"refused_busy", c.refused_busy},
                      {"dot_clashes", c.dot_clashes},
                      {"unknown_own_dots", c.unknown_own_dots},
                      {"messages_in", c.messages_in},
                      {"messages_out", c.messages_out},
                      {"compare_passes", c.compare_passes},
                      {"rows_exchanged", c.rows_exchanged},
                      {"blocks_exchanged", c.blocks_exchanged},
                      {"sums_mended", c.sums_corrected}}},
                    {"transport",
                     {{"sent", t.sent},
                      {"received", t.received},
                      {"sent_on_lanes", t.sent_on_lanes},
                      {"bytes_sent", t.bytes_sent},
                      {"bytes_received", t.bytes_received},
                      {"dropped_late", t.dropped_late},
                      {"dropped_full", t.dropped_full},
                      {"dropped_cut", t.dropped_cut},
                      {"malformed", t.malformed},
                      {"unauthenticated", t.unauthenticated},
                      {"dialled", t.dialled}}},
                    {"clients_of_others",
                     {{"connections", others.connections},
                      {"requests", others.requests},
                      {"answers", others.answers},
                      {"malformed", others.malformed},
                      {"dropped_late", others.dropped_late},
                      {"turned_away", others.turned_away}}},
                    {"daemon", {{"failed_saves", host_status_().failed_saves}, {"hashed_bytes", hashed_bytes.load()}}}};
  return text_of(out);
}

Result<std::string> Admin::scrub() {
  node_.scrub();
  return text_of(json_of(scrub_of(node_)));
}

Result<std::string> Admin::catch_up(const std::vector<std::string>& arguments) {
  const auto now_ms = machine_time().mono_ms;
  auto since_ms = now_ms;
  if (!arguments.empty() && (!parse_number(arguments[0], since_ms) || since_ms > now_ms)) {
    return fail(Errc::kInvalid, "catch-up takes the time that its first answer has named");
  }
  Json left = Json::array();
  const auto [hosts, obstacle, carriers] = node_.catch_up(since_ms);
  for (const auto node : hosts) left.push_back(name_of(node));
  Json out = {{"since", std::to_string(since_ms)}, {"left", std::move(left)}};
  for (const auto node : carriers) out["carriers"].push_back(name_of(node));
  if (obstacle) out["obstacle"] = {{"host", name_of(obstacle->node)}, {"error", obstacle->error.text}};
  return text_of(out);
}

Result<std::string> Admin::set_cut(const std::vector<std::string>& names) {
  std::set<NodeId> peers;
  std::vector<std::string> known;
  for (const auto& peer : node_.peers()) {
    if (peer.member.node != self_) known.push_back(peer.member.name);
  }
  for (const auto& name : names) {
    const auto all = node_.peers();
    const auto found = std::find_if(all.begin(), all.end(), [&](const auto& p) { return p.member.name == name; });
    if (found == all.end() || found->member.node == self_) {
      return fail(Errc::kRefused,
                  fmt::format("{} is not one of the other members of this cluster: {}", name, fmt::join(known, ", ")));
    }
    peers.insert(found->member.node);
  }
  if (names.empty()) {
    spdlog::info("no host is cut off any more");
  } else {
    spdlog::info("cut off from {}", fmt::join(names, ", "));
  }
  transport_.set_cut(std::move(peers));
  return text_of(Json{{"cut", names}});
}

Admin::Reach Admin::reach() const {
  const auto now_ms = machine_time().mono_ms;
  std::uint32_t absent = 0;
  bool settled = now_ms - started_ms_ >= kSettleMs;
  for (const auto& peer : node_.peers()) {
    if (peer.member.node == self_ || node_.roams(peer.member.node)) continue;
    const bool of_late = peer.is_unasked || now_ms - peer.last_answered_ms <= kAnsweredLatelyMs;
    const bool answers = peer.last_answered_ms >= 0 && of_late;
    absent += peer.suspected || !answers;
    settled = settled && (peer.suspected || answers);
  }
  const auto q = node_.quorum();
  // A roaming host may not have yet what other hosts' clients have seen.
  return {node_.knows_members() && absent <= q.n - q.r && !node_.roams(self_), settled};
}

/// Lists hosts that are up first. The order differs from host to host, to spread the clients. The clients of a roaming
/// host turn to no other, and no client turns to a roaming host: their own writes may not be there yet.
std::string Admin::others() const {
  cluster::Introduction out{.client_keys = client_keys_, .roams = node_.roams(self_), .self = self_};
  if (out.roams || (transport_.line != nullptr && transport_.line->is_paused()))
    return cluster::encode_introduction(out);
  std::vector<std::pair<std::pair<bool, std::uint64_t>, cluster::OtherHost>> ranked;
  for (const auto& peer : node_.peers()) {
    const auto& m = peer.member;
    if (m.node == self_ || node_.roams(m.node) || node_.is_banned(m.node)) continue;
    const bool down = peer.last_answered_ms < 0 || peer.suspected;
    ranked.push_back({{down, value_of(m.node) - value_of(self_)}, {m.name, m.address, m.public_key}});
  }
  std::sort(ranked.begin(), ranked.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  const auto [reads, settled] = reach();
  out.ready = (reads || settled) && !node_.is_sealed();
  for (auto& [rank, host] : ranked) out.hosts.push_back(std::move(host));
  return cluster::encode_introduction(out);
}

Result<std::string> Admin::invite(const std::vector<std::string>& arguments) {
  std::uint64_t seconds = 0;
  if (arguments.size() != 1 || !parse_number(arguments[0], seconds)) {
    return fail(Errc::kInvalid, "invite takes a number of seconds");
  }
  auto invited = invite_(seconds);
  if (!invited) return tl::unexpected(std::move(invited).error());
  return text_of(
      Json{{"word", invited->word}, {"expires", utc_time(static_cast<std::int64_t>(invited->expires_s) * 1000)}});
}

Result<std::string> Admin::dial_guest(const std::vector<std::string>& arguments) {
  if (arguments.size() != 2 || reception_ == nullptr)
    return fail(Errc::kInvalid, "dial-guest takes the id of an invitation, and an address");
  return reception_->dial(arguments[0], arguments[1]).map([] { return std::string("{}"); });
}

std::string Admin::invitations() const {
  const auto time = [](std::uint64_t s) {
    return s == 0 ? Json() : Json(utc_time(static_cast<std::int64_t>(s) * 1000));
  };
  Json list = Json::array();
  for (const auto& open : reception_ == nullptr ? std::vector<Invitations::Open>() : reception_->invitations()) {
    list.push_back({{"id", open.id}, {"issued", time(open.issued_s)}, {"expires", time(open.expires_s)}});
  }
  return text_of({{"host", config_.name}, {"invitations", std::move(list)}});
}

Result<std::string> Admin::withdraw(const std::vector<std::string>& arguments) {
  if (arguments.size() != 1) return fail(Errc::kInvalid, "withdraw takes the id of an invitation, or all");
  if (reception_ == nullptr) {
    return fail(Errc::kRefused, "this cluster has no invitations, since its configuration lists its hosts");
  }
  const auto count = reception_->withdraw(arguments[0]);
  if (!count) return tl::unexpected(count.error());
  return text_of({{"host", config_.name}, {"withdrawn", *count}});
}

Result<std::string> Admin::identity(const std::vector<std::string>& arguments) {
  if (arguments.size() != 1) return fail(Errc::kInvalid, "identity takes the name of a row");
  auto lent = identities_.lend(arguments[0], machine_time().mono_ms);
  if (!lent) return pass<IdentityPool::Lent>(std::move(lent));
  return text_of(Json{{"client", static_cast<std::uint64_t>(lent->event.client)},
                      {"boot", lent->event.boot},
                      {"sequence", lent->event.sequence},
                      {"previous", lent->previous},
                      {"host", config_.name},
                      {"time_ms", node_.time_ms()}});
}

Result<std::string> Admin::identity_done(const std::vector<std::string>& arguments) {
  std::uint64_t client = 0, boot = 0, sequence = 0;
  const auto use = arguments.size() != 4        ? IdentityPool::Use::kPut
                   : arguments[3] == "unused" ? IdentityPool::Use::kNone
                                              : IdentityPool::Use::kUnknown;
  const bool good = (arguments.size() == 3 || arguments.size() == 4) && parse_number(arguments[0], client) &&
                    parse_number(arguments[1], boot) && parse_number(arguments[2], sequence);
  if (!good) return fail(Errc::kInvalid, "identity-done takes an event, and what became of it");
  identities_.give_back({ClientId{client}, boot, sequence}, use);
  return std::string("{}");
}

}  // namespace kinfs::daemon
