// Tests what a history keeps as weeks go by, and how times are read.
#include "daemon/host/past/history.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "daemon/host/rows_before.h"
#include "fs/format/keys.h"
#include "fs/format/step.h"
#include "fs/past/times.h"
#include "storage/disk/rocks_store.h"

namespace kinfs::daemon {
namespace {

using fs::kDayNs, fs::kHourNs, fs::kSecondNs;

class HistoryTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(path_.data()), nullptr);
    store_ = RocksStore::open(path_).value();
    restart();
  }
  void TearDown() override {
    store_.reset();
    std::filesystem::remove_all(path_);
  }
  void restart() { history_.emplace(*store_); }
  /// Returns the next version, a minute later.
  Version edit(const Version* parent, std::size_t size = 10'000) {
    now_ns_ += 60 * kSecondNs;
    ++sequence_;
    const fs::Entry entry{.size = size, .content = Bytes(size, static_cast<char>(sequence_))};
    Version out{{NodeId{1}, sequence_}, {client_, 1, sequence_}, Hlc::from_ms(now_ns_ / 1'000'000), now_ns_};
    out.value = fs::encode(entry);
    const auto before = parent != nullptr ? fs::decode_entry(parent->value).value() : entry;
    const auto past = parent != nullptr ? fs::facts_of(*parent) : fs::Facts{};
    writer_.write({.parent = parent, .before = &before, .past = &past, .after = &entry}, &out);
    return out;
  }
  void put(const std::vector<Version>& versions) {
    Batch batch;
    batch.rows.push_back({{kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key("file")}, {}});
    for (const auto& version : versions) add_version(batch.rows[0].second, version, version.dot);
    ASSERT_TRUE(history_->apply(batch, rows_before(*store_, batch), now_ns_));
  }
  Version saves(Version last, int count) {
    for (put({last}); count > 0; --count) put({last = edit(&last)});
    return last;
  }
  using Sequences = std::vector<std::uint64_t>;
  Sequences kept_after(std::int64_t time_ns) {
    EXPECT_TRUE(history_->index());
    for (; time_ns > kDayNs; time_ns -= kDayNs) history_->trim(now_ns_ += kDayNs);
    now_ns_ += time_ns;
    while (history_->trim(now_ns_)) continue;
    Sequences out;
    const auto& table = history_->table();
    for (auto age = table.age_from(0); age; age = table.age_from(age->stamp + 1)) {
      if (!age->is_gap) out.push_back(table.version(age->place, age->stamp).value().version.event.sequence);
    }
    return out;
  }

  /// Returns the first versions that have their contents.
  std::vector<fs::PastVersion> listed() {
    auto out = history_->versions({fs::root_directory(), ""}, 0, 100).value();
    std::erase_if(out, [](const fs::PastVersion& one) { return one.is_gap() || one.fate == fs::Fate::kEarly; });
    return out;
  }
  /// Overwrites the first entry of a kind.
  void damage(const char* kind) {
    Batch batch;
    batch.put_past.emplace_back(store_->past(kind, {}, {}).value().at(0).first, "damaged");
    ASSERT_TRUE(store_->apply(batch));
  }

  std::string path_ = testing::TempDir() + "kinfs-history-XXXXXX";
  std::unique_ptr<Store> store_;
  std::optional<History> history_;
  fs::FactWriter writer_;
  ClientId client_{1};
  std::int64_t now_ns_ = 20'000 * kDayNs - kHourNs;
  std::uint64_t sequence_ = 0;
};

TEST_F(HistoryTest, TheOwnSideOfASettledConflictIsNotThinnedOut) {
  const auto base = edit(nullptr), own = edit(&base);
  const auto own_client = std::exchange(client_, ClientId{77});
  const auto other = edit(&base);
  client_ = own_client;
  put({own, other});
  put({edit(&own)});
  EXPECT_EQ(kept_after(20 * kDayNs), (Sequences{2, 3}));
}

class SavesByRename : public HistoryTest {
 protected:
  /// Puts a new file of 16 MiB under the name. One of its leaves is new.
  void save() {
    auto version = edit(nullptr);
    leaves_[sequence_ % leaves_.size()] = std::to_string(sequence_);
    fs::Entry entry{.size = leaves_.size() * BlockTree::kLeafBytes, .file_id = fs::file_id(version.event)};
    const auto store = [&](const Bytes& bytes) {
      const BlockKey key{kVolumeHome, Bytes(bytes_view(entry.file_id)), 0, sha256(bytes)};
      EXPECT_TRUE(store_->put_block(key, share(bytes), sequence_));
      return key.hash;
    };
    Bytes node;
    for (std::size_t i = 0; i < leaves_.size(); ++i)
      node.append(bytes_view(*hashes_[sequence_].insert(store(std::to_string(i) + " " + leaves_[i])).first));
    entry.root = fs::TreeRoot{1, store(node)};
    version.value = fs::encode(entry);
    version.tree = fs::tree_of(entry);
    put({version});
  }
  std::uint64_t counted_leaves() const { return history_->table().sums().block_bytes / BlockTree::kLeafBytes; }

