// Blocks that are kept as patches, and reads of ranges.
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <map>
#include <random>

#include "../samples.h"
#include "storage/disk/checkpoint.h"
#include "storage/model/block_patch.h"
#include "storage/model/page_sums.h"
#include "store_fixture.h"

namespace {
std::atomic<bool> lacks_holes{false};
}  // namespace

/// In place of the C library's, for all of this program.
extern "C" int fallocate(int fd, int mode, off_t at, off_t bytes) {
  if (!lacks_holes) return static_cast<int>(::syscall(SYS_fallocate, fd, mode, at, bytes));
  errno = EOPNOTSUPP;
  return -1;
}

namespace kinfs::test {
namespace {

class Patches : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(store->sync());
    ASSERT_TRUE(store->put_block(block_key(stem), share(stem), 1));
  }
  Bytes noise(std::size_t size) {
    Bytes out(size, '\0');
    for (auto& c : out) c = static_cast<char>(random());
    return out;
  }
  Result<void> put(const Bytes& base, const Bytes& block) {
    const auto patch = make_patch(sha256(base), base, block);
    return store->put_either(block_key(block), patch ? nullptr : share(block), patch, 1);
  }
  void erase(const Bytes& block) {
    Batch batch;
    batch.erase_blocks = {block_key(block)};
    ASSERT_TRUE(store->apply(batch));
  }
  bool has(const Bytes& block) const { return *store->get_block(block_key(block)).value_or(share("none")) == block; }
  void reopen() {
    store.reset();
    store = open_rocks(tmp.path());
  }
  bool is_on_disk(ByteView bytes) {
    store.reset();
    bool out = false;
    for (const auto& file : std::filesystem::recursive_directory_iterator(tmp.path()))
      out |= file.is_regular_file() && read_file(file.path()).find(bytes) != Bytes::npos;
    reopen();
    return out;
  }
  void damage_stem(std::size_t at) {
    const auto segment = tmp / "blocks/0000000001.blocks";
    auto bytes = read_file(segment);
    bytes.at(bytes.find(stem) + at) ^= 1;
    write_file(segment, bytes);
  }

  std::mt19937 random{1};
  const Bytes stem = noise(64 << 10), child = stem + "more", grandchild = child + "and more";
  const TempDirectory tmp;
  std::unique_ptr<Store> store = open_rocks(tmp.path());
};

TEST_F(Patches, TheWritersChecksumFindsWrongBytesAWrongNameAndADamagedBase) {
  const auto sum = PageSums::of(child).checksum(sha256(child));
  const auto patch = make_patch(sha256(stem), stem, child);
  EXPECT_EQ(store->put_block(block_key(child), share(grandchild), 1, sum).error().code, Errc::kInvalid);
  EXPECT_EQ(store->put_block(block_key(grandchild), share(child), 1, sum).error().code, Errc::kInvalid);
  damage_stem(100);
  EXPECT_EQ(store->put_patch(block_key(child), patch, 1, sum).error().code, Errc::kNotFound);
  ASSERT_TRUE(store->put_either(block_key(child), share(child), patch, 1, sum));
  EXPECT_TRUE(has(child));
}

TEST_F(Patches, ABlockOutlivesItsBasesAndTheLastOneFreesTheStem) {
  const auto before = store->usage().block_bytes;
  ASSERT_TRUE(put(stem, child));
  ASSERT_TRUE(put(child, grandchild));
  EXPECT_EQ(store->usage().block_bytes, before);
  erase(stem);
  erase(child);
  ASSERT_TRUE(store->sync());
  reopen();
  EXPECT_EQ(store->forget_lost_blocks().value(), 0u);
  EXPECT_TRUE(has(grandchild));
  EXPECT_FALSE(has(child));
  EXPECT_EQ(*store->patch_of(block_key(grandchild)), *make_patch(sha256(child), child, grandchild));
  erase(grandchild);
  ASSERT_TRUE(store->sync());
  EXPECT_EQ(store->usage().block_bytes, before - stem.size());
}

