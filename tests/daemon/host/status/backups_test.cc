// When the status calls a backup overdue, and which backups it lists.
#include "daemon/host/status/backups.h"

#include <gtest/gtest.h>

#include "daemon/base/backup_record.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kOneDay = 86'400'000, kToday = 20'000 * kOneDay;

Status laptop_with_backups(const std::vector<BackupRecord>& records, bool reaches_server = true) {
  using enum Status::Host::State;
  Status status;
  status.node.name = "laptop";
  status.hosts = {{.name = "laptop", .state = kUp, .is_self = true},
                  {.name = "server", .state = reaches_server ? kUp : kDown}};
  std::vector<std::pair<Bytes, Row>> rows;
  for (const auto& record : records) rows.emplace_back().second.versions.emplace_back().value = fs::pack(record);
  report_backups(rows, kToday, status);
  return status;
}

BackupRecord daily_backup(const std::string& host, std::int64_t good_ms, std::int64_t since_ms = kOneDay) {
  return {.host = host, .repository = "/disk", .good_ms = good_ms, .daily_since_ms = since_ms};
}

TEST(Backups, OneNightMayFail) {
  EXPECT_TRUE(laptop_with_backups({daily_backup("server", kToday - 2 * kOneDay + 1)}).problems.empty());
  EXPECT_EQ(laptop_with_backups({daily_backup("server", kToday - 2 * kOneDay)}).problems.size(), 1U);
}

TEST(Backups, AFirstOneThatNeverEndsBecomesOverdue) {
  EXPECT_TRUE(laptop_with_backups({daily_backup("server", 0, kToday - kOneDay)}).problems.empty());
  EXPECT_EQ(laptop_with_backups({daily_backup("server", 0, kToday - 3 * kOneDay)}).problems.size(), 1U);
}

TEST(Backups, AGoodPlaceDoesNotHideAnOverdueOne) {
  auto far = daily_backup("server", kToday - 3 * kOneDay);
  far.repository = "sftp:far:/vault";
  const auto status = laptop_with_backups({daily_backup("server", kToday), far});
  ASSERT_EQ(status.problems.size(), 1U);
  EXPECT_TRUE(status.problems[0].words.starts_with("one of the daily backups of server is overdue"));
  EXPECT_NE(status.problems[0].way_out.find("--host server REPOSITORY"), std::string::npos);
}

TEST(Backups, AClockFarAheadSilencesNothing) {
  EXPECT_EQ(laptop_with_backups({daily_backup("server", kToday + 300 * kOneDay)}).problems.size(), 1U);
}

TEST(Backups, AHostThatIsAloneSaysThatItMayNotHaveHeard) {
  const auto status = laptop_with_backups({daily_backup("server", kOneDay), daily_backup("laptop", kOneDay)}, false);
  ASSERT_EQ(status.problems.size(), 2U);
  EXPECT_NE(status.problems[0].words.find("server is out of reach"), std::string::npos);
  EXPECT_EQ(status.problems[1].words.find("out of reach"), std::string::npos);
  EXPECT_TRUE(laptop_with_backups({daily_backup("server", kToday - kOneDay)}, false).problems.empty());
}

TEST(Backups, ADailyOneWhoseHostIsGoneIsAProblemAtOnce) {
  auto of_earlier_server = daily_backup("server", kToday);
  of_earlier_server.daily_key = "0123";
  for (const auto& record : {daily_backup("old", kToday), of_earlier_server}) {
    const auto status = laptop_with_backups({record}, /*reaches_server=*/false);
    ASSERT_EQ(status.problems.size(), 1U);
    EXPECT_TRUE(status.backups.at(0).overdue);
    EXPECT_NE(status.problems[0].way_out.find("--daily"), std::string::npos);
  }
  EXPECT_TRUE(laptop_with_backups({daily_backup("old", kToday, 0)}).problems.empty());
}

TEST(Backups, ARecordWithoutTheKeyOfItsHostIsRead) {
  auto bytes = fs::pack(daily_backup("server", kToday));
  bytes.resize(bytes.size() - sizeof(std::uint64_t));
  EXPECT_EQ(fs::unpack<BackupRecord>(bytes).value().host, "server");
}

TEST(Backups, OfThoseMadeByHandOnlyTheLastIsListedAndNoneIsOverdue) {
  const auto status = laptop_with_backups({daily_backup("server", kOneDay, 0), daily_backup("server", 9 * kOneDay, 0)});
  const auto& listed = status.backups;
  ASSERT_EQ(listed.size(), 1U);
  EXPECT_EQ(listed[0].age_s, (kToday - 9 * kOneDay) / 1000);
  EXPECT_TRUE(status.problems.empty());
}

}  // namespace
}  // namespace kinfs::daemon