  std::vector<Bytes> leaves_ = std::vector<Bytes>(64);
  std::map<std::uint64_t, std::set<Digest256>> hashes_;  // by sequence
};

TEST_F(SavesByRename, CountTheirChangedBlocksAndInheritThoseOfDroppedVersions) {
  ASSERT_TRUE(history_->set_limits({.days = 30, .room_mib = 40}));
  for (int i = 0; i <= 100; ++i) save();
  EXPECT_EQ(kept_after(kSecondNs).size(), 100U);
  EXPECT_EQ(counted_leaves(), 100U);
  put({edit(nullptr)});  // the last large version now counts whole
  const auto kept = kept_after(kSecondNs);
  std::set<Digest256> on_disk;
  for (const auto sequence : kept) on_disk.merge(hashes_[sequence]);
  ASSERT_TRUE(kept.size() > 10 && kept.size() < 100) << kept.size();
  EXPECT_EQ(kept.back(), 101U);
  EXPECT_EQ(counted_leaves(), on_disk.size());
}

TEST_F(HistoryTest, AnRmdirThatAMenderEndsIsARemoval) {
  for (const std::string last_place : {"file", "elsewhere"}) {
    const fs::Entry entry{.type = fs::FileType::kDirectory, .directory_id = {1}};
    auto name = edit(nullptr), marker = edit(nullptr);
    name.value = fs::encode(entry);
    marker.value.clear();
    marker.tombstone = true;
    const auto past = fs::facts_of(name);
    const fs::NamePlace place{fs::root_directory(), last_place};
    writer_.write({.parent = &name, .before = &entry, .past = &past, .place = place}, &marker);
    put({name});
    put({marker});
    ASSERT_TRUE(history_->index());
    EXPECT_EQ(listed().back().fate, last_place == "file" ? fs::Fate::kRemoved : fs::Fate::kMoved);
  }
}

TEST_F(HistoryTest, ALinkedFileEndsWithItsLastLink) {
  const auto file = edit(nullptr);
  const auto entry = fs::decode_entry(file.value).value();
  const auto past = fs::facts_of(file);
  const auto drop = [&](const char* name) {
    auto marker = edit(nullptr);
    marker.value.clear();
    marker.tombstone = true;
    fs::Step step{.kind = fs::Step::Kind::kRemoval, .parent = &file, .before = &entry, .past = &past};
    step.unlinked = {fs::root_directory(), name};
    writer_.write(step, &marker);
    return marker;
  };
  const auto first = drop("first"), last = drop("last");
  put({file, first});
  put({first, last});
  ASSERT_TRUE(history_->index());
  EXPECT_EQ(listed().back().went_ns, fs::came_ns(last));
  EXPECT_EQ(listed().back().from.second, "last");
}

TEST_F(HistoryTest, KeepsTheLastStateOfAFileWithoutAName) {
  const auto key = fs::orphan_row(kVolumeHome, {fs::root_directory(), "log"});
  for (int i = 0; i < 500; ++i) {
    Batch batch;
    batch.rows.assign(2, {key, {}});
    auto version = edit(nullptr);
    version.value = fs::encode(fs::Entry{.branch = fs::Branch{{client_, 1, i < 200 ? 1U : 2U}}});
    add_version(batch.rows[0].second, version, version.dot);
    ASSERT_TRUE(history_->apply(batch, rows_before(*store_, batch), now_ns_));
  }
  EXPECT_EQ(kept_after(20 * kDayNs), (Sequences{200, 500}));
  EXPECT_EQ(listed().at(0).name, "log");
}