TEST_F(Patches, AnErasedBlockLeavesNoEdgesAlsoWithoutHolesOrASync) {
  for (int turn = 0; turn < 4; ++turn) {
    lacks_holes = turn % 2 == 0;
    const auto before = noise(100), secret = "SECRET" + noise(9000) + "SECRET", after = noise(100);
    for (const auto& block : {before, secret, after}) ASSERT_TRUE(store->put_block(block_key(block), share(block), 1));
    ASSERT_TRUE(store->sync());
    erase(secret);
    EXPECT_TRUE(turn < 2 || is_on_disk("SECRET"));  // this ends the store before its next sync
    EXPECT_TRUE(turn < 2 ? store->sync() : purge_and_wait(*store, Store::PurgeOf::kBlocks));
    EXPECT_FALSE(is_on_disk("SECRET")) << turn;
    EXPECT_TRUE(has(before) && has(after) && has(stem));
  }
}

TEST_F(Patches, APurgeTakesErasedStemsAndPatchesFromLivingGroups) {
  const auto rest = noise(64 << 10), base = "SECRET" + rest, clean = "public" + rest, later = clean + "more";
  ASSERT_TRUE(store->put_block(block_key(base), share(base), 1));
  ASSERT_TRUE(put(base, clean) && put(clean, later) && put(stem, stem + "HIDDEN"));
  erase(base);
  erase(stem + "HIDDEN");
  ASSERT_TRUE(store->sync());
  ASSERT_TRUE(is_on_disk("SECRET") && is_on_disk("HIDDEN"));
  const auto before = store->usage().block_bytes;
  ASSERT_TRUE(purge_and_wait(*store, Store::PurgeOf::kBlocks));
  EXPECT_LT(store->usage().block_bytes, before + 100);
  EXPECT_FALSE(is_on_disk("SECRET") || is_on_disk("HIDDEN"));
  EXPECT_TRUE(has(stem) && has(clean) && has(later));
}

TEST_F(Patches, APurgeFailsForAsLongAsADamagedDatabaseIsLeft) {
  ASSERT_TRUE(store->sync());
  erase(stem);
  reopen();  // before the sync that would wipe the block
  for (const auto* name : {"db.damaged", "db.damaged.1"}) {
    std::filesystem::create_directory(tmp / name);
    EXPECT_EQ(store->purge_obstacles().size(), 1U);
    EXPECT_FALSE(purge_and_wait(*store, Store::PurgeOf::kAll));
    EXPECT_TRUE(is_on_disk(stem));
    std::filesystem::remove(tmp / name);
  }
  EXPECT_TRUE(store->purge_obstacles().empty());
  EXPECT_TRUE(purge_and_wait(*store, Store::PurgeOf::kAll));
  EXPECT_FALSE(is_on_disk(stem));
}

