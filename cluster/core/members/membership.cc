#include "cluster/core/members/membership.h"

#include <strings.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr const char* kToReturn =
    "to add it to the cluster again, run `kinfs reset --force` on it, and invite it. That sets its data directory "
    "aside; do not delete it, since `kinfs export` can get unsent changes out of it";
constexpr std::int64_t kAskPauseMs = 100;
constexpr std::int64_t kSpreadMs = 2000;
constexpr std::int64_t kFirstWordMs = 3000;  // after a start; a host that runs has answered by then
constexpr std::size_t kMaxActive = 8;  // layouts; each write has to reach its quorum in all of them

Error busy(std::string text) { return {Errc::kBusy, std::move(text)}; }
Error refused(std::string text) { return {Errc::kRefused, std::move(text)}; }

/// A daemon sets no limit. The simulator does, to keep keys on the ring with a few hosts, as large clusters have them.
PlacementRule wanted_rule(const NodeConfig& config, std::size_t hosts) {
  return std::min(config.rule, rule_for(hosts));
}

Role::Part part_of(const LayoutHistory& history, NodeId node) {
  const auto role = history.head().roles.find(node);
  return role == history.head().roles.end() ? Role::Part::kMember : role->second.part;
}
}  // namespace

void Membership::start(NodeMeta& meta) {
  const auto& config = run_.config;
  started_ms_ = run_.now.mono_ms;
  const auto first = [&](std::uint64_t number, const std::vector<Member>& members,
                         PlacementRule rule = PlacementRule::kRing) {
    if (!config.roaming.empty()) rule = std::max(rule, PlacementRule::kRowsEverywhere);
    rule = std::min(rule, rule_for(members.size()));
    set_layouts(LayoutHistory(first_layout(number, config.quorum.n, members, rule, config.roaming)), members);
  };
  if (!config.members_grow) return first(config.layout_number, config.members, config.rule);
  // The clock, which the configuration's incarnation comes from, may have been ahead at an earlier start.
  for (const auto& m : meta.members) {
    if (m.node != config.self) continue;
    ring_.own_peers(this).say_after(m.incarnation);
    stored_incarnation_ = m.incarnation;
  }
  if (meta.layouts.base.id.number != 0) {
    set_layouts(LayoutHistory(meta.layouts), meta.members);
  } else if (meta.layout_number > config.layout_number) {
    first(meta.layout_number, meta.members);
  } else if (config.layout_number != 0) {
    const bool all_own_all = config.members.size() <= config.quorum.n;
    first(config.layout_number, config.members, all_own_all ? kCommonRule : std::max(config.rule, kCommonRule));
  }
  begun_ = 1;
  first_incarnation_ = ring_.peers.own().incarnation;
  // The configuration describes this host best. It must be on disk before others are told.
  if (known()) meta = disk_.dots.with_members(this, history().layouts(), ring_.peers.members());
}

void Membership::started() {
  saved_ = std::max<std::uint64_t>(saved_, 1);
  saving_ = false;
  on_disk_.merge(history(), {});
}

std::string Membership::name_of(NodeId node) const {
  for (const auto& member : ring_.peers.members()) {
    if (member.node == node) return member.name;
  }
  return "a host that is not a member of this cluster";
}

std::optional<Error> Membership::serves_nothing() const {
  if (known() && is_member()) return std::nullopt;
  const auto part = known() ? part_of(history(), run_.config.self) : part_elsewhere_;
  if (!known() && part != Role::Part::kMember) {
    return refused(
        "this host left its cluster, or was taken for lost, and its data directory has been replaced since: " +
        std::string(kToReturn));
  }
  if (!known()) {
    return Error{run_.now.mono_ms - started_ms_ < kFirstWordMs ? Errc::kBusy : Errc::kUnavailable,
                 "this host has not yet heard from its cluster who the members are"};
  }
  if (part == Role::Part::kExcused) {
    return refused(
        "this host was taken for lost, and is no longer a member of its cluster. It still sends the changes that it "
        "kept for other hosts: leave kinfsd running until 'kinfs status' here shows under-replicated 0. Then, " +
        std::string(kToReturn));
  }
  return busy("this host is leaving its cluster, or has left it: use one of the other hosts");
}

