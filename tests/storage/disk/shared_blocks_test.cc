// Equal blocks that share their bytes on the disk, and blocks that travel as deltas.
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <random>
#include <thread>

#include "../samples.h"
#include "storage/base/compression.h"
#include "storage/disk/block_delta.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/block_patch.h"
#include "store_fixture.h"

namespace kinfs::test {
namespace {

class SharedBlocks : public testing::Test {
 protected:
  static constexpr std::size_t kFull = 256 << 10;

  void SetUp() override { ASSERT_TRUE(store->apply({.meta = NodeMeta{NodeId{1}, Bytes(16, 'c'), 1, {1}, 1}})); }
  Bytes noise(std::size_t size) {
    Bytes out;
    while (out.size() < size) append_be64(out, random());
    return out;
  }
  BlockKey put(const Bytes& file, const Bytes& block, const Bytes& base = {}) {
    const auto patch = base.empty() ? nullptr : make_patch(sha256(base), base, block);
    EXPECT_TRUE(store->put_either(block_key(block, file), share(block), patch, now_ms += 1000));
    return block_key(block, file);
  }
  void erase(std::vector<BlockKey> keys) {
    Batch batch;
    batch.erase_blocks = std::move(keys);
    ASSERT_TRUE(store->apply(batch));
    ASSERT_TRUE(store->sync());
  }
  void reopen() {
    store.reset();
    store = open_rocks(tmp.path());
  }
  std::uint64_t used() const { return store->usage().block_bytes; }
  std::size_t entries(ByteView prefix) const { return store->past(prefix, {}, {}).value().size(); }
  void damage(const Bytes& block) {
    const auto segment = tmp / "blocks/0000000001.blocks";
    auto bytes = read_file(segment);
    bytes.at(bytes.find(block) + 100) ^= 1;
    write_file(segment, bytes);
  }
  /// Returns the bytes that travel for `content`, whose blocks are checked at a receiver with the same store.
  std::size_t sent_for(const Bytes& content) {
    std::size_t out = 0;
    for (std::size_t at = 0; at < content.size(); at += kFull) {
      const auto block = content.substr(at, kFull);
      const auto key = block_key(block, "new");
      const auto delta = make_delta(*store, key, block, {now_ms + 1, /*finds_shifted=*/true});
      out += delta ? delta->size() : block.size();
      EXPECT_TRUE(!delta || *apply_delta(*store, key, *delta).value() == block);
    }
    return out;
  }

