#include "cluster/core/upkeep/anti_entropy.h"

#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kSumsPerMessage = 128;
constexpr std::size_t kMostWalks = 32;  // with one peer
constexpr std::int64_t kAfterStartMs = 1000;
constexpr std::int64_t kAfterReturnMs = 3000;     // hints go first, and may be all that there is
constexpr std::int64_t kAgainMs = 5000;           // after a pass that left something over
constexpr std::int64_t kSoonMs = 1000;            // the same, where something may be missing
constexpr std::int64_t kCatchUpRestMs = 200;      // the same, while somebody waits
constexpr std::int64_t kAwaitRoomMs = 60'000;     // the same, while last copies find no room
constexpr std::int64_t kSyncMs = 5000;            // a disk that has much to write; asked again after that
constexpr std::int64_t kSyncPatienceMs = 60'000;  // of a pass for which nobody waits
constexpr std::int64_t kLongPassMs = 10'000;      // then it makes way for take_rows_of()
constexpr std::int64_t kLongRestMs = 600'000;     // nothing has changed for so long: passes come more seldom,
constexpr std::int64_t kIntervalsAtRest = 6;      // by this factor

}  // namespace

// --- Passes ---

void AntiEntropy::start() {
  const auto now_ms = run_.now.mono_ms;
  next_periodic_ms_ = next_pass_ms_ = next_surrender_ms_ = now_ms + kAfterStartMs;
}

void AntiEntropy::came_back(NodeId node) {
  still_spared_.erase(node);
  if (run_.config.compare_interval_ms == 0) return;
  if (wanted_.empty()) next_pass_ms_ = run_.now.mono_ms + kAfterReturnMs;
  wanted_.insert(node);
  if (!ring_.placement.head().roams(node)) missed_ms_[node] = run_.now.mono_ms;
  give_from_ms_ = std::min(give_from_ms_, run_.now.mono_ms + kAgainMs);
  started_ |= ring_.placement.head().is_large();  // this node may have got no hints, and that one may not compare
}

void AntiEntropy::members_changed() {
  if (run_.config.compare_interval_ms == 0) return;
  next_periodic_ms_ = next_surrender_ms_ = run_.now.mono_ms;
  const auto& layout = ring_.placement.head();
  if (!layout.is_large() || ring_.roams()) return;
  // A laptop may now have the last copy of a block.
  if (pass_ && !pass_->only_gives()) abandon_pass();
  started_ |= std::erase_if(taken_since_ms_, [&](const auto& entry) { return layout.roams(entry.first); }) != 0;
}

void AntiEntropy::compare_all() {
  went_without_ms_ = run_.now.mono_ms;
  for (const auto node : ring_.peers.ids()) missed_ms_[node] = run_.now.mono_ms;
  started_ = true;
  next_periodic_ms_ = run_.now.mono_ms;
}

CatchUp AntiEntropy::catch_up(std::int64_t since_ms) {
  if (run_.config.compare_interval_ms == 0 || joins() || run_.bug(PlantedBug::kTrustHints)) return {};
  CatchUp out;
  std::vector<NodeId> away;
  bool has_some = false;
  for (const auto node : ring_.placement.hosts()) {
    if (node == run_.config.self || ring_.placement.head().roams(node)) continue;
    const bool is_taken = has_taken(node, since_ms);
    has_some |= is_taken;
    if (!is_taken) (ring_.peers.healthy(node) ? out.left : away).push_back(node);
  }
  // A host that is away may keep the hints for blocks that a full one has.
  for (const auto node : away.empty() ? away : out.left) missed_ms_[node] = std::max(missed_ms_[node], since_ms);
  if (out.left.empty() && !has_some && ring_.roams()) out.left = std::move(away);
  if (unlisted_ && unlisted_ms_ >= since_ms) out.obstacle = unlisted_;
  auto wanted = out.left;
  for (const auto node : ring_.needs_carriers() ? ring_.peers.reached() : std::vector<NodeId>()) {
    (has_taken(node, since_ms) ? out.carriers : wanted).push_back(node);
  }
  if (wanted.empty() || (pass_ && pass_->with_empty && pass_->began_ms >= since_ms)) return out;
  wanted_.insert(wanted.begin(), wanted.end());
  started_ = true;
  next_pass_ms_ = std::min(next_pass_ms_, ended_ms_ + kCatchUpRestMs);
  return out;
}