bool Membership::is_excused() const { return part_of(history(), run_.config.self) == Role::Part::kExcused; }

bool Membership::is_alone() const { return known() && ring_.placement.hosts().size() == 1 && !history().changing(); }

bool Membership::has_left() const {
  // A laptop that is away gets the same from the owners, when it compares.
  const auto can_wait = [this](NodeId target) {
    return target == kWithheld || target == kShrunk || history().can_go_without(target);
  };
  return known() && !is_member() && !history().changing() && base_elsewhere_ == history().base().id &&
         std::ranges::all_of(disk_.store.hint_targets(), can_wait);
}

Membership::Serving Membership::serves_unknown(const LayoutId& layout) const {
  const bool may_come = run_.config.members_grow && layout.number > history().base().id.number;
  return may_come && !history().is_active(layout) ? Serving::kDefer : Serving::kRefuse;
}

Membership::Serving Membership::serves_read(const LayoutId& layout, NodeId from) const {
  if (!known() || !history().is_active(layout)) return serves_unknown(layout);
  return history().serves_read(layout, from, run_.config.self) ? Serving::kServe : Serving::kRefuse;
}

Membership::Serving Membership::serves_write(const LayoutId& layout) const {
  const auto& h = history();
  const bool serves = layout == h.head().id || (h.changing() && h.follows(layout, h.floor()));
  return known() && serves ? Serving::kServe : serves_unknown(layout);
}

// --- Changes ---

std::optional<Error> Membership::objection() const {
  if (!run_.config.members_grow) {
    return refused(
        "the hosts of this cluster are listed in its configuration, and cannot change: hosts can join and leave only a "
        "cluster that kinfs init has made");
  }
  if (!is_member()) return refused("this host is leaving its cluster, or has left it: ask another one");
  if (making_) return busy("another change of members is being saved; try again in a moment");
  if (!on_disk()) return busy("the last change of members is not on disk yet; try again in a moment");
  return std::nullopt;
}

std::optional<Error> Membership::too_many() const {
  if (history().active().size() < kMaxActive) return std::nullopt;
  return busy("several changes of members are under way, and wait for hosts that are away: see 'kinfs status'");
}

std::optional<Error> Membership::objection(const Member& member) const {
  if (auto error = objection()) return error;
  if (auto error = too_many()) return error;
  for (const auto& m : ring_.peers.members()) {
    // An excused host may come back under its old name, with another key, before that change has ended.
    if (!history().waits_for(m.node) || m.node == member.node) continue;
    const auto if_anew =
        "; if this is the same machine with a new key, first remove the old member, on another host: 'kinfs "
        "remove-host " +
        m.name + "'";
    // Host names ignore case, and so do the names of siblings.
    if (::strcasecmp(m.name.c_str(), member.name.c_str()) == 0) {
      return Error{Errc::kExists,
                   "there is a host " + m.name + " in this cluster already; choose another name with --name" + if_anew};
    }
    // Laptops in two homes may have the same private address.
    if (m.address == member.address && !ring_.placement.head().roams(m.node)) {
      return Error{Errc::kExists, m.name + " has the address " + m.address + " already" + if_anew};
    }
  }
  const auto role = history().head().roles.find(member.node);
  if (role != history().head().roles.end() && role->second.part == Role::Part::kExcused) {
    return refused(
        "this host was removed from the cluster as lost, and its data may be out of date: give it a new key and an "
        "empty data directory, and invite it again");
  }
  return std::nullopt;
}

