#include "cluster/core/upkeep/contacts.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace kinfs::cluster {
namespace {

// The record on disk is renewed at least this often while anything is saved. So no block here is later by more than
// this than the age at a start after a crash.
constexpr std::uint64_t kForgottenAgeMs = DotSource::kClockAheadMs;
constexpr std::uint64_t kMostSentStepMs = 500, kSentStepsPerTime = 64;
constexpr Hlc kNever{std::numeric_limits<std::uint64_t>::max()};

Hlc later_by(Hlc clock, std::int64_t ms) { return {clock.value + Hlc::from_ms(ms).value}; }

std::uint64_t earlier_by(std::uint64_t age_ms, std::uint64_t ms) { return age_ms > ms ? age_ms - ms : 1; }

}  // namespace

void Contacts::start(NodeMeta& meta, bool is_new) {
  book_ = meta.contacts;
  for (auto& [node, contact] : book_.members) {
    if (contact.left != Contact::kPresent) continue;
    contact.left = next_departure();
    // The reserved clock is up to a minute after the last save. The wall clock would hide all inventories since then.
    contact.left_clock = std::max(contact.left_clock, run_.clock.last());
    if (disk_.dots.nothing_lost()) continue;
    // The member may have the only copy of a version that this disk has lost, and none of its blocks.
    const auto from = earlier_by(disk_.age_ms(), run_.config.reclaim_after_ms);
    contact.sent_from = contact.sent_until == 0 ? from : std::min(contact.sent_from, from);
    contact.sent_until = std::max(contact.sent_until, disk_.age_ms() + kForgottenAgeMs);
  }
  if (!book_.is_kept && may_be_kept()) begin(run_.clock.last(), !is_new);
  meta = disk_.dots.with_contacts(this, book_);
}

/// Numbers go by the age, so that they still grow after a damaged disk has lost the book.
std::uint64_t Contacts::next_departure() {
  book_.departures = std::max(book_.departures + 1, disk_.age_ms());
  return book_.departures;
}

bool Contacts::may_return(NodeId node) const { return ring_.placement.hosts().contains(node) && !ring_.bans.has(node); }

bool Contacts::may_be_kept() {
  if (run_.config.reclaim_after_ms == 0) return false;
  const auto& placement = ring_.placement;
  if (has_large_files_ || (!placement.head().splits_on_ring() && !placement.reading().splits_on_ring())) return true;
  Bytes of_files;  // the keys of references begin with the volume
  append_be32(of_files, static_cast<std::uint32_t>(kVolumeHome));
  has_large_files_ = !disk_.store.tree_refs(of_files, {}, 1).value_or(TreeRefPage()).refs.empty();
  return has_large_files_;
}

/// `has_past`: members may have learned of anything here. `clock` is above what they have sent so far.
void Contacts::begin(Hlc clock, bool has_past) {
  book_.is_kept = true;
  for (const auto node : ring_.placement.hosts()) {
    if (!has_past || node == run_.config.self) continue;
    keep_all_for(node, clock);
  }
}

/// Keeps all that the member may have come to need since its last inventory here. The laptops of a large cluster leave
/// that to the near hosts: one of them has always missed a member, and would keep the others from freeing anything.
void Contacts::keep_all_for(NodeId node, Hlc clock) {
  if (ring_.roams() && ring_.placement.head().is_large() && !run_.bug(PlantedBug::kKeepAllOnLaptops)) return;
  const auto listed_at = listed_at_[node];
  auto sent_from = earlier_by(listed_at, run_.config.reclaim_after_ms);
  auto& contact = book_.members[node];
  if (contact.sent_until != 0) sent_from = std::min(sent_from, contact.sent_from);
  contact = {listed_at, next_departure(), {}, clock, sent_from, disk_.age_ms() + kForgottenAgeMs};
}

/// Returns whether a member has gone. It may have been the only one that kept blocks for a roaming host, for which no
/// change of members waits.
bool Contacts::forget_former_members() {
  if (std::erase_if(book_.members, [this](const auto& entry) { return !may_return(entry.first); }) == 0) return false;
  for (const auto node : ring_.placement.hosts()) {
    const bool is_present = book_.members.contains(node) && book_.members.at(node).left == Contact::kPresent;
    const bool is_away = node != run_.config.self && may_return(node) && !is_present;
    if (is_away && ring_.placement.head().roams(node) && !run_.bug(PlantedBug::kLeaveWithContacts))
      keep_all_for(node, run_.clock.last());
  }
  return true;
}

void Contacts::tick() {
  bool has_changed = book_.is_kept != may_be_kept();
  if (has_changed && book_.is_kept) {
    book_ = {book_.departures, false, {}};
    listed_at_.clear();
  } else if (has_changed) {
    begin(run_.clock.last(), true);
  }
  has_changed |= forget_former_members();
  for (auto& [node, contact] : book_.members) {
    if (contact.left != Contact::kPresent || ring_.peers.healthy(node)) continue;
    // A member that is heard and does not answer still learns of versions: this node answers it.
    const auto& heard = heard_.at(node);
    const auto silent_ms = run_.now.mono_ms - heard.mono_ms;
    if (silent_ms < run_.config.suspect_after_ms) continue;
    contact.left = next_departure();
    contact.left_clock = later_by(heard.clock, silent_ms + run_.config.request_timeout_ms);
    has_changed = true;
  }
  if (has_changed) save(run_.new_id());
}

