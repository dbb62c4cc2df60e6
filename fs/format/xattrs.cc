#include "fs/format/xattrs.h"

#include <algorithm>
#include <tuple>
#include <vector>

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostBytes = 128 << 10;     // a value of 64 KiB, which is the limit of Linux, fits beside others
constexpr std::size_t kMostNameBytes = 32 << 10;  // Linux lists 64 KiB, and the names of two hosts may meet
constexpr std::size_t kMostRemovals = 256;

}  // namespace

const Bytes* find_xattr(const Xattrs& all, std::string_view name) {
  const auto it = all.find(name);
  return it != all.end() && it->second.value ? &*it->second.value : nullptr;
}

void set_xattr(const std::string& name, Xattr xattr, Xattrs* all) {
  auto& slot = (*all)[name];
  xattr.set = std::max(xattr.set, Hlc{slot.set.value + 1});
  slot = std::move(xattr);
  std::vector<Xattrs::iterator> removed;
  for (auto it = all->begin(); it != all->end(); ++it) {
    if (!it->second.value) removed.push_back(it);
  }
  std::sort(removed.begin(), removed.end(), [](auto a, auto b) { return b->second.set < a->second.set; });
  for (auto i = kMostRemovals; i < removed.size(); ++i) all->erase(removed[i]);
}

void merge_xattrs(const Xattrs& other, Xattrs* all) {
  for (const auto& [name, xattr] : other) {
    auto& own = (*all)[name];
    if (std::tie(own.set, own.value) < std::tie(xattr.set, xattr.value)) own = xattr;
  }
}

Result<void> check_room(const Xattrs& all, std::string_view name, ByteView value) {
  std::size_t names = name.size() + 1;
  std::size_t values = value.size();
  for (const auto& [other, xattr] : all) {
    if (other == name || !xattr.value) continue;
    names += other.size() + 1;
    values += xattr.value->size();
  }
  if (names <= kMostNameBytes && names + values <= kMostBytes) return {};
  return fail(Errc::kNoSpace, "the extended attributes of a file may have 128 KiB, and their names 32 KiB");
}

}  // namespace kinfs::fs