TEST_F(HistoryTest, ASalvageLeavesGapsAndRaisesTheBound) {
  history_->trim(now_ns_);
  saves(edit(nullptr), 4);
  ASSERT_EQ(kept_after(kHourNs), (Sequences{1, 2, 3, 4}));
  Batch loss{.put_past = {{Bytes(kLossKey), ""}}};
  for (const char* kind : {"j", "v", "a"})  // of the first, second and third version
    loss.drop_past.push_back(store_->past(kind, {}, {}).value().at(loss.drop_past.size()).first);
  ASSERT_TRUE(store_->apply(loss));
  restart();
  EXPECT_EQ(kept_after(0), (Sequences{2, 3, 4}));
  EXPECT_TRUE(history_->versions({fs::root_directory(), ""}, 0, 100).value().at(0).is_gap());
  EXPECT_EQ(history_->state().versions, 3U);
  const auto salvaged_ns = now_ns_;
  restart();
  kept_after(kHourNs);
  EXPECT_EQ(history_->state().complete_ns, salvaged_ns);
  EXPECT_EQ(kept_after(31 * kDayNs), Sequences{});
  EXPECT_EQ(history_->state().bytes, 0U);
}

TEST_F(HistoryTest, KeepsAllVersionsWhileThereIsRoom) {
  saves(edit(nullptr), 499);
  put({});
  const auto removed_ns = now_ns_;
  EXPECT_EQ(kept_after(29 * kDayNs).size(), 500U);
  EXPECT_EQ(kept_after(2 * kDayNs), Sequences{});
  EXPECT_EQ(history_->state().bytes, 0U);
  EXPECT_GE(history_->state().complete_ns, removed_ns);
  EXPECT_FALSE(history_->state().is_shortened);
}

TEST_F(HistoryTest, TheVersionBeforeAWipeOutlastsTheSteps) {
  ASSERT_TRUE(history_->set_limits({.room_mib = 1}));
  const auto work = saves(edit(nullptr), 99);
  saves(edit(&work, 10), 400);
  const auto kept = kept_after(0);
  EXPECT_LT(kept.size(), 100U);
  EXPECT_EQ(std::ranges::count(kept, work.event.sequence), 1);
  EXPECT_TRUE(history_->state().is_shortened);
  EXPECT_EQ(kept.at(0), 1U);  // the first two states of a run are no steps
  EXPECT_TRUE(history_->versions({fs::root_directory(), ""}, 0, 3)->at(2).is_gap());
}

TEST_F(HistoryTest, TheAncestorOutlastsACutOfWeeksAndItsConflict) {
  const auto ancestor = edit(nullptr);
  client_ = ClientId{2};
  const auto ours = saves(ancestor, 40);
  client_ = ClientId{1};
  auto theirs = ancestor;
  for (int i = 0; i < 40; ++i) theirs = edit(&theirs);
  restart();
  EXPECT_EQ(kept_after(25 * kDayNs).size(), 40U);
  put({ours, theirs});
  EXPECT_EQ(kept_after(100 * kDayNs), Sequences{1});
  EXPECT_EQ(kept_after(20 * kDayNs), Sequences{1});
  put({ours});
  EXPECT_EQ(kept_after(20 * kDayNs), Sequences{theirs.event.sequence});
}

TEST_F(HistoryTest, EachStateOfOneBatchCounts) {
  const auto first = saves(edit(nullptr), 0);
  const auto second = edit(&first);
  Batch batch;
  batch.rows.resize(2, {{kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key("file")}, {}});
  add_version(batch.rows[0].second, second, second.dot);
  ASSERT_TRUE(history_->apply(batch, rows_before(*store_, batch), now_ns_));
  EXPECT_EQ(kept_after(0), (Sequences{1, 2}));
}

TEST_F(HistoryTest, TheOldestGoFirst) {
  ASSERT_TRUE(history_->set_limits({.room_mib = 1}));
  saves(edit(nullptr), 200);
  const auto kept = kept_after(0);
  ASSERT_GT(kept.size(), 70U);
  EXPECT_EQ(kept.at(10), 211 - kept.size());  // the first versions have fewer facts, and are a little smaller
  EXPECT_LE(history_->state().bytes, 1u << 20);
  ASSERT_TRUE(history_->set_limits({.days = 0}));
  EXPECT_EQ(kept_after(0), Sequences{});
}

TEST_F(HistoryTest, AWriteOnlyAppendsAndARestartLosesNothing) {
  const auto last = saves(edit(nullptr), 3);
  EXPECT_EQ(store_->past("", {}, {})->size(), 3u);
  restart();
  now_ns_ -= kDayNs;
  put({});
  ASSERT_EQ(listed().size(), 4u);
  EXPECT_EQ(listed().back().version, last);
  EXPECT_EQ(kept_after(40 * kDayNs), Sequences{});
  EXPECT_EQ(store_->past("j", {}, {})->size(), 0u);
}