void Membership::admit(const Asker& asker, AdmitRequest request) {
  const auto members = ring_.peers.members();
  const auto& member = request.member;
  if (ring_.bans.has(member.node)) {
    return net_.answer(run_.new_id(), asker, refused("the key of this host is shut out: " + std::string(kToReturn)));
  }
  const auto known_as =
      std::find_if(members.begin(), members.end(), [&](const Member& m) { return m.node == member.node; });
  if (run_.config.members_grow && known() && history().is_member(member.node) && known_as != members.end()) {
    // A retry, whose answer was lost.
    if (known_as->name == member.name) {
      return net_.answer(run_.new_id(), asker, admitted());
    }
    return net_.answer(run_.new_id(), asker,
                       refused("this host is a member already, and is called " + known_as->name +
                               ": go on with kinfs join --name " + known_as->name));
  }
  // A new server may have got its layouts from a laptop that was away when this one joined.
  const bool is_stranger = request.roams && request.floor_limit && !history().head().roles.contains(member.node);
  auto error = request.only_asks && !is_stranger ? refused("this host is no longer a member") : objection(member);
  if (error) return net_.answer(run_.new_id(), asker, std::move(*error));
  Role role;
  role.roams = request.roams;
  role.weight = member.weight;
  role.zone = member.zone;
  role.floor_limit = request.floor_limit;
  make(asker, member.node, role, {member});
}

Result<NodeId> Membership::find(const std::string& host) const {
  std::vector<NodeId> found;
  for (const auto& m : ring_.peers.members()) {
    const auto id = static_cast<std::uint64_t>(m.node);
    Bytes bytes;
    for (int shift = 56; shift >= 0; shift -= 8) bytes.push_back(static_cast<char>(id >> shift));
    const bool is_meant = m.name == host || to_hex(bytes) == host;
    if (is_meant && ring_.placement.hosts().contains(m.node)) found.push_back(m.node);
  }
  // An excused host may still be in a layout while another has its name.
  const auto stays = [this](NodeId node) { return history().waits_for(node); };
  if (std::any_of(found.begin(), found.end(), stays)) std::erase_if(found, std::not_fn(stays));
  if (found.empty()) return fail(Errc::kNotFound, "no host of this cluster is called " + host);
  if (found.size() > 1) {
    return fail(Errc::kInvalid, "several hosts are called " + host + ": name one by its id, see 'kinfs nodes'");
  }
  return found.front();
}

std::optional<Error> Membership::objection_to_excuse(NodeId node, bool force) const {
  if (node == run_.config.self) return refused("a host cannot remove itself; run 'kinfs leave'");
  const auto members = ring_.placement.head().preference(0);
  const auto healthy = std::count_if(members.begin(), members.end(), [&](NodeId n) { return ring_.peers.healthy(n); });
  if (force) return std::nullopt;
  if (ring_.peers.healthy(node)) {
    return refused(name_of(node) +
                   " answers, so it is not lost. Run 'kinfs leave' on that host, which first copies its data to the "
                   "others; or add "
                   "--force");
  }
  if (ring_.peers.format_of(node) != kFormatNumber) {
    return refused(name_of(node) + " has called with another release of kinfs, so it is not lost: upgrade all hosts. " +
                   "To remove it anyway, add --force");
  }
  if (const auto others = ring_.peers.reached_by(node); !others.empty()) {
    return refused(name_of(node) + " does not answer this host, but " + name_of(others.front()) +
                   " says that it answers there: it is not lost; to remove it anyway, add --force");
  }
  if (2 * static_cast<std::size_t>(healthy) <= members.size()) {
    return refused("only " + std::to_string(healthy) + " of " + std::to_string(members.size()) +
                   " hosts can be reached from here, and it may be this one that is cut off: if " + name_of(node) +
                   " is lost for certain, add --force");
  }
  return std::nullopt;
}

std::optional<Error> Membership::objection_to_remove(NodeId node, bool force) const {
  if (!history().waits_for(node) || ring_.bans.has(node)) return std::nullopt;
  if (!is_member()) return objection();
  return ring_.placement.head().roams(node) ? std::nullopt : objection_to_excuse(node, force);
}

