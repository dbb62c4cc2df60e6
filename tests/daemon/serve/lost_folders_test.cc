// Tests the clocks of renewed folders. What people get from a renewal is tested with mounts, in e2e/salvaging.py.
#include "daemon/serve/lost_folders.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "../../net/loop_thread.h"
#include "../../storage/samples.h"
#include "fs/format/keys.h"
#include "storage/base/whole_file.h"
#include "storage/disk/rocks_store.h"

namespace kinfs::daemon {
namespace {

class RenewedFolders : public testing::Test {
 protected:
  /// Stores a file in a folder without a name, and two states of the host's record in tables of their own.
  RenewedFolders() {
    const auto folder = fs::directory_id(fs::root_directory(), "folder", 1);
    Batch batch{.rows = {{{kVolumeHome, fs::partition_key(folder), fs::sort_key("file")}, test::sample_row(1, "")}}};
    for (const auto* run : {"the first run", "the second run"}) {
      batch.meta = NodeMeta{NodeId{1}, Bytes(16, 'c'), 2, Hlc::from_ms(1000), 1};
      batch.meta->run = run;
      EXPECT_TRUE(RocksStore::open(data).value()->apply(batch));
      batch.rows.clear();
    }
    EXPECT_TRUE(RocksStore::open(data));
  }
  std::int64_t renewed_at_ms() const {
    const auto store = OfflineStore::open(data).value();
    Remains remains(*store);
    const auto rows = renew_lost_folders(
        *store, remains, {.host = "host1"}, [](const std::string&) {}, [] {});
    return rows.empty() ? 0 : rows.begin()->second.latest().physical_ms();
  }

  cluster::TempDir dir;
  const std::string data = dir / "data";
};

TEST_F(RenewedFolders, AreNoLaterThanTheLastRunOfTheHost) { EXPECT_EQ(renewed_at_ms(), 1000); }

TEST_F(RenewedFolders, DoNotGetTheClockOfAnOutdatedRecord) {
  for (const auto& file : std::filesystem::directory_iterator(data + "/db")) {
    if (file.path().extension() == ".sst" &&
        read_whole_file(file.path(), 1 << 20).value().find("the second run") != Bytes::npos)
      std::filesystem::remove(file);
  }
  ASSERT_EQ(OfflineStore::open(data).value()->meta().value().run, "the first run");
  EXPECT_GT(renewed_at_ms(), 1'700'000'000'000);
}

}  // namespace
}  // namespace kinfs::daemon
