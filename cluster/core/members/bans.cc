#include "cluster/core/members/bans.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace kinfs::cluster {
namespace {
// The node that made a ban excuses the host at once. The others give it time, and take turns after that: each excuse
// is a layout of its own.
constexpr std::int64_t kExcuseAfterMs = 3000;
constexpr std::int64_t kExcuseTurnMs = 500;

/// Returns the hosts that `host` let in, as far as the active layouts tell.
std::set<NodeId> let_in_by(const LayoutHistory& history, NodeId host) {
  std::set<NodeId> out;
  for (const auto* record : history.active()) {
    for (const auto& [node, role] : record->roles) {
      if (role.part == Role::Part::kMember && role.part_said.by == host && node != host) out.insert(node);
    }
  }
  return out;
}
}  // namespace

void BanKeeper::start(const NodeMeta& meta) {
  if (run_.bug(PlantedBug::kForgetBans)) return;
  auto bans = meta.bans;
  for (auto& [node, ban] : bans) ban.heard.insert(run_.config.self);
  (void)adopt(std::move(bans));
}

Result<NodeId> BanKeeper::find(const std::string& host, bool is_theft) const {
  std::vector<std::string> described;
  std::vector<NodeId> members;
  NodeId found{};
  for (const auto& m : ring_.peers.members()) {
    if (m.name != host && id_in_hex(m.node) != host) continue;
    found = m.node;
    const bool is_near = ring_.placement.history().waits_for(m.node) && !ring_.placement.head().roams(m.node);
    if (is_near && !ring_.bans.has(m.node)) members.push_back(m.node);
    const auto* part = ring_.bans.has(m.node)                        ? "shut out already"
                       : ring_.placement.history().is_member(m.node) ? "a member"
                                                                     : "a former member";
    described.push_back(fmt::format("{} is {}", id_in_hex(m.node), part));
  }
  if (described.empty()) return fail(Errc::kNotFound, "no host of this cluster is or was called " + host);
  if (described.size() == 1) return found;
  if (!is_theft && members.size() == 1 && members.front() != run_.config.self && !ring_.peers.healthy(members.front()))
    return members.front();
  // A guess could shut out the machine that has replaced the stolen one, and nothing takes that back.
  return fail(Errc::kInvalid,
              fmt::format("several hosts are or were called {}, so name the one to shut out by its id: {}", host,
                          fmt::join(described, ", ")));
}

void BanKeeper::ban(const Asker& asker, const ChangeMemberRequest& request) {
  const auto& host = request.host;
  const bool is_theft = request.change == ChangeMemberRequest::Change::kBan;
  const auto node = find(host, is_theft);
  if (!node) return net_.answer(run_.new_id(), asker, node.error());
  if (*node == run_.config.self) {
    return net_.answer(
        run_.new_id(), asker,
        Error{Errc::kRefused, host + " is this host: run `kinfs leave`, or remove it on another member"});
  }
  if (auto error = is_theft ? std::nullopt : membership_.objection_to_remove(*node, request.force))
    return net_.answer(run_.new_id(), asker, std::move(*error));
  Ban ban;
  ban.is_theft = is_theft || run_.bug(PlantedBug::kDistrustRemoved);
  for (const auto& [member, role] : ring_.placement.history().head().roles) ban.known.insert(member);
  (void)adopt(kinfs::merge(ring_.bans.all(), {{*node, std::move(ban)}}));
  excuse_at_ms_ = run_.now.mono_ms;
  save([this, asker](const std::optional<Error>& error) {
    if (!error) return net_.answer(run_.new_id(), asker, membership_.admitted());
    const auto* what = "this host has shut it out, but could not save that yet, and goes on trying: ";
    net_.answer(run_.new_id(), asker, Error{Errc::kTimeout, what + error->text});
  });
}

void BanKeeper::heard(const Message& message) {
  ring_.own_bans(this).note(message);
  if (run_.bug(PlantedBug::kGossipBans) && !std::holds_alternative<Gossip>(message.body)) return;
  // A host that was removed as lost may be in the wrong hands, and must not shut the members out.
  if (membership_.known() && !membership_.shows_to(message.from)) return;
  take(message.bans);
}

void BanKeeper::take(const Bans& bans) {
  if (!bans.empty() && adopt(kinfs::merge(ring_.bans.all(), bans))) save();
}

bool BanKeeper::would_ban_sender(const Message& message, const LayoutHistory& theirs) const {
  auto all = with_accomplices(kinfs::merge(ring_.bans.all(), message.bans), ring_.placement.history());
  return with_accomplices(std::move(all), theirs).contains(message.from);
}