  std::mt19937_64 random{1};
  std::uint64_t now_ms = 0;
  const Bytes film = noise(64 << 10);
  const TempDirectory tmp;
  std::unique_ptr<Store> store = open_rocks(tmp.path());
};

TEST_F(SharedBlocks, TheLastCopyFreesTheBytes) {
  std::vector keys{put("original", film)};
  const auto with_one = used();
  for (int i = 0; i < 500; ++i) keys.push_back(put("copy " + std::to_string(i), film));
  EXPECT_EQ(used(), with_one);
  const auto last = keys[250];
  std::erase(keys, last);
  erase(keys);
  EXPECT_EQ(used(), with_one);
  EXPECT_TRUE(store->get_block(last));
  erase({last});
  EXPECT_EQ(used(), with_one - film.size());
  EXPECT_EQ(entries("h"), 0u);
}

TEST_F(SharedBlocks, ADeltaFindsItsBaseBehindManyUnsentTwins) {
  const auto sent = put("sent", film);
  for (int i = 0; i < 20; ++i) put("unsent " + std::to_string(i), film);
  const DeltaSearch search{.put_at = now_ms + 1, .is_unsent = [&](const BlockKey& key) { return key != sent; }};
  const auto delta = make_delta(*store, block_key(film, "new"), film, search);
  EXPECT_TRUE(delta && is_plain_reference(*delta));
}

TEST_F(SharedBlocks, ADamagedCopyIsNotUsedAndOneRepairServesAll) {
  const auto first = put("first", film), second = put("second", film);
  const auto with_one = used();
  damage(film);
  const auto delta = make_delta(*store, block_key(film, "third"), film, {now_ms + 1});
  EXPECT_EQ(apply_delta(*store, block_key(film, "third"), *delta).error().code, Errc::kNotFound);
  EXPECT_TRUE(store->get_block(put("third", film)));
  put("first", film);
  put("second", film);
  ASSERT_TRUE(store->sync());
  EXPECT_TRUE(store->get_block(first));
  EXPECT_TRUE(store->get_block(second));
  EXPECT_EQ(used(), with_one);
}

TEST_F(SharedBlocks, PatchesGoWithTheirFile) {
  const auto original = put("original", film), copy = put("copy", film);
  erase({put("copy", film + "a secret of the copy", film)});
  EXPECT_EQ(entries("p"), 0u);
  const auto patched = put("original", film + "a secret of the original", film);
  EXPECT_EQ(entries("p"), 2u);
  erase({original, patched});
  EXPECT_EQ(entries("p"), 0u);
  EXPECT_TRUE(store->get_block(copy));
}

TEST_F(SharedBlocks, ACopyOfAPatchedBlockTravelsAsItsHash) {
  const auto stem = noise(kFull), changed = "changed" + stem.substr(7);
  const auto key = put("image", stem);
  ASSERT_TRUE(store->patch_of(put("image", changed, stem)));
  erase({key});
  EXPECT_EQ(sent_for(changed), 33u);
}

TEST_F(SharedBlocks, MarksThatWentWithATableOrALogAreMadeAnew) {
  auto older = put("original", film);
  for (const bool is_salvaged : {true, false}) {
    const auto copy = put(is_salvaged ? "first copy" : "second copy", film);
    Batch loss;
    for (const auto marks = store->past("h", {}, {}).value(); const auto& [key, value] : marks)
      loss.drop_past.push_back(key);
    ASSERT_TRUE(store->apply(loss));
    store.reset();
    ASSERT_TRUE(is_salvaged ? RocksStore::salvage(tmp.path(), [] {}).has_value() : keep_damaged_log(tmp.path()));
    reopen();
    erase({std::exchange(older, copy)});
    EXPECT_TRUE(store->get_block(copy));
  }
}

TEST_F(SharedBlocks, RandomCopiesPatchesAndErasuresKeepEachBlockAndLeakNone) {
  std::map<BlockKey, Bytes> kept{{put("0", film), film}};
  const auto without = used() - film.size();
  const auto any = [&] { return *std::next(kept.begin(), static_cast<std::ptrdiff_t>(random() % kept.size())); };
  Store::Purge purge;
  for (int i = 1; i <= 1500; ++i) {
    // The changes go on while a purge does.
    if (i % 100 == 1) purge = store->purge(Store::PurgeOf::kBlocks);
    while (!purge() && i % 100 == 0) std::this_thread::yield();
    ASSERT_TRUE(purge().value_or(Result<void>()));
    const auto [key, bytes] = any();
    const auto choice = random() % 10;
    if (choice < 3) {
      kept.emplace(put(std::to_string(random() % 6), bytes), bytes);
    } else if (choice < 6) {
      auto changed = bytes;
      changed[5000] = static_cast<char>(random() % 4);  // few values, so that equal blocks come about
      kept.emplace(put(key.file_id, changed, bytes), changed);
    } else if (kept.size() > 2) {
      const std::vector gone{key, any().first};
      erase(gone);
      for (const auto& one : gone) kept.erase(one);
      for (const auto& [left, content] : kept) ASSERT_TRUE(store->get_block(left)) << "after step " << i;
    }
  }
  for (const auto& [key, bytes] : kept) erase({key});
  EXPECT_EQ(used(), without);
  EXPECT_EQ(entries("h") + entries("p"), 0u);
}

TEST_F(SharedBlocks, CopiesOutliveAPowerCutAndTheirOriginal) {
  const auto original = put("original", film), copy = put("copy", film);
  erase({original});
  reopen();
  EXPECT_EQ(store->forget_lost_blocks().value(), 0u);
  EXPECT_TRUE(store->get_block(copy));
  const auto before = used();
  put("after the start", film);
  EXPECT_EQ(used(), before);
}

TEST_F(SharedBlocks, AnInsertionOfAnyLengthCostsLittleMoreThanItself) {
  const auto old = noise(32 * kFull);
  for (std::size_t at = 0; at < old.size(); at += kFull) put("old", old.substr(at, kFull));
  EXPECT_LT(sent_for(old), old.size() / 1000);
  for (const std::size_t length : {8, 1000, 2048, 4096, 20'000, 131'072, 260'000, 1'000'000}) {
    const auto sent = sent_for(old.substr(0, 100'000) + noise(length) + old.substr(100'000));
    EXPECT_LT(sent, length + old.size() / 50) << length;
    EXPECT_LT(sent_for(old.substr(0, 100'000) + old.substr(100'000 + length)), old.size() / 50) << length;
  }
  EXPECT_EQ(sent_for(noise(kFull)), kFull);
}

TEST_F(SharedBlocks, MalformedDeltasAreRefused) {
  const auto key = put("original", film);
  const auto head = Bytes(1, '\1').append(bytes_view(key.hash));
  const auto too_large = head + compress(Bytes(kMaxBlockBytes + 1, 'x')).value_or("");
  const auto cut = head + compress(film + "more", film).value_or("").substr(0, 12);
  for (const auto& delta :
       {Bytes(), Bytes(1, '\0'), head.substr(0, 20), Bytes(300, '\x09'), head + "x", too_large, cut})
    EXPECT_EQ(apply_delta(*store, key, delta).error().code, Errc::kInvalid);
}

TEST_F(SharedBlocks, ASampleDecidesWhetherALargeBlockIsCompressed) {
  EXPECT_TRUE(compress(noise(kFull / 2) + Bytes(kFull / 2, 'x')));
  Bytes misleading;
  while (misleading.size() < kFull) misleading += noise(kFull / 32) + Bytes(kFull / 32 * 3, 'x');
  EXPECT_FALSE(compress(misleading));
  EXPECT_TRUE(compress(misleading.substr(0, kFull / 4)));
}

}  // namespace
}  // namespace kinfs::test
