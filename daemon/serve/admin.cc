#include "daemon/serve/admin.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <nlohmann/json.hpp>

#include "cluster/net/introduction.h"
#include "daemon/find/peer_finder.h"
#include "daemon/host/past/history.h"
#include "daemon/host/tree/held_blocks.h"
#include "daemon/serve/attention.h"
#include "daemon/serve/clocks.h"
#include "daemon/serve/levels.h"
#include "daemon/serve/loop_platform.h"
#include "daemon/serve/space.h"
#include "fs/past/times.h"
#include "fs/settle/finder.h"
#include "storage/base/hashed_bytes.h"
#include "storage/disk/damage.h"

namespace kinfs::daemon {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::int64_t kAnsweredLatelyMs = 2000;  // several probes
constexpr std::int64_t kRoomLatelyMs = 5000;      // how long after a save failed for lack of space
constexpr std::int64_t kSettleMs = 2500;          // longer than it takes to suspect a peer

/// Names in rows may be any bytes; JSON is UTF-8.
std::string text_of(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); }

std::string utc(std::int64_t wall_ms) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(static_cast<std::time_t>(wall_ms / 1000)));
}

template <class T>
bool parse_number(const std::string& text, T& out, int base = 10) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out, base);
  return error == std::errc() && end == text.data() + text.size() && !text.empty();
}

std::uint64_t value_of(NodeId id) { return static_cast<std::uint64_t>(id); }

/// Returns how many requests were refused or dropped under overload since start, and how many bytes are under way
/// now.
Json overload_of(const cluster::Node& node, const CutSwitch& sockets) {
  const auto& own = sockets.own_client_counters();
  const auto& others = sockets.client_counters();
  return {{"crowded", node.crowded()},
          {"bytes_under_way", node.bytes_under_way()},
          {"refused", node.counters().refused_busy + others.turned_away + others.held_back},
          {"turned_away", own.turned_away},
          {"cut_off", own.cut_off},
          {"held_back", own.held_back},
          {"dropped_late", own.dropped_late + others.dropped_late + node.counters().dropped_late},
          {"dropped_full", sockets.counters().dropped_full}};
}

Json line_of(const CutSwitch& sockets) {
  auto out = sockets.line != nullptr ? sockets.line->state() : Json::object();
  out["bytes_sent"] = sockets.counters().bytes_sent;
  out["bytes_received"] = sockets.counters().bytes_received;
  return out;
}

/// Whether saves failed and may fail again.
bool saves_fail(const FailedSaves& saves, std::int64_t now_ms) {
  return saves.all != saves.for_room || (saves.for_room != 0 && now_ms - saves.last_for_room_ms < kRoomLatelyMs);
}

template <class NameOf>
Json shown_host(const cluster::PeerView& peer, cluster::Time now, bool roams, NameOf name_of) {
  const bool heard = peer.last_heard_ms >= 0;
  const bool up = heard && !peer.suspected;
  std::vector<std::string> names;
  for (const auto node : peer.reached_by) names.push_back(name_of(node));
  std::sort(names.begin(), names.end());
  return {{"name", peer.member.name},
          {"address", peer.member.address},
          {"public_key", to_hex(peer.member.public_key)},
          {"state", up      ? "up"
                    : heard ? "down"
                            : "unseen"},
          {"last_seen", heard ? Json(utc(now.wall_ms - (now.real_ms() - peer.last_heard_ms))) : Json()},
          {"full", up && peer.full},
          {"roaming", roams},
          {"reached_by", peer.suspected ? names : std::vector<std::string>()},
          {"linked_with", names},
          {"hints", peer.hints},
          {"keeps_for_others", up ? peer.owes : 0},
          {"keeps_for_this", peer.owes_us ? Json(up ? *peer.owes_us : 0) : Json()},
          {"answers", peer.pongs},
          {"incomplete", up && peer.lacks}};
}

Json own_host(const Member& member, cluster::Time now, bool full, bool roams) {
  return {{"name", member.name}, {"address", member.address},     {"public_key", to_hex(member.public_key)},
          {"state", "up"},       {"last_seen", utc(now.wall_ms)}, {"full", full},
          {"roaming", roams},    {"reached_by", Json::array()}};
}

