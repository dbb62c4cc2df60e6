// Node ids: see inode_table.h.
#include "fs/files/inode_table.h"

#include <algorithm>
#include <tuple>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kNodeMask = (1ull << 63) - 1;

// How well a node matches a version.
constexpr int kSameEvent = 8;  // the node stood for this version
constexpr int kDescends = 4;   // the version was made from the one that the node stood for
constexpr int kSameFile = 2;   // the same file, but its recent ancestors lack the node's version
constexpr int kSameName = 1;   // decides between equals

std::uint64_t next_number(std::uint64_t node) {
  const auto next = (node + 1) & kNodeMask;
  return next > kRootNode ? next : kRootNode + 1;
}

/// Whether `shown` alone, of all names, was made from `save`.
bool is_only_heir(const View& view, const Shown& shown, const Save& save) {
  return std::none_of(view.names.begin(), view.names.end(),
                      [&](const Shown& other) { return &other != &shown && other.facts.has_seen(save); });
}

/// Returns the facts of each version behind a name.
std::vector<Facts> facts_behind(const Row& row, const Shown& shown) {
  if (shown.dots.size() == 1) return {shown.facts};
  std::vector<Facts> out;
  for (const auto& dot : shown.dots) {
    if (const auto* version = row.find(dot)) out.push_back(facts_of(*version));
  }
  return out;
}

/// Whether the version with `facts`, which is behind `shown`, has the bytes that the name shows.
bool has_bytes_of(const Facts& facts, const Row& row, const Shown& shown) {
  if (facts.self.event == shown.version.event) return true;
  const auto entry = decode_entry(std::ranges::find(row.versions, facts.self.event, &Version::event)->value);
  return entry && has_same_content(*entry, shown.entry);
}

int sureness(const Standing& standing, const RowState& state, const Shown& shown, const std::vector<Facts>& behind) {
  if (shown.entry.type == FileType::kDirectory) return 0;
  const bool same_file = standing.file == shown.entry.file_id;
  // A call on the node's name must not reach a sibling by a guess: it would replace what nobody has chosen.
  const bool may_guess = shown.plain || standing.name == shown.name;
  int out = same_file && may_guess ? kSameFile : 0;
  for (const auto& facts : behind) {
    // A change of attributes alone stands behind any one of the edits that have replaced its bytes.
    if (!may_guess && !has_bytes_of(facts, state.row, shown)) continue;
    if (facts.self.event == standing.event || facts.self.event == standing.pending) out = kSameEvent;
    if (out >= kDescends || !same_file) continue;
    const auto& recent = facts.recent;
    if (std::any_of(recent.begin(), recent.end(), [&](const auto& a) {
          return a.event == standing.event && (may_guess || is_only_heir(state.view, shown, a));
        })) {
      out = kDescends;
    }
  }
  return out != 0 && standing.name == shown.name ? out + kSameName : out;
}

}  // namespace

std::vector<std::uint64_t> match(const RowState& state, const std::vector<Standing>& standing) {
  const auto& names = state.view.names;
  std::vector<std::uint64_t> nodes(names.size(), 0);
  struct Pair {
    int sure;
    std::size_t name;
    const Standing* standing;
  };
  std::vector<Pair> pairs;
  for (std::size_t i = 0; i < names.size() && !standing.empty(); ++i) {
    const auto behind = facts_behind(state.row, names[i]);
    for (const auto& s : standing) {
      if (const int sure = sureness(s, state, names[i], behind); sure != 0) pairs.push_back({sure, i, &s});
    }
  }
  std::sort(pairs.begin(), pairs.end(), [&](const Pair& a, const Pair& b) {
    const auto& left = names[a.name].branch;
    const auto& right = names[b.name].branch;
    return std::tie(b.sure, left.hlc, left.event, a.standing->node) <
           std::tie(a.sure, right.hlc, right.event, b.standing->node);
  });
  for (const auto& pair : pairs) {
    const auto node = pair.standing->node;
    if (nodes[pair.name] == 0 && std::find(nodes.begin(), nodes.end(), node) == nodes.end()) nodes[pair.name] = node;
  }
  return nodes;
}

InodeTable::InodeTable() {
  Inode root;
  root.node = kRootNode;
  root.type = FileType::kDirectory;
  root.lookups = 1;
  inodes_.emplace(kRootNode, std::move(root));
  set_top(root_directory());
}

void InodeTable::set_top(const DirectoryId& top) {
  auto& root = inodes_.at(kRootNode);
  root.id = root.at.directory = top_ = top;
}

std::uint64_t InodeTable::node_of(const DirectoryId& directory) const {
  if (directory == top_) return kRootNode;
  if (const auto it = renumbered_.find(directory); it != renumbered_.end()) return it->second;
  return free_number(node_id(directory), [&](std::uint64_t node) {
    const auto* inode = find(node);
    return inode != nullptr && !(inode->directory() && inode->bound && inode->id == directory);
  });
}

std::uint64_t InodeTable::free_number(std::uint64_t first, const std::function<bool(std::uint64_t)>& taken) {
  auto node = first;
  while (taken(node)) node = next_number(node);
  return node;
}

