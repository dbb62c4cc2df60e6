// The sums of pages: a store reads and checks only the pages that a read or a patch touches, also after a restart.
#include "storage/model/page_sums.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <random>

#include "../samples.h"
#include "storage/base/hashed_bytes.h"
#include "store_fixture.h"

namespace kinfs::test {
namespace {

class StoredPageSums : public testing::Test {
 protected:
  void store_old_block() {
    ASSERT_TRUE(store->put_block(key, share(block), 1));
    restart();
  }
  void restart() {
    ASSERT_TRUE(store->sync());
    store.reset();
    store = open_rocks(tmp.path());
  }
  void flip(std::size_t at) {
    std::fstream segment(tmp / "blocks/0000000001.blocks");
    constexpr std::size_t kHeaderBytes = 16;
    const auto place = static_cast<std::streamoff>(kHeaderBytes + at);
    const auto byte = segment.seekg(place).get();
    segment.seekp(place).put(static_cast<char>(byte ^ 1));
  }
  static std::uint64_t bytes_read() {
    std::string name;
    std::uint64_t out = 0;
    std::ifstream("/proc/thread-self/io") >> name >> out;
    return out;
  }
  /// Returns whether a read of one page takes a SHA-256.
  bool is_hashed(const BlockKey& of, const Bytes& bytes) {
    const auto before = hashed_bytes.load();
    EXPECT_EQ(*store->read_block(of, {8192, 4096}).value(), bytes.substr(8192, 4096));
    return hashed_bytes - before >= bytes.size();
  }
  Result<void> put_patched(const BlockKey& of, const Bytes& bytes) {
    return store->put_patch(of, make_patch(key.hash, block, bytes), 1, PageSums::of(bytes).checksum(of.hash));
  }

