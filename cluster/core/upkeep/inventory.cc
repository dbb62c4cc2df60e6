#include "cluster/core/upkeep/inventory.h"

#include <algorithm>
#include <span>
#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kRefsPerPage = 512;
constexpr std::int64_t kTriesPerTime = 32;   // in reclaim_after_ms, after a failure
constexpr std::int64_t kRestPerNeedMs = 20;  // a tree takes 70 bytes, and a thin line must carry them

bool is_live(const TreeRef& ref) { return ref.holder.empty() && ref.unused_since == 0; }

/// The keys of references end with a hash, and are equal on all hosts that have the same version in the same row.
void add_to(Digest128& sum, const Bytes& key) {
  const auto hash = ByteView(key).substr(key.size() - sum.size());
  for (std::size_t i = 0; i < sum.size(); ++i) sum[i] ^= static_cast<Digest128::value_type>(hash[i]);
}

Digest128 sum_of_files(const Reader& store) {
  ItemSum all;
  for (std::uint16_t p = 0; p < kPartitions; ++p) all.add(store.sum(ItemKind::kRow, file_shard(p)).digest);
  return all.digest;
}

}  // namespace

void Inventory::tick() {
  const bool is_swept = std::exchange(sweeps_, refs_.sweeps()) != refs_.sweeps();
  const auto& contacts = contacts_.all();
  const auto is_present = [&](NodeId node) {
    const auto it = contacts.find(node);
    return it != contacts.end() && it->second.left == Contact::kPresent && ring_.peers.healthy(node);
  };
  std::erase_if(members_, [&](const auto& entry) { return !is_present(entry.first); });
  for (const auto& [node, contact] : contacts) {
    const auto stamp = ring_.peers.needs_stamp(node);
    if (!is_present(node) || !stamp) continue;
    auto& member = members_[node];
    if (member.walk || run_.now.mono_ms < member.next_ms || !is_due(node, member)) continue;
    if (!is_swept) {
      refs_.sweep_again(/*at_once=*/!member.stamp);  // a laptop may stay for only a moment
      continue;
    }
    member.walk = Walk{.began_at = disk_.age_ms() + 1, .stamp = *stamp};  // after all marks of that sweep
    member.walk->question.for_ms = run_.config.reclaim_after_ms;
    member.walk->question.is_urgent = refs_.is_counting();
    ask(node, *member.walk);
  }
}

bool Inventory::is_due(NodeId node, const Member& member) const {
  // Each inventory is saved. So it waits until it can free blocks that the member has sent (Contacts::listed).
  const auto& contact = contacts_.all().at(node);
  const bool frees_sent = contact.sent_until != 0 && contact.sent_from + run_.config.reclaim_after_ms < disk_.age_ms();
  if (!member.stamp || frees_sent || refs_.kept().replaced.contains(node)) return true;
  return refs_.kept().named.contains(node) && member.stamp != ring_.peers.needs_stamp(node);
}

void Inventory::ask(NodeId node, Walk& walk) {
  walk.question.rows = refs_.unsettled() ? std::optional(sum_of_files(disk_.store)) : std::nullopt;
  net_.calls.ask(walk.asked, node, walk.question, {}, std::bind_front(&Inventory::answered, this));
}

void Inventory::give_up(Member& member) const {
  member.walk.reset();
  member.next_ms = run_.now.mono_ms + run_.config.reclaim_after_ms / kTriesPerTime;
}

void Inventory::answered(const Response<ListNeedsReply>& got) {
  auto& member = members_.at(got.from);
  if (!got) return give_up(member);
  const auto& reply = *got;
  auto& walk = *member.walk;
  if (!reply.last.empty() && reply.last <= walk.question.after) return give_up(member);  // it would never end
  auto own = read_own(got.from, walk, reply);
  if (!own) return give_up(member);
  if (walk.clock == Hlc{}) {
    walk.clock = got.message->hlc;
    walk.contacts = reply.contacts;
  }
  if (!reply.is_short && own->live != reply.live && !std::exchange(walk.question.with_live, true))
    return ask(got.from, walk);
  take_needs(walk, reply, *own);
  walk.kept.insert(walk.kept.end(), own->kept.begin(), own->kept.end());
  if (reply.last.empty()) return finish(got.from, member);
  walk.question.after = reply.last;
  walk.question.with_live = false;
  ask(got.from, walk);
}

/// Reads the range of keys that `reply` covers. For a short one, reads no settled file that it does not name.
Result<Inventory::OwnPage> Inventory::read_own(NodeId node, const Walk& walk, const ListNeedsReply& reply) const {
  auto files = reply.is_short ? refs_.unsettled() : ChangedFiles();
  if (!files) return fail(Errc::kBusy, "many files have changed since the question");
  for (const auto& need : reply.needs) files->add(tree_ref_prefix(need.volume, need.tree.file_id));
  const auto& last = reply.last;
  OwnPage out;
  for (Bytes after = walk.question.after;;) {
    auto page = refs_of_files(disk_.store, *files, after, kRefsPerPage);
    if (!page) return pass(std::move(page));
    // A key costs a hash, and most references of a large cluster need none.
    auto& refs = page->refs;
    const auto end = last.empty() ? refs.end() : std::ranges::upper_bound(refs, last, {}, tree_ref_key);
    if (!page->complete) after = tree_ref_key(refs.back());
    for (auto& ref : std::span(refs.begin(), end)) {
      if (is_live(ref)) {
        add_to(out.live, tree_ref_key(ref));
        out.live_trees.insert({ref.row.volume, std::move(ref.tree)});
      } else if (ref.named_by == node || (ref.kept_for == node && ref.unused_since < walk.began_at)) {
        out.kept.push_back(std::move(ref));
      } else if (ref.named_by == ref.kept_for && ring_.placement.head().is_large()) {
        std::ranges::copy(contacts_.keepers_of(ref), std::back_inserter(out.keepers[{ref.row.volume, ref.tree}]));
      }
    }
    if (page->complete || end != refs.end()) return out;
  }
}

