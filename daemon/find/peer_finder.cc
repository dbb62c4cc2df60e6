#include "daemon/find/peer_finder.h"

#include <algorithm>

#include "cluster/net/names.h"
#include "daemon/base/status.h"
#include "daemon/host/status/attention.h"
#include "fs/format/fields.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kAddressesCallMs = 10'000;
constexpr std::size_t kMostAskedMembers = 64;
constexpr std::size_t kMostAnnouncedFrom = 4;
constexpr std::int64_t kSaveAddressesAgainMs = 60'000;  // after a failure

struct AddressFile {
  std::int64_t reached_ms = 0;
  std::vector<AddressEntry> entries;
  std::vector<Sighting> seen;
  static constexpr int kFirstFields = 2;
  static auto fields(auto& v) { return std::tie(v.reached_ms, v.entries, v.seen); }
};

std::pair<std::string, std::uint16_t> parts_of_address(const std::string& address) {
  return parse_address(address).value_or(std::pair<std::string, std::uint16_t>());
}

}  // namespace

bool PeerFinder::Backoff::is_due(std::int64_t now_ms) {
  if (now_ms < next_ms) return false;
  pause_ms = std::clamp(2 * pause_ms, first_ms, most_ms);
  next_ms = now_ms + pause_ms;
  return true;
}

PeerFinder::PeerFinder(cluster::EventLoop& loop, const Config& config, Host& host, cluster::ZmqTransport& transport,
                       Platform& platform, std::function<bool()> is_paused)
    : config_(config),
      host_(host),
      transport_(transport),
      platform_(platform),
      is_paused_(std::move(is_paused)),
      file_(config.data_dir + "/addresses"),
      self_(host.node().self()) {
  const auto stored = read_whole_file(file_, 4 << 20).and_then(fs::unpack<AddressFile>).value_or(AddressFile{});
  for (const auto& entry : stored.entries) book_.merge(entry, entry.node);
  reached_ms_ = saved_reached_ms_ = stored.reached_ms;
  last_seen_ = LastSeen(stored.seen, platform.now());
  look_at_peers();
  const auto members = host.node().members();
  const auto& own = *std::ranges::find(members, self_, &Member::node);
  own_key_ = own.public_key;
  // A cluster on loopback, or at one chosen address, is meant to stay there.
  const auto own_host = parts_of_address(own.address).first;
  const bool listens_everywhere = !check_dialled(config.listen);
  if (listens_everywhere && cluster::is_shareable(own_host) && own_host != "localhost") {
    interfaces_.emplace(loop, [this] { interfaces_changed(); });
    if (config.discovery)
      beacon_.emplace(loop, parts_of_address(config.listen).second, std::bind_front(&PeerFinder::heard, this));
  }
  tell_own_addresses();
}

std::vector<Command> PeerFinder::commands() {
  auto meeting =
      command_for<MeetCall>([this](const Call&, const auto& request, const auto& respond) { respond(meet(request)); },
                            Command::When::kAtOnce);
  meeting.access = Access::kAdmins;
  const auto limit = command_for<FloorLimitCall>(
      [this](const Call&, const auto&, const auto& respond) { respond(FloorLimit{host_.node().floor_limit().value}); },
      Command::When::kAtOnce);
  return {command_for<AddressesCall>(std::bind_front(&PeerFinder::answer, this), Command::When::kAtOnce), meeting,
          limit};
}

void PeerFinder::report(Status& status) const {
  const auto all = host_.node().peers();
  for (const auto& peer : all) {
    const auto shown = std::ranges::find(status.hosts, to_hex(peer.member.public_key), &Status::Host::public_key);
    if (shown == status.hosts.end()) continue;
    const auto ends = transport_.ends_of(peer.member.node);
    shown->reached_at = ends.dialled;
    if (ends.is_refused && !status.cluster.is_shut_out) report_own_removal(peer.member.name, status);
    last_seen_.complete(peer.member.node, platform_.now(), *shown);
  }
  const auto answers = [](const Status::Host& other) { return !other.is_self && other.is_up(); };
  if (reached_ms_ != 0 && !all.empty() && std::ranges::none_of(status.hosts, answers))
    status.alone_since = utc_time(reached_ms_);
}

void PeerFinder::tick() {
  look_at_peers();
  save();
  if (is_paused_()) return;
  announce();
  exchange();
}

// --- What this host sees ---