void InodeTable::index(const Inode& inode) { rows_.emplace(RowHash()(inode.at), inode.node); }

void InodeTable::unindex(const Inode& inode) {
  const auto [begin, end] = rows_.equal_range(RowHash()(inode.at));
  const auto it = std::find_if(begin, end, [&](const auto& entry) { return entry.second == inode.node; });
  if (it != end) rows_.erase(it);
}

void InodeTable::tell(const Inode& inode, bool known) const {
  if (directory_changed_ && inode.directory()) directory_changed_(inode.node, known ? &inode : nullptr);
}

Inode& InodeTable::remember(std::uint64_t node, const Place& place) {
  auto& inode = inodes_[node];
  if (node == kRootNode) return inode;
  if (inode.lookups == 0) {
    inode.node = node;
    static_cast<Place&>(inode) = place;
    if (inode.directory() && node != node_id(DirectoryId(inode.id))) renumbered_[inode.id] = node;
    index(inode);
    tell(inode, true);
  } else {
    move(node, place);
  }
  ++inode.lookups;
  inode.told = ++last_told_;
  return inode;
}

void InodeTable::move(std::uint64_t node, const Place& place) {
  const auto it = inodes_.find(node);
  if (it == inodes_.end() || node == kRootNode) return;
  auto& inode = it->second;
  const bool elsewhere = inode.at != place.at || !inode.bound;
  if (elsewhere) unindex(inode);
  static_cast<Place&>(inode) = place;
  inode.bound = true;
  if (!elsewhere) return;
  inode.listed = {};  // it has the number of the parent
  index(inode);
  tell(inode, true);
}

void InodeTable::rebind(std::uint64_t node, const Place& place) {
  if (find(node) == nullptr) return;
  unbind(node_of(place.id));
  unbind(node);
  renumbered_[place.id] = node;
  move(node, place);
}

void InodeTable::unbind(std::uint64_t node) {
  const auto it = inodes_.find(node);
  if (it == inodes_.end() || node == kRootNode || !it->second.bound) return;
  unindex(it->second);
  it->second.bound = false;
  forget_number(it->second);
  tell(it->second, false);
}

void InodeTable::forget_number(const Inode& inode) {
  const auto it = renumbered_.find(inode.id);
  if (inode.directory() && it != renumbered_.end() && it->second == inode.node) renumbered_.erase(it);
}

Inode* InodeTable::find(std::uint64_t node) {
  const auto it = inodes_.find(node);
  return it == inodes_.end() ? nullptr : &it->second;
}

const Inode* InodeTable::find(std::uint64_t node) const {
  const auto it = inodes_.find(node);
  return it == inodes_.end() ? nullptr : &it->second;
}

std::vector<const Inode*> InodeTable::files_at(const RowId& at) const {
  std::vector<const Inode*> out;
  const auto [begin, end] = rows_.equal_range(RowHash()(at));
  for (auto it = begin; it != end; ++it) {
    const auto* inode = find(it->second);
    if (inode != nullptr && inode->at == at && !inode->directory()) out.push_back(inode);
  }
  return out;
}

std::optional<DirectoryId> InodeTable::directory_at(const RowId& at) const {
  const auto [begin, end] = rows_.equal_range(RowHash()(at));
  for (auto it = begin; it != end; ++it) {
    const auto* inode = find(it->second);
    if (inode != nullptr && inode->at == at && inode->directory()) return inode->id;
  }
  return std::nullopt;
}

std::uint64_t InodeTable::told(const RowId& at, const std::string& name) const {
  const Inode* last = nullptr;
  for (const auto* inode : files_at(at)) {
    if (inode->name == name && (last == nullptr || inode->told > last->told)) last = inode;
  }
  return last == nullptr ? 0 : last->node;
}

const Inode* InodeTable::last_told(const RowId& at, const std::string& name) const {
  const Inode* last = nullptr;
  const auto [begin, end] = rows_.equal_range(RowHash()(at));
  for (auto it = begin; it != end; ++it) {
    const auto* inode = find(it->second);
    if (inode == nullptr || inode->at != at || inode->name != name) continue;
    if (inode->told > (last == nullptr ? 0 : last->told)) last = inode;
  }
  return last;
}

void InodeTable::told_absent(const RowId& at, const std::string& name) {
  const auto [begin, end] = rows_.equal_range(RowHash()(at));
  for (auto it = begin; it != end; ++it) {
    auto* inode = find(it->second);
    if (inode != nullptr && inode->at == at && inode->name == name) inode->told = 0;
  }
}

void InodeTable::forget(std::uint64_t node, std::uint64_t lookups) {
  const auto it = inodes_.find(node);
  if (it == inodes_.end() || node == kRootNode) return;
  if (it->second.lookups > lookups) {
    it->second.lookups -= lookups;
    return;
  }
  forget_number(it->second);
  tell(it->second, false);
  unindex(it->second);
  inodes_.erase(it);
}

std::uint64_t InodeTable::parent_of(const DirectoryId& directory) const {
  if (directory == top_) return kRootNode;
  const auto* inode = find(node_of(directory));
  return inode == nullptr ? kRootNode : node_of(inode->at.directory);
}

}  // namespace kinfs::fs