std::optional<std::vector<BlockKey>> AntiEntropy::missed_blocks() const {
  // Another roaming host may lack the same blocks.
  const auto is_near = [this](NodeId node) { return !ring_.placement.head().roams(node); };
  const auto is_taken = [&](const auto& entry) { return is_near(entry.first); };
  if (ring_.roams() && std::ranges::none_of(taken_since_ms_, is_taken) &&
      std::ranges::any_of(ring_.placement.hosts(), is_near))
    return std::nullopt;
  std::vector<BlockKey> out;
  for (const auto& [key, where] : not_read_) {
    if (disk_.put_at(key) == 0) out.push_back(key);
  }
  return out;
}

void AntiEntropy::cannot_list(NodeId node, const Error& error) {
  if (error.code != Errc::kCorrupt && error.code != Errc::kIo) return;
  unlisted_ = Obstacle{node, error};
  unlisted_ms_ = run_.now.mono_ms;
}

bool AntiEntropy::give_all() {
  const auto head = ring_.placement.head().id();
  if (given_ == head) return ring_.placement.history().is_member(run_.config.self) || check_copies();
  if (to_give_ == head) return false;
  to_give_ = head;
  given_to_.clear();
  without_rows_.clear();
  check_.reset();
  checked_ = {};
  past_ = Past::kNoneMet;
  give_from_ms_ = run_.now.mono_ms;
  abandon_pass();
  return false;
}

double AntiEntropy::given() const {
  if (ring_.placement.history().is_member(run_.config.self)) return compared_share();
  return compared_share() * (1 + static_cast<double>(checked_.places) / Checked::kPlaces) / 2;
}

double AntiEntropy::compared_share() const {
  const auto head = ring_.placement.head().id();
  if (given_ == head) return 1;
  if (to_give_ != head) return 0;
  const auto have_all = static_cast<double>(given_to_.size());
  const auto before = have_all / std::max(1.0, have_all + static_cast<double>(to_be_given().size()));
  if (!pass_ || pass_->aim != Aim::kGiveAll) return before;
  // Counts the places with data here, once all of them are known.
  auto least = 1.0;
  for (const auto& [node, peer] : peers_) {
    const auto open = peer.sums.size() + peer.compared.size() + peer.differing.size() + peer.walks.size();
    if (open > 0) least = std::min(least, 1 - static_cast<double>(open) / static_cast<double>(peer.places));
  }
  return before + (1 - before) * least * static_cast<double>(pass_->next) / static_cast<double>(pass_->places.size());
}

/// Owners in the head that may lack something of what is here.
std::set<NodeId> AntiEntropy::to_be_given() const {
  const auto head = ring_.placement.head().preference(0);
  std::set<NodeId> out(head.begin(), head.end());
  out.erase(run_.config.self);
  std::erase_if(out, [this](NodeId node) { return needs_no_gift(node); });
  return out;
}

bool AntiEntropy::may_give() const {
  // Data is given for the latest layout alone: each one has its own owners, and begins once all know it.
  if (!to_give_ || to_give_ != ring_.placement.head().id() || run_.now.mono_ms < give_from_ms_) return false;
  const auto left = to_be_given();
  return left.empty() || std::any_of(left.begin(), left.end(), [&](NodeId node) { return ring_.peers.healthy(node); });
}

/// Whether hints are on their way, which bring the same data.
bool AntiEntropy::hints_go_out() const {
  const auto targets = disk_.store.hint_targets();
  return std::any_of(targets.begin(), targets.end(), [&](NodeId node) { return ring_.peers.healthy(node); });
}

/// Where each host owns all, there is nothing of the kind.
bool AntiEntropy::may_surrender() const {
  const auto late_ms = run_.now.mono_ms - next_surrender_ms_;
  if (run_.config.compare_interval_ms == 0 || late_ms < 0 || !surrender_.idle()) return false;
  // Where a host comes and goes, there are always some.
  const bool waits = hints_go_out() && late_ms < run_.config.compare_interval_ms;
  const auto& history = ring_.placement.history();
  return !history.changing() && history.is_member(run_.config.self) &&
         ring_.placement.hosts().size() > ring_.placement.head().replicas() && !waits;
}

/// Whether this host leaves the cluster, or the near hosts.
bool AntiEntropy::leaves() const {
  const auto self = run_.config.self;
  const auto is_near = [self](const auto& layout) {
    return std::ranges::count(layout.second->preference(0), self) != 0 && !layout.second->roams(self);
  };
  return !ring_.placement.history().is_member(self) ||
         (ring_.roams() && std::ranges::any_of(ring_.placement.active(), is_near));
}

