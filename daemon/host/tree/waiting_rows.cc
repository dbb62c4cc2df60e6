#include "daemon/host/tree/waiting_rows.h"

#include <algorithm>

#include "daemon/host/tree/use_keeper.h"
#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/orphans.h"
#include "fs/format/place.h"
#include "fs/format/tops.h"
#include "fs/merge/siblings.h"
#include "fs/merge/units.h"
#include "fs/past/snapshots.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

bool closes_folder(const Row& attributes) {
  constexpr std::uint32_t kOpenToAll = 055;
  const auto rights = fs::merge_attributes(attributes);
  return (rights.mode & kOpenToAll) != kOpenToAll || !rights.acl.empty();
}

bool has_pending_opening(const Row& attributes) {
  return std::ranges::any_of(fs::merge_attributes(attributes).openings,
                             [&](const fs::Opening& one) { return !attributes.context.covers(one.event); });
}

RowKey key_of_name(const fs::RowId& at) {
  return {kVolumeHome, fs::partition_key(at.directory), fs::sort_key(at.name)};
}

}  // namespace

WaitingRows::WaitingRows(cluster::Node& node, const Store& store, const RowIndex& index)
    : node_(node), store_(store), index_(index) {
  node.set_waiting_rule(*this);
}

void WaitingRows::changing(const RowKey& key, const Row& before, const Row& after) {
  const auto directory = folders_.empty() ? std::nullopt : fs::directory_of(key.partition_key);
  if (!directory) return;
  const auto known = folders_.find(*directory);
  if (key.sort_key.empty()) {
    if (known == folders_.end()) return;
    const auto& now = known->second;
    if (now.is_closed != closes_folder(after) || now.has_pending_opening != has_pending_opening(after))
      forget(*directory);
  } else if (key.sort_key == fs::place_key()) {
    if (known != folders_.end() && fs::merge_places(before) != fs::merge_places(after)) forget(*directory);
  } else if (const auto left = fs::subdirectories_in(before), came = fs::subdirectories_in(after); left != came) {
    for (const auto& id : left) forget(id);
    for (const auto& id : came) forget(id);
  }
}

const WaitingRows::Folder& WaitingRows::folder(const fs::DirectoryId& id) {
  static const Folder unknown{true, {}};
  if (!knows_all_folders()) return unknown;
  const auto [known, is_new] = folders_.try_emplace(id);
  auto& out = known->second;
  if (!is_new) return out;
  const auto partition = fs::partition_key(id);
  const auto own = store_.get({kVolumeHome, partition, ""});
  out.is_closed = own.map(closes_folder).value_or(true);
  out.has_pending_opening = own.map(has_pending_opening).value_or(true);
  out.names = index_.names_of(id);
  for (const auto& at : out.names) out.parents.push_back(at.directory);
  // A removed folder has no name, but still a place.
  const auto place = fs::merge_places(store_.get({kVolumeHome, partition, fs::place_key()}).value_or(Row()));
  if (const auto* last = place.now()) out.parents.push_back(last->parent);
  out.was_moved = place.moves.size() > 1;
  for (const auto& move : place.moves) {
    if (std::ranges::count(out.parents, move.parent) == 0) out.left.insert({move.parent, move.name});
  }
  return out;
}

std::set<fs::DirectoryId> WaitingRows::with_all_above(std::vector<fs::DirectoryId> next) {
  // Moves on two hosts may have given a folder two names, or made a loop.
  std::set<fs::DirectoryId> out;
  while (!next.empty()) {
    const auto at = next.back();
    next.pop_back();
    if (!out.insert(at).second) continue;
    const auto& parents = folder(at).parents;
    next.insert(next.end(), parents.begin(), parents.end());
  }
  return out;
}

bool WaitingRows::lies_in_public(const fs::DirectoryId& id) {
  const auto way = with_all_above({id});
  return std::ranges::any_of(way, fs::is_top) &&
         std::ranges::none_of(way, [&](const auto& at) { return at != id && folder(at).is_closed; });
}

