#include "cluster/queue/put_queue.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>

namespace kinfs::cluster {
namespace {

class Queue : public testing::Test {
 protected:
  void SetUp() override { daemon->open({.owner = daemon->owner(), .first = {NodeId{1}, 1}, .end = 1000}); }
  void TearDown() override { std::filesystem::remove(path); }
  static PutRequest put_of(const std::string& name) {
    return {.volume = kVolumeHome, .partition_key = "folder", .rows = {RowPut{.sort_key = name}}};
  }
  std::optional<PutQueue::Position> add(const std::string& name) { return mount->add(mount->state(), put_of(name)); }

  const std::string path = testing::TempDir() + "kinfs-queue-" + std::to_string(::getpid());
  std::shared_ptr<PutQueue> daemon = PutQueue::make_file(path, ClientId{7}).value();
  std::shared_ptr<PutQueue> mount = PutQueue::open_file(path);
};

TEST_F(Queue, PutsOutlastBothProcesses) {
  const auto first = add("first"), second = add("second");
  ASSERT_TRUE(first && second);
  daemon->finish(first.value_or(0));
  mount.reset();
  daemon.reset();
  const auto next = PutQueue::open_file(path);
  auto at = next->done();
  EXPECT_EQ(next->read(&at).value().rows.at(0).sort_key, "second");
  EXPECT_EQ(at, next->state().head);
}

TEST_F(Queue, AMountLearnsThatTheQueueHasClosedMeanwhile) {
  const auto seen = mount->state();
  daemon->close();
  EXPECT_FALSE(mount->add(seen, put_of("late")));
  daemon->open(daemon->terms());
  EXPECT_FALSE(mount->add(seen, put_of("with the dots of the last epoch")));
  EXPECT_EQ(daemon->state().head, 0U);
  EXPECT_TRUE(add("in time"));
}

TEST_F(Queue, AFullRingTakesNothingUntilPutsAreDone) {
  const std::string name(700, 'n');
  PutQueue::Position at = 0;
  for (int lap = 0; lap < 3; ++lap) {
    std::size_t added = 0;
    while (add(name + std::to_string(added))) ++added;
    EXPECT_GT(added, PutQueue::kBytes / 1000);
    for (std::size_t i = 0; i < added; ++i)
      ASSERT_EQ(daemon->read(&at).value().rows.at(0).sort_key, name + std::to_string(i));
    EXPECT_FALSE(mount->is_done(at));
    daemon->finish(at);
    EXPECT_TRUE(mount->is_done(at));
  }
}

TEST_F(Queue, APutThatCannotBeReadTakesNoOtherWithIt) {
  ASSERT_TRUE(mount->add(mount->state(), PutRequest{}));
  ASSERT_TRUE(add("good"));
  PutQueue::Position at = 0;
  EXPECT_FALSE(daemon->read(&at));
  EXPECT_EQ(daemon->read(&at).value().rows.at(0).sort_key, "good");
}

TEST_F(Queue, AFileOfAnotherSizeOrLayoutIsNotUsed) {
  const auto size = std::filesystem::file_size(path);
  std::filesystem::resize_file(path, 0);
  EXPECT_FALSE(PutQueue::open_file(path));
  std::filesystem::resize_file(path, size);
  EXPECT_FALSE(PutQueue::open_file(path));
}

}  // namespace
}  // namespace kinfs::cluster