/// Whether this host is about to be given what it will own.
bool AntiEntropy::joins() const {
  const auto& history = ring_.placement.history();
  return !history.base().roles.contains(run_.config.self) && !history.can_go_without(run_.config.self);
}

/// This disk may have lost or missed blocks, and a host that goes without blocks offers none by itself.
bool AntiEntropy::may_have_last_copies(NodeId peer) const {
  const bool offers_none =
      ring_.placement.head().roams(peer) ? !ring_.roams() && ring_.is_short_of_room(peer) : ring_.is_full(peer);
  return offers_none && !has_taken(peer, missed_ms_.contains(peer) ? missed_ms_.at(peer) : INT64_MIN);
}

void AntiEntropy::abandon_pass() {
  if (!pass_) return;
  if (!pass_->only_gives()) wanted_.merge(pass_->with);
  started_ |= pass_->with_empty;
  pass_.reset();
  peers_.clear();
}

/// `lacks`: it may not have what it should be given; `took_all`: what it has, and can read, is here.
void AntiEntropy::leave_over(NodeId node, bool lacks, bool took_all) {
  if (!pass_) return;
  if (!took_all) pass_->not_taken.insert(node);
  pass_->left_over.insert(node);
  if (lacks) pass_->not_given.insert(node);
}

void AntiEntropy::leave_over(NodeId node, const Error& error, bool lacks, bool took_all) {
  leave_over(node, lacks, took_all);
  if (pass_ && pass_->aim == Aim::kGiveAll && lacks) obstacle_ = Obstacle{node, error};
}

void AntiEntropy::leave_over(const Outcome& failure, bool lacks, bool took_all) {
  if (failure.is_silent) return leave_over(failure.from, lacks, took_all);
  leave_over(failure.from, *failure.error, lacks, took_all);
}

/// As far as is known: a surrender leaves it.
void AntiEntropy::lacks(NodeId node, const Place& place) {
  if (pass_ && pass_->aim == Aim::kSurrender) pass_->not_had_by.insert({node, place});
}

/// An item that is lost here cannot be given from here: other owners that have it do so.
void AntiEntropy::cannot_give(NodeId to, const Place& place, const Error& error) {
  if (!is_lost(error)) {
    lacks(to, place);
    return leave_over(to, error);
  }
  // Bytes that do not match their hash are nothing; a row may be of use to somebody who looks at the disk.
  if (pass_ && place.first == ItemKind::kRow) pass_->unreadable.insert(place);
  run_.count(&Counters::unreadable);
}

AntiEntropy::Peer* AntiEntropy::peer_of(NodeId node) {
  const auto it = peers_.find(node);
  return it == peers_.end() ? nullptr : &it->second;
}

void AntiEntropy::tick() {
  surrender_.tick();
  if (pass_ && pass_->places.size() != Places(ring_.placement).size()) abandon_pass();  // the rule has changed
  if (pass_ && pass_->aim == Aim::kEqual && !pass_->rows_alone && !rows_wanted_.empty() &&
      run_.now.mono_ms - pass_->began_ms > kLongPassMs + interrupted_ms_) {
    interrupted_ms_ += kLongPassMs;  // so each pass comes to its end some day
    abandon_pass();
  }
  if (!pass_) {
    const auto aim = next_aim();
    if (!aim) return;
    begin_pass(*aim);
  }
  run_.tick_soon();
  drop_absent();
  advance_pass();
  const bool all_sums = pass_->next == pass_->places.size();
  for (auto& [node, peer] : peers_) step(node, peer, all_sums);
  note_progress();
  const bool ended =
      all_sums && std::all_of(peers_.begin(), peers_.end(), [](const auto& entry) { return entry.second.done(); });
  if (ended && sync_all()) end_pass();
}