void PeerFinder::look_at_peers() {
  const auto now = platform_.now();
  auto before = std::exchange(peers_, {});
  std::int64_t heard_ms = -1;
  auto views = host_.node().peers();
  last_seen_.look(views, now);
  for (auto& view : views) {
    const auto node = view.member.node;
    if (!host_.node().shows_to(node) || host_.node().is_banned(node)) continue;
    const bool is_new = !peers_.insert(before.extract(node)).inserted;
    auto& peer = peers_[node];
    peer.member = std::move(view.member);
    if (is_new) tell_transport(node);
    const bool is_up = view.last_answered_ms >= 0 && !view.suspected;
    if (std::exchange(peer.is_up, is_up) && !is_up) {
      peer.waking.restart();
      announcing_.restart();
      asking_.restart();
    }
    peer.is_told &= is_up;
    if (is_up) heard_ms = std::max(heard_ms, view.last_heard_ms);
    if (is_up) look_at_ends(peer);
  }
  if (heard_ms >= 0) reached_ms_ = now.wall_ms - (now.real_ms() - heard_ms);
  is_unsaved_ |= std::abs(reached_ms_ - saved_reached_ms_) > (heard_ms >= 0 ? LastSeen::kSaveAfterMs : 0);
  is_unsaved_ |= last_seen_.lags(LastSeen::kSaveAfterMs);
}

void PeerFinder::look_at_ends(Peer& peer) {
  const auto node = peer.member.node;
  const auto before = std::exchange(peer.ends, transport_.ends_of(node));
  const auto see = [&](const std::string& address) {
    if (!book_.see(node, address, cluster::EventLoop::wall_ms())) return;
    is_unsaved_ = true;
    tell_transport(node);
  };
  // A router that forwards the peer's port may have a new public address, which the peer itself does not know.
  if (peer.ends.source != before.source)
    see(cluster::address_of(peer.ends.source, parts_of_address(peer.member.address).second));
  if (peer.ends.dialled && peer.ends.dialled != before.dialled) see(*peer.ends.dialled);
}

std::vector<cluster::InterfaceAddress> PeerFinder::own_addresses() const {
  auto out = interfaces_ ? interfaces_->now() : std::vector<cluster::InterfaceAddress>();
  const bool has_ipv6 = parts_of_address(config_.listen).first.starts_with('[');
  std::erase_if(out, [&](const cluster::InterfaceAddress& own) { return own.is_ipv6() && !has_ipv6; });
  return out;
}

void PeerFinder::tell_own_addresses() {
  std::vector<std::string> all;
  for (const auto& own : own_addresses())
    all.push_back(cluster::address_of(own.host, parts_of_address(config_.listen).second));
  if (!book_.tell(self_, std::move(all), cluster::EventLoop::wall_ms())) return;
  is_unsaved_ = true;
  for (auto& [node, peer] : peers_) peer.is_told = false;
}

/// The node wakes, so that it finds out at once which members it has lost, and dials those that were away.
void PeerFinder::interfaces_changed() {
  tell_own_addresses();
  announcing_.restart();
  // Each container that starts brings an interface with a link-local address.
  auto routed = interfaces_->now();
  std::erase_if(routed, [](const cluster::InterfaceAddress& own) { return !cluster::is_shareable(own.host); });
  if (std::exchange(routed_, routed) == routed) return;
  for (auto& [node, peer] : peers_) {
    peer.waking.restart();
    tell_transport(node);
  }
  host_.node().wake(platform_.now());
}

void PeerFinder::tell_transport(NodeId node) {
  auto all = book_.addresses(node);
  const auto& peer = peers_.at(node);
  all.insert(all.end(), peer.announced_from.begin(), peer.announced_from.end());
  all.insert(all.end(), peer.invited_from.begin(), peer.invited_from.end());
  transport_.set_addresses(node, std::move(all));
}

// --- In the LAN ---

void PeerFinder::announce() {
  const auto is_up = [](const auto& one) { return one.second.is_up; };
  if (!beacon_ || std::ranges::all_of(peers_, is_up) || !announcing_.is_due(cluster::EventLoop::mono_ms())) return;
  std::set<std::uint16_t> ports;
  for (const auto& [node, peer] : peers_) {
    const auto told = book_.entry(node).told.addresses;
    if (!peer.is_up) ports.insert(parts_of_address(told.empty() ? peer.member.address : told.front()).second);
  }
  beacon_->announce(own_key_ + config_.cluster_id, own_addresses(), ports);
}

void PeerFinder::heard(ByteView datagram, const std::string& from) {
  for (auto& [node, peer] : peers_) {
    if (!is_announcement_of(datagram, peer.member.public_key + config_.cluster_id)) continue;
    auto& all = peer.announced_from;
    const bool is_known = std::erase(all, from) != 0;
    all.insert(all.begin(), from);
    all.resize(std::min(all.size(), kMostAnnouncedFrom));
    if (!is_known) tell_transport(node);
    const bool is_news = !is_known && from != peer.ends.dialled;
    if (is_paused_() || (peer.is_up && !is_news) || !peer.waking.is_due(cluster::EventLoop::mono_ms())) return;
    // This host's own firewall may be the one that lets a connection in.
    if (!peer.is_up && is_news) announcing_.restart();
    tell_transport(node);
    return host_.node().wake(platform_.now());
  }
}

