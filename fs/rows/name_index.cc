#include "fs/rows/name_index.h"

#include <algorithm>

#include "fs/format/keys.h"

namespace kinfs::fs {

void NameIndex::begin(const DirectoryId& id, Moment now) { directories_.try_emplace(id, Directory{now}); }

void NameIndex::add(const RowId& id) {
  const auto it = directories_.find(id.directory);
  if (it == directories_.end()) return;
  const auto [key, is_new] = it->second.keys.insert(sort_key(id.name));
  it->second.listed.insert(*key);
  if (is_new) ++names_;
}

void NameIndex::hide(const RowId& id) {
  if (const auto it = directories_.find(id.directory); it != directories_.end())
    it->second.listed.erase(sort_key(id.name));
}

void NameIndex::covered(const DirectoryId& id, Moment sent, const Bytes& from, const Bytes& next) {
  const auto it = directories_.find(id);
  if (it == directories_.end() || sent < it->second.since || from > it->second.known_below) return;
  it->second.known_below = std::max(it->second.known_below, next);
  it->second.is_whole |= next.empty();
}

void NameIndex::prune(const DirectoryId& id, const Bytes& from, const Bytes& next,
                      const std::function<bool(const RowId&)>& is_absent) {
  const auto it = directories_.find(id);
  if (it == directories_.end()) return;
  auto& keys = it->second.keys;
  names_ -= keys.size();
  for (auto key = keys.lower_bound(from); key != keys.end() && (next.empty() || *key < next);) {
    const bool goes = is_absent({id, std::string(name_of(*key))});
    if (goes) it->second.listed.erase(*key);
    key = goes ? keys.erase(key) : std::next(key);
  }
  names_ += keys.size();
}

const NameIndex::Keys* NameIndex::whole(const DirectoryId& id) const {
  const auto it = directories_.find(id);
  return it != directories_.end() && it->second.is_whole ? &it->second.keys : nullptr;
}

const NameIndex::Keys* NameIndex::listed(const DirectoryId& id) const {
  return whole(id) != nullptr ? &directories_.at(id).listed : nullptr;
}

void NameIndex::make_room() {
  constexpr std::size_t kMostNames = 300'000;
  while (names_ + directories_.size() > kMostNames) {
    names_ -= directories_.begin()->second.keys.size();
    directories_.erase(directories_.begin());
  }
}

}  // namespace kinfs::fs