/// The aim of the pass that is due now, if one is.
std::optional<AntiEntropy::Aim> AntiEntropy::next_aim() {
  const auto now_ms = run_.now.mono_ms;
  // An older disk may be noticed long after the start: then all peers are asked once more.
  const bool lacks = disk_.dots.lacks_any();
  if (lacks && !lacked_) next_periodic_ms_ = std::min(next_periodic_ms_, now_ms + kAfterStartMs);
  lacked_ = lacks;
  if (may_give()) return Aim::kGiveAll;
  if (!std::exchange(was_for_rows_, false) && !rows_wanted_.empty() && !joins()) return Aim::kRows;
  if (surrender_is_next_ && may_surrender()) return Aim::kSurrender;
  // A host that joins is given what it will own: it need not ask for it as well.
  const bool asks = run_.config.compare_interval_ms != 0 && !joins();
  const bool is_quiet = run_.rest.rested_ms(now_ms) >= kLongRestMs && !lacks;
  const auto put_off_ms = is_quiet ? (kIntervalsAtRest - 1) * run_.config.compare_interval_ms : 0;
  if (asks && now_ms >= next_periodic_ms_ + put_off_ms) {
    for (const auto node : ring_.peers.ids()) wanted_.insert(node);
    next_periodic_ms_ = now_ms + some_interval_ms();
    return Aim::kEqual;
  }
  if (asks && !wanted_.empty() && now_ms >= next_pass_ms_) return Aim::kEqual;
  if (may_surrender()) return Aim::kSurrender;
  return std::nullopt;
}

/// Not all nodes at once, nor each at the same time of each hour.
std::int64_t AntiEntropy::some_interval_ms() {
  const std::int64_t interval_ms = run_.config.compare_interval_ms;
  const auto spread = static_cast<std::uint64_t>(std::max<std::int64_t>(1, interval_ms / 2));
  return interval_ms * 3 / 4 + static_cast<std::int64_t>(run_.random() % spread);
}

/// Whether that owner has all that it was to be given, on its disk.
bool AntiEntropy::is_sure_of(NodeId node) const {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return false;
  const auto& peer = it->second;
  return peer.run && peer.synced_in == peer.run;
}

void AntiEntropy::surrender_what_others_have() {
  auto& all = pass_->not_owned;
  std::erase_if(all, [&](const Surrender::Confirmed& of) {
    const auto keepers = ring_.placement.head().keepers(of.kind, of.partition);
    if (run_.bug(PlantedBug::kSurrenderUnconfirmed)) return false;
    std::vector<NodeId> holders;
    for (const auto keeper : keepers) {
      const bool is_spared = of.kind == ItemKind::kBlock && pass_->spared[keeper].contains(of.partition);
      // Among many laptops one is always away, and their gate would keep all that they write.
      const bool is_away = ring_.is_left_to_compare(keeper) && ring_.placement.head().roams(keeper);
      if (is_sure_of(keeper) && !is_spared && !pass_->not_had_by.contains({keeper, {of.kind, of.partition}})) {
        holders.push_back(keeper);
      } else if (ring_.wants_all(keeper, of.kind, of.partition) && !is_away) {
        return true;
      }
    }
    return holders.empty() || pass_->unreadable.contains({of.kind, of.partition}) ||
           !met_by(ring_.placement.write_quorums(of.partition), holders);
  });
  if (ring_.placement.head().id() == pass_->head) surrender_.begin(pass_->head, all);
}

/// Begins again with the owners of a partition, if none of them had room for its blocks.
void AntiEntropy::await_room_for_last_copies() {
  for (Shard partition = 0; partition < kPartitions; ++partition) {
    const auto owners = ring_.placement.head().owners(partition);
    const auto is_spared = [&](NodeId node) { return given_to_.contains(node) && given_to_[node].contains(partition); };
    if (owners.empty() || !std::ranges::all_of(owners, is_spared)) continue;
    for (const auto owner : owners) given_to_.erase(owner);
    if (!std::ranges::all_of(owners, std::bind_front(&Ring::is_full, &ring_))) continue;
    obstacle_ =
        Obstacle{owners.front(),
                 {Errc::kNoSpace,
                  "the disk is too full for the last copies of some files; free some space there, "
                  "or let another host join. A leave also waits with old versions, unless you add --drop-history"}};
    give_from_ms_ = run_.now.mono_ms + kAwaitRoomMs;
  }
}

void AntiEntropy::end_giving() {
  if (pass_->head != to_give_) return;
  for (const auto& [node, peer] : peers_) {
    if (pass_->not_given.contains(node) || !is_sure_of(node)) continue;
    given_to_[node] = std::move(pass_->spared[node]);
    if (obstacle_ && obstacle_->node == node) obstacle_.reset();
  }
  give_from_ms_ = run_.now.mono_ms + kAgainMs;
  if (leaves() && to_be_given().empty() && !run_.bug(PlantedBug::kLeaveLastCopies)) await_room_for_last_copies();
  if (!to_be_given().empty()) return;
  if (std::exchange(past_, Past::kDue) == Past::kPutOff) {
    give_from_ms_ = run_.now.mono_ms;
    return given_to_.clear();
  }
  given_ = std::exchange(to_give_, std::nullopt);
  give_from_ms_ = run_.now.mono_ms;
  obstacle_.reset();
}

