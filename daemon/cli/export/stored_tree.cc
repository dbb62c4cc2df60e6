#include "daemon/cli/export/stored_tree.h"

#include "fs/past/snapshots.h"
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

/// See fs/past/snapshots.h for its rows. The versions that `kinfs forget` has taken from it are passed over.
class StoredSnapshot : public StoredTree {
 public:
  StoredSnapshot(const OfflineStore& store, Bytes key) : store_(store), key_(std::move(key)) {}

  bool each_row(const fs::DirectoryId& directory, const Visit& visit) override {
    std::string name;
    Row row;
    const auto found = each_record(fs::partition_key(directory), [&](const fs::PastVersion& record) {
      if (record.name != name) visit(std::exchange(name, record.name), std::exchange(row, {}), Trust::kSound);
      row.versions.push_back(record.version);
    });
    visit(name, row, Trust::kSound);
    const auto count = store_.get({kVolumeHome, key_, fs::partition_key(directory)}).first.versions;
    return !count.empty() && count.front().value == CanonicalWriter().u64(found).out();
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
  /// Returns the number of records, with the forgotten ones.
  std::uint64_t each_record(const Bytes& prefix, const std::function<void(const fs::PastVersion&)>& visit) const {
    std::uint64_t count = 0;
    store_.each_row(row_key_prefix(kVolumeHome, key_) + prefix, [&](const RowKey& key, const Row& row, Trust trust) {
      const auto found = fs::record_in_snapshot(key.sort_key, row);
      if (!found || trust == Trust::kOutdated) return;
      ++count;
      if (!found->second.is_gap()) visit(found->second);
    });
    return count;
  }

  const OfflineStore& store_;
  const Bytes key_;
};

}  // namespace

std::unique_ptr<StoredTree> StoredTree::live(const ExportSources& sources) {
  return std::make_unique<StoredLiveTree>(sources);
}

std::unique_ptr<StoredTree> StoredTree::of_snapshot(const ExportSources& sources, Bytes key) {
  return std::make_unique<StoredSnapshot>(*sources.shared, std::move(key));
}

}  // namespace kinfs::daemon
