// Counts what a start reads of its store, and tests what it knows without reading the rest.
#include <gtest/gtest.h>

#include "daemon/base/status.h"
#include "daemon/host/host.h"
#include "daemon/host/rows_before.h"
#include "daemon/host/tree/conflict_care.h"
#include "fs/format/keys.h"
#include "sim/mem_store.h"
#include "still_platform.h"
#include "storage/disk/damage.h"

namespace kinfs::daemon {
namespace {

struct ReadCountingStore : MemStore {
  Result<Row> get(const RowKey& key) const override {
    ++reads;
    return MemStore::get(key);
  }
  Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                         const LeafSet& leaves) const override {
    auto page = MemStore::items(kind, partition, after, limit, leaves);
    reads += page->items.size();
    return page;
  }
  mutable std::size_t reads = 0;
};

/// An older release has written folders with ten large files each. One of the files has a sibling.
class Restart : public testing::Test {
 protected:
  static constexpr std::size_t kFolders = 300, kFew = 50;
  void SetUp() override {
    run();
    for (std::size_t folder = 0; folder < kFolders; ++folder) {
      const auto name = std::to_string(folder);
      write(fs::root_directory(), name, {.type = fs::FileType::kDirectory, .directory_id = id_of(name)});
      for (int file = 0; file < 10; ++file) write_large(id_of(name), std::to_string(file));
    }
    write_large(id_of("7"), "7");
    count_a_start();
    ASSERT_GT(run(), 10 * kFolders);
    ASSERT_EQ(conflicts, 1U);
  }
  static fs::DirectoryId id_of(const std::string& name) { return fs::directory_id(fs::root_directory(), name, 0); }
  static RowKey key_of(const fs::DirectoryId& folder, const std::string& name) {
    return {kVolumeHome, fs::partition_key(folder), fs::sort_key(name)};
  }
  void write(const fs::DirectoryId& folder, const std::string& name, const fs::Entry& entry) {
    const auto key = key_of(folder, name);
    auto row = disk.get(key).value();
    Version version{.event = {ClientId{++writes}, 1, 1}, .hlc = Hlc::from_ms(platform.time.wall_ms), .host = "old"};
    version.value = fs::encode(entry);
    version.tree = fs::tree_of(entry);
    add_version(row, version, {NodeId{9}, writes});
    Batch batch{.rows = {{key, row}}};
    if (version.tree) batch.put_refs.push_back({*version.tree, key});
    ASSERT_TRUE(disk.apply(batch));
  }
  void write_large(const fs::DirectoryId& folder, const std::string& name) {
    const auto bytes = std::to_string(writes);
    fs::Entry entry{.size = 100'000, .file_id = md5(bytes)};
    entry.root = fs::TreeRoot{0, sha256(bytes)};
    ASSERT_TRUE(disk.put_block({kVolumeHome, Bytes(bytes_view(entry.file_id)), 0, sha256(bytes)}, share(bytes), 1));
    write(folder, name, entry);
  }
  void count_a_start() {
    auto meta = disk.meta().value().value_or(NodeMeta{});
    ++meta.boot;
    ASSERT_TRUE(disk.apply({.meta = meta}));
  }
  /// Starts a host as after a reboot, and kills it after five minutes. Returns the rows and keys that it has read.
  std::size_t run() {
    HostConfig config{.client = ClientId{++writes}, .name = "a"};
    config.node.self = NodeId{1};
    config.node.cluster_id = Bytes(16, 'c');
    config.node.members = {{NodeId{1}, "a", "a:1", Bytes(32, 'a')}};
    config.node.rule = kLatestRule;
    config.node.reclaim_after_ms = config.node.reap_after_ms = 20'000;
    disk.reads = 0;
    Host host(config, disk, platform);
    EXPECT_TRUE(host.start());
    for (int tick = 0; tick < 6000; ++tick) {
      platform.time.mono_ms += 50;
      platform.time.wall_ms += 50;
      host.tick();
      host.synced(std::exchange(platform.syncs, {}), disk.sync());
    }
    conflicts = host.conflicts().count();
    patterns = items_of(host.status().patterns);
    disk.refuse_writes(Error{Errc::kIo, "the process has died"});
    host.close();
    disk.refuse_writes(std::nullopt);
    return disk.reads;
  }

  ReadCountingStore disk;
  StillPlatform platform;
  std::uint64_t writes = 0;
  std::optional<std::size_t> conflicts;
  std::vector<Status::Pattern> patterns;
};

TEST_F(Restart, AfterARestReadsOnlyTheRowsOfConflicts) {
  for (int start = 0; start < 2; ++start) {
    EXPECT_LT(run(), kFew);
    EXPECT_EQ(conflicts, 1U);
  }
}

TEST_F(Restart, FindsAnOlderPatternOverASharedFolderWithoutReadingFiles) {
  fs::DirectoryAttributes attributes;
  attributes.local_rules.set({.name = "ph*", .is_pattern = true}, true, Hlc{1});
  Version version{.event = {ClientId{++writes}, 1, 1}, .hlc = Hlc{1}, .value = fs::encode(attributes)};
  Row row;
  add_version(row, version, {NodeId{9}, writes});
  ASSERT_TRUE(disk.apply({.rows = {{key_of(id_of("8"), ""), row}}}));
  write(id_of("8"), "photos", {.type = fs::FileType::kDirectory, .directory_id = id_of("photos")});
  for (std::size_t file = 0; file < kFolders; ++file) write_large(id_of("photos"), std::to_string(file));
  count_a_start();
  run();
  EXPECT_LT(run(), 3 * kFew);
  ASSERT_EQ(patterns.size(), 1U);
  EXPECT_EQ(patterns[0].folder, "/8");
  EXPECT_EQ(patterns[0].covers, "/8/photos");
}

TEST_F(Restart, PassesOverThePatternsOfTrueCachesOnly) {
  const auto write_text = [this](const std::string& folder, const std::string& name, const std::string& text) {
    write(id_of(folder), name, {.size = text.size(), .file_id = md5(folder + name), .content = text});
  };
  for (const std::string name : {"project", "signed", "unsigned", "venv"}) {
    write(fs::root_directory(), name, {.type = fs::FileType::kDirectory, .directory_id = id_of(name)});
    fs::DirectoryAttributes attributes;
    attributes.local_rules.set({.name = "*", .is_pattern = true}, true, Hlc{1});
    Row row;
    add_version(row, {.event = {ClientId{++writes}, 1, 1}, .hlc = Hlc{1}, .value = fs::encode(attributes)},
                {NodeId{9}, 0xffff});
    ASSERT_TRUE(disk.apply({.rows = {{key_of(id_of(name), ""), row}}}));
  }
  for (const char* name : {"project", "venv"}) write_text(name, "pyvenv.cfg", "");
  write_text("project", "main.py", "");
  write_text("signed", "CACHEDIR.TAG", "Signature: 8a477f597d28d172789f06886806bc55\n");
  write_text("unsigned", "CACHEDIR.TAG", "");
  count_a_start();
  run();
  std::set<std::string> named;
  for (const auto& pattern : patterns) named.insert(pattern.folder);
  EXPECT_EQ(named, (std::set<std::string>{"/project", "/unsigned"}));
}

TEST_F(Restart, AfterACrashInTheMiddleOfWorkFindsAStrayBlock) {
  const BlockKey stray{kVolumeHome, "stray", 0, sha256("stray")};
  ASSERT_TRUE(disk.put_block(stray, share("stray"), 1));
  run();
  EXPECT_FALSE(disk.has_block(stray).value());
  EXPECT_EQ(disk.block_keys().size(), 10 * kFolders + 1);
}

TEST_F(Restart, AfterAnOlderReleaseOrARepairBuildsTheIndexAnew) {
  write_large(id_of("8"), "8");
  ASSERT_TRUE(disk.apply({.erase_rows = {key_of(fs::root_directory(), "9")}}));
  count_a_start();
  run();
  EXPECT_EQ(conflicts, 2U);
  EXPECT_EQ(disk.past("id", {}, {}).value().size(), kFolders - 1);
  ASSERT_TRUE(RowIndex(disk).is_built());
  ASSERT_TRUE(disk.apply({.meta = after_damage(disk.meta().value().value_or(NodeMeta{}), {})}));
  EXPECT_FALSE(RowIndex(disk).is_built());
}

TEST_F(Restart, TheIndexWaitsForRoomAndFollowsAMoveDuringItsBuild) {
  count_a_start();
  RowIndex index(disk);
  RowIndex::Cursor cursor;
  disk.refuse_writes(Error{Errc::kNoSpace, "full"});
  EXPECT_FALSE(index.next(cursor));
  disk.refuse_writes(std::nullopt);
  std::string name = "7";
  for (; !index.is_built(); name += 'x') {
    ASSERT_TRUE(index.next(cursor));
    const auto from = key_of(fs::root_directory(), name);
    Batch move{.rows = {{key_of(fs::root_directory(), name + 'x'), disk.get(from).value()}, {from, {}}}};
    index.add_to(move, rows_before(disk, move));
    ASSERT_TRUE(disk.apply(move));
  }
  EXPECT_EQ(index.names_of(id_of("7")), (std::vector<fs::RowId>{{fs::root_directory(), name}}));
  EXPECT_EQ(disk.past("id", {}, {}).value().size(), kFolders);
}

}  // namespace
}  // namespace kinfs::daemon