/// Once it has begun, nothing takes it back, and a host that leaves excuses nobody. So it does not begin while there is
/// nobody to hand over to: whoever asks for it then mostly means one of those that are away.
std::optional<Error> Membership::objection_to_leave() const {
  const auto self = run_.config.self;
  for (const auto& peer : ring_.peers.view()) {
    const bool answers = !peer.suspected && peer.last_answered_ms >= 0;
    if (answers && history().is_member(peer.member.node)) return std::nullopt;
  }
  return refused("this would remove THIS host, " + name_of(self) +
                 ", and it reaches no other host that could take over its data. To remove another host that is lost, "
                 "run 'kinfs remove-host NAME'");
}

void Membership::change(const Asker& asker, const ChangeMemberRequest& request) {
  using Change = ChangeMemberRequest::Change;
  const auto answer = [&](Answer a) { net_.answer(run_.new_id(), asker, std::move(a)); };
  const auto node = find(request.host);
  if (!node) return answer(node.error());
  auto error = objection();
  const auto& roles = history().head().roles;
  if (!error && !roles.contains(*node)) error = busy("that host is still joining; try again in a moment");
  if (error) return answer(std::move(*error));
  auto role = roles.at(*node);
  const auto part = request.change == Change::kExcuse  ? Role::Part::kExcused
                    : request.change == Change::kLeave ? Role::Part::kLeft
                                                       : role.part;
  const bool goes = request.change == Change::kLeave || request.change == Change::kExcuse;
  const bool turns = request.change == Change::kRoam || request.change == Change::kStay;
  if (goes && role.part == part) {  // a retry, whose answer was lost
    return answer(admitted());
  }
  if (goes && ring_.placement.head().hosts() == 1 && history().is_member(*node)) {
    return answer(refused(name_of(*node) + " is the only host of this cluster"));
  }
  if (request.change == Change::kShare && (request.weight == 0 || request.weight > kMaxWeight)) {
    return answer(Error{Errc::kInvalid, "a weight is a number from 1 to " + std::to_string(kMaxWeight)});
  }
  if (!goes && role.part != Role::Part::kMember) return answer(refused(name_of(*node) + " is leaving this cluster"));
  auto share = role;
  if (turns) share.roams = request.change == Change::kRoam;
  if (request.change == Change::kShare) share.weight = request.weight, share.zone = request.zone;
  if (!goes && share == role) return answer(admitted());
  // Excusing is allowed while many changes wait: it ends the waiting.
  error = request.change == Change::kExcuse ? objection_to_excuse(*node, request.force) : too_many();
  if (!error && request.change == Change::kLeave && *node == run_.config.self) error = objection_to_leave();
  if (!error && request.change == Change::kLeave && !history().has_near_host_besides(*node)) {
    error = refused("no other server could take over the data of " + name_of(*node) +
                    ". First let a new server join with `kinfs invite`, or make a laptop the server with `kinfs nodes "
                    "NAME --roaming no`");
  }
  if (!error && (goes || (turns && !share.roams)) && *node == run_.config.self &&
      disk_.store.hint_count(kWithheld) != 0) {
    error = refused(
        "some files are on this host alone, because a stolen host has changed them. Save, restore or remove them "
        "first; see `Laptops that meet` in kinfs(7)");
  }
  if (!error && request.change == Change::kRoam && ring_.placement.head().near_hosts() == 1) {
    error = refused(name_of(*node) + " is the only host of this cluster that does not roam, and one has to stay");
  }
  if (error) return answer(std::move(*error));
  share.part = part;
  make(asker, *node, share, {});
}

void Membership::excuse(NodeId node) {
  if (objection()) return;
  auto role = history().head().roles.at(node);
  role.part = Role::Part::kExcused;
  make(std::nullopt, node, role, {});
}

/// Without those that are excused: others may have their names and addresses by now, and no configuration lists both.
Admitted Membership::admitted() const {
  auto members = ring_.peers.members_now();
  std::erase_if(members, [this](const Member& m) { return !history().waits_for(m.node) || ring_.bans.has(m.node); });
  return {history().head().id.number, std::move(members)};
}