void AntiEntropy::note_progress() {
  constexpr double kShareOfRows = 0.2;
  if (pass_->aim != Aim::kEqual || pass_->next < pass_->places.size() || peers_.empty()) return;
  auto least = 1.0;
  for (const auto& [node, peer] : peers_) {
    if (!peer.sums.empty() || !peer.compared.empty()) return;
    const auto open = static_cast<double>(peer.differing.size() + peer.walks.size());
    if (open > 0) least = std::min(least, 1 - open / static_cast<double>(peer.differed));
  }
  const auto share = pass_->rows_alone ? kShareOfRows * least : kShareOfRows + (1 - kShareOfRows) * least;
  taken_ = disk_.is_refilling() ? std::max(taken_, share) : 0;
}

/// Whether all items have come that `node` held back in the first pass of those that it has held any back in.
bool AntiEntropy::has_brought_held(NodeId node) {
  const auto held = peers_.at(node).held.value_or(std::set<Bytes>());
  auto& left = still_held_.try_emplace(node, held).first->second;
  std::erase_if(left, [&](const Bytes& key) { return !held.contains(key); });
  return left.empty() && still_held_.erase(node) != 0;
}

void AntiEntropy::end_comparing() {
  const auto now_ms = run_.now.mono_ms;
  interrupted_ms_ = 0;
  if (!pass_->rows_alone) run_.count(&Counters::compare_passes);
  surrender_is_next_ = true;
  std::erase_if(pass_->with,
                [&](NodeId n) { return !peers_.contains(n) || pass_->not_taken.contains(n) || !has_brought_held(n); });
  std::map<NodeId, OwnDisk::Shards> complete;
  for (const auto node : pass_->with) complete[node] = peers_.at(node).complete;
  if (pass_->with_empty) effects_.save_record(disk_.has_what_they_have(complete));
  if (pass_->with_empty && !pass_->rows_alone) {
    const auto awaited = disk_.not_compared();
    effects_.save_record(disk_.has_their_blocks(pass_->with));
    // No hints pass on what a laptop has brought back.
    if (disk_.not_compared() != awaited) next_periodic_ms_ = now_ms;
    for (const auto node : pass_->with) {
      if (!peers_.at(node).held) taken_since_ms_[node] = pass_->began_ms;
    }
  }
  std::erase_if(not_read_, [this](const auto& entry) {
    const auto [node, at_ms] = entry.second;
    return disk_.put_at(entry.first) != 0 || has_taken(node, at_ms + 1);
  });
  started_ |= pass_->rows_alone;
  if (pass_->rows_alone && !pass_->with.empty()) {  // the blocks follow
    next_pass_ms_ = now_ms;
    wanted_.merge(pass_->with);
  }
  if (wanted_.empty() && !pass_->left_over.empty()) {
    next_pass_ms_ = now_ms + (disk_.lacks_blocks() ? kSoonMs : kAgainMs);
  }
  wanted_.merge(pass_->left_over);
}

void AntiEntropy::end_pass() {
  const auto now_ms = ended_ms_ = run_.now.mono_ms;
  switch (pass_->aim) {
    case Aim::kRows:
      was_for_rows_ = true;
      for (const auto& [node, peer] : peers_) {
        if (!pass_->not_taken.contains(node)) rows_since_ms_[node] = pass_->began_ms;
      }
      break;
    case Aim::kEqual:
      end_comparing();
      break;
    case Aim::kGiveAll:
      end_giving();
      break;
    case Aim::kSurrender:
      horizon_.look_ended(ring_.placement.head().id() == pass_->head);
      surrender_what_others_have();
      surrender_is_next_ = false;
      // Comes again soon when something was lost on the way, or refused for a moment.
      next_surrender_ms_ = now_ms + (pass_->not_had_by.empty() ? some_interval_ms() : some_interval_ms() / 10);
      break;
  }
  pass_.reset();
  peers_.clear();
}