// --- From other members ---

void PeerFinder::exchange() {
  std::vector<NodeId> up;
  for (auto& [node, peer] : peers_) {
    if (!peer.is_up) continue;
    up.push_back(node);
    if (!std::exchange(peer.is_told, true)) call(node);
  }
  if (!up.empty() && up.size() < peers_.size() && asking_.is_due(cluster::EventLoop::mono_ms()))
    call(up[asked_++ % up.size()]);
}

void PeerFinder::call(NodeId node) {
  Entries entries{book_.entry(self_)};
  for (const auto& [other, peer] : peers_) {
    if (!peer.is_up && entries.size() <= kMostAskedMembers) entries.push_back(book_.entry(other));
  }
  const auto done = [this, node](const std::optional<Result<Entries>>& got) {
    if (!peers_.contains(node)) return;
    if (got) return take(got->value_or(Entries()), node);
    peers_.at(node).is_told = false;
  };
  host_.peers().call<AddressesCall>(node, entries, kAddressesCallMs, done);
}

void PeerFinder::answer(const Call& call, const Entries& theirs, const Respond<AddressesCall>& respond) {
  if (call.caller != Caller::kPeer) return respond(fail(Errc::kInvalid, "addresses takes the entries of a member"));
  take(theirs, call.peer);
  Entries out{book_.entry(self_)};
  for (const auto& entry : theirs) {
    if (entry.node != self_ && book_.entry(entry.node) != entry) out.push_back(book_.entry(entry.node));
  }
  respond(out);
}

void PeerFinder::take(const Entries& entries, NodeId from) {
  for (const auto& entry : entries) {
    if (!peers_.contains(entry.node) || !book_.merge(entry, from)) continue;
    is_unsaved_ = true;
    tell_transport(entry.node);
  }
}

// --- From a person ---

Result<MeetResponse> PeerFinder::meet(const MeetRequest& inviter) {
  const auto& numbers = inviter.numeric_addresses;
  const auto is_numeric = [](const std::string& one) {
    return check_dialled(one) && cluster::is_number(parts_of_address(one).first);
  };
  if (inviter.public_key.size() != cluster::kKeyBytes || !check_name(inviter.name) || !check_dialled(inviter.address) ||
      !std::ranges::all_of(numbers, is_numeric))
    return fail(Errc::kInvalid, "the code has no valid name, address or key; ask for another one");
  const auto node = cluster::node_id_of(inviter.public_key);
  host_.node().wake(platform_.now());
  const auto has_met = host_.node().meet(node);
  if (!has_met) return tl::unexpected(has_met.error());
  const auto members = host_.node().members();
  if (std::ranges::count(members, node, &Member::node) == 0) {
    transport_.set_members({Member{node, inviter.name, inviter.address, inviter.public_key}});
  } else if (peers_.contains(node) && peers_.at(node).invited_from != numbers) {
    // A member may have moved while this host was away.
    peers_.at(node).invited_from = numbers;
    tell_transport(node);
  }
  return MeetResponse{*has_met};
}

// --- On disk ---

Bytes PeerFinder::content_to_store() {
  AddressFile out{reached_ms_, {book_.entry(self_)}, last_seen_.to_store()};
  for (const auto& [node, peer] : peers_) out.entries.push_back(book_.entry(node));
  return fs::pack(out);
}

void PeerFinder::save() {
  if (!is_unsaved_ || is_saving_ || cluster::EventLoop::mono_ms() < next_save_ms_) return;
  is_unsaved_ = false;
  is_saving_ = true;
  saved_reached_ms_ = reached_ms_;
  const auto write = [file = file_, content = content_to_store()] {
    return write_whole_file(file, content, 0600).map([] { return Bytes(); });
  };
  spawn(host_.compute(write), [this](const Result<Bytes>& done) {
    is_saving_ = !done && done.error().code == Errc::kTimeout;  // the host closes, and the thread still writes
    is_unsaved_ |= !done;
    if (!done) next_save_ms_ = cluster::EventLoop::mono_ms() + kSaveAddressesAgainMs;
  });
}

void PeerFinder::close() {
  if (!is_saving_ && (is_unsaved_ || reached_ms_ != saved_reached_ms_ || last_seen_.lags(0)))
    (void)write_whole_file(file_, content_to_store(), 0600);
}

}  // namespace kinfs::daemon
