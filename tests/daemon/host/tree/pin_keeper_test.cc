// Tests which files the node may evict while pinned directories change.
#include "daemon/host/tree/pin_keeper.h"

#include <unistd.h>

#include <filesystem>

#include "../../../cluster/core_fixture.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/place.h"
#include "silent_access.h"

namespace kinfs::daemon {
namespace {

class PinKeeperTest : public cluster::CoreTest {
 protected:
  PinKeeperTest() {
    config.roaming = {config.self};
    config.compare_interval_ms = 0;
    start();
    access.of = &*node;
    access.disk = &disk;
    work = add_directory(fs::root_directory(), "work");
    std::filesystem::create_directories(folder);
    EXPECT_TRUE(pins.add("/work"));
    keeper.pins_changed();
  }
  ~PinKeeperTest() override { std::filesystem::remove_all(folder); }
  void save(const fs::DirectoryId& directory, const Bytes& sort_key, Version added) {
    Row row;
    add_version(row, std::move(added), {NodeId{2}, events});
    Batch batch;
    batch.rows.emplace_back(RowKey{kVolumeHome, fs::partition_key(directory), sort_key}, std::move(row));
    ASSERT_TRUE(disk.apply(batch));
    keeper.saved(batch);
  }
  void place(const fs::DirectoryId& id, const fs::DirectoryId& parent, const std::string& name) {
    save(id, fs::place_key(), version(fs::encode(fs::DirectoryPlace{.moves = {{Hlc{events}, parent, name}}})));
  }
  void add(const fs::DirectoryId& parent, const std::string& name, const fs::Entry& entry) {
    auto added = version(fs::encode(entry));
    added.tree = fs::tree_of(entry);
    save(parent, fs::sort_key(name), std::move(added));
  }
  fs::DirectoryId add_directory(const fs::DirectoryId& parent, const std::string& name) {
    const auto id = fs::directory_id(parent, name, 0);
    add(parent, name, {.type = fs::FileType::kDirectory, .directory_id = id});
    return id;
  }
  /// Returns the file's one block, which is not here.
  BlockKey add_file(const fs::DirectoryId& parent, const std::string& name) {
    const auto id = fs::file_id({ClientId{9}, 1, events});
    add(parent, name, {.size = 100'000, .file_id = id, .root = fs::TreeRoot{0, sha256(name)}});
    return {kVolumeHome, Bytes(bytes_view(id)), 0, sha256(name)};
  }
  void work_for(int ticks) {
    for (; ticks > 0; --ticks) {
      access.now_ms += 2000;
      keeper.tick();
    }
  }
  bool may_evict(const BlockKey& block) const { return pinned && !pinned->contains(block.file_id); }

  SilentAccess access;
  std::optional<std::set<Bytes>> pinned;
  std::string folder = testing::TempDir() + "pins-" + std::to_string(::getpid());
  Pins pins = Pins::open(folder).value();
  Pins evictions = Pins::open(folder, "evictions").value();
  PinKeeper keeper{access,
                   access,
                   pins,
                   evictions,
                   [this](auto files, std::uint64_t) { pinned = std::move(files), ++whole_sets; },
                   [this](const Bytes& id) {
                     if (pinned) pinned->insert(id);
                   }};
  int whole_sets = 0;  // that the node was given
  fs::DirectoryId work{};
};

TEST_F(PinKeeperTest, OnlyFilesBelowAPinStay) {
  const auto inside = add_file(add_directory(work, "below"), "inside");
  const auto outside = add_file(fs::root_directory(), "outside");
  EXPECT_FALSE(may_evict(inside));
  work_for(10);
  EXPECT_FALSE(may_evict(inside));
  EXPECT_TRUE(may_evict(outside));
  ASSERT_TRUE(pins.remove("/work"));
  keeper.pins_changed();
  work_for(10);
  EXPECT_TRUE(may_evict(inside));
}

TEST_F(PinKeeperTest, AMoveThatCannotBeSavedIsSavedByTheNextPass) {
  work_for(10);
  place(work, fs::root_directory(), "moved");
  add(fs::root_directory(), "moved", {.type = fs::FileType::kDirectory, .directory_id = work});
  std::filesystem::rename(folder, folder + "-away");
  EXPECT_EQ(pins.follow(disk).front().path, "/moved");
  std::filesystem::rename(folder + "-away", folder);
  pins.follow(disk);
  EXPECT_EQ(Pins::open(folder)->paths(), std::set<std::string>{"/moved"});
}

TEST_F(PinKeeperTest, APinFollowsAMoveWhoseRowsArriveOneByOne) {
  const auto inside = add_file(work, "inside");
  ASSERT_TRUE(disk.put_block(inside, share(Bytes("inside"))));
  ASSERT_TRUE(pins.add("/work/inside"));
  const auto archive = add_directory(fs::root_directory(), "archive");
  work_for(10);
  const auto other = fs::directory_id(fs::root_directory(), "work", 1);
  add(fs::root_directory(), "work", {.type = fs::FileType::kDirectory, .directory_id = other});
  pins = Pins::open(folder).value();  // a new start
  work_for(10);
  EXPECT_FALSE(may_evict(inside));
  place(work, archive, "2026");
  work_for(10);
  add(archive, "2026", {.type = fs::FileType::kDirectory, .directory_id = work});
  work_for(10);
  place(archive, fs::root_directory(), "archive");
  work_for(10);
  EXPECT_FALSE(may_evict(inside));
  EXPECT_TRUE(may_evict(add_file(other, "outside")));
  EXPECT_EQ(Pins::open(folder)->paths(), (std::set<std::string>{"/archive/2026", "/archive/2026/inside"}));
}

TEST_F(PinKeeperTest, AFileStaysThatHasOneNameBelowAPin) {
  const auto body = fs::body_directory({}, {fs::root_directory(), "outside"});
  const auto block = add_file(body, fs::kBodyName);
  work_for(10);
  EXPECT_TRUE(may_evict(block));
  add(work, "link", fs::pointer_to(body, fs::FileType::kRegular, {}));
  EXPECT_FALSE(may_evict(block));
  work_for(10);
  ASSERT_TRUE(pinned);
  EXPECT_FALSE(may_evict(block));
}

TEST_F(PinKeeperTest, NewFilesStayBeforeTheNextPass) {
  work_for(10);
  ASSERT_TRUE(pinned);
  const auto before = whole_sets;
  EXPECT_FALSE(may_evict(add_file(work, "new")));
  EXPECT_EQ(whole_sets, before);
  EXPECT_FALSE(may_evict(add_file(add_directory(work, "below"), "new")));
}

TEST_F(PinKeeperTest, AFileStaysThatComesAheadOfTheWalk) {
  auto deepest = work;
  for (int depth = 0; depth < 300; ++depth) deepest = add_directory(deepest, "below");
  work_for(10);
  ASSERT_TRUE(keeper.progress().is_done);
  add_file(work, "calls for a pass");
  work_for(1);
  ASSERT_TRUE(pinned);
  EXPECT_FALSE(may_evict(add_file(deepest, "new")));
}

TEST_F(PinKeeperTest, AMissingBlockIsSoughtUntilItIsHere) {
  const auto block = add_file(work, "file");
  work_for(10);
  EXPECT_FALSE(keeper.progress().is_done);
  EXPECT_EQ(keeper.progress().files_missing, 1u);
  ASSERT_TRUE(disk.put_block(block, share(Bytes("file"))));
  work_for(10);
  EXPECT_TRUE(keeper.progress().is_done);
  EXPECT_EQ(keeper.progress().files_missing, 0u);
}

TEST_F(PinKeeperTest, ALostBlockIsReportedWithAWayOut) {
  add_file(work, "file");
  access.answer = Error{Errc::kCorrupt, "block 00 is on none of its hosts"};
  work_for(10);
  const auto obstacle = keeper.progress().obstacle.value_or(Error{});
  EXPECT_EQ(obstacle.code, Errc::kCorrupt);
  EXPECT_NE(obstacle.text.find("`kinfs scrub`"), std::string::npos) << obstacle.text;
}

}  // namespace
}  // namespace kinfs::daemon