std::set<fs::DirectoryId> WaitingRows::folders_around(const RowKey& key, const Row& row) {
  constexpr std::size_t kMostFolders = 10'000;
  if (key.volume != kVolumeHome) return {};
  const auto orphaned = fs::orphaned_name(key);
  const auto directory = orphaned ? orphaned->first : fs::directory_of(key.partition_key);
  if (!directory) return {};
  if (folders_.size() > kMostFolders && !node_.carries_stolen_rows()) {
    folders_.clear();
    ++changes_;
  }
  const auto name = fs::name_of(key.sort_key);
  auto folders = name.empty() ? std::vector<fs::DirectoryId>() : fs::subdirectories_in(row);
  folders.push_back(*directory);
  if (name == fs::kBodyName) {
    for (const auto& [dot, link] : fs::view_of(row, fs::kBodyName).links) folders.push_back(link.place.first);
  }
  return with_all_above(std::move(folders));
}

std::vector<RowKey> WaitingRows::moves_into_closed(std::set<fs::DirectoryId>& way,
                                                   const std::vector<fs::DirectoryId>& spared) {
  std::vector<RowKey> out;
  for (std::vector next(way.begin(), way.end()); !next.empty();) {
    const auto id = next.back();
    next.pop_back();
    if (std::ranges::count(spared, id) != 0) continue;
    for (const auto& at : folder(id).left) {
      const auto old_way = with_all_above({at.directory});
      const auto is_new_guard = [&](const auto& above) { return folder(above).is_closed && !old_way.contains(above); };
      if (std::ranges::any_of(with_all_above(folder(id).parents), is_new_guard)) {
        out.push_back({kVolumeHome, fs::partition_key(id), fs::place_key()});
        out.push_back(key_of_name(at));
      }
      // The earlier parent may have followed it.
      std::ranges::copy_if(old_way, std::back_inserter(next), [&](const auto& one) { return way.insert(one).second; });
    }
  }
  return out;
}

std::vector<RowKey> WaitingRows::guards_of(const RowKey& key, const Row& row, bool with_names) {
  auto way = folders_around(key, row);
  const bool is_private = std::ranges::any_of(way, [this](const auto& id) { return folder(id).is_closed; });
  std::vector<RowKey> moves, out;
  if (is_private) {
    // The rows of a move keep their own order: the new name comes first.
    const auto own = fs::name_of(key.sort_key).empty() ? fs::directory_of(key.partition_key) : std::nullopt;
    moves = moves_into_closed(way, own ? std::vector{*own} : fs::subdirectories_in(row));
  }
  for (const auto& id : way) {
    // The own row of a moved folder may have the opening that keeps it closed at its new place.
    if (folder(id).is_closed || folder(id).was_moved) out.push_back({kVolumeHome, fs::partition_key(id), ""});
  }
  // A folder must not lose its old name before the new one can be reached.
  if (!is_private || (!with_names && moves.empty())) return out;
  for (const auto& id : way) std::ranges::transform(folder(id).names, std::back_inserter(out), key_of_name);
  out.insert(out.end(), moves.begin(), moves.end());
  return out;
}

std::vector<NodeId> WaitingRows::witnesses_for(const Batch& batch, const std::vector<Row>& before) {
  std::vector<NodeId> out(before.size());
  std::set<Bytes> opening;  // the directories that get a pending opening now
  for (const auto& [key, row] : batch.rows) {
    if (!openings_in(key, row).empty() && has_pending_opening(row)) opening.insert(key.partition_key);
  }
  const auto counts = [&](const fs::DirectoryId& id) {
    const auto partition = fs::partition_key(id);
    return !folder(id).has_pending_opening && !opening.contains(partition) && !node_.has_unchecked_opening(partition);
  };
  for (std::size_t i = 0; i < before.size(); ++i) {
    const auto& key = batch.rows[i].first;
    if (!before[i].is_live() || fs::name_of(key.sort_key).empty()) continue;
    const auto way = folders_around(key, before[i]);
    if (std::ranges::any_of(way, fs::is_top) && std::ranges::all_of(way, counts)) out[i] = node_.self();
  }
  return out;
}