  std::mt19937_64 random{1};
  const Bytes block = random_bytes(random, 256 << 10);
  const BlockKey key = block_key(block);
  const TempDirectory tmp;
  std::unique_ptr<Store> store = open_rocks(tmp.path());
};

TEST_F(StoredPageSums, AReadAfterARestartTakesOnePage) {
  store_old_block();
  const auto before = bytes_read();
  EXPECT_FALSE(is_hashed(key, block));
  EXPECT_LE(bytes_read() - before, 16U << 10);
}

TEST_F(StoredPageSums, AFlippedBitInAnyPageIsFoundAtItsFirstRead) {
  store_old_block();
  for (std::uint32_t page = 0; page < block.size(); page += 4096) {
    const auto at = page + random() % 4096;
    flip(at);
    EXPECT_EQ(store->read_block(key, {page, 1}).error().code, Errc::kCorrupt) << page;
    EXPECT_EQ(store->get_block(key).error().code, Errc::kCorrupt) << page;
    flip(at);
  }
}

TEST_F(StoredPageSums, ABlockWithoutThemGetsThemFromTheScrub) {
  store_old_block();
  ASSERT_TRUE(store->apply({.drop_past = {store->past("y", {}, {}).value().at(0).first}}));
  restart();
  EXPECT_TRUE(store->past("y", {}, {}).value().empty());
  ASSERT_TRUE(store->get_block(key));
  store->tend();
  restart();
  EXPECT_FALSE(is_hashed(key, block));
}

TEST_F(StoredPageSums, TheyGoWithTheirBlock) {
  store_old_block();
  const auto changed = block.substr(0, 200'000);
  ASSERT_TRUE(put_patched(block_key(changed), changed));
  ASSERT_TRUE(store->get_block(key));
  ASSERT_TRUE(store->apply({.erase_blocks = {key, block_key(changed)}}));
  store->tend();
  EXPECT_TRUE(store->past("y", {}, {}).value().empty());
}

TEST_F(StoredPageSums, APurgeLeavesNoneOfAnErasedBlock) {
  store_old_block();
  const auto is_on_disk = [&] {
    restart();
    const std::filesystem::directory_iterator files(tmp / "db");
    return std::any_of(begin(files), end(files), [&](const auto& file) {
      return read_file(file.path()).find(PageSums::of(block).encode().substr(100, 16)) != Bytes::npos;
    });
  };
  ASSERT_TRUE(is_on_disk());
  ASSERT_TRUE(store->apply({.erase_blocks = {key}}));
  ASSERT_TRUE(purge_and_wait(*store, Store::PurgeOf::kBlocks));
  EXPECT_FALSE(is_on_disk());
}

TEST_F(StoredPageSums, APatchReadsOnlyThePagesThatItChangesInPart) {
  store_old_block();
  const auto changed = Bytes(block).replace(100'000, 4, "edit");
  const auto of = block_key(changed);
  const auto before = bytes_read();
  ASSERT_TRUE(put_patched(of, changed));
  EXPECT_LE(bytes_read() - before, 32U << 10);
  store->tend();
  restart();
  EXPECT_FALSE(is_hashed(of, changed));
  EXPECT_TRUE(*store->get_block(of).value() == changed);
}

TEST_F(StoredPageSums, APatchIsRefusedOverADamagedPageAndLeavesOtherDamageToTheRead) {
  store_old_block();
  const auto changed = Bytes(block).replace(100'000, 4, "edit");
  const auto of = block_key(changed);
  flip(100'100);
  EXPECT_FALSE(store->takes_patch(of, *make_patch(key.hash, block, changed), PageSums::of(changed).checksum(of.hash)));
  EXPECT_EQ(put_patched(of, changed).error().code, Errc::kNotFound);
  flip(100'100);
  restart();
  const auto wrong = make_patch(key.hash, block, changed + "more");
  EXPECT_EQ(store->put_patch(of, wrong, 1, PageSums::of(changed).checksum(of.hash)).error().code, Errc::kInvalid);
  flip(5);
  ASSERT_TRUE(put_patched(of, changed));
  EXPECT_EQ(*store->read_block(of, {100'000, 4}).value(), "edit");
  EXPECT_EQ(store->read_block(of, {0, 10}).error().code, Errc::kCorrupt);
}

TEST_F(StoredPageSums, NoPatchInheritsDamageThatAReadHasMet) {
  store_old_block();
  const auto changed = Bytes(block).replace(100'000, 4, "edit");
  flip(5);
  EXPECT_FALSE(store->read_block(key, {0, 10}));
  EXPECT_EQ(put_patched(block_key(changed), changed).error().code, Errc::kNotFound);
}

TEST_F(StoredPageSums, APatchThatMakesAWholeBlockNeedsASoundBase) {
  store_old_block();
  const auto changed = block.substr(0, 100'000);  // too short to keep its stem
  const auto of = block_key(changed);
  flip(5);
  EXPECT_FALSE(store->takes_patch(of, *make_patch(key.hash, block, changed), PageSums::of(changed).checksum(of.hash)));
  EXPECT_EQ(put_patched(of, changed).error().code, Errc::kNotFound);
}

TEST_F(StoredPageSums, APatchChecksAllOfABaseThatAPowerCutMayHaveHit) {
  store_old_block();
  const auto late = Bytes(block).replace(0, 4, "late");
  ASSERT_TRUE(store->put_block(block_key(late), share(late), 1));
  store.reset();
  store = open_rocks(tmp.path());
  const auto changed = Bytes(late).replace(100'000, 4, "edit");
  const auto of = block_key(changed);
  const auto patch = make_patch(sha256(late), late, changed);
  const auto before = bytes_read();
  ASSERT_TRUE(store->put_patch(of, patch, 1, PageSums::of(changed).checksum(of.hash)));
  EXPECT_GE(bytes_read() - before, late.size());
}

TEST_F(StoredPageSums, ThoseAfterAPatchAreThoseOfTheWholeBlock) {
  for (int turn = 0; turn < 500; ++turn) {
    const auto size = [&] { return turn % 3 == 0 ? 4096 * (10 + random() % 4) : 40'000 + random() % 15'000; };
    const auto base = block.substr(0, size());
    auto changed = base;
    changed.resize(size());
    for (auto edits = random() % 12; edits > 0; --edits) {
      const auto length = turn % 5 == 0 && edits == 1 ? 4096 : 1 + random() % 300;
      const auto at = random() % (changed.size() - length);
      changed.replace(length == 4096 ? at / 4096 * 4096 : at, length, random_bytes(random, length));
    }
    const auto patch = make_patch({}, base, changed);
    ASSERT_TRUE(patch);
    const auto sums = PageSums::of(base).after(BlockPatch::parse(*patch).value(), [&](BlockRange range) {
      return Result<Bytes>(base.substr(range.offset, range.length));
    });
    ASSERT_EQ(sums.value().encode(), PageSums::of(changed).encode()) << turn;
  }
}

TEST_F(StoredPageSums, TheirBytesStayReadable) {
  const auto sums = PageSums::of(Bytes(5000, 'x'));
  EXPECT_EQ(to_hex(sums.encode()), "0000138888efe0939209f372");
  EXPECT_EQ(PageSums::decode(sums.encode()).value().size(), 5000U);
  EXPECT_FALSE(PageSums::decode(sums.encode() + "more"));
  EXPECT_FALSE(PageSums::decode(Bytes(8, '\xff')));
}

}  // namespace
}  // namespace kinfs::test
