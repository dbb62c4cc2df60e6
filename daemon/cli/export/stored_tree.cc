#include "daemon/cli/export/stored_tree.h"

#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

class StoredLiveTree : public StoredTree {
 public:
  explicit StoredLiveTree(const ExportSources& sources) : sources_(sources) {}

  bool each_row(const fs::DirectoryId& directory, const Visit& visit) override {
    const auto& store = sources_.store_of(directory);
    const auto prefix = row_key_prefix(kVolumeHome, fs::partition_key(directory));
    return store.each_row(prefix, [&](const RowKey& key, const Row& row, Trust trust) {
      if (const auto place = place_of_row(key)) visit(place->second, row, remains_of(store).trust_of(key, row, trust));
    });
  }
  std::pair<Row, Trust> get(const fs::DirectoryId& directory, std::string_view name) override {
    const bool is_shared = fs::is_local_top(directory) && (name.empty() || name == fs::kHoldersName);
    const auto& store = is_shared ? *sources_.shared : sources_.store_of(directory);
    const RowKey key{kVolumeHome, fs::partition_key(directory), fs::sort_key(name)};
    auto out = store.get(key);
    out.second = remains_of(store).trust_of(key, out.first, out.second);
    return out;
  }
  PartitionStat stat(const fs::DirectoryId& directory) override {
    if (fs::is_local(directory) && !sources_.local) return {};
    return sources_.store_of(directory).stat(kVolumeHome, fs::partition_key(directory)).value_or(PartitionStat{});
  }
  bool has_local_folders() const override { return true; }
  Remains::Names lost_names(const fs::DirectoryId& directory) override {
    auto out = remains_of(sources_.store_of(directory)).names_in(directory);
    std::erase_if(out, [&](const auto& one) {
      const auto [row, trust] = get(directory, one.first);
      return trust == Trust::kSound ? !row.empty() : trust == Trust::kDoubtful && row.is_live();
    });
    return out;
  }

 private:
  Remains& remains_of(const OfflineStore& store) { return remains_.try_emplace(&store, store).first->second; }

  const ExportSources& sources_;
  std::map<const OfflineStore*, Remains> remains_;
};

/// See fs/past/snapshot_index.h for its rows. The versions that `kinfs forget` has taken from it are passed over.
class StoredSnapshot : public StoredTree {
 public:
  StoredSnapshot(const OfflineStore& store, fs::Snapshot snapshot) : store_(store), snapshot_(std::move(snapshot)) {}

  bool each_row(const fs::DirectoryId& directory, const Visit& visit) override {
    std::string name;
    Row row;
    const bool is_whole = each_record(fs::partition_key(directory), [&](const fs::PastVersion& record) {
      if (record.name != name) visit(std::exchange(name, record.name), std::exchange(row, {}), Trust::kSound);
      row.versions.push_back(record.version);
    });
    visit(name, row, Trust::kSound);
    return is_whole;
  }
  std::pair<Row, Trust> get(const fs::DirectoryId& directory, std::string_view name) override {
    Row row;
    each_record(fs::partition_key(directory).append(name) + '\0',
                [&](const fs::PastVersion& record) { row.versions.push_back(record.version); });
    return {std::move(row), Trust::kSound};
  }
  PartitionStat stat(const fs::DirectoryId& directory) override {
    PartitionStat out;
    each_record(fs::partition_key(directory) + '\0', [&](const fs::PastVersion& record) { out = record.stat; });
    return out;
  }
  bool has_local_folders() const override { return false; }

 private:
  /// The index asks for one node at a time. In old data it needs the keys and the count of a directory.
  Task<Result<RowPage>> scan(Bytes pool, Bytes from, ScanLimit /*limit*/) const {
    RowPage out;
    store_.each_row(row_key_prefix(kVolumeHome, pool) + from, [&](const RowKey& key, const Row& row, Trust trust) {
      if (trust != Trust::kOutdated) out.rows.emplace_back(key.sort_key, row);
    });
    co_return out;
  }

  /// Returns false if records are missing. If the index is damaged, it visits those of all snapshots of the pool.
  bool each_record(const Bytes& prefix, const std::function<void(const fs::PastVersion&)>& visit) {
    const auto pool = fs::pool_of(snapshot_.key);
    const auto take = [&](const Bytes& key, const Row& row, Trust trust) {
      const auto found = trust != Trust::kOutdated ? fs::record_in_snapshot(key, row) : std::nullopt;
      if (found && !found->second.is_gap()) visit(found->second);
      return found.has_value();
    };
    const auto members = fs::at_once(index_.members(snapshot_.key, snapshot_.root, prefix));
    if (!members) {
      store_.each_row(row_key_prefix(kVolumeHome, pool) + prefix,
                      [&](const RowKey& key, const Row& row, Trust trust) { take(key.sort_key, row, trust); });
      return false;
    }
    bool is_whole = true;
    for (const auto& member : *members) {
      const auto [row, trust] = store_.get({kVolumeHome, pool, member.key});
      is_whole &= take(member.key, row, trust);
    }
    return is_whole;
  }

  const OfflineStore& store_;
  const fs::Snapshot snapshot_;
  fs::SnapshotIndex index_{std::bind_front(&StoredSnapshot::scan, this)};
};

}  // namespace

std::unique_ptr<StoredTree> StoredTree::live(const ExportSources& sources) {
  return std::make_unique<StoredLiveTree>(sources);
}

std::unique_ptr<StoredTree> StoredTree::of_snapshot(const ExportSources& sources, const fs::Snapshot& snapshot) {
  return std::make_unique<StoredSnapshot>(*sources.shared, snapshot);
}

}  // namespace kinfs::daemon
