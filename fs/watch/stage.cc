#include "fs/watch/stage.h"

#include <algorithm>
#include <climits>
#include <utility>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kPropBits = 0xFFFULL << 52;  // the lowest bit of a prop says that it is a directory

const Inode* held_directory(const InodeTable& inodes, const DirectoryId& id) {
  const auto* inode = inodes.find(inodes.node_of(id));
  return inode != nullptr && inode->bound && inode->directory() ? inode : nullptr;
}

bool is_being_written(const RowPtr& row, std::string_view name) {
  const auto* shown = row ? row->view.find(name) : nullptr;
  return shown != nullptr && shown->facts.writer;
}

/// Returns the directories from `id` up to the top, as the kernel knows them; none if there is no such way.
std::vector<const Inode*> way_up(const InodeTable& inodes, const DirectoryId& id) {
  std::vector<const Inode*> out;
  std::size_t bytes = kMaxNameBytes + 2;
  for (const auto* inode = held_directory(inodes, id); inode != nullptr && bytes < PATH_MAX;
       inode = held_directory(inodes, inode->at.directory)) {
    out.push_back(inode);
    if (inode->node == kRootNode) return out;
    bytes += inode->name.size() + 1;
  }
  return {};
}

}  // namespace

/// A name that has changed, as the kernel knows it and as it is now.
struct Stage::Spot {
  std::string name, path;
  std::vector<std::uint64_t> folders;  // the parent first
  std::optional<bool> exists;          // nullopt: unknown
  bool is_directory = false;           // now
  std::uint64_t told = 0;              // the node that the kernel got last for the name
  std::uint64_t replaced = 0;          // a watched file that had the name
  bool is_watched = false;             // the file that has it now

  Scene scene(ReplayOrder::Call call) const { return {{call, false, path}, {}, folders}; }
  Scene scene(ReplayOrder::Call call, bool of_directory, std::uint64_t node) const {
    return {{call, of_directory, path}, {{folders.front(), name, node}}, folders, node == 0 && told != 0};
  }
};

Stage::Stage(Filesystem& filesystem)
    : filesystem_(filesystem),
      inodes_(filesystem.shared_.inodes),
      props_(static_cast<std::uint64_t>(filesystem.shared_.env.mono_us())) {}

bool Stage::concerns(const NameChange& change, const WatchedNodes& watched) const {
  const auto is_watched = [&](const Inode* inode) { return inode != nullptr && watched.has(inode->node); };
  const auto is_seen_at = [&](const RowId& at) {
    const auto* folder = held_directory(inodes_, at.directory);
    if (folder == nullptr || is_watched(folder)) return folder != nullptr;
    if (at.name.empty()) return is_watched(held_directory(inodes_, folder->at.directory));
    return std::ranges::any_of(inodes_.files_at(at), is_watched);
  };
  return is_seen_at(change.at) || (change.to && is_seen_at(*change.to)) ||
         (change.leads_to && change.kind != NameChange::Kind::kMade &&
          is_watched(held_directory(inodes_, *change.leads_to)));
}

std::size_t Stage::depth_of(const DirectoryId& id) const { return way_up(inodes_, id).size(); }

Task<Stage::Rows> Stage::fetch(Filesystem* filesystem, NameChange change) {
  auto& shared = filesystem->shared_;
  Rows out;
  // The follower may hear of this change a moment later, and until then its rows count as fresh.
  if (shared.rows.hears()) shared.rows.heard_of(change.at);
  if (shared.rows.hears() && change.to) shared.rows.heard_of(*change.to);
  std::vector<DirectoryId> folders;
  for (const auto* inode : way_up(shared.inodes, change.at.directory)) folders.push_back(inode->id);
  if (change.leads_to) folders.push_back(*change.leads_to);
  for (const auto& id : folders) (void)co_await shared.rows.directory(id, Freshness::kRecent);
  if (change.name.empty()) {
    (void)co_await shared.rows.directory(change.at.directory, Freshness::kNow);
    co_return out;
  }
  if (change.leads_to && change.kind == NameChange::Kind::kRemoved) {
    if (shared.rows.hears()) shared.rows.heard_of({*change.leads_to, ""});
    const auto inside = co_await shared.rows.look_inside(*change.leads_to);
    out.is_empty = inside && !inside->has_names && inside->unseen.empty() &&
                   filesystem->files_.created_in(*change.leads_to).empty();
  }
  if (change.to) {
    const auto target = co_await shared.rows.row(*change.to, Freshness::kNow);
    out.to = target.value_or(nullptr);
  }
  const auto row = co_await shared.rows.row(change.at, Freshness::kNow);
  out.at = row.value_or(nullptr);
  out.is_open = is_being_written(out.at, change.name);
  const auto* plain = out.at ? out.at->view.plain() : nullptr;
  if (plain != nullptr && plain->entry.body) {
    const auto body = body_of(plain->entry);
    if (shared.rows.hears()) shared.rows.heard_of(body);
    const auto linked = co_await shared.rows.row(body, Freshness::kNow);
    out.is_open = linked && change.name == change.at.name && is_being_written(*linked, kBodyName);
    if (change.name != change.at.name) out.at = nullptr;  // the row of a pointer does not tell of siblings
  }
  co_return out;
}