void Inventory::take_needs(Walk& walk, const ListNeedsReply& reply, const OwnPage& own) {
  if (run_.bug(PlantedBug::kSkipInventory)) return;
  for (const auto& need : reply.needs) {
    const auto theirs = std::ranges::find(reply.contacts, need.member, &ContactClocks::node);
    const bool is_of_third = theirs != reply.contacts.end();
    if (need.member == run_.config.self || (is_of_third && contacts_.knows_better(*theirs))) continue;
    if (own.live_trees.contains({need.volume, need.tree})) continue;
    ++walk.needs;
    const auto keepers = own.keepers.find({need.volume, need.tree});
    const bool is_kept = keepers != own.keepers.end() && contains(keepers->second, need.member) &&
                         !run_.bug(PlantedBug::kNameNeedsTwice);
    if (!is_of_third || !is_kept || !contacts_.stand_for(*theirs)) walk.named.insert(need);
  }
}

void Inventory::finish(NodeId node, Member& member) {
  auto walk = std::move(*member.walk);
  member = {std::nullopt, walk.stamp, run_.now.mono_ms};
  member.next_ms += std::min<std::int64_t>(kRestPerNeedMs * walk.needs, run_.config.reclaim_after_ms);
  Batch batch;
  for (auto& ref : walk.kept) {
    const bool is_named =
        ref.named_by == node && walk.named.erase({ref.row.volume, ref.tree, ref.kept_for, ref.has_ended}) != 0;
    if (!is_named) batch.drop_refs.push_back(std::move(ref));
  }
  for (const auto& need : walk.named) {
    batch.put_refs.push_back(
        {need.tree, {need.volume, {}, {}}, Bytes(kMemberHolder), disk_.age_ms(), 0, node, need.member, need.has_ended});
  }
  refs_.listed(node, /*has_changed=*/!batch.empty());
  contacts_.listed(node, walk.began_at, walk.clock, walk.contacts, std::move(batch));
}

// --- Asked by another member ---

/// For a reference that is not live: this node, or the members for which it keeps the reference.
std::vector<NodeId> Inventory::needers_of(const TreeRef& ref) const {
  if (is_of_past(ref)) return {};  // no host keeps blocks for the history of one that is away
  if (ref.named_by != ref.kept_for) return {};
  if (refs_.may_be_open(ref)) return {run_.config.self};
  return contacts_.keepers_of(ref);
}

void Inventory::list_needs(const Message& message, const ListNeeds& question) {
  const auto answer = [&](Body body) {
    net_.send(run_.new_id(), message.from, message.id, ring_.patience_ms(message.from), std::move(body));
  };
  if (question.for_ms != run_.config.reclaim_after_ms) {
    return answer(Refusal{Error{Errc::kRefused, "references are kept for another time here"}});
  }
  if (question.is_urgent) refs_.hurry();
  if (refs_.may_have_slept_in_a_write()) return answer(Refusal{Error{Errc::kBusy, "this host has just woken"}});
  const bool has_same_rows =
      question.rows && (question.rows == sum_of_files(disk_.store) || run_.bug(PlantedBug::kShortenInventory));
  const auto files = has_same_rows ? refs_.unsettled().value_or(ChangedFiles()) : ChangedFiles();
  const auto page = refs_of_files(disk_.store, files, question.after, kRefsPerPage);
  if (!page) return answer(Refusal{page.error()});
  ListNeedsReply reply{.contacts = contacts_.clocks(), .is_short = !files.is_all()};
  std::size_t listed = 0;
  const auto& layout = ring_.placement.head();
  const bool tells_of_others = !layout.is_large() || !layout.roams(message.from);
  std::set<Bytes> open_files;
  for (const auto& ref : page->refs) {
    if (is_held_by_client(ref)) open_files.insert(ref.tree.file_id);
  }
  for (const auto& ref : page->refs) {
    if (reply.needs.size() >= kMostNeeds / 2) break;
    ++listed;
    if (is_live(ref)) {
      add_to(reply.live, tree_ref_key(ref));
      if (question.with_live || reply.is_short) reply.needs.push_back({ref.row.volume, ref.tree, run_.config.self});
      continue;
    }
    for (const auto member : needers_of(ref)) {
      const bool is_own = member == run_.config.self;
      const bool is_open = is_own ? open_files.contains(ref.tree.file_id) : is_named_as_open(ref);
      if (is_own || (tells_of_others && member != message.from))
        reply.needs.push_back({ref.row.volume, ref.tree, member, !is_open});
    }
  }
  if (!page->complete || listed < page->refs.size()) reply.last = tree_ref_key(page->refs.at(listed - 1));
  answer(std::move(reply));
}

}  // namespace kinfs::cluster
