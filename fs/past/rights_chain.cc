#include "fs/past/rights_chain.h"

#include <algorithm>

#include "fs/format/access.h"
#include "fs/format/tops.h"

namespace kinfs::fs {

RightsChain::RightsChain(const DirectoryId& id, const PastFolder::Versions& versions, const IsOpen& is_open) {
  std::map<EventId, Key> keys;
  for (const auto& [event, record] : versions) {
    const auto attributes = decode_attributes(record.version.value);
    if (!attributes) continue;
    keys[event] = key_of(*attributes);
    auto& setting = settings_[keys[event]];
    setting.attributes = *attributes;
    setting.is_open = is_open(*attributes);
    setting.is_live |= record.fate == Fate::kLive;
  }
  for (const auto& [event, key] : keys) {
    auto& setting = settings_.at(key);
    const auto replaced = facts_of(versions.find(event)->second.version).seen;
    // Old data names no replaced versions. But mkdir(2) sets mode and owner at once, and a top begins open.
    bool is_first = !replaced.empty() || is_top(id) || setting.attributes.mode_set == setting.attributes.owner_set;
    for (const auto& save : replaced) {
      const auto known = keys.find(save.event);
      is_first &= known != keys.end() && known->second != key;
      if (known != keys.end()) setting.before.insert(known->second);
    }
    setting.is_linked |= is_first;
  }
  bridge_gaps(is_open);
}

/// A host sees only some versions of a laptop, but each one lists the last modes.
void RightsChain::bridge_gaps(const IsOpen& is_open) {
  const Setting* last = nullptr;
  for (auto& [key, setting] : settings_) {
    if (!setting.is_linked && last != nullptr) {
      const auto between = rights_between(last->attributes, setting.attributes);
      setting.is_linked = between && std::ranges::all_of(*between, is_open);
      setting.before.insert(key_of(last->attributes));
      has_gap_ |= !setting.is_linked && !last->is_live;
    }
    last = &setting;
  }
}

bool RightsChain::is_open_since(const std::optional<DirectoryAttributes>& first) const {
  std::vector<Key> left;
  for (const auto& [key, setting] : settings_) {
    if (setting.is_live) left.push_back(key);
  }
  std::set<Key> seen;
  while (!left.empty()) {
    const auto key = left.back();
    left.pop_back();
    const auto& setting = settings_.at(key);
    if (!setting.is_open) return false;
    if (!seen.insert(key).second || (first && key == key_of(*first))) continue;
    if (!setting.is_linked) return false;
    left.insert(left.end(), setting.before.begin(), setting.before.end());
  }
  return !seen.empty();
}

}  // namespace kinfs::fs