TEST_F(HistoryTest, RecordsAndOrdersOfTheFirstFormatAreRead) {
  const auto old = edit(nullptr);
  const Bytes id(bytes_view(fs::root_directory()));
  auto key = "v" + id + "file" + '\0';
  append_be64(key, 7);
  Batch batch;
  batch.put_past.emplace_back(
      key, fs::pack(fs::PastVersion{.name = "file", .version = old, .fate = fs::Fate::kRemoved, .stamp = 7}));
  ASSERT_TRUE(store_->apply(batch));
  EXPECT_EQ(listed().at(0).version, old);
  history_->learn_order(CanonicalWriter().bytes(id).bytes("file").i64(0).i64(now_ns_).u64(1).u64(0).out());
  EXPECT_TRUE(listed().empty());
}

TEST_F(HistoryTest, AClockThatJumpsCostsOneDay) {
  saves(edit(nullptr), 1);
  for (const int days : {400, -400, -19'000, 19'000, 400}) {
    now_ns_ += days * kDayNs;
    EXPECT_EQ(kept_after(0), Sequences{1}) << days;
    restart();
  }
  EXPECT_EQ(kept_after(27 * kDayNs), Sequences{1});
  EXPECT_EQ(kept_after(3 * kDayNs), Sequences{});
}

TEST_F(HistoryTest, TheAncestorOutlastsACutOfMonths) {
  const auto ancestor = saves(edit(nullptr), 1);
  history_->set_absent({NodeId{2}}, now_ns_ += kHourNs);
  now_ns_ += kHourNs;
  client_ = ClientId{2};
  saves(ancestor, 40);
  EXPECT_EQ(kept_after(50 * kDayNs), Sequences{2});
  restart();
  history_->set_absent({}, now_ns_);  // a short visit
  history_->set_absent({NodeId{2}}, now_ns_ += kSecondNs);
  EXPECT_EQ(kept_after(100 * kDayNs), Sequences{2});
  history_->set_absent({}, now_ns_);
  history_->set_absent({}, now_ns_ += kHourNs);
  EXPECT_EQ(kept_after(32 * kDayNs), Sequences{});
}

TEST_F(HistoryTest, DamagedRecordsStopNothing) {
  saves(edit(nullptr), 4);
  damage("j");
  ASSERT_EQ(listed().size(), 3u);
  damage("v");
  damage("a");
  EXPECT_EQ(history_->versions({fs::root_directory(), ""}, 0, 1)->at(0).version.event.sequence, 3u);
  history_->learn_order(fs::pack(fs::Forgetting{{fs::root_directory(), ""}, 0, now_ns_ - 1, true}));
  EXPECT_TRUE(history_->obey_orders());
  EXPECT_EQ(kept_after(0), Sequences{4});
  EXPECT_EQ(store_->past("j", {}, {})->size(), 1u);
}

TEST(PastTimes, AreReadAsPeopleTypeThem) {
  const auto now_ns = fs::parse_time("2026-03-01 12:00", 0).value();
  EXPECT_EQ(fs::parse_time("2 hours ago", now_ns), now_ns - 2 * kHourNs);
  EXPECT_EQ(fs::parse_time("Yesterday 18:00", now_ns), fs::parse_time("2026-02-28T18:00:00", 0));
  EXPECT_EQ(fs::parse_time("1970-01-02T01:00:00.5+01:00", 0), kDayNs + kSecondNs / 2);
  EXPECT_EQ(fs::parse_time(fs::exact_time(now_ns + 7), 0), now_ns + 7);
  for (const auto* same : {"Feb 27 18:00:00", "Fri Feb 27 06:00:00 PM 2026", "friday 6pm", "Fri, 27 Feb 2026 18:00",
                           "Fri 2026-02-27 18:00:00"})
    EXPECT_EQ(fs::parse_time(same, now_ns), fs::parse_time("2026-02-27T18:00", 0)) << same;
  EXPECT_EQ(fs::parse_time("Fri Jan 2 01:00:00 1970 +0100", now_ns), kDayNs);
  EXPECT_EQ(fs::parse_time("Dec 31 12:00am", now_ns), fs::parse_time("2025-12-31", 0));
  for (const auto* wrong : {"", "2 hours", "may", "2026", "13pm", "9:00 XYZ", "9:00 9:00", "2026-02-30", "25:00",
                            "9999999999 weeks ago", "@", "12"}) {
    EXPECT_FALSE(fs::parse_time(wrong, now_ns)) << wrong;
  }
}

}  // namespace
}  // namespace kinfs::daemon