void Membership::make(const std::optional<Asker>& asker, NodeId node, Role role, std::vector<Member> members) {
  const auto& roles = history().head().roles;
  const auto known_role = roles.find(node);
  const bool is_new = known_role == roles.end();
  const Role before = is_new ? Role{} : known_role->second;
  if (is_new || role.part != before.part) role.part_said = run_.now_said(before.part_said);
  if (is_new || role.weight != before.weight || role.zone != before.zone || role.roams != before.roams)
    role.share_said = run_.now_said(before.share_said);
  making_ = Making{run_.new_id(), asker, node, history(), std::move(members)};
  auto rule = role.roams ? PlacementRule::kRowsEverywhere : kCommonRule;
  const auto hosts = ring_.placement.head().hosts() + (is_new ? 1 : 0);
  if (hosts > std::min<std::size_t>(history().head().replicas, kMostKeepers))
    rule = std::max(rule, wanted_rule(run_.config, hosts));
  Roles changed{{node, role}};
  for (auto [other, share] : run_.bug(PlantedBug::kLaptopsOwn) ? roles : Roles()) {
    share.roams = false;
    share.share_said = run_.now_said(share.share_said);
    if (!history().has_near_host_besides(node)) changed.emplace(other, share);
  }
  making_->history.change(changed, rule);
  limit_floors(making_->history);
  making_->saved_by = save();
}

void Membership::made() {
  auto done = std::move(*making_);
  making_.reset();
  auto merged = history();
  merged.merge(done.history, run_.config.self);
  adopt(std::move(merged), done.members);
  tell_all(run_.new_id());
  if (!done.asker) return;
  const auto& made = done.history.head();
  spreading_.push_back({*done.asker, made.id, done.node, made.roles.at(done.node), run_.now.mono_ms + kSpreadMs});
  answer_what_spread();
}

/// Another host has it on its disk, or there is none that could.
bool Membership::has_spread(const Spreading& made) const {
  if (made.is_elsewhere || !history().is_active(made.layout)) return true;
  bool could = false;
  for (const auto node : ring_.placement.hosts()) {
    if (node == run_.config.self || !ring_.peers.healthy(node)) continue;
    could |= history().base().roles.contains(node);  // a host that joins is none yet, and waits for the answer
  }
  return !could;
}

void Membership::answer_what_spread() {
  std::erase_if(spreading_, [&](const Spreading& s) {
    if (!has_spread(s) && run_.now.mono_ms < s.until_ms) return false;
    net_.answer(run_.new_id(), s.asker, said_of(s));
    return true;
  });
}

/// Others may have left the layouts behind on top of which the change was made: then it has failed.
Answer Membership::said_of(const Spreading& made) const {
  const auto& roles = history().head().roles;
  const auto role = roles.find(made.node);
  const bool holds = role != roles.end() && role->second.part_said >= made.role.part_said &&
                     role->second.share_said >= made.role.share_said;
  if (holds) return admitted();
  return busy("another change of members, which this host had not heard of, came before this one: try again");
}

// --- What is known, on disk and to others ---

void Membership::set_layouts(LayoutHistory next, const std::vector<Member>& members) {
  if (ring_.adopt(this, std::move(next), members)) effects_.say_members();
  if (history().fills_itself(run_.config.self) && !run_.bug(PlantedBug::kServeUnfilled)) disk_.dots.lacks_all();
}

void Membership::limit_floors(const LayoutHistory& next) {
  const auto& known = history().head().roles;
  for (const auto& [node, role] : next.head().roles) {
    const bool is_news = role.floor_limit && (!known.contains(node) || known.at(node).floor_limit != role.floor_limit);
    if (is_news && !run_.bug(PlantedBug::kKeepFloors)) disk_.dots.limit_floors(this, *role.floor_limit);
  }
}