TEST_F(Patches, ASalvageKeepsWholeChainsAndForgetsBrokenOnes) {
  Batch record;
  record.meta = NodeMeta{NodeId{1}, Bytes(16, 'c'), 1, {1}, 1};
  ASSERT_TRUE(store->apply(record));
  std::vector<Bytes> all;
  for (int i = 0; i < 300; ++i) {
    const auto base = noise(20'000);
    ASSERT_TRUE(store->put_block(block_key(base), share(base), 1));
    ASSERT_TRUE(put(base, all.emplace_back(base + noise(2000))));
  }
  const auto kept_by_salvage = [&] {
    EXPECT_TRUE(RocksStore::salvage(tmp.path(), [] {}));
    reopen();
    int kept = 0;
    for (const auto& block : all) {
      const auto got = store->get_block(block_key(block));
      EXPECT_TRUE(got || got.error().code == Errc::kNotFound);
      kept += got ? 1 : 0;
    }
    store.reset();
    return kept;
  };
  store.reset();
  EXPECT_EQ(kept_by_salvage(), 300);
  for (const auto& file : std::filesystem::directory_iterator(tmp / "db")) {
    if (file.path().extension() != ".sst" || file.file_size() < 500'000) continue;
    auto bytes = read_file(file.path());
    bytes[bytes.size() / 2] ^= 1;
    write_file(file.path(), bytes);
  }
  const auto kept = kept_by_salvage();
  EXPECT_LT(kept, 300);
  EXPECT_GT(kept, 250);
}

TEST_F(Patches, RandomChangesAndErasuresKeepEachBlock) {
  std::vector<Bytes> all{stem};
  std::map<Bytes, bool> is_kept{{stem, true}};
  for (int i = 1; i <= 1500; ++i) {
    const auto base = all[all.size() - 1 - random() % std::min<std::size_t>(all.size(), 4)];
    auto block = base;
    if (random() % 4 == 0) block.resize(40'000 + random() % 30'000);
    const auto edit = noise(random() % 3000);
    block.replace(random() % block.size(), edit.size(), edit);
    if (random() % 8 == 0) block = all[all.size() - 1 - random() % std::min<std::size_t>(all.size(), 8)];
    if (!put(base, block)) {
      ASSERT_FALSE(is_kept[base]);
      ASSERT_TRUE(store->put_block(block_key(block), share(block), 1));
    }
    all.push_back(block);
    is_kept[block] = true;
    const auto& old = all[all.size() - 1 - random() % std::min<std::size_t>(all.size(), 30)];
    erase(old);
    is_kept[old] = false;
    if (i % 500 != 0) continue;
    ASSERT_TRUE(store->sync());
    if (i == 1000) reopen();
    for (const auto& [bytes, kept] : is_kept) {
      ASSERT_EQ(has(bytes), kept);
      const BlockRange range{static_cast<std::uint32_t>(random() % 80'000), 5000};
      const auto wanted = bytes.substr(std::min<std::size_t>(range.offset, bytes.size()), range.length);
      ASSERT_TRUE(!kept || *store->read_block(block_key(bytes), range).value() == wanted);
    }
  }
  const auto before = store->usage().block_bytes;
  for (const auto& [bytes, kept] : is_kept) erase(bytes);
  ASSERT_TRUE(store->sync());
  EXPECT_LT(store->usage().block_bytes, before / 20);  // the edges of the first process's holes stay
}

TEST_F(Patches, AWrongPatchIsRefused) {
  EXPECT_EQ(put(child, grandchild).error().code, Errc::kNotFound);
  const auto patch = *make_patch(sha256(stem), stem, child);
  EXPECT_EQ(store->put_patch(block_key(grandchild), share(patch), 1, {}).error().code, Errc::kInvalid);
  for (std::size_t i = 0; i < patch.size(); ++i) {
    auto changed = patch;
    changed[i] ^= '\x80';
    EXPECT_FALSE(store->put_patch(block_key(child), share(changed), 1, {})) << i;
    EXPECT_FALSE(store->put_patch(block_key(child), share(patch.substr(0, i)), 1, {})) << i;
  }
}

TEST_F(Patches, DamageToAStemIsFoundAndEachBlockCanBeRepaired) {
  ASSERT_TRUE(put(stem, child));
  damage_stem(10'000);
  for (const auto& block : {stem, child}) {
    EXPECT_EQ(store->get_block(block_key(block)).error().code, Errc::kCorrupt);
    EXPECT_EQ(store->read_block(block_key(block), {}).error().code, Errc::kCorrupt);
    EXPECT_EQ(store->read_block(block_key(block), {9999, 2}).error().code, Errc::kCorrupt);
  }
  EXPECT_EQ(put(child, grandchild).error().code, Errc::kNotFound);
  const auto before = store->usage().block_bytes;
  ASSERT_TRUE(store->put_block(block_key(stem), share(stem), 1));
  ASSERT_TRUE(put(stem, child));
  ASSERT_TRUE(store->sync());
  EXPECT_TRUE(has(stem) && has(child));
  EXPECT_EQ(store->usage().block_bytes, before + child.size());
}

TEST_F(Patches, APowerCutThatTakesAStemTakesItsPatches) {
  ASSERT_TRUE(put(stem, child));
  reopen();
  EXPECT_TRUE(has(child));
  store.reset();
  damage_stem(0);
  reopen();
  ASSERT_TRUE(store->forget_lost_blocks());
  EXPECT_EQ(store->get_block(block_key(child)).error().code, Errc::kNotFound);
}

TEST_F(Patches, AStartLooksForLostBlocksUnlessACheckpointFitsTheSegments) {
  ASSERT_TRUE(store->sync());
  ASSERT_TRUE(store->apply({.put_past = {{Bytes(kCheckpointKey), "state"}}}));
  store.reset();
  damage_stem(0);  // shows whether the block is read
  reopen();
  EXPECT_EQ(store->forget_lost_blocks().value(), 0U);
  store.reset();
  std::filesystem::resize_file(tmp / "blocks/0000000001.blocks", 100);
  reopen();
  EXPECT_EQ(store->forget_lost_blocks().value(), 1U);
}

TEST_F(Patches, TheLogEndsBeforeALostStem) {
  ASSERT_TRUE(put(stem, child));
  store.reset();
  damage_stem(0);
  reopen();
  EXPECT_EQ(store->get_block(block_key(child)).error().code, Errc::kNotFound);
}

}  // namespace
}  // namespace kinfs::test