/// Returns null while another host answers, and if the time is not known.
Json alone_since(const cluster::Node& node, const PeerFinder* finder) {
  const auto all = node.peers();
  const auto is_up = [](const cluster::PeerView& peer) { return peer.last_heard_ms >= 0 && !peer.suspected; };
  if (finder == nullptr || finder->reached_ms() == 0 || all.empty() || std::ranges::any_of(all, is_up)) return {};
  return utc(finder->reached_ms());
}

Json hosts_of(const cluster::Node& node, cluster::Time now, bool is_full, const PeerFinder* finder) {
  Json hosts = Json::array();
  for (const auto& m : node.members()) {
    if (m.node == node.self()) hosts.push_back(own_host(m, now, is_full, node.roams(m.node)));
  }
  for (const auto& peer : node.peers()) {
    if (peer.member.node == node.self()) continue;
    hosts.push_back(shown_host(peer, now, node.roams(peer.member.node), [&](NodeId id) { return node.name_of(id); }));
    const auto at = finder != nullptr ? finder->reached_at(peer.member.node) : std::nullopt;
    hosts.back()["reached_at"] = at ? Json(*at) : Json();
  }
  std::sort(hosts.begin(), hosts.end(), [](const Json& a, const Json& b) { return a["name"] < b["name"]; });
  return hosts;
}

Json history_of(const History* history) {
  if (history == nullptr) return Json::object();
  const auto state = history->state();
  return {{"days", state.limits.days},
          {"complete_since", state.complete_ns == 0 ? Json() : Json(fs::exact_time(state.complete_ns))},
          {"shortened", state.is_shortened},
          {"disk_short", history->is_disk_short()},
          {"mass_changes", history->mass_changes().size()}};
}

Json disk_of(const Config& config, const StoreUsage& usage, bool full) {
  return {{"path", config.data_dir},
          {"total", usage.total_bytes},
          {"free", usage.free_bytes},
          {"rows", usage.rows_estimate},
          {"block_bytes", usage.block_bytes},
          {"full", full},
          {"room_after_s", config.reclaim_after_s}};
}

/// Returns how much of the shared directory a roaming host has.
Json own_copy_of(const cluster::Node& node, const Pins& pins, const PinProgress& progress) {
  std::uint32_t percent = 100;
  for (const auto& peer : node.peers()) {
    if (node.roams(node.self()) && !node.has_first_copy()) percent = std::min({percent, 99u, peer.given_percent});
  }
  Json paths = Json::array();
  for (const auto& path : pins.paths())
    paths.push_back({{"path", path}, {"found", !progress.not_found.contains(path)}});
  const auto room = node.room();
  const auto& obstacle = progress.obstacle;
  return {{"first_copy_percent", percent},
          {"room", room.bytes},
          {"short_of_room", room.is_short},
          {"awaits_import", room.is_deferred},
          {"files_not_here", room.files_not_here},
          {"pins", std::move(paths)},
          {"pinned_are_here", progress.is_done},
          {"pin_passes", progress.passes},
          {"pinned_files", progress.files},
          {"pinned_not_here", progress.files_missing},
          {"pinned_bytes_to_come", progress.bytes_to_come},
          {"obstacle", obstacle ? Json(obstacle->text) : Json()},
          {"is_stuck", obstacle && (obstacle->code == Errc::kNoSpace || obstacle->code == Errc::kCorrupt)}};
}

Json scrub_of(const cluster::Node& node) {
  const auto& c = node.counters();
  Json lost_parts = Json::array();
  for (const auto& [id, span] : node.lost_parts()) lost_parts.push_back({{"file", to_hex(id)}, {"span", span}});
  return {{"passes", c.scrub_passes},
          {"done", node.scrubbed()},
          {"blocks", c.blocks_scrubbed},
          {"rows", c.rows_scrubbed},
          {"damaged", c.blocks_damaged + c.rows_damaged},
          {"mended", c.blocks_restored + c.rows_restored},
          {"lost", c.rows_lost},
          {"lost_parts", std::move(lost_parts)},
          {"beyond_repair", node.beyond_repair() + node.rows_waiting()}};
}

/// Returns the damage to the database, and the damaged databases that were kept.
Json database_of(const cluster::Node& node, const std::string& data_dir) {
  return {{"damage", noted_damage(data_dir)},
          {"incomplete", node.incomplete()},
          {"partitions", kPartitions},
          {"lacks_blocks", node.lacks_blocks()},
          {"kept", kept_databases(data_dir)}};
}