void AntiEntropy::begin_pass(Aim aim) {
  pass_.emplace();
  pass_->aim = aim;
  for (const auto partition : superseded_.take_outdated()) left_out_.erase(partition);
  pass_->places = Places(ring_.placement);
  pass_->began_ms = run_.now.mono_ms;
  pass_->head = ring_.placement.head().id();
  if (aim == Aim::kSurrender) horizon_.look_begins();
  for (Shard p = 0; aim == Aim::kGiveAll && p < kShards; ++p) pass_->floors.push_back(disk_.dots.floor(p));
  if (pass_->only_gives()) {
    for (const auto node : ring_.placement.head().preference(0)) {
      const bool has_all = aim == Aim::kGiveAll && needs_no_gift(node);
      if (node != run_.config.self && !has_all && ring_.peers.healthy(node)) pass_->with.insert(node);
    }
  } else if (aim == Aim::kRows) {
    pass_->with = std::exchange(rows_wanted_, {});
    pass_->with_empty = pass_->rows_alone = true;
  } else {
    pass_->with_empty = std::exchange(started_, false) || disk_.dots.lacks_any() || disk_.dots.lacks_blocks();
    // A peer that cannot be reached now is wanted again when it is back.
    for (const auto node : std::exchange(wanted_, {})) {
      if (!ring_.peers.healthy(node)) continue;
      pass_->with.insert(node);
      pass_->with_empty |= disk_.may_lack_blocks_of(node);
      pass_->with_empty |= may_have_last_copies(node) || (!ring_.placement.head().roams(node) && !missed_blocks());
      // That peer may still think that this host goes without some blocks, and so offers none of them (left_out_).
      pass_->with_empty |= !ring_.roams() && !ring_.placement.head().roams(node) && !has_taken(node, went_without_ms_);
    }
    // Not again for one of them that does not answer: the others' blocks would wait for it.
    pass_->rows_alone =
        disk_.dots.lacks_any() && std::none_of(pass_->with.begin(), pass_->with.end(),
                                               [&](NodeId node) { return disk_.has_compared_with(node); });
  }
  for (const auto node : pass_->with) peers_[node];
}

/// Each host begins elsewhere, so that a host which joins is not given one partition by all at once.
AntiEntropy::Place AntiEntropy::next_place() const {
  const auto& hosts = ring_.placement.hosts();
  const auto rank = static_cast<std::size_t>(std::distance(hosts.begin(), hosts.find(run_.config.self)));
  const auto& places = pass_->places;
  const auto first = rank * kPartitions / std::max<std::size_t>(1, hosts.size()) * places.of_partition();
  return places[(first + pass_->next) % places.size()];
}

/// Once it has all that was here, it knows as well what was known to be dead. One that came since may speak of more
/// than what this pass has given; and by a layout that came since, the node owns what it was not given.
SyncStore AntiEntropy::floors_for(NodeId node, const Peer& peer) const {
  SyncStore out;
  if (pass_->aim != Aim::kGiveAll || !peer.run || ring_.placement.head().id() != pass_->head) return out;
  if (without_rows_.contains(node)) return out;
  out.run = *peer.run;
  const auto floor_of = [this](Shard shard) { return std::min(pass_->floors[shard], disk_.dots.floor(shard)); };
  for (const auto p : ring_.placement.shards()) {
    if (pass_->unreadable.contains({ItemKind::kRow, p}) || !ring_.placement.head().keeps(node, ItemKind::kRow, p))
      continue;
    if (floor_of(p) != Hlc{}) out.floors.emplace_back(p, floor_of(p));
    // An earlier layout may have reaped files and keys apart.
    for (const auto half : {file_shard(partition_of(p)), key_shard(partition_of(p))}) {
      if (p < kPartitions && floor_of(half) > floor_of(p)) out.floors.emplace_back(half, floor_of(half));
    }
  }
  return out;
}

void AntiEntropy::ask_to_sync(NodeId node, Peer& peer) {
  if (!peer.syncs.empty()) return;
  if (!peer.syncs_from_ms) {
    peer.syncs_as = run_.new_id();  // a late answer counts as well
    peer.syncs_from_ms = run_.now.mono_ms;
  }
  net_.calls.ask(peer.syncs, node, floors_for(node, peer),
                 {.id = peer.syncs_as, .wait_ms = kSyncMs, .ttl_ms = ring_.patience_ms(node), .hears_late = true},
                 std::bind_front(&AntiEntropy::synced, this));
}