void BanKeeper::look_at_layouts() {
  if (!ring_.bans.all().empty() && adopt(ring_.bans.all())) save();
}

Bans BanKeeper::with_accomplices(Bans bans, const LayoutHistory& history) const {
  if (run_.bug(PlantedBug::kTrustAccomplices)) return bans;
  std::vector<NodeId> next;
  next.reserve(bans.size());
  for (const auto& [node, ban] : bans) {
    if (ban.is_theft) next.push_back(node);
  }
  while (!next.empty()) {
    const auto known = bans.at(next.back()).known;
    const auto guests = let_in_by(history, next.back());
    next.pop_back();
    for (const auto node : guests) {
      if (known.contains(node) || (bans.contains(node) && bans.at(node).is_theft)) continue;
      bans = kinfs::merge(bans, {{node, Ban{known, {}}}});
      next.push_back(node);
    }
  }
  return bans;
}

bool BanKeeper::adopt(Bans next) {
  next = with_accomplices(std::move(next), ring_.placement.history());
  next.erase(run_.config.self);
  if (next == ring_.bans.all()) return false;
  const auto count = [this] { return ring_.bans.all().size() + ring_.bans.thefts(); };
  const auto before = count();
  ring_.own_bans(this).set(std::move(next));
  if (count() == before) return true;
  effects_.say_members();
  tell_all();  // before the save, which may fail
  return true;
}

void BanKeeper::save(const std::function<void(std::optional<Error>)>& done) {
  save_at_ms_.reset();
  auto saved = ring_.bans.all();
  bool is_news = false;
  for (auto& [node, ban] : saved) is_news |= ban.heard.insert(run_.config.self).second;
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this, done](const Error& error) {
    save_at_ms_ = run_.now.mono_ms + kSaveAgainMs;
    if (done) done(error);
  });
  effects_.save(origin, {.meta = disk_.dots.with_bans(this, saved)});
  effects_.after_sync(origin, [this, saved = std::move(saved), is_news, done] {
    ring_.own_bans(this).set(kinfs::merge(ring_.bans.all(), saved));
    if (is_news) tell_all();
    if (done) done(std::nullopt);
    tick();
  });
}

/// Gossip is answered, so this also fetches the layouts, and the word of the others that they have heard.
void BanKeeper::tell_all() { membership_.tell_all(run_.new_id()); }

std::optional<NodeId> BanKeeper::to_excuse() const {
  const auto& roles = ring_.placement.history().head().roles;
  for (const auto& [node, ban] : ring_.bans.all()) {
    const auto role = roles.find(node);
    if (role != roles.end() && role->second.part != Role::Part::kExcused && ring_.placement.history().waits_for(node)) {
      return node;
    }
  }
  return std::nullopt;
}

void BanKeeper::tick() {
  if (save_at_ms_ && run_.now.mono_ms >= *save_at_ms_) save();
  const auto node = run_.config.members_grow ? to_excuse() : std::nullopt;
  if (!node) return excuse_at_ms_.reset();
  if (!excuse_at_ms_) {
    const auto& hosts = ring_.placement.hosts();
    const auto turn = std::distance(hosts.begin(), hosts.lower_bound(run_.config.self));
    excuse_at_ms_ = run_.now.mono_ms + kExcuseAfterMs + turn * kExcuseTurnMs;
  }
  if (run_.now.mono_ms >= *excuse_at_ms_) membership_.excuse(*node);
}

std::vector<BanView> BanKeeper::view() const {
  const auto& history = ring_.placement.history();
  const auto counts = [&](NodeId node) { return history.waits_for(node) && !ring_.bans.has(node); };
  std::vector<BanView> out;
  for (const auto& [node, ban] : ring_.bans.all()) {
    auto& view = out.emplace_back();
    view.node = node;
    view.is_theft = ban.is_theft;
    view.ends_tokens = ban.is_theft || (history.head().roles.contains(node) && history.head().roles.at(node).roams);
    for (const auto host : ring_.placement.hosts()) {
      if (!counts(host) || ban.heard.contains(host)) continue;
      (ring_.peers.format_of(host) != kFormatNumber ? view.unable : view.not_heard).push_back(host);
    }
    for (const auto host : let_in_by(history, node)) {
      if (counts(host) && host != run_.config.self) view.let_in.push_back(host);
    }
  }
  return out;
}

}  // namespace kinfs::cluster
