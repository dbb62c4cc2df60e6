#include "fs/files/local_rename.h"

#include <algorithm>

#include "fs/files/local_folders.h"
#include "fs/format/keys.h"

namespace kinfs::fs {

bool LocalRename::is_own(const Row& row) const {
  return std::ranges::all_of(row.versions,
                             [this](const Version& one) { return one.event.client == shared_.rows.own_client(); });
}

Task<std::optional<std::vector<Shown>>> LocalRename::small_files_in(DirectoryId id) {
  constexpr std::size_t kMostFiles = 16;
  const auto page = co_await shared_.rows.scan(id, Bytes(), Moment{});
  if (!page || !page->complete || !parts_.files.created_in(id).empty()) co_return std::nullopt;
  std::vector<Shown> out;
  for (const auto& [name, row] : page->rows) {
    for (const auto& shown : row->view.names) {
      const auto& entry = shown.entry;
      if (entry.type != FileType::kRegular || entry.root || entry.body || entry.unreadable || !shown.plain ||
          !is_own(row->row) || reviver_.is_written({id, name}) || out.size() == kMostFiles)
        co_return std::nullopt;
      out.push_back(shown);
    }
  }
  co_return out;
}

Task<Result<DirectoryId>> LocalRename::copy(RowId to, DirectoryAttributes attributes, std::vector<Shown> files,
                                            Caller caller) {
  Entry rights{.type = FileType::kDirectory, .mode = attributes.mode, .uid = attributes.uid, .gid = attributes.gid};
  rights.acl = std::move(attributes.acl);
  rights.xattrs = std::move(attributes.xattrs);
  auto made = co_await parts_.names.put_name(to, std::move(rights), caller);
  if (!made) co_return pass(std::move(made));
  auto id = shared_.directory_of(made->attr.node);
  shared_.inodes.forget(made->attr.node, 1);  // the kernel never hears of this node
  if (!id || files.empty()) co_return id;
  std::vector<Revival> copies;
  for (auto& one : files) {
    one.entry.file_id = file_id(shared_.client.next_event(), *id);
    copies.push_back({.at = {*id, one.name}, .entry = std::move(one.entry)});
  }
  auto copied = co_await reviver_.put(std::move(copies));
  if (copied) co_return id;
  (void)co_await parts_.names.remove(to.directory, to.name, /*is_directory=*/true);
  co_return pass(std::move(copied));
}

/// The Closer may put an equal version of each file at any moment, but only once.
Task<Result<Unit>> LocalRename::remove_originals(DirectoryId id, std::vector<Shown> files) {
  for (std::size_t tries = 0; tries <= files.size(); ++tries) {
    const auto now = co_await small_files_in(id);
    if (!now || !std::ranges::equal(*now, files, {}, &Shown::name, &Shown::name) ||
        !std::ranges::equal(*now, files, {}, &Shown::entry, &Shown::entry))
      break;
    if (files.empty()) co_return Unit{};
    std::vector<Revival> removals;
    for (const auto& one : *now) removals.push_back({.at = {id, one.name}, .expected = one.version.event});
    auto done = co_await reviver_.put(std::move(removals));
    if (done || done.error().code != Errc::kBusy) co_return done;
  }
  co_return fail(Errc::kBusy, "the folder has changed since it was copied");
}

Task<Result<bool>> LocalRename::rename(RowId from, RowId to, bool may_replace, Caller caller) {
  const auto id = shared_.inodes.directory_at(from);
  // `kinfs local` needs these two renames to leave a folder shared.
  if (!id || is_local(*id) || from.name.starts_with(kUnfinishedPrefix) || to.name.ends_with(".kinfs-shared"))
    co_return false;
  const auto rule = co_await local_rule_for(shared_, to);
  if (!rule) co_return false;
  const auto source = co_await parts_.lookup.locate(from.directory, from.name, Freshness::kRecent);
  const auto target = co_await parts_.lookup.locate(to.directory, to.name, Freshness::kRecent);
  const auto own = co_await shared_.rows.directory(*id, Freshness::kRecent);
  if (!source || source->shown == nullptr || source->shown->entry.directory_id != *id || !target || !own ||
      !is_own(own->row) || own->attributes.uid != caller.uid)
    co_return false;
  const auto files = co_await small_files_in(*id);
  if (!files) co_return false;
  if (target->exists()) {
    if (!may_replace || target->shown == nullptr || !is_local_top(target->shown->entry.directory_id)) co_return false;
    auto removed = co_await parts_.names.remove(to.directory, to.name, /*is_directory=*/true);
    if (!removed) co_return pass(std::move(removed));
  }
  const auto node = shared_.inodes.node_of(*id);
  auto made = co_await copy(to, own->attributes, *files, caller);
  if (!made) co_return pass(std::move(made));
  auto emptied = co_await remove_originals(*id, *files);
  if (!emptied && emptied.error().code != Errc::kBusy) co_return pass(std::move(emptied));  // they may be gone
  if (!emptied) {
    for (const auto& one : *files) (void)co_await parts_.names.remove(*made, one.name, /*is_directory=*/false);
    const auto undone = co_await parts_.names.remove(to.directory, to.name, /*is_directory=*/true);
    co_return undone.map([](Unit) { return false; });
  }
  // If another host has added a name meanwhile, the old folder stays for that name.
  (void)co_await parts_.names.remove(from.directory, from.name, /*is_directory=*/true);
  for (const auto& one : *files) {
    for (const auto* inode : shared_.inodes.files_at({*id, one.name})) shared_.inodes.unbind(inode->node);
  }
  shared_.inodes.rebind(node, {FileType::kDirectory, *made, to, to.name});
  co_return true;
}

}  // namespace kinfs::fs