/// Asks the peers to sync, since a power cut there may still lose the data. Returns true once all have, without those
/// that lack something: the pass does not count for them.
bool AntiEntropy::sync_all() {
  if (!pass_->only_gives()) return true;
  bool all = true;
  for (auto& [node, peer] : peers_) {
    const bool gives = pass_->aim == Aim::kGiveAll;
    const bool concerned = gives ? !pass_->not_given.contains(node) : peer.run.has_value();  // else nothing was for it
    if (!concerned || peer.synced_in) continue;
    all = false;
    ask_to_sync(node, peer);
  }
  return all;
}

bool AntiEntropy::concerns(const Place& place) const {
  switch (pass_->aim) {
    case Aim::kEqual:
    case Aim::kRows:
      return ring_.keeps(place.first, place.second);
    case Aim::kSurrender:
      return !ring_.keeps(place.first, place.second);
    case Aim::kGiveAll:
      break;
  }
  return true;
}

/// In a large cluster, two hosts without a vote compare only while no owner is in reach.
bool AntiEntropy::is_left_to_owners(Shard shard, NodeId peer) const {
  const auto& placement = ring_.placement;
  if (!placement.head().is_large() || placement.owns(run_.config.self, shard) || placement.owns(peer, shard))
    return false;
  return std::ranges::any_of(placement.head().owners(shard), [this](NodeId node) { return ring_.peers.healthy(node); });
}

/// The blocks of a host that is short of room always differ from the others'. They are compared only where they may be
/// the last copies: when that host gives all, and when another one may have lost blocks, or is about to give them up.
bool AntiEntropy::concerns(const Place& place, NodeId peer) const {
  const auto [kind, partition] = place;
  if (pass_->aim == Aim::kEqual && is_left_to_owners(partition, peer)) return false;
  if (kind == ItemKind::kRow) return true;
  const bool peer_wants = ring_.wants_all(peer, kind, partition);
  if (pass_->only_gives()) {
    const bool gives_up = pass_->aim == Aim::kSurrender || leaves() || run_.bug(PlantedBug::kAwaitFullHost);
    return peer_wants || (gives_up && ring_.placement.owns(peer, partition));
  }
  return ring_.wants_all(run_.config.self, kind, partition) &&
         (peer_wants || disk_.may_lack_blocks_of(peer) || may_have_last_copies(peer));
}

/// Gathers the sums of the partitions; of what this node does not own, the rows' clocks too.
void AntiEntropy::advance_pass() {
  auto& pass = *pass_;
  for (std::size_t looks = 0; pass.next < pass.places.size() && looks < kLooksPerTick; ++pass.next) {
    const auto [kind, partition] = next_place();
    if (!concerns({kind, partition}) || (pass.rows_alone && kind == ItemKind::kBlock)) continue;
    const auto sum = sums_.of(kind, partition);
    if (sum.items == 0 && !pass.with_empty) continue;
    if (pass.aim == Aim::kSurrender) {
      if (kind == ItemKind::kRow && !sums_.are_exact(partition)) {
        const auto looked = sums_.look(kind, partition);
        if (looked && !*looked) return;  // more pages of it, in the next tick
        looks += 1 + sum.items / kItemsPerLook;
        if (!looked) {
          horizon_.look_found({});
          continue;
        }
      }
      if (kind == ItemKind::kRow) horizon_.look_found(sums_.clocks(partition)->oldest);
      pass.not_owned.push_back({kind, partition, disk_.changes.count(kind, partition)});
    }
    for (const auto keeper : ring_.placement.keepers(kind, partition)) {
      if (pass.only_gives() && !ring_.placement.head().keeps(keeper, kind, partition)) continue;
      auto* peer = peer_of(keeper);
      if (peer == nullptr || !concerns({kind, partition}, keeper)) continue;
      ++peer->places;
      peer->sums.push_back(expected_of(keeper, sum));
    }
  }
}

/// A peer that does not answer gets its turn when it is back.
void AntiEntropy::drop_absent() {
  for (const auto& [node, peer] : peers_) {
    for (const auto& [place, walk] : peer.walks) {
      if (ring_.peers.healthy(node) || walk.exchanges == 0) continue;
      pacer_of(node, place.first).lost();
      lacks(node, place);
    }
  }
  std::erase_if(peers_, [this](const auto& entry) {
    const auto& since_ms = entry.second.syncs_from_ms;
    // A disk that does not come to an end must not keep this pass, and with it all others, from theirs.
    const bool hangs = pass_->aim == Aim::kSurrender && since_ms && run_.now.mono_ms - *since_ms > kSyncPatienceMs;
    return hangs || !ring_.peers.healthy(entry.first);
  });
}

