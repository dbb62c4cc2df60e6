#include "fs/files/attributes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "fs/format/access.h"
#include "fs/format/keys.h"
#include "fs/format/openings.h"

namespace kinfs::fs {

std::uint32_t Attributes::valid_ms(const RowState* row) const {
  if (row == nullptr) return FreshnessRules::kKernelMs;
  if (row->view.has_siblings()) return 0;
  if (shared_.rows.is_current(*row)) {
    return static_cast<std::uint32_t>(std::max(FreshnessRules::kKernelMs, shared_.rows.trust().kernel_may_keep_ms()));
  }
  return shared_.rows.fresh().kernel_may_keep_ms(row->as_of);
}

void Attributes::count_names(const RowState* row, Attr* attr) const {
  if (shared_.promised.contains(attr->node)) attr->links = 2;
  if (row == nullptr || row->view.links.empty()) return;
  attr->links = row->view.link_count;
  attr->ctime_ns = std::max(attr->ctime_ns, row->view.linked_ns);
}

Attr Attributes::of(const OpenFile& file) const {
  Attr attr;
  attr.node = file.node();
  attr.type = file.entry().type;
  attr.mode = file.entry().mode;
  attr.uid = file.entry().uid;
  attr.gid = file.entry().gid;
  attr.links = file.attached() ? 1 : 0;
  attr.size = file.size();
  attr.mtime_ns = file.entry().mtime_ns;
  attr.ctime_ns = file.ctime_ns();
  attr.atime_ns = file.entry().atime_ns != 0 ? file.entry().atime_ns : file.entry().mtime_ns;
  attr.valid_ms = file.base() && file.base()->view.has_siblings() ? 0 : FreshnessRules::kKernelMs;
  if (loader_.may_catch_up(file)) attr.valid_ms = valid_ms(file.base().get());
  if (file.shown() && !file.unpublished()) attr.version = file.shown()->version.event;
  attr.holes = file.content()->holes();
  attr.device = file.entry().device;
  const auto now = is_body(file.at()) ? shared_.rows.known(file.at()) : nullptr;
  if (file.attached()) count_names(now ? now.get() : file.base().get(), &attr);
  return attr;
}

Attr Attributes::of(std::uint64_t node, const RowState& row, const Shown& shown) const {
  const auto& entry = shown.entry;
  Attr attr;
  attr.node = node;
  attr.type = entry.type;
  attr.mode = entry.mode;
  attr.uid = entry.uid;
  attr.gid = entry.gid;
  attr.size = entry.size;
  attr.mtime_ns = entry.mtime_ns;
  attr.ctime_ns = shown.version.time_ns;
  attr.atime_ns = entry.atime_ns != 0 ? entry.atime_ns : entry.mtime_ns;
  attr.valid_ms = valid_ms(&row);
  attr.version = shown.version.event;
  attr.holes = entry.holes;
  attr.device = entry.device;
  count_names(&row, &attr);
  return attr;
}

Attr Attributes::of(std::uint64_t node, const DirectoryState& directory) const {
  Attr attr;
  attr.node = node;
  attr.type = FileType::kDirectory;
  attr.mode = directory.attributes.mode;
  const bool is_nobodys = node == kRootNode && directory.attributes.owner_set == Hlc{};
  attr.uid = is_nobodys ? top_uid_ : directory.attributes.uid;
  attr.gid = is_nobodys ? top_gid_ : directory.attributes.gid;
  attr.rights = std::hash<Bytes>()(directory.attributes.acl);
  for (const auto number : {attr.mode, attr.uid, attr.gid}) attr.rights = (attr.rights ^ number) * 0x100000001b3;
  const auto* inode = shared_.inodes.find(node);
  const auto links = inode == nullptr
                         ? std::nullopt
                         : shared_.rows.subdirectories().links(inode->id, directory, shared_.rows.fresh().now());
  attr.links = links.value_or(1);
  attr.size = 4096;
  attr.mtime_ns = directory.mtime_ns();
  attr.ctime_ns = directory.stat.last_time_ns;
  for (const auto& v : directory.row.versions) attr.ctime_ns = std::max(attr.ctime_ns, v.time_ns);
  attr.atime_ns = directory.attributes.atime_ns != 0 ? directory.attributes.atime_ns : attr.mtime_ns;
  attr.valid_ms = shared_.rows.is_current(directory) ? FreshnessRules::kKernelMs
                                                     : shared_.rows.fresh().kernel_may_keep_ms(directory.as_of);
  if (!links) attr.valid_ms = 0;  // a listing counts nothing: the kernel asks again if a program looks at this one
  return attr;
}

Task<Result<Attr>> Attributes::of_directory(DirectoryId id, std::uint64_t node) {
  auto& rows = shared_.rows;
  auto state = co_await rows.directory(id, Freshness::kRecent);
  if (!state) co_return pass(std::move(state));
  // A local folder has no stat while this host's daemon is down. Counting would stall `ls -l` of the folder above.
  const bool can_count = !is_local_top(id) || state->stat != PartitionStat{};
  if (can_count && !rows.subdirectories().links(id, *state, rows.fresh().now())) {
    co_await rows.count_subdirectories(id);
    if (const auto* now = rows.known(id)) state = *now;
  }
  auto attr = of(node, *state);
  const bool is_gone = co_await is_removed(node);
  if (is_gone) attr.links = 0;
  co_return attr;
}

/// A directory that has left its name may have moved. After an error, it counts as being there.
Task<bool> Attributes::is_removed(std::uint64_t node) {
  const auto* inode = shared_.inodes.find(node);
  if (inode == nullptr || node == kRootNode) co_return false;
  if (!inode->bound) co_return true;
  const Place known = static_cast<const Place&>(*inode);
  const auto* own = shared_.rows.known(known.id);
  if (own == nullptr || shared_.rows.subdirectories().links(known.id, *own, shared_.rows.fresh().now()) != 2U)
    co_return false;
  const auto row = co_await shared_.rows.row(known.at, Freshness::kRecent);
  const auto leads_to_it = [&](const Shown& one) { return one.entry.directory_id == known.id; };
  if (!row || std::ranges::any_of((*row)->view.names, leads_to_it)) co_return false;
  const auto now = co_await shared_.rows.place(known.id);
  co_return now.has_value() && now->place.life.removed;
}

Task<Result<Attributes::Way>> Attributes::way_to(DirectoryId id) {
  Way out;
  while (!out.contains(id)) {
    auto state = co_await shared_.rows.directory(id, Freshness::kRecent);
    if (!state) co_return pass(std::move(state));
    out.emplace(id, state->attributes);
    const auto* inode = shared_.inodes.find(shared_.inodes.node_of(id));
    if (inode != nullptr && inode->node != kRootNode) id = inode->at.directory;
  }
  co_return out;
}

Task<Result<Unit>> Attributes::prepare_move(DirectoryId id, DirectoryId from, DirectoryId to) {
  if (is_local(id)) co_return Unit{};
  auto own = co_await shared_.rows.directory(id, Freshness::kRecent);
  if (!own) co_return pass(std::move(own));
  const auto old_way = co_await way_to(from);
  const auto new_way = co_await way_to(to);
  if (!old_way || !new_way) co_return tl::unexpected(old_way ? new_way.error() : old_way.error());
  Opening opening;
  for (const auto& above : *old_way) {
    if (new_way->contains(above.first)) continue;
    auto left = above.second;
    undo_pending_openings({}, &left);  // they may be pending on other hosts
    const auto is_as_closed = [&](const auto& one) {
      return has_same_access(left, one.second) && left.acl == one.second.acl;
    };
    if (std::ranges::none_of(*new_way, is_as_closed)) add_gains(left, own->attributes, &opening);
  }
  if (!has_gains(opening) || !own->row.is_live()) co_return Unit{};
  auto putting = put_change(id, shared_.inodes.node_of(id), Change(), opening);
  const auto done = co_await putting;
  co_return done.map([](const Attr&) { return Unit{}; });
}

Task<Result<Attr>> Attributes::change_directory(DirectoryId id, std::uint64_t node, Change change) {
  return put_change(id, node, std::move(change), {});
}

Task<Result<Attr>> Attributes::put_change(DirectoryId id, std::uint64_t node, Change change, Opening opening) {
  if (change.size) co_return fail(Errc::kIsDirectory, "a directory has no size to set");
  const RowId own_row{id, ""};
  const auto lock = co_await shared_.rows.lock(own_row);
  auto state = co_await shared_.rows.directory(id, Freshness::kRecent);
  // An opening must have seen what another host has closed a moment ago, or the directory would stay closed.
  if (state && change.mode && !shared_.rows.is_current(*state) && !shared_.client.roams())
    state = co_await shared_.rows.directory(id, Freshness::kNow);
  if (!state) co_return pass(std::move(state));
  auto shown = std::make_shared<RowState>();
  shown->row = state->row;
  std::vector<Dot> dots;
  for (const auto& v : shown->row.versions) dots.push_back(v.dot);
  if (!is_local(id)) opening.event = shared_.rows.next_event();
  auto version = shared_.rows.version(shown, dots, nullptr, Bytes(), false, {.makings = makings_of(shown->row)});
  // A time that is set by hand overrides every change of the directory seen so far, also those of this mount.
  if (state->stat.last_hlc >= version.hlc) version.hlc = Hlc{state->stat.last_hlc.value + 1};
  auto attributes = state->attributes;
  // The new version must have the rights of pending openings, or they would be lost.
  if (!attributes.openings.empty()) attributes = merge_attributes({.versions = state->row.versions});
  if (node == kRootNode && attributes.owner_set == Hlc{}) attributes.uid = top_uid_, attributes.gid = top_gid_;
  const auto before = attributes;
  if (change.uid) attributes.uid_set.reset();
  if (change.gid) attributes.gid_set.reset();
  if (change.uid.has_value() != change.gid.has_value()) {
    auto& unchanged = change.uid ? attributes.gid_set : attributes.uid_set;
    unchanged = unchanged.value_or(attributes.owner_set);
  }
  if (change.mode) note_earlier_mode(before, &attributes);
  if (change.mode) attributes.mode = *change.mode;
  if (change.mode) attributes.mode_set = version.hlc;
  if (change.uid) attributes.uid = *change.uid;
  if (change.gid) attributes.gid = *change.gid;
  if (change.uid || change.gid) attributes.owner_set = version.hlc;
  if (change.mtime_ns) attributes.mtime_ns = *change.mtime_ns;
  if (change.mtime_ns) attributes.mtime_set = version.hlc;
  if (change.acl) attributes.acl = *change.acl;
  for (const auto& [name, xattr] : change.xattrs) set_xattr(name, xattr, &attributes.xattrs);
  if (change.atime_ns) attributes.atime_ns = *change.atime_ns != 0 ? *change.atime_ns : 1;
  for (const auto& [rule, holds] : change.local_rules) attributes.local_rules.set(rule, holds, version.hlc);
  auto base = superseding(shown->row, dots);
  // A new mode or owner holds at once, also if the host of a pending opening never comes back.
  if (change.mode) take_over_pending_openings(&attributes, &base.context, &opening);
  for (auto& earlier : attributes.openings) earlier.has_new_owner &= !change.uid || base.context.covers(earlier.event);
  add_gains(before, attributes, &opening);
  if (has_gains(opening) && opening.event != EventId{}) {
    base.context.add(opening.event);
    add_opening(opening, &attributes);
  }
  version.value = encode(attributes);
  note_replaced(shown->row, &version);
  undo_pending_openings(base.context, &attributes);
  auto done = co_await shared_.rows.put_directory(id, std::move(base), attributes, std::move(version), std::nullopt);
  if (!done) co_return pass(std::move(done));
  auto after = co_await shared_.rows.directory(id, Freshness::kRecent);
  if (!after) co_return pass(std::move(after));
  co_return of(node, *after);
}

}  // namespace kinfs::fs