bool WaitingRows::is_in_unit(const RowKey& key, const Row& row) {
  const auto directory = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  if (!directory) return false;
  // A removed name counts too: the other hosts may still have it.
  const auto has = [this](const fs::DirectoryId& id, const std::string& name) {
    return !store_.get(key_of_name({id, name})).map(&Row::empty).value_or(false);
  };
  const std::string name(fs::name_of(key.sort_key));
  if (!name.empty() && fs::unit_of(name, std::bind_front(has, *directory))) return true;
  return !knows_all_folders() || std::ranges::any_of(folders_around(key, row), [&](const fs::DirectoryId& id) {
    const auto is_repository = [&](const fs::RowId& at) {
      return fs::is_repository(at.name, std::bind_front(has, id));
    };
    return std::ranges::any_of(folder(id).names, is_repository);
  });
}

bool WaitingRows::shrinks(const RowKey& key, const Row& before, const Row& after) const {
  const auto size_of = [&](const Row& row) {
    std::uint64_t out = 0;
    for (const auto& file : large_files_in(fs::view_of(row, fs::name_of(key.sort_key)))) out += file.size;
    return out;
  };
  return key.volume == kVolumeHome && size_of(after) < size_of(before) / 2;
}

std::vector<Bytes> WaitingRows::stored_keys(ByteView prefix) const {
  std::vector<Bytes> out;
  for (;;) {
    auto page = store_.past(prefix, out.empty() ? Bytes() : out.back() + '\0', {}).value_or(PastEntries());
    if (page.empty()) return out;
    for (auto& [key, value] : page) out.push_back(std::move(key));
  }
}

std::vector<EventId> WaitingRows::openings_in(const RowKey& key, const Row& row) const {
  std::vector<EventId> out;
  if (key.volume != kVolumeHome || !key.sort_key.empty() || !fs::directory_of(key.partition_key)) return out;
  std::ranges::transform(fs::merge_attributes(row).openings, std::back_inserter(out), &fs::Opening::event);
  return out;
}

std::optional<std::vector<RowKey>> WaitingRows::rows_above(const RowKey& key) {
  const auto body = key.volume == kVolumeHome && fs::name_of(key.sort_key) == fs::kBodyName ? store_.get(key) : Row();
  if (!body || !knows_all_folders()) return std::nullopt;
  std::vector<RowKey> out;
  for (const auto& id : folders_around(key, *body)) out.push_back({kVolumeHome, fs::partition_key(id), ""});
  std::erase(out, key);
  return out;
}

bool WaitingRows::guards(const RowKey& key, const Row& row) {
  const auto directory = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  if (!directory) return false;
  if (key.sort_key.empty()) return !lies_in_public(*directory) || row.empty() || closes_folder(row);
  if (key.sort_key == fs::place_key()) return !is_public(*directory);
  auto named = fs::subdirectories_in(row);
  // Without the marker of its move, a folder can still be reached by its old name.
  for (const auto& version : row.versions) {
    if (!version.tombstone) continue;
    const auto facts = fs::facts_of(version);
    if (!facts.last_content || !facts.place) continue;
    const RowKey went{kVolumeHome, fs::partition_key(facts.place->first), fs::sort_key(facts.place->second)};
    const auto there = fs::subdirectories_in(store_.get(went).value_or(Row()));
    if (there.empty()) return true;
    named.insert(named.end(), there.begin(), there.end());
  }
  return !std::ranges::all_of(named, [this](const auto& id) { return is_public(id); });
}

bool WaitingRows::waits(const RowKey& key, bool is_guard_stolen) const {
  const auto& partition = key.partition_key;
  if (key.volume != kVolumeHome || partition == fs::kForgottenPartition) return false;  // an order only takes away
  // A snapshot may hold a copy of any stolen version.
  return is_guard_stolen || partition == fs::kSnapshotsPartition || partition.starts_with(fs::kSnapshotPrefix) ||
         partition.starts_with(fs::kEndsPrefix);
}

}  // namespace kinfs::daemon