void Membership::adopt(LayoutHistory next, const std::vector<Member>& members) {
  const auto head = history().head().id;
  const auto base = history().base().id;
  limit_floors(next);
  set_layouts(std::move(next), members);
  may_settle_ = true;
  if (history().head().id != head) head_since_ = run_.last_id();
  if (history().base().id != base) upkeep_.members_changed();
}

std::uint64_t Membership::save(bool tells) {
  saving_ = true;
  saved_ms_ = run_.now.mono_ms;
  auto known_now = history();
  auto members = ring_.peers.members();
  const auto change = making_ ? making_->id : 0;
  if (making_) {
    known_now.merge(making_->history, run_.config.self);
    members.insert(members.end(), making_->members.begin(), making_->members.end());
  }
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this, origin](const Error& error) { save_failed(origin, error); });
  effects_.save(origin, {.meta = disk_.dots.with_members(this, known_now.layouts(), std::move(members))});
  effects_.after_sync(origin, [this, change, tells, number = ++begun_, known_now = std::move(known_now)] {
    if (number == begun_) saving_ = false;  // or tick() would begin one save after the other on a slow disk
    saved_ = std::max(saved_, number);
    on_disk_.merge(known_now, {});
    if (making_ && making_->id == change) return made();
    if (tells) tell_all(run_.new_id());
  });
  return origin;
}

void Membership::save_failed(std::uint64_t origin, const Error& error) {
  saving_ = false;
  // Only a change that was never saved is taken back; others are on disk already.
  if (!making_ || making_->saved_by != origin) return;
  const auto asker = making_->asker;
  making_.reset();
  (void)disk_.dots.with_members(this, history().layouts(), ring_.peers.members());
  if (asker) net_.answer(run_.new_id(), *asker, error);
}

/// The first near host does it for all. Where each host is an owner of everything, there is nothing to change.
void Membership::turn_to_latest_rule() {
  const auto& head = ring_.placement.head();
  const auto rule = wanted_rule(run_.config, head.hosts());
  if (history().changing() || history().head().rule >= rule || objection()) return;
  if (head.hosts() <= head.replicas()) return;
  const auto first = std::ranges::find_if(ring_.placement.hosts(), [&](NodeId node) { return !head.roams(node); });
  if (*first != run_.config.self) return;
  making_ = Making{run_.new_id(), std::nullopt, run_.config.self, history(), {}};
  making_->history.change({}, rule);
  making_->saved_by = save();
}

void Membership::say(LayoutHistory::Step step) {
  auto next = history();
  next.say(run_.config.self, step);
  adopt(std::move(next), {});
  save(true);
}

void Membership::settle(LayoutHistory::Step last) {
  if (!std::exchange(may_settle_, false)) return;
  auto next = history();
  if (!next.settle(last)) return;
  adopt(std::move(next), {});
  save(true);
}

void Membership::tick() {
  answer_what_spread();
  turn_to_latest_rule();
  // The disk was full: what is on it is earlier.
  if (run_.config.members_grow && !on_disk() && known() && !saving_ && run_.now.mono_ms - saved_ms_ >= kSaveAgainMs) {
    save(true);
  }
}

/// Each start says something of itself, and has it on its disk before: what neither the disk nor this start knows of
/// was said by one whose disk is gone.
bool Membership::tells_of_lost_start(const std::vector<Member>& members) const {
  const auto& own = ring_.peers.own();
  return stored_incarnation_ != 0 && std::any_of(members.begin(), members.end(), [&](const Member& m) {
           const bool is_own = m.node == own.node && m.public_key == own.public_key;
           const bool by_this_start = m.incarnation >= first_incarnation_ && m.incarnation <= own.incarnation;
           return is_own && m.incarnation > stored_incarnation_ && !by_this_start;
         });
}