void Contacts::heard(NodeId node, Hlc clock) {
  if (!book_.is_kept || !may_return(node)) return;
  auto& heard = heard_[node];
  heard = {std::max(heard.clock, clock), run_.now.mono_ms};
  auto& contact = book_.members[node];
  if (std::exchange(contact.left, Contact::kPresent) == Contact::kPresent) return;
  contact.left_clock = heard.clock;
  const auto origin = run_.new_id();
  save(origin);
  effects_.after_sync(origin, [] {});  // a power cut must not hide that the member was here
}

void Contacts::sent_block(NodeId node, std::uint64_t age_ms) {
  const auto it = book_.members.find(node);
  if (it == book_.members.end()) return;
  auto& contact = it->second;
  const auto put_at = earlier_by(disk_.age_ms(), age_ms);
  if (contact.sent_from <= put_at && put_at <= contact.sent_until) return;
  // The record precedes the block on the disk. It takes in a little more, so that most blocks need no save.
  const auto step_ms = std::min<std::uint64_t>(kMostSentStepMs, run_.config.reclaim_after_ms / kSentStepsPerTime);
  if (contact.sent_until == 0 || put_at < contact.sent_from) contact.sent_from = earlier_by(put_at, step_ms);
  contact.sent_until = std::max(contact.sent_until, put_at + step_ms);
  save(run_.new_id());
}

void Contacts::listed(NodeId node, std::uint64_t began_at, Hlc clock, const std::vector<ContactClocks>& theirs,
                      Batch batch) {
  if (!book_.members.contains(node)) return;  // the record has ended meanwhile
  const auto before = book_;
  auto& contact = book_.members[node];
  contact.listed_at = listed_at_[node] = began_at;
  contact.listed_clock = clock;
  // A version comes within reclaim_after_ms of its blocks. So the inventory has the trees of all earlier blocks.
  contact.sent_from = std::max(contact.sent_from, earlier_by(began_at, run_.config.reclaim_after_ms));
  contact.sent_until = std::min(contact.sent_until, disk_.age_ms());
  if (contact.sent_until < contact.sent_from) contact.sent_from = contact.sent_until = 0;
  for (const auto& other : theirs) {
    const auto own = book_.members.find(other.node);
    if (own == book_.members.end() || own->second.left == Contact::kPresent) continue;
    if (other.listed > own->second.left_clock) book_.members.erase(own);
  }
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this, before](const Error&) {
    book_ = before;
    listed_at_.clear();
    (void)disk_.dots.with_contacts(this, book_);
  });
  save(origin, std::move(batch));
}

void Contacts::save(std::uint64_t origin, Batch batch) {
  batch.meta = disk_.dots.with_contacts(this, book_);
  effects_.save(origin, std::move(batch));
}

std::vector<ContactClocks> Contacts::clocks() const {
  std::vector<ContactClocks> out;
  out.reserve(book_.members.size());
  for (const auto& [node, contact] : book_.members) {
    out.push_back({node, contact.listed_clock, contact.left == Contact::kPresent ? kNever : contact.left_clock});
  }
  return out;
}

bool Contacts::knows_better(const ContactClocks& theirs) const {
  const auto own = book_.members.find(theirs.node);
  return own != book_.members.end() && own->second.listed_clock > theirs.left;
}

bool Contacts::stand_for(const ContactClocks& theirs) {
  const auto own = book_.members.find(theirs.node);
  if (own == book_.members.end()) return false;
  auto& contact = own->second;
  if (contact.left == Contact::kPresent) return true;
  if (theirs.left == kNever || theirs.listed > contact.left_clock) return false;
  contact.left_clock = std::max(contact.left_clock, theirs.left);
  return true;
}

std::vector<NodeId> Contacts::keepers_of(const TreeRef& ref) const {
  std::vector<NodeId> out;
  if (!book_.is_kept || ref.unused_since == 0 || run_.bug(PlantedBug::kForgetAbsent)) return out;
  if (ref.kept_for != NodeId{}) {
    // The member that has taken a later inventory of the namer knows the tree too. Nobody may if the namer is gone.
    const bool stays = may_return(ref.kept_for) && (book_.members.contains(ref.named_by) || !may_return(ref.named_by));
    if (stays) out.push_back(ref.kept_for);
  } else if (ref.holder.empty()) {
    for (const auto& [node, contact] : book_.members) {
      if (ref.born < contact.left && ref.unused_since >= contact.listed_at) out.push_back(node);
    }
  }
  return out;
}

std::vector<NodeId> Contacts::senders_of(std::uint64_t put_at) const {
  std::vector<NodeId> out;
  if (put_at == 0 || run_.bug(PlantedBug::kForgetAbsent) || run_.bug(PlantedBug::kReclaimYoung)) return out;
  for (const auto& [node, contact] : book_.members) {
    if (contact.sent_from <= put_at && put_at <= contact.sent_until) out.push_back(node);
  }
  return out;
}

}  // namespace kinfs::cluster
