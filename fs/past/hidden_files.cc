#include "fs/past/hidden_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <set>

#include "fs/format/links.h"
#include "fs/past/control.h"
#include "fs/past/times.h"

namespace kinfs::fs {
namespace {

std::uint64_t hash_of_version(const DirectoryId& directory, const std::string& name, const Version& version) {
  CanonicalWriter out;
  out.bytes(bytes_view(directory)).bytes(name).u64(static_cast<std::uint64_t>(version.event.client));
  out.u64(version.event.boot).u64(version.event.sequence).i64(version.time_ns);
  return read_be64(bytes_view(md5(out.out())));
}

Bytes packed_for_listing(PastVersion record) {
  record.abridge();
  return pack(record);
}

/// Returns "/a/text.2026-12-27T170000Z-laptop.txt" for "/a/text.txt".
std::string path_with_save(const std::string& path, const Version& version) {
  auto time = exact_time(version.time_ns);
  time.erase(std::min(time.find('.'), time.size()));
  std::erase(time, ':');
  const auto name_at = path.rfind('/') + 1;
  return path.substr(0, name_at) + name_with_label(path.substr(name_at), "." + time + "Z-" + host_label(version.host));
}

/// Another host may send any name.
std::string as_folder_name(std::string name) {
  std::ranges::replace(name, '/', '_');
  name.resize(std::min(name.size(), kMaxNameBytes));
  return name.find_first_not_of('.') == std::string::npos ? "_" : name;
}

}  // namespace

void HiddenFiles::Tree::add(const std::string& path, File file) {
  for (auto rest = path; !rest.empty(); file = File()) {
    const auto name = rest.substr(rest.rfind('/') + 1);
    rest.erase(rest.rfind('/'));
    const auto [folder, is_new] = folders.try_emplace(rest);
    auto& names = folder->second;
    const auto [taken, is_free] = names.try_emplace(name, file);
    if (!is_free && file.record.empty()) std::swap(taken->second, file);
    for (int number = 2; !is_free && !file.record.empty(); ++number) {
      if (names.try_emplace(name_with_label(name, "-" + std::to_string(number)), file).second) break;
    }
    if (!is_new) return;
  }
}

void HiddenFiles::take_row(const Unread& at, const std::string& name, const Row& row, Tree& tree,
                           std::vector<Unread>& left) const {
  for (const auto& version : row.versions) {
    if (!version.tombstone) tree.versions.insert(hash_of_version(at.id, name, version));
  }
  auto view = view_of(row, name, client_.host(), client_.host_id());
  const auto shown = at.root.empty() ? view.names.size() : 0;
  const auto all = std::move(view).names_of_all_hosts();
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto& entry = all[i].entry;
    const auto root = i < shown ? std::string()
                      : entry.own_file
                          ? std::string("/") + kOfOtherHostsFolder + "/" + as_folder_name(entry.own_file->host_name)
                      : at.root.empty() ? std::string("/") + kCoveredFolder
                                        : at.root;
    const auto name_at = at.path.rfind('/') + 1;
    const auto path = at.is_body ? at.path.substr(0, name_at) + linked_name(all[i], at.path.substr(name_at))
                                 : at.path + "/" + all[i].name;
    if (entry.type == FileType::kDirectory || entry.body) {
      const auto below = entry.body.value_or(entry.directory_id);
      if (!is_local(below)) left.push_back({below, path, root, entry.body.has_value()});
    } else if (!root.empty()) {
      tree.add(root + path, {at.id, packed_for_listing({name, all[i].version, Fate::kLive, kNeverNs, entry.size})});
    }
  }
}

Task<Result<Unit>> HiddenFiles::read_live(Tree* tree) {
  std::set<std::pair<DirectoryId, std::string>> entered;
  std::vector<Unread> left(1);
  left.front().id = terms_.top;
  while (!left.empty()) {
    const auto at = std::move(left.back());
    left.pop_back();
    // Each hidden name of a linked file counts. A directory may have two names until a mender has seen it.
    if (!entered.emplace(at.id, at.is_body && !at.root.empty() ? at.path : at.root).second) continue;
    for (Bytes from;;) {
      auto scanning = client_.scan(kVolumeHome, partition_key(at.id), from, {});
      auto page = co_await scanning;
      if (!page) co_return pass(std::move(page));
      for (const auto& [key, row] : page->rows) {
        const std::string name(name_of(key));
        if (!name.empty() && (at.is_body || !name.starts_with('/'))) take_row(at, name, row, *tree, left);
      }
      if (page->complete || page->rows.empty()) break;
      from = page->rows.back().first + '\0';
    }
  }
  co_return Unit{};
}