/// A roaming host may have changed the members on top of a layout that the others have dropped without it. And a new
/// server or disk may have got its layouts from a laptop that had not heard that another one has come or gone.
void Membership::repeat_overtaken_changes(LayoutHistory& merged) const {
  if (merged.base().id == history().base().id || run_.bug(PlantedBug::kDropOvertaken)) return;
  const auto& roles = merged.head().roles;
  Roles lost;
  const auto all = merge(roles, history().head().roles);
  for (bool has_more = true; std::exchange(has_more, false);) {
    for (const auto& [node, role] : all) {
      if (roles.contains(node) && roles.at(node) == role) continue;
      const bool is_part = !roles.contains(node) || roles.at(node).part_said != role.part_said;
      const auto author = is_part ? role.part_said.by : role.share_said.by;
      // A host that it has let in may have let in others.
      const bool was_away =
          roles.contains(author) ? merged.is_member(author) && roles.at(author).roams : lost.contains(author);
      const auto& settled = history().base().roles;
      const bool is_forgotten = role.roams && is_part && settled.contains(node) && settled.at(node).part == role.part &&
                                (!roles.contains(node) || roles.at(node).part != role.part);
      if ((was_away || is_forgotten) && !ring_.bans.is_stolen(author)) has_more |= lost.emplace(node, role).second;
    }
  }
  if (!lost.empty()) merged.change(lost);
}

void Membership::heard(NodeId from, const Gossip& gossip) {
  // Addresses and keys are saved too: after a restart the sender may be away.
  const bool grows = run_.config.members_grow;
  bool news = false;
  if (grows && tells_of_lost_start(gossip.members)) disk_.has_older_disk();
  if (grows && gossip.layouts.base.id.number != 0) {
    const LayoutHistory theirs(gossip.layouts);
    part_elsewhere_ = part_of(theirs, run_.config.self);
    for (auto& made : spreading_) made.is_elsewhere |= theirs.is_active(made.layout);
    auto merged = history();
    if ((known() || theirs.waits_for(run_.config.self)) && merged.merge(theirs, run_.config.self)) {
      // A member whose disk is another one since: what it had confirmed is not here, and others count on it.
      const auto self = run_.config.self;
      const bool was_one = cluster::is_member(theirs.base(), self) || theirs.trackers().contains(self);
      if (!known() && was_one) disk_.dots.lacks_all();
      repeat_overtaken_changes(merged);
      adopt(std::move(merged), gossip.members);
      news = true;
    }
    if (history().is_member(from)) base_elsewhere_ = theirs.base().id;
  }
  if (grows) remind(from, gossip.members);
  if (ring_.own_peers(this).merge(gossip.members)) {
    effects_.say_members();
    news = true;
  }
  const bool defends = ring_.own_peers(this).defend(gossip.members);
  const auto origin = (news || defends) && grows && known() ? save() : run_.new_id();
  if (defends) tell_all(origin);
}

/// Tells a host that was started anew what was known of it before that: see tells_of_lost_start().
void Membership::remind(NodeId host, const std::vector<Member>& said) {
  const auto is_it = [&](const Member& m) { return m.node == host; };
  const auto now = std::find_if(said.begin(), said.end(), is_it);
  if (now == said.end()) return;
  const auto known = ring_.peers.members();
  const auto before = std::find_if(known.begin(), known.end(), is_it);
  if (before == known.end() || before->incarnation >= now->incarnation) return;
  net_.send(run_.new_id(), host, run_.new_id(), run_.config.request_timeout_ms, gossip(true));
}

Gossip Membership::gossip(bool reply) const {
  Gossip out{ring_.peers.members(), reply, on_disk_.layouts()};
  upkeep_.add_horizons(out);
  return out;
}

void Membership::tell_all(std::uint64_t origin) {
  for (const auto node : ring_.peers.ids()) {
    net_.send(origin, node, run_.new_id(), run_.config.request_timeout_ms, gossip(false));
  }
}

void Membership::behind(NodeId from) {
  if (!run_.config.members_grow || run_.now.mono_ms - asked_ms_ < kAskPauseMs) return;
  asked_ms_ = run_.now.mono_ms;
  const auto id = run_.new_id();
  net_.send(id, from, id, run_.config.request_timeout_ms, gossip(false));
}

}  // namespace kinfs::cluster
