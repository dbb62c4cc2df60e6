#include "daemon/host/tree/tree_care.h"

#include <algorithm>
#include <utility>

#include "cluster/core/planted_bug.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kLookMs = 1'000;  // at who answers

fs::LeftOut left_out_by(cluster::PlantedBug bug) {
  using enum cluster::PlantedBug;
  if (bug == kLeaveLateFiles) return fs::LeftOut::kBringBack;
  if (bug == kLeaveCollisions) return fs::LeftOut::kCollisions;
  if (bug == kLeaveOwnFiles) return fs::LeftOut::kOwnFiles;
  if (bug == kLeaveLoops) return fs::LeftOut::kLoops;
  if (bug == kLeaveLateEdits) return fs::LeftOut::kLateFiles;
  return bug == kLeaveOldNames ? fs::LeftOut::kNames : fs::LeftOut::kNothing;
}

}  // namespace

TreeCare::TreeCare(NodeAccess& access, const Store& store, RowIndex& index, fs::Env& env, ClientId id, std::string host,
                   cluster::PlantedBug bug)
    : RequestClient(id, std::move(host)),
      access_(access),
      index_(index),
      env_(env),
      lost_names_(store),
      mender_(*this, env, kVolumeHome, *this, left_out_by(bug)) {
  if (bug == cluster::PlantedBug::kForgetLostNames) return;
  for (const auto& [directory, at] : lost_names_.all()) mender_.found_lost_name(directory, at);
}

void TreeCare::look_through() {
  contested_ = {RowIndex::List::kContested};
  to_mend_ = {RowIndex::List::kToMend};
}

void TreeCare::changing(const RowKey& key, const Row& before, const Row& after) {
  mender_.changing(key, before, after);
  if (key.volume != kVolumeHome || !key.sort_key.empty()) return;
  // No index tells which own files lie below the directory.
  const auto rules = fs::merge_attributes(after).local_rules;
  if (rules.last_end_of_files() != Hlc{} && rules != fs::merge_attributes(before).local_rules)
    to_mend_ = {RowIndex::List::kToMend};
}

void TreeCare::look_at_peers() {
  const auto& node = access_.node();
  silent_.clear();
  bool is_on_trip = node.knows_members() && node.roams(node.self()) && node.has_first_copy();
  bool has_company = false;
  std::size_t turn = 0;
  for (const auto& peer : node.peers()) {
    const auto id = peer.member.node;
    if (peer.suspected) {
      silent_.insert(id);
      continue;
    }
    is_on_trip = is_on_trip && node.roams(id);
    has_company |= peer.last_answered_ms >= 0;
    turn += id < node.self() ? 1 : 0;
  }
  if (!is_on_trip || (!has_company && !turn_on_trip_)) return turn_on_trip_.reset();
  if (!std::exchange(turn_on_trip_, turn)) look_through();  // the first rows may have come already
}

void TreeCare::tick() {
  if (const auto now_ms = env_.mono_ms(); now_ms - looked_ms_ >= kLookMs) {
    looked_ms_ = now_ms;
    look_at_peers();
  }
  for (auto* cursor : {&contested_, &to_mend_}) {
    if (cursor->is_done) continue;
    for (const auto& key : index_.next(*cursor).value_or(std::vector<RowKey>())) {
      if (const auto row = store().get(key)) mender_.found(key, *row);  // the repair of a damaged row is a save
    }
  }
  if (!access_.node().carries_stolen_rows()) mender_.tick();
}

/// The writer may be stolen, and only a gate can tell. Near hosts renumber what it takes.
bool TreeCare::may_renumber(const Version& version) {
  const auto& node = access_.node();
  return !node.roams(node.self()) || version.dot.node == node.self();
}

std::optional<std::size_t> TreeCare::turn(std::uint16_t partition) {
  const auto owners = access_.node().owners(file_shard(partition));
  const auto self = std::find(owners.begin(), owners.end(), access_.node().self());
  if (self == owners.end()) return turn_on_trip_;
  return static_cast<std::size_t>(
      std::count_if(owners.begin(), self, [this](NodeId owner) { return !silent_.contains(owner); }));
}

std::vector<fs::ReadingHost> TreeCare::members() {
  std::vector<fs::ReadingHost> out;
  if (!access_.node().knows_members()) return out;
  for (const auto& member : access_.node().members()) out.push_back({member.node, member.name});
  return out;
}

bool TreeCare::has(std::uint16_t partition) {
  return asking_others_ == 0 && turn(partition) && access_.node().incomplete() == 0 &&
         !access_.node().layouts().changing();
}

Task<Result<GetResult>> TreeCare::get(VolumeId volume, Bytes partition_key, Bytes sort_key) {
  if (!has(partition_of(volume, partition_key))) {
    co_return co_await RequestClient::get(volume, std::move(partition_key), std::move(sort_key));
  }
  const RowKey key{volume, std::move(partition_key), std::move(sort_key)};
  auto row = store().get(key);
  if (!row) co_return pass(std::move(row));
  saw(volume, key.partition_key, key.sort_key, *row);
  GetResult out;
  out.row = std::move(*row);
  co_return out;
}

Task<Result<ScanResult>> TreeCare::scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) {
  // Later pages go the long way, so that a large directory does not keep the loop of the daemon busy.
  if (!from.empty() || !has(partition_of(volume, partition_key))) {
    co_return co_await RequestClient::scan(volume, std::move(partition_key), std::move(from), limit);
  }
  auto page = store().scan(volume, partition_key, from, limit);
  if (!page) co_return pass(std::move(page));
  ScanResult out;
  out.rows = std::move(page->rows);
  out.complete = page->complete;
  co_return out;
}

}  // namespace kinfs::daemon