void AntiEntropy::step(NodeId node, Peer& peer, bool all_sums) {
  if (pass_->only_gives() && !peer.run) {
    if (!peer.sums.empty() || pass_->aim == Aim::kGiveAll) ask_to_sync(node, peer);
    return;
  }
  if (peer.asked.empty() && !peer.sums.empty() && (all_sums || peer.sums.size() >= kSumsPerMessage)) {
    const auto count = std::min(peer.sums.size(), kSumsPerMessage);
    const auto end = peer.sums.begin() + static_cast<std::ptrdiff_t>(count);
    peer.compared.assign(peer.sums.begin(), end);
    peer.sums.erase(peer.sums.begin(), end);
    net_.calls.ask(peer.asked, node, ComparePartitions{peer.compared}, terms(),
                   std::bind_front(&AntiEntropy::compared, this));
  }
  while (!peer.differing.empty() && !concerns(peer.differing.front(), node)) peer.differing.pop_front();
  // Two walks through the same blocks would fetch each of them twice.
  const auto is_free = [this](const Place& place) {
    const auto is_there = [&](const auto& other) { return other.second.walks.contains(place); };
    return place.first == ItemKind::kRow || pass_->only_gives() || std::ranges::none_of(peers_, is_there);
  };
  const bool had_walks = !peer.walks.empty();
  for (auto it = peer.walks.begin(); it != peer.walks.end();)
    it = !it->second.asked.empty() || go_on(node, it->second) ? std::next(it) : peer.walks.erase(it);
  if (had_walks && !ring_.is_far(node)) return;
  while (has_room_for_walk(node, peer)) {
    const auto next = std::ranges::find_if(peer.differing, is_free);
    if (next == peer.differing.end() || !concerns(*next, node)) return;
    const auto place = *next;
    peer.differing.erase(next);
    auto& walk = peer.walks[place];
    walk.place = place;
    if (!go_on(node, walk)) peer.walks.erase(place);
  }
}

bool AntiEntropy::has_room_for_walk(NodeId node, const Peer& peer) const {
  if (peer.walks.empty()) return true;
  const auto has_backlog = [](const auto& entry) { return entry.second.has_backlog(); };
  return ring_.is_far(node) && !ring_.lags(node) && peer.walks.size() < kMostWalks &&
         peer.row_window.is_open(peer.listing_bytes) && std::ranges::none_of(peer.walks, has_backlog);
}

void AntiEntropy::compared(const Response<ComparePartitionsReply>& got) {
  auto& peer = peers_.at(got.from);
  const auto sums = std::exchange(peer.compared, {});
  if (!got) {
    for (const auto& sum : sums) lacks(got.from, {sum.kind, sum.partition});
    return leave_over(got);
  }
  for (std::uint32_t i = 0; i < sums.size(); ++i) {
    const bool is_complete = !std::ranges::binary_search(got->incomplete, i) || run_.bug(PlantedBug::kTrustIncomplete);
    if (sums[i].kind == ItemKind::kRow && is_complete) peer.complete.set(sums[i].partition);
  }
  for (const auto index : got->differing) {
    if (index >= sums.size()) break;
    const auto kind = sums[index].kind;
    const auto partition = sums[index].partition;
    const auto& known = still_spared_[got.from];
    if (pass_->aim == Aim::kSurrender && kind == ItemKind::kBlock && ring_.is_full(got.from) &&
        known.contains(partition) && known.at(partition) == disk_.changes.count(kind, partition)) {
      pass_->spared[got.from].insert(partition);
      continue;
    }
    peer.differing.emplace_back(kind, partition);
    ++peer.differed;
  }
}

void AntiEntropy::synced(const Response<SyncStoreReply>& got) {
  if (got.is_silent) return;  // it is asked again, with the floors of that time
  if (!got) {
    peers_.erase(got.from);
    return leave_over(got);
  }
  auto& peer = peers_.at(got.from);
  peer.syncs.cancel();  // a copy of the first answer must not count as the second
  peer.syncs_from_ms.reset();
  (peer.run ? peer.synced_in : peer.run) = got->run;
  if (peer.run != got->run) leave_over(got.from);
}

}  // namespace kinfs::cluster