/// Returns the hosts whose clock is wrong, and with which clock theirs was compared.
Json clocks_of(const cluster::Node& node, const std::string& self) {
  std::map<std::string, std::int64_t> ahead_ms{{self, 0}};
  for (const auto& peer : node.peers()) {
    if (peer.clock_ahead_ms && !peer.suspected) ahead_ms.emplace(peer.member.name, *peer.clock_ahead_ms);
  }
  const auto found = wrong_clocks(ahead_ms);
  Json wrong = Json::array();
  for (const auto& [name, ahead] : found.ahead_ms) wrong.push_back({{"host", name}, {"ahead_ms", ahead}});
  return {{"compared_with", found.has_majority ? Json() : Json(self)}, {"wrong", std::move(wrong)}};
}

/// Every host knows of the removals up to known_up_to, so their deletion markers are dropped.
Json removals_of(const cluster::Node& node) {
  const auto known = node.knows_members() ? node.horizon() : Hlc{};
  return {{"known_up_to", known == Hlc{} ? Json() : Json(utc(known.physical_ms()))},
          {"forgotten", node.counters().rows_reaped},
          {"blocks_reclaimed", node.counters().blocks_reclaimed}};
}

Json cluster_of(const cluster::Node& node, const Config& config, NodeId self) {
  const bool knows = node.knows_members();
  return {{"id", config.cluster_id},
          {"by_invitation", config.by_invitation},
          {"knows_members", knows},
          {"is_member", knows && node.layouts().is_member(self)},
          {"is_excused", knows && node.is_excused()},
          {"has_all_names", node.keeps_all_files()},
          {"has_left", node.has_left()}};
}

Json stolen_of(const cluster::Node& node) {
  const auto names = [&](const std::vector<NodeId>& hosts) {
    std::vector<std::string> out;
    out.reserve(hosts.size());
    for (const auto host : hosts) out.push_back(node.name_of(host));
    std::sort(out.begin(), out.end());
    return out;
  };
  Json out = Json::array();
  for (const auto& ban : node.bans()) {
    out.push_back({{"name", node.name_of(ban.node)},
                   {"id", fmt::format("{:016x}", value_of(ban.node))},
                   {"not_heard", names(ban.not_heard)},
                   {"older_release", names(ban.unable)},
                   {"let_in", names(ban.let_in)}});
  }
  return out;
}

/// Returns the hosts that keep a change of members from its end by being down, and the command that removes each.
Json down_hosts_of(const cluster::Node& node) {
  const auto awaited = node.layouts().missing(cluster::LayoutHistory::Step::kRead);
  Json out = Json::array();
  for (const auto& peer : node.peers()) {
    const auto& host = peer.member;
    if (!awaited.contains(host.node) || !peer.suspected || node.is_banned(host.node)) continue;
    const auto* force = node.needs_force(host.node) ? " --force" : "";
    out.push_back({{"host", host.name}, {"command", fmt::format("kinfs leave --lost {}{}", host.name, force)}});
  }
  return out;
}

/// Returns the current step of a change of members, and the hosts that it waits for.
template <class NameOf>
Json tasks_of(const cluster::Node& node, NameOf name_of) {
  using Step = cluster::LayoutHistory::Step;
  Json out = Json::array();
  const auto& layouts = node.layouts();
  if (!layouts.changing()) return out;
  const auto next = [&](Step step) {
    std::vector<std::string> names;
    for (const auto id : layouts.missing(step)) names.push_back(name_of(id));
    return names;
  };
  constexpr std::pair<Step, const char*> kSteps[] = {
      {Step::kAcked, "all are told"}, {Step::kSynced, "data is handed over"}, {Step::kRead, "reads go over"}};
  for (const auto& [step, words] : kSteps) {
    const auto names = next(step);
    if (names.empty()) continue;
    out.push_back({{"task", "change of members"}, {"step", words}, {"done", node.given()}, {"waits_for", names}});
    out.back()["down"] = down_hosts_of(node);
    // Before this step the obstacle may be that of an earlier change.
    if (const auto& said = node.obstacle(); said && step == Step::kSynced) {
      out.back()["obstacle"] = {{"host", name_of(said->node)}, {"error", said->error.text}};
    }
    break;
  }
  return out;
}

