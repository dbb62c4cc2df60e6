#include "daemon/host/tree/waiting_rows.h"

#include <algorithm>
#include <set>

#include "cluster/core/core.h"
#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/orphans.h"
#include "fs/format/place.h"
#include "fs/merge/siblings.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {

WaitingRows::WaitingRows(cluster::Node& node, const Reader& store, const RowIndex& index)
    : node_(node), store_(store), index_(index) {
  node.set_waiting_rule(std::bind_front(&WaitingRows::waits, this));
}

const WaitingRows::Folder& WaitingRows::folder(const fs::DirectoryId& id) {
  constexpr std::uint32_t kOpenToAll = 055;
  const auto [known, is_new] = folders_.try_emplace(id);
  auto& out = known->second;
  if (!is_new) return out;
  const RowKey key{kVolumeHome, fs::partition_key(id), ""};
  const auto rights = store_.get(key).map(fs::merge_attributes);
  out.is_closed = !rights || (rights->mode & kOpenToAll) != kOpenToAll || !rights->acl.empty();
  out.do_rights_stay = store_.has_hint(cluster::kWithheld, key) || node_.is_stolen(key);
  for (const auto& at : index_.names_of(id)) {
    const RowKey name{kVolumeHome, fs::partition_key(at.directory), fs::sort_key(at.name)};
    const bool is_unsent = store_.has_hint(cluster::kWithheld, name) || store_.has_hint(kJournal, name);
    out.names.push_back({at.directory, node_.is_stolen(name), is_unsent});
  }
  if (!out.names.empty()) return out;
  const auto removed = fs::merge_places(store_.get({kVolumeHome, key.partition_key, fs::place_key()}).value_or(Row()));
  if (const auto* last = removed.now()) out.names.push_back({last->parent});
  return out;
}

bool WaitingRows::is_exposed(const fs::DirectoryId& id, bool is_inside) {
  // Moves on two hosts may have given a folder two names, or made a loop.
  std::set<std::pair<fs::DirectoryId, bool>> seen;
  for (std::vector next{std::pair(id, false)}; !next.empty();) {
    const auto [at, does_way_stay] = next.back();
    next.pop_back();
    if (!seen.emplace(at, does_way_stay).second) continue;
    const auto& one = folder(at);
    const bool do_rights_stay = one.do_rights_stay && (is_inside || at != id);  // they do not wait for themselves
    if (one.is_closed && (do_rights_stay || does_way_stay)) return true;
    for (const auto& name : one.names)
      next.emplace_back(name.parent, does_way_stay || name.is_stolen || (do_rights_stay && name.is_unsent));
  }
  return false;
}

bool WaitingRows::waits_itself(const RowKey& key, const Row& row, std::vector<fs::NamePlace>* next) {
  const auto orphaned = fs::orphaned_name(key);
  const auto directory = orphaned ? orphaned->first : fs::directory_of(key.partition_key);
  if (!directory) return false;
  if (!index_.is_built()) return true;  // the folders above are not known yet
  if (orphaned || key.sort_key.empty()) return is_exposed(*directory, /*is_inside=*/orphaned.has_value());
  if (key.sort_key == fs::place_key()) {  // a mender would make the name from it
    const auto place = fs::merge_places(row);
    if (const auto* now = place.now()) next->emplace_back(now->parent, now->name);
    return folder(*directory).do_rights_stay;
  }
  for (const auto& version : row.versions) {
    const auto facts = fs::facts_of(version);
    if (version.tombstone && facts.place) next->push_back(*facts.place);
    if (facts.drops_link()) next->push_back(*facts.unlinked);
    if (!fs::is_pointer(version)) continue;
    if (const auto entry = fs::decode_entry(version.value); entry && entry->body)
      next->emplace_back(*entry->body, fs::kBodyName);
  }
  if (fs::name_of(key.sort_key) == fs::kBodyName) {
    for (const auto& [dot, link] : fs::view_of(row, fs::kBodyName).links) next->push_back(link.place);
  }
  return is_exposed(*directory, /*is_inside=*/true) ||
         std::ranges::any_of(fs::subdirectories_in(row), [this](const auto& id) { return folder(id).do_rights_stay; });
}

bool WaitingRows::waits(const RowKey& key, const Row& row) {
  if (key.volume != kVolumeHome) return false;
  std::vector<fs::NamePlace> next;
  if (waits_itself(key, row, &next)) return true;
  for (std::set<RowKey> seen{key}; !next.empty();) {
    const RowKey other{kVolumeHome, fs::partition_key(next.back().first), fs::sort_key(next.back().second)};
    next.pop_back();
    if (seen.insert(other).second && waits_itself(other, store_.get(other).value_or(Row()), &next)) return true;
  }
  return false;
}

}  // namespace kinfs::daemon