/// A laptop may leave before it has sent all of a snapshot. That must not fail each backup until it is back.
Task<Result<Unit>> HiddenFiles::read_snapshots(Tree* tree) {
  auto all = co_await snapshots_.list(terms_.top);
  if (!all) co_return pass(std::move(all));
  SeenMembers seen;
  Snapshots::Found arrived;
  for (const auto& snapshot : *all) {
    if (!snapshot.is_whole) continue;
    std::map<std::uint64_t, std::pair<std::string, File>> found;
    const Snapshots::Visit take = [&](const std::string& folder, const DirectoryId& directory, const PastVersion& one) {
      const auto hash = hash_of_version(directory, one.name, one.version);
      if (one.name.empty() || one.is_gap() || tree->versions.contains(hash) || directory_below(one)) return;
      const auto path =
          std::string("/") + kOfSnapshotsFolder + "/" + joined_path(folder, one.name == kBodyName ? "" : one.name);
      found[hash] = {path_with_save(path, one.version), {directory, packed_for_listing(one), snapshot.key}};
    };
    const auto read = co_await snapshots_.each_version(snapshot, &seen, take);
    Result<bool> is_whole = read.map([](Unit) { return true; });
    if (read && !found.empty())
      is_whole = co_await snapshots_.has_arrived(snapshot, Snapshots::Parts::kRoots, &arrived);
    // The blocks that a damaged snapshot still has are worth saving, and the backup names each file that lacks some.
    if (read && !is_whole && is_whole.error().code == Errc::kCorrupt) is_whole = true;
    if (!is_whole.value_or(false)) {
      tree->add(std::string("/") + kMissingSnapshotsFolder + "/" + as_folder_name(snapshot.name), {});
      seen = {};
      continue;
    }
    for (auto& [hash, one] : found) {
      tree->versions.insert(hash);
      tree->add(one.first, std::move(one.second));
    }
  }
  co_return Unit{};
}

/// The node has no snapshot of its own, so its inode number stays when the first snapshot with its version goes.
PastNode HiddenFiles::node_of(const std::string& folder, const std::string& name, const File& file) const {
  PastNode out{.kind = file.record.empty() ? PastNode::Kind::kAt : PastNode::Kind::kFile, .name = name};
  auto& entry = out.entry;
  if (out.is_folder()) {
    out.record.name = folder + "/" + name;
    entry.mode = S_IRWXU;
  } else {
    out.record = unpack<PastVersion>(file.record).value_or(PastVersion());
    out.record.snapshot = file.snapshot;
    out.layers.push_back({file.directory});
    out.ctime_ns = out.record.version.time_ns;
    entry = decode_entry(out.record.version.value).value_or(Entry());
    entry.size = out.record.size;
    if (terms_.owns_all) entry.mode = (entry.mode | S_IRUSR) & ACCESSPERMS;
  }
  if (out.is_folder() || terms_.owns_all) entry.uid = terms_.uid, entry.gid = terms_.gid;
  return out;
}

Task<Result<PastNodes>> HiddenFiles::children(PastNode parent, std::string name) {
  if (!tree_) {
    Tree tree;
    auto done = co_await read_live(&tree);
    if (done) done = co_await read_snapshots(&tree);
    if (!done) co_return pass(std::move(done));
    tree.versions = {};
    if (!tree_) tree_ = std::move(tree);  // another call may have been faster
  }
  PastNodes out;
  const auto folder = tree_->folders.find(parent.record.name);
  if (folder == tree_->folders.end()) co_return out;
  const auto& names = folder->second;
  const auto [first, end] = name.empty() ? std::pair(names.begin(), names.end()) : names.equal_range(name);
  for (auto it = first; it != end; ++it) out.push_back(node_of(folder->first, it->first, it->second));
  co_return out;
}

}  // namespace kinfs::fs