/// Takes the names of files out of a status.
std::string without_paths(const std::string& status) {
  auto all = Json::parse(status);
  auto& copy = all["own_copy"];
  for (auto& pin : copy["pins"]) pin["path"] = "(hidden)";
  if (copy["obstacle"].is_string()) copy["obstacle"] = "`kinfs status` tells root why";
  return text_of(all);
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

Admin::Admin(const Config& config, cluster::Node& node, const Store& store, Pins& pins, PinKeeper& pin_keeper,
             CutSwitch transport, const cluster::KeyPair& keys, Bytes run, std::function<FailedSaves()> failed_saves,
             Reception::Invite invite, Reception* reception, const KeyService* key_service)
    : config_(config),
      node_(node),
      store_(store),
      pins_(pins),
      pin_keeper_(pin_keeper),
      transport_(std::move(transport)),
      self_(cluster::node_id_of(keys.public_key)),
      client_keys_(cluster::client_keys_of(keys)),
      failed_saves_(std::move(failed_saves)),
      invite_(std::move(invite)),
      reception_(reception),
      key_service_(key_service),
      identities_(std::move(run)),
      started_ms_(machine_time().mono_ms) {}

std::vector<Command> Admin::commands() {
  using enum Access;
  const auto by = [this](auto method) { return answer_with(std::bind_front(method, this)); };
  const auto plain = [](auto run) { return answer_with([run](const Arguments&) { return run(); }); };
  return {
      {"status", kUsers, plain([this] { return status(); })},
      {fs::kPublicStatusCommand, kUsers, plain([this] { return status().map(without_paths); })},
      {"ring", kUsers, by(&Admin::ring)},
      {"counters", kUsers, plain([this] { return counters(); })},
      {"scrub", kUsers, plain([this] { return scrub(); })},
      {"forget-lost", kUsers, plain([this] { return node_.forget_lost(), std::string("{}"); })},
      {"pin", kUsers, answer_with([this](const Arguments& arguments) { return pin(arguments, true); })},
      {"unpin", kUsers, answer_with([this](const Arguments& arguments) { return pin(arguments, false); })},
      {"catch-up", kUsers, by(&Admin::catch_up)},
      {"has-blocks", kUsers, by(&Admin::has_blocks)},
      {"cut", kUsers, by(&Admin::set_cut)},
      {"heal", kUsers, plain([this] { return set_cut({}); })},
      {"line", kUsers, by(&Admin::set_line)},
      {cluster::kIntroductionCommand, kUsers, plain([this] { return others(); }), Command::When::kAtOnce},
      {cluster::kReadyCommand, kClients, plain([this] { return cluster::encode_ready(reach().reads); })},
      {"invite", kAdmins, by(&Admin::invite)},
      {"dial-guest", kAdmins, by(&Admin::dial_guest)},
      {"invitations", kUsers, plain([this] { return invitations(); })},
      {"withdraw", kAdmins, by(&Admin::withdraw)},
      {"identity", kUsers, by(&Admin::identity)},
      {"identity-done", kUsers, by(&Admin::identity_done)},
  };
}

Result<std::string> Admin::set_line(const std::vector<std::string>& arguments) {
  if (arguments.empty()) return status();
  return transport_.line->set(arguments).and_then([this] { return status(); });
}

Result<std::string> Admin::status() const {
  const auto now = machine_time();
  const auto& c = node_.counters();
  const auto usage = store_.usage();
  std::uint64_t hints = node_.only_here();
  for (const auto& peer : node_.peers()) hints += peer.member.node == self_ ? 0 : peer.hints;
  Json cut = Json::array();
  for (const auto node : transport_.cut()) cut.push_back(name_of(node));
  const bool full = usage.full || (usage.total_bytes != 0 && usage.free_bytes < usage.total_bytes / 50);
  const auto saves = failed_saves_();
  const auto quorum = node_.quorum();
  const auto database = database_of(node_, config_.data_dir);
  const auto cluster = cluster_of(node_, config_, self_);
  const auto clocks = clocks_of(node_, config_.name);
  auto attention = needs_attention(node_, config_.name,
                                   {.is_disk_full = full,
                                    .saves_fail = saves_fail(saves, now.mono_ms),
                                    .is_database_damaged = !database["damage"].get<std::string>().empty(),
                                    .has_kept_database = !database["kept"].empty(),
                                    .is_clock_wrong = !clocks.at("wrong").empty()});
  const auto line = line_of(transport_);
  if (line.value("paused", false)) attention.emplace_back("this host is paused; `kinfs resume` ends that");
  const bool has_http = key_service_ != nullptr && !key_service_->url().empty();
  if (has_http && !key_service_->trouble().empty()) attention.push_back(key_service_->trouble());
  const Json out = {
      {"safe", attention.empty()},
      {"attention", attention},
      {"hosts", hosts_of(node_, now, usage.full, finder_)},
      {"alone_since", alone_since(node_, finder_)},
      // Each hint is one row or block that an owner is known to lack.
      {"under_replicated", hints},
      {"hints", hints},
      {"only_here", node_.only_here()},
      {"withheld", node_.withheld()},
      {"own_copy", own_copy_of(node_, pins_, pin_keeper_.progress())},
      {"conflicts", nullptr},  // the command fills in how many its user may see
      {"tasks", tasks_of(node_, [this](NodeId id) { return name_of(id); })},
      {"disk", disk_of(config_, usage, full)},
      {"space", space_of(node_)},
      {"history", history_of(history_)},
      {"format", format_of(node_)},
      {"node",
       {{"name", config_.name}, {"id", fmt::format("{:016x}", value_of(self_))}, {"roaming", node_.roams(self_)}}},
      {"cluster", cluster},
      {"ring", node_.knows_members() ? Json::parse(ring({}).value_or("null")) : Json()},
      {"stolen", stolen_of(node_)},
      {"quorum", {{"n", quorum.n}, {"r", quorum.r}, {"w", quorum.w}, {"wanted", node_.layouts().base().replicas}}},
      {"cut", std::move(cut)},
      {"line", line},
      {"http", has_http ? Json(key_service_->url()) : Json()},
      {"degraded_puts", c.degraded_puts},
      {"degraded_reads", c.degraded_reads},
      {"failed_saves", saves.all},
      {"failed_for_room", saves.for_room},
      {"overload", overload_of(node_, transport_)},
      {"dot_clashes", c.dot_clashes},
      {"puts_beside_many", c.puts_beside_many},
      {"rows_surrendered", c.rows_surrendered},
      {"blocks_surrendered", c.blocks_surrendered},
      {"unreadable", c.unreadable},
      {"scrub", scrub_of(node_)},
      {"database", database},
      {"removals", removals_of(node_)},
      {"clocks", clocks},
      {"uptime_s", (now.mono_ms - started_ms_) / 1000}};
  return text_of(out);
}

Result<std::string> Admin::ring(const std::vector<std::string>& arguments) const {
  struct Share {
    std::string name;
    std::uint64_t first = 0, owned = 0;
    std::uint32_t weight = 1;
    std::string zone;
    bool roams = false;
  };
  std::map<NodeId, Share> shares;
  const auto& roles = node_.layouts().head().roles;
  for (const auto& m : node_.members()) {
    auto& share = shares[m.node];
    share.name = m.name;
    const auto role = roles.find(m.node);
    if (role == roles.end()) continue;
    share.weight = role->second.weight;
    share.zone = role->second.zone;
    share.roams = node_.roams(m.node);
  }
  for (std::uint32_t p = 0; p < kPartitions; ++p) {
    const auto owners = node_.owners(static_cast<std::uint16_t>(p));
    for (std::size_t i = 0; i < owners.size(); ++i) {
      auto& share = shares[owners[i]];
      if (i == 0) ++share.first;
      ++share.owned;
    }
  }
  Json hosts = Json::array();
  for (const auto& [id, s] : shares) {
    hosts.push_back({{"name", s.name},
                     {"id", fmt::format("{:016x}", value_of(id))},
                     {"first", s.first},
                     {"owned", s.owned},
                     {"weight", s.weight},
                     {"zone", s.zone},
                     {"roaming", s.roams}});
  }
  std::sort(hosts.begin(), hosts.end(), [](const Json& a, const Json& b) { return a["name"] < b["name"]; });
  Json out = {{"partitions", kPartitions},
              {"layout", {{"number", node_.layout().number}, {"hash", fmt::format("{:016x}", node_.layout().hash)}}},
              {"hosts", std::move(hosts)}};
  if (arguments.empty()) return text_of(out);
  std::uint32_t volume = 0;
  Bytes key;
  bool good = arguments.size() == 2 && parse_number(arguments[0], volume) && arguments[1].size() % 2 == 0;
  for (std::size_t i = 0; good && i < arguments[1].size(); i += 2) {
    unsigned byte = 0;
    good = parse_number(arguments[1].substr(i, 2), byte, 16);
    key.push_back(static_cast<char>(byte));
  }
  if (!good) return fail(Errc::kInvalid, "ring takes the number of a volume and a key in hexadecimal");
  const auto partition = partition_of(VolumeId{volume}, key);
  Json owners = Json::array();
  for (const auto node : node_.owners(shard_of(VolumeId{volume}, key))) owners.push_back(name_of(node));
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
                    {"daemon", {{"failed_saves", failed_saves_().all}, {"hashed_bytes", hashed_bytes.load()}}}};
  return text_of(out);
}