std::optional<Stage::Spot> Stage::find_spot(const RowId& at, const std::string& name, const RowPtr& row,
                                            const WatchedNodes& watched) const {
  Spot spot;
  spot.name = spot.path = name.empty() ? "." : name;
  for (const auto* inode : way_up(inodes_, at.directory)) {
    spot.folders.push_back(inode->node);
    spot.path.insert(0, (inode->node == kRootNode ? "." : inode->name) + '/');
  }
  if (spot.folders.empty()) return std::nullopt;
  if (const auto* told = inodes_.last_told(at, name)) spot.told = told->node;
  if (!row) return spot;
  const auto* shown = row->view.find(name);
  const auto own = filesystem_.files_.named(at, name);
  spot.exists = shown != nullptr || (own && own->unpublished());
  spot.is_directory = shown != nullptr && shown->entry.type == FileType::kDirectory;
  const auto now = shown != nullptr ? filesystem_.numbers_.node_for(at, *row, *shown) : 0;
  spot.is_watched = watched.has(now);
  for (const auto* inode : inodes_.files_at(at)) {
    const bool is_own = own && own->node() == inode->node && own->unpublished();
    if (inode->name != name || inode->node == now || is_own || !watched.has(inode->node)) continue;
    if (spot.replaced == 0 || inode->node == spot.told) spot.replaced = inode->node;
  }
  return spot;
}

std::uint64_t Stage::node_that_goes(const Spot& from, const NameChange& change, bool is_real) {
  if (!change.leads_to) return from.replaced != 0 ? from.replaced : new_prop(false).node;
  const auto* inode = held_directory(inodes_, *change.leads_to);
  return is_real && inode != nullptr && inode->at == change.at ? inode->node : new_prop(true).node;
}

std::vector<Scene> Stage::plan_arrival(const Spot& spot, const NameChange& change) {
  using enum ReplayOrder::Call;
  if (change.kind == NameChange::Kind::kAttributes) return {spot.scene(kTouch)};
  if (change.kind != NameChange::Kind::kWritten) return {spot.scene(kMake, change.leads_to.has_value(), 0)};
  if (spot.replaced == 0 || spot.exists == false) return {spot.scene(kWrite)};
  return {spot.scene(kRemove, false, spot.replaced), spot.scene(kMake, false, 0)};
}

std::vector<Scene> Stage::plan_move(const Spot& from, const Spot& to, const NameChange& change) {
  const bool is_directory = change.leads_to.has_value();
  auto scene = from.scene(ReplayOrder::Call::kMove, is_directory, node_that_goes(from, change, true));
  scene.order.to = to.path;
  scene.names.push_back({to.folders.front(), to.name, is_directory ? 0 : to.replaced});
  scene.folders.insert(scene.folders.end(), to.folders.begin(), to.folders.end());
  scene.hides_known = to.told != 0;
  if (is_directory || !to.is_watched || to.told == 0) return {scene};
  return {scene, to.scene(ReplayOrder::Call::kWrite)};
}

