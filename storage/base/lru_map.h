// A hash map that knows which of its entries was used least recently, and how many bytes they all take. Its owner
// decides when to drop entries.
//
// Calls take constant time on average. A pointer to a value stays valid until its key is erased. Not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <unordered_map>
#include <utility>

namespace kinfs {

template <class Key, class Value, class Hash = std::hash<Key>>
class LruMap {
 public:
  struct Item {
    const Key key;
    Value value;
    std::size_t bytes = 0;
  };

  LruMap() = default;
  LruMap(LruMap&&) noexcept = default;  // a copy of the index would refer to the keys of the original
  LruMap& operator=(LruMap&&) noexcept = default;

  /// Returns null if `key` is absent. Leaves the order as it is.
  Value* find(const Key& key) { return const_cast<Value*>(std::as_const(*this).find(key)); }
  const Value* find(const Key& key) const {
    const auto it = index_.find(key);
    return it == index_.end() ? nullptr : &it->second->value;
  }
  /// Does the same, and makes the entry the newest.
  Value* use(const Key& key) {
    const auto it = index_.find(key);
    if (it == index_.end()) return nullptr;
    items_.splice(items_.end(), items_, it->second);
    return &it->second->value;
  }
  /// Adds or replaces the entry of `key`, as the newest.
  void put(const Key& key, Value value, std::size_t bytes) {
    if (use(key) == nullptr) {
      const auto added = items_.insert(items_.end(), Item{key, {}});
      index_.emplace(added->key, added);
    }
    items_.back().value = std::move(value);
    bytes_ += bytes - std::exchange(items_.back().bytes, bytes);
  }
  /// Does nothing if `key` is absent. `key` may be that of oldest().
  void erase(const Key& key) {
    const auto found = index_.extract(key);
    if (!found) return;
    bytes_ -= found.mapped()->bytes;
    items_.erase(found.mapped());
  }

  /// The map must not be empty.
  const Item& oldest() const { return items_.front(); }
  bool empty() const { return items_.empty(); }
  std::size_t size() const { return items_.size(); }
  std::size_t bytes() const { return bytes_; }
  auto begin() { return items_.begin(); }  // the oldest
  auto end() { return items_.end(); }

 private:
  std::list<Item> items_;
  std::unordered_map<std::reference_wrapper<const Key>, typename std::list<Item>::iterator, Hash, std::equal_to<Key>>
      index_;
  std::size_t bytes_ = 0;
};

}  // namespace kinfs
