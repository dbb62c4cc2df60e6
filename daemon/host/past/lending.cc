// The part of History that leaves the blocks of its oldest versions to hosts with more room.
//
// Such a version is *lent*: its record stays, and the node sheds its blocks (cluster/core/upkeep/shedding.h). No host
// keeps blocks for the history of one that is away, so another host must have adopted the record before.
#include <algorithm>

#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/host/past/history.h"

namespace kinfs::daemon {

void History::measure_lending(std::uint64_t free_bytes, std::uint64_t margin) {
  if (!owners_.has_layout() || owners_.roams()) return;
  // Each of the two reasons ends later than it begins, or blocks would go and come back for ever.
  const auto most = owners_.greatest();
  const auto block_bytes = std::min(most.block_bytes, most.full_bytes);
  lending_.is_over_budget =
      most.full_bytes > full_room_ && block_bytes > (lending_.is_over_budget ? full_room_ / 4 * 3 : full_room_);
  lending_.is_short = free_bytes < shedding_margin(margin);
  // The room counts blocks that may not be here. So a host that tells of room for all of them must also fetch them.
  lending_.is_tight = free_bytes < margin;
  if (lacks_room()) return;
  table_.set_lent({});
  // By the next shortage, the heir may have more room, or a new disk.
  if (lending_.offered.next == lending_.adopted_until && !lending_.is_tight) lending_ = {};
}

void History::set_terms(Terms terms) {
  if (terms == terms_) return;
  terms_ = std::move(terms);
  ++epoch_;
  lending_ = {lending_.is_over_budget, lending_.is_short, lending_.is_tight};
  table_.set_lent({});
}

bool History::lacks_room() const { return !owners_.roams() && (lending_.is_short || lending_.is_over_budget); }

bool History::keeps_too_much() const {
  const auto kept_bytes = table_.sums().block_bytes - std::min(table_.sums().block_bytes, table_.lent().block_bytes);
  return lacks_room() && kept_bytes > (lending_.is_short ? 0 : full_room_);
}

cluster::PastDuty History::duty() const {
  cluster::PastDuty out{.is_tight = lending_.is_tight && !owners_.roams()};
  out.is_large = !owners_.roams() && table_.sums().block_bytes > spare_bytes_ / 16;
  out.protected_bytes = overwrites_.protected_bytes();
  out.lacking_bytes = demand_.lacking_bytes;
  if (!lacks_room()) return out;
  for (const auto& one : owners_.roomier()) out.roomier.push_back(one.id);
  out.kept_from = table_.lent().until;
  out.kept = lending_.refused;
  return out;
}

std::optional<History::Loan> History::next_loan() const {
  const auto& last = lending_.offered;
  const bool is_in_round = last.next > lending_.adopted_until;
  if (!is_in_round && (!keeps_too_much() || table_.lent().until < lending_.adopted_until)) return std::nullopt;
  const auto roomier = owners_.roomier();
  const auto heir = std::ranges::find_if(roomier, &PastOwner::is_up);
  if (heir == roomier.end() || lending_.adopted_until > table_.sums().last_stamp) return std::nullopt;
  return Loan{heir->id, heir->id == last.heir ? last.next : lending_.adopted_until, epoch_};
}

/// The rights of a version follow from later records, so only a whole round counts.
void History::offered(const Loan& loan, const std::vector<OfferedRecord>& offers, const std::vector<Adoption>& answers,
                      std::uint64_t next, bool is_last) {
  if (loan.epoch != epoch_) return;
  if (loan.next > lending_.offered.next) return;  // the shortage has ended meanwhile
  for (std::size_t i = 0; i < offers.size(); ++i) {
    const auto& record = offers[i].record;
    if (answers[i] != Adoption::kKept && record.version.tree) lending_.refused.insert(record.stamp);
  }
  lending_.offered = {loan.heir, next};
  if (is_last) lending_.adopted_until = next;
}

bool History::lacks_root(const fs::NamePlace& place, std::uint64_t stamp) const {
  const auto tree = table_.version(place, stamp).value_or(fs::PastVersion{}).version.tree;
  return tree && tree->root != cluster::kHole &&
         !store_.has_block({kVolumeHome, tree->file_id, 0, tree->root}).value_or(true);
}

Result<std::map<std::uint64_t, BlockTree>> History::without_roots(std::uint64_t* next) const {
  constexpr int kMostLooks = 256;
  const auto from = std::exchange(*next, 0);
  Series out;
  if (table_.sums().block_bytes == 0) return out;
  auto ages = table_.ages_from(from);
  if (!ages) return pass(std::move(ages));
  int looks = 0;
  for (const auto& age : *ages) {
    if (age.block_bytes != 0 && ++looks > kMostLooks) break;
    *next = age.stamp + 1;
    if (age.block_bytes == 0 || !lacks_root(age.place, age.stamp)) continue;
    if (const auto record = table_.version(age.place, age.stamp)) out[age.stamp] = *record->version.tree;
  }
  return out;
}

Result<void> History::drop_lost(std::uint64_t stamp) {
  const auto age = table_.age_of(stamp);
  if (!age || !lacks_root(age->place, stamp)) return {};
  return table_.version(age->place, stamp).and_then([&](const fs::PastVersion& record) { return lose(*age, record); });
}

bool History::lend_oldest() {
  const auto lent = table_.lent();
  if (lent.until >= lending_.adopted_until || !keeps_too_much()) return false;
  const auto age = table_.age_from(lent.until);
  if (!age || age->stamp >= lending_.adopted_until) {
    table_.set_lent({lending_.adopted_until, lent.block_bytes});
    return false;
  }
  table_.set_lent({age->stamp + 1, lent.block_bytes + age->block_bytes});
  const auto record = table_.version(age->place, age->stamp);
  if (record && record->version.tree) lending_.files.insert(record->version.tree->file_id);
  return true;
}

}  // namespace kinfs::daemon
