#include "sim/disk_truth.h"

#include "fs/format/fields.h"
#include "fs/format/keys.h"
#include "fs/merge/siblings.h"
#include "fs/past/snapshots.h"

namespace kinfs::sim {
namespace {

class DiskWalk {
 public:
  DiskWalk(const World& world, const HostSet& namers) : world_(world) {
    std::map<RowKey, Row> rows;
    for (const auto host : namers) {
      for (const auto& key : world.store(host).row_keys()) {
        const auto row = world.store(host).get(key).value_or(Row{});
        if (key.volume == kVolumeHome && rows[key] != row) rows[key] = merge(rows[key], row);
      }
    }
    Batch all;
    all.rows.assign(rows.begin(), rows.end());
    (void)merged_.apply(all);
    for (const auto& [key, row] : rows) {
      if (row.is_live()) take_row(key, row);
    }
  }

  std::vector<TrueFile> files() {
    for (const auto& [snapshot, path] : tops_) walk({snapshot, fs::root_directory()}, path);
    std::vector<TrueFile> out;
    std::map<RowKey, Name> records;  // snapshots share them
    for (const auto& [folder, names] : folders_) {
      for (const auto& name : names) {
        if (name.paths.empty()) continue;
        if (folder.first.empty()) out.push_back(file_of(name));
        if (!folder.first.empty())
          records.try_emplace(name.row, name).first->second.paths.insert(name.paths.begin(), name.paths.end());
      }
    }
    for (const auto& [key, name] : records) out.push_back(file_of(name));
    return out;
  }

 private:
  using Folder = std::pair<Bytes, fs::DirectoryId>;  // with the key of its snapshot, if it is in one
  struct Name {
    RowKey row;
    fs::Shown shown;
    std::set<std::string> paths = {};
  };

  void take_snapshot(const fs::Snapshot& head) {
    tops_[head.key] = "/.kinfs/at/" + head.name;
    const auto members = fs::at_once(fs::SnapshotIndex(merged_).members(head.key, head.root, ""));
    for (const auto& member : members.value_or(fs::SnapshotMembers())) {
      const RowKey key{kVolumeHome, fs::pool_of(head.key), member.key};
      const auto row = merged_.get(key).value();
      const auto found = fs::record_in_snapshot(key.sort_key, row);
      if (!found || found->second.name.empty() || found->second.is_gap()) continue;
      const auto entry = fs::decode_entry(found->second.version.value).value();
      folders_[{head.key, found->first}].push_back(
          {key, {found->second.name, /*plain=*/true, entry, *fs::version_in_pool(row)}});
    }
  }

  void take_row(const RowKey& key, const Row& row) {
    if (key.partition_key == fs::kSnapshotsPartition) {
      if (const auto head = fs::snapshot_in(row); head && head->is_whole) take_snapshot(*head);
    } else if (const auto id = fs::directory_of(key.partition_key); id && !fs::is_local(*id)) {
      if (fs::name_of(key.sort_key).empty()) return;
      for (const auto& shown : fs::view_of(row, fs::name_of(key.sort_key)).names_of_all_hosts())
        folders_[{Bytes(), *id}].push_back({key, shown});
    }
  }

  void walk(const Folder& folder, const std::string& path) {
    if (!way_.insert(folder).second) return;
    for (auto& [row, shown, paths] : folders_[folder]) {
      if (shown.entry.body) {
        for (auto& body : folders_[{folder.first, *shown.entry.body}])
          body.paths.insert(path + "/" + fs::linked_name(body.shown, shown.name));
      } else if (shown.entry.type == fs::FileType::kDirectory) {
        walk({folder.first, shown.entry.directory_id}, path + "/" + shown.name);
      } else {
        const auto& own = shown.entry.own_file;
        paths.insert(path + "/" + shown.name + (own ? " (of " + own->host_name + ")" : ""));
      }
    }
    way_.erase(folder);
  }

  TrueFile file_of(const Name& name) const {
    TrueFile out{name.paths, name.shown.entry.size};
    const auto& version = name.shown.version;
    for (const auto host : members_) {
      const auto row = world_.store(host).get(name.row).value_or(Row{});
      if (row.context.covers(version.dot)) out.row_holders.insert(host);
    }
    if (version.tree) add_blocks(*version.tree, 0, out);
    return out;
  }

  /// The content below `tree` begins at `offset` of the file.
  void add_blocks(BlockTree tree, std::uint64_t offset, TrueFile& file) const {
    if (tree.root == Digest256{}) return;
    TrueFile::Block block{{kVolumeHome, tree.file_id, offset / kSpanBytes, tree.root}};
    SharedBytes bytes;
    for (const auto host : members_) {
      const auto read = world_.store(host).get_block(block.key);
      if (!read) continue;
      block.holders.insert(host);
      bytes = *read;
    }
    if (std::ranges::count(file.blocks, block) == 0) file.blocks.push_back(block);
    if (tree.level == 0 || !bytes) return;
    --tree.level;
    auto child_bytes = BlockTree::kLeafBytes;
    for (int level = 0; level < tree.level; ++level) child_bytes *= BlockTree::kFanOut;
    for (std::size_t at = 0; at < bytes->size(); at += tree.root.size(), offset += child_bytes) {
      std::ranges::copy(bytes->substr(at, tree.root.size()), tree.root.begin());
      add_blocks(tree, offset, file);
    }
  }

  const World& world_;
  const HostSet members_ = members_of(world_);
  MemStore merged_;
  std::map<Bytes, std::string> tops_{{Bytes(), ""}};  // paths, by snapshot
  std::map<Folder, std::vector<Name>> folders_;
  std::set<Folder> way_;
};

}  // namespace

HostSet members_of(const World& world) {
  HostSet out;
  for (std::size_t host = 0; host < world.hosts(); ++host) {
    if (world.joined(host)) out.insert(host);
  }
  return out;
}

HostSet in_reach_of(const World& world, std::size_t host) {
  auto out = members_of(world);
  std::erase_if(out, [&](std::size_t other) {
    return other != host && (!world.up(other) || world.is_cut(host, other) || world.is_cut(other, host));
  });
  return out;
}

HostSet common(const HostSet& a, const HostSet& b) {
  HostSet out;
  std::ranges::set_intersection(a, b, std::inserter(out, out.end()));
  return out;
}

std::vector<HostSet> TrueFile::parts() const {
  std::vector<HostSet> out(1, row_holders);
  for (const auto& block : blocks) out.push_back(block.holders);
  return out;
}

std::size_t TrueFile::copies_on(const HostSet& hosts) const {
  auto out = hosts.size();
  for (const auto& holders : parts()) out = std::min(out, common(holders, hosts).size());
  return out;
}

HostSet TrueFile::whole_on(HostSet hosts) const {
  for (const auto& holders : parts()) hosts = common(hosts, holders);
  return hosts;
}

std::vector<TrueFile> files_on_disks(const World& world, const HostSet& namers) {
  return DiskWalk(world, namers).files();
}

}  // namespace kinfs::sim