std::vector<Scene> Stage::plan(const NameChange& change, const Rows& rows, const WatchedNodes& watched,
                               const ChangeQueue& later) {
  const bool is_move = change.kind == NameChange::Kind::kMoved;
  const bool goes = is_move || change.kind == NameChange::Kind::kRemoved;
  const auto spot_if_true = [&](const RowId& at, const std::string& name, const RowPtr& row, bool exists) {
    auto spot = find_spot(at, name, row, watched);
    // A directory that has the name now must stay in place for the programs that work in it.
    if (spot && spot->exists == !exists && (spot->is_directory || !later.has(at.directory, name))) spot.reset();
    return spot;
  };
  const auto here = spot_if_true(change.at, change.name, rows.at, !goes);
  const auto there = is_move ? spot_if_true(*change.to, change.to->name, rows.to, true) : std::nullopt;
  if (there) return here ? plan_move(*here, *there, change) : plan_arrival(*there, change);
  if (!here) return {};
  if (!goes) return plan_arrival(*here, change);
  // The kernel makes no names in a directory that it has removed, so one that has only moved must be spared.
  const bool is_real = change.leads_to && !change.to && rows.at && rows.at->view.names.empty() &&
                       watched.has(inodes_.node_of(*change.leads_to));
  // So must one with late files, which a mender is about to bring back.
  return {here->scene(ReplayOrder::Call::kRemove, change.leads_to.has_value(),
                      node_that_goes(*here, change, is_real && rows.is_empty))};
}

void Stage::show(Scene scene) {
  scene_ = std::move(scene);
  is_second_try_ = false;
}

bool Stage::is_prop(std::uint64_t node) { return (node & kPropBits) == kPropBits; }

Attr Stage::new_prop(bool is_directory) { return *getattr(kPropBits | ++props_ << 1 | (is_directory ? 1 : 0)); }

std::optional<Attr> Stage::getattr(std::uint64_t node) const {
  if (is_prop(node)) return Attr{node, (node & 1) != 0 ? FileType::kDirectory : FileType::kRegular, 0700};
  const auto* inode = inodes_.find(node);
  if (inode == nullptr) return std::nullopt;
  if (inode->directory()) {
    const auto* state = filesystem_.shared_.rows.known(DirectoryId(inode->id));
    return state != nullptr ? std::optional(filesystem_.attributes_.of(node, *state)) : std::nullopt;
  }
  if (std::ranges::count(scene_.names, node, &Scene::Name::node) == 0) return std::nullopt;
  // The kernel cuts the pages of an open file to the size that it is told.
  if (const auto open = filesystem_.files_.find(node)) {
    auto attr = filesystem_.attributes_.of(*open);
    attr.links = 1;
    return attr;
  }
  const auto& [mode, uid, gid, size, mtime_ns] = inode->attributes;
  return Attr{node, inode->type, mode, uid, gid, 1, size, mtime_ns, mtime_ns, mtime_ns};
}

/// Returns nullopt if the kernel has learned of another place for `node`, or of another directory in its place.
std::optional<Attr> Stage::show_node(std::uint64_t node, std::uint64_t parent, std::string_view name) {
  auto* inode = inodes_.find(node);
  if (inode == nullptr || !inode->bound || inode->name != name) return std::nullopt;
  if (inodes_.node_of(inode->at.directory) != parent) return std::nullopt;
  const auto* told = inodes_.last_told(inode->at, inode->name);
  const auto attr = told != nullptr && told != inode && told->directory() ? std::nullopt : getattr(node);
  if (!attr) return std::nullopt;
  ++inode->lookups;
  inode->sized = {};
  return attr;
}

std::optional<Attr> Stage::lookup(std::uint64_t parent, std::string_view name) {
  for (auto& staged : scene_.names) {
    if (staged.parent != parent || staged.name != name) continue;
    staged.is_looked_up = true;
    if (staged.node == 0) return Attr{};
    if (const auto real = show_node(staged.node, parent, name)) return real;
    if (!is_prop(staged.node)) staged.node = new_prop(scene_.order.is_directory).node;
    return getattr(staged.node);
  }
  for (const auto folder : scene_.folders) {
    if (const auto attr = show_node(folder, parent, name)) return attr;
  }
  return std::nullopt;
}

int Stage::perform(ReplayOrder::Call call, std::uint64_t parent, std::string_view name) {
  auto& names = scene_.names;
  if (names.empty() || call != scene_.order.call || names[0].parent != parent || names[0].name != name) return EPERM;
  // The kernel may have taken a name from its cache, and would mark a living file as removed. After ESTALE it looks
  // the names up anew, under the lock of their directory.
  if (call != ReplayOrder::Call::kMake && !std::exchange(is_second_try_, true)) {
    for (auto& staged : names) staged.is_looked_up = false;
    return ESTALE;
  }
  if (!std::ranges::all_of(names, &Scene::Name::is_looked_up)) return EPERM;
  // As after a removal on this host, what comes back gets another number. An open file may still follow a move.
  if (const auto gone = names.back().node; !filesystem_.files_.find(gone)) inodes_.unbind(gone);
  names.clear();
  return 0;
}

}  // namespace kinfs::fs