Result<std::string> Admin::scrub() {
  node_.scrub();
  return text_of(scrub_of(node_));
}

Result<std::string> Admin::pin(const std::vector<std::string>& arguments, bool on) {
  if (arguments.size() != 1) return fail(Errc::kInvalid, "pin and unpin take one path");
  const auto members = node_.members();
  const auto near =
      std::count_if(members.begin(), members.end(), [this](const Member& m) { return !node_.roams(m.node); });
  if (on && !node_.roams(self_) && near > node_.quorum().n) {
    return fail(Errc::kRefused, fmt::format("{0} is a near host, and keeps only its share of the large files; "
                                            "`kinfs nodes {0} --roaming yes` lets it pin",
                                            config_.name));
  }
  auto changed = on ? pins_.add(arguments[0]) : pins_.remove(arguments[0]);
  if (!changed) return pass(std::move(changed));
  pin_keeper_.pins_changed();
  return std::string("{}");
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

Result<std::string> Admin::has_blocks(const std::vector<std::string>& arguments) const {
  const Error wrong{Errc::kInvalid, "has-blocks takes the id of a file, a level, an index and a hash"};
  if (arguments.size() != 4) return tl::unexpected(wrong);
  const auto file_id = from_hex(arguments[0]), hash = from_hex(arguments[3]);
  Subtree subtree;
  const bool good = file_id && hash && hash->size() == subtree.hash.size() &&
                    parse_number(arguments[1], subtree.level) && subtree.level <= BlockTree::kMostLevels &&
                    parse_number(arguments[2], subtree.index);
  if (!good) return tl::unexpected(wrong);
  std::copy(hash->begin(), hash->end(), subtree.hash.begin());
  const auto found = look_for_blocks(node_, store_, *file_id, subtree);
  Json left = Json::array();
  for (const auto& below : found.value_or(std::vector<Subtree>())) {
    left.push_back(
        {arguments[0], std::to_string(below.level), std::to_string(below.index), to_hex(bytes_view(below.hash))});
  }
  return text_of({{"has", found.has_value()}, {"left", std::move(left)}});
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
  if (node_.roams(self_)) return cluster::encode_introduction({client_keys_, {}, /*ready=*/true, /*roams=*/true});
  if (transport_.line != nullptr && transport_.line->is_paused())
    return cluster::encode_introduction({client_keys_, {}, /*ready=*/true});
  std::vector<std::pair<std::pair<bool, std::uint64_t>, cluster::OtherHost>> ranked;
  for (const auto& peer : node_.peers()) {
    const auto& m = peer.member;
    if (m.node == self_ || node_.roams(m.node) || node_.is_banned(m.node)) continue;
    const bool down = peer.last_answered_ms < 0 || peer.suspected;
    ranked.push_back({{down, value_of(m.node) - value_of(self_)}, {m.name, m.address, m.public_key}});
  }
  std::sort(ranked.begin(), ranked.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  const auto [reads, settled] = reach();
  cluster::Introduction out{client_keys_, {}, reads || settled};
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
  return text_of(Json{{"word", invited->word}, {"expires", utc(static_cast<std::int64_t>(invited->expires_s) * 1000)}});
}

Result<std::string> Admin::dial_guest(const std::vector<std::string>& arguments) {
  if (arguments.size() != 2 || reception_ == nullptr)
    return fail(Errc::kInvalid, "dial-guest takes the id of an invitation, and an address");
  return reception_->dial(arguments[0], arguments[1]).map([] { return std::string("{}"); });
}

std::string Admin::invitations() const {
  const auto time = [](std::uint64_t s) { return s == 0 ? Json() : Json(utc(static_cast<std::int64_t>(s) * 1000)); };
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
