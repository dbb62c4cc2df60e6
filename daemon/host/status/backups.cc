#include "daemon/host/status/backups.h"

#include <fmt/format.h>

#include <set>

#include "daemon/base/backup_record.h"
#include "daemon/base/status.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kBackupDayMs = 86'400'000;
/// One night may fail, and a backup may begin late and take hours.
constexpr std::int64_t kOverdueAfterMs = 2 * kBackupDayMs;

/// A time from a clock that was far ahead proves nothing, and must not keep the alarm away until then.
bool is_overdue(const BackupRecord& record, std::int64_t now_ms) {
  const auto is_recent = [now_ms](std::int64_t then_ms) {
    return now_ms - then_ms < kOverdueAfterMs && then_ms - now_ms < kBackupDayMs;
  };
  return record.daily_since_ms != 0 && !is_recent(record.good_ms) && !is_recent(record.daily_since_ms);
}

Status::Backup shown_backup(const BackupRecord& record, std::int64_t now_ms) {
  Status::Backup out{.host = record.host, .repository = record.repository, .daily = record.daily_since_ms != 0};
  if (record.good_ms != 0) {
    out.last_good = utc_time(record.good_ms);
    out.age_s = (now_ms - record.good_ms) / 1000;
    out.files = record.files;
    out.bytes = record.bytes;
  }
  if (record.failed_ms != 0) {
    out.last_failed = utc_time(record.failed_ms);
    out.failure = record.failure;
  }
  return out;
}

/// Names a daily backup. Not every user may know its repository, so the words cannot have that.
struct DailyWords {
  std::string name, stop_command;
  DailyWords(const std::string& host, bool has_several)
      : name(fmt::format("{} of {}", has_several ? "one of the daily backups" : "the daily backup", host)),
        stop_command(fmt::format("kinfs backup --stop --host {}{}", host, has_several ? " REPOSITORY" : "")) {}
};

Problem overdue_problem(const Status::Backup& backup, const DailyWords& words) {
  return {Problem::Kind::kBackupOverdue, backup.host,
          fmt::format("{} is overdue; {}", words.name,
                      backup.last_good ? "the last good one is of " + *backup.last_good : "none has succeeded yet"),
          fmt::format("run `kinfs backup` on {} to see why. If that host makes this backup no more, run `{}`",
                      backup.host, words.stop_command)};
}

/// Whether `maker` is a member of whose later backups this host cannot have heard.
bool is_cut_off_from(const std::string& maker, const Status& status) {
  const auto is_away = [&](const Status::Host& host) { return host.name == maker && !host.is_up(); };
  return !status.reaches_server() && std::ranges::any_of(status.hosts, is_away);
}

/// The host may be dead, and then nobody else tells of its backup.
Problem unheard_problem(const Status::Backup& backup, const DailyWords& words) {
  return {Problem::Kind::kBackupOverdue, backup.host,
          fmt::format("{} is overdue as far as this host knows; {} is out of reach, and {}", words.name, backup.host,
                      backup.last_good ? "its last known backup is of " + *backup.last_good : "has told of none yet"),
          fmt::format("check that {} is on. If this host is merely away from it, this ends when they meet again",
                      backup.host)};
}

Problem ended_backup_problem(const Status::Backup& backup, const DailyWords& words) {
  return {Problem::Kind::kBackupOverdue, backup.host,
          fmt::format("{} has ended, since the machine that made it is no longer a member", words.name),
          fmt::format("run `kinfs backup --daily REPOSITORY` on the host that is to make it now; see REPLACE A HOST in "
                      "kinfs-howto(7). To do without it, run `{}`",
                      words.stop_command)};
}

}  // namespace

void report_backups(const std::vector<std::pair<Bytes, Row>>& rows, std::int64_t now_ms, Status& status) {
  std::vector<BackupRecord> records;
  for (const auto& [key, row] : rows) {
    if (auto record = backup_record_in(row)) records.push_back(std::move(*record));
  }
  std::ranges::stable_sort(records, std::greater(), &BackupRecord::good_ms);
  std::set<std::string> listed;
  for (const auto& record : records) {
    const bool is_last_of_host = record.good_ms != 0 && listed.insert(record.host).second;
    if (record.daily_since_ms == 0 && !is_last_of_host) continue;
    auto& shown = status.backups.emplace_back(shown_backup(record, now_ms));
    const bool has_ended = record.has_lost_its_host(status);
    shown.overdue = has_ended || is_overdue(record, now_ms);
    const auto is_its_daily = [&](const BackupRecord& one) {
      return one.host == record.host && one.daily_since_ms != 0;
    };
    const DailyWords words(record.host, std::ranges::count_if(records, is_its_daily) > 1);
    if (has_ended) {
      status.problems.push_back(ended_backup_problem(shown, words));
    } else if (shown.overdue) {
      status.problems.push_back(is_cut_off_from(record.host, status) ? unheard_problem(shown, words)
                                                                     : overdue_problem(shown, words));
    }
  }
}

void BackupWatch::report(Status& status) const {
  const auto here = access_.store().scan(kVolumeHome, kBackupsPartition, {}, {});
  if (!here) {
    return status.add_own(Problem::Kind::kCannotTell, "cannot read the records of backups",
                          "run `kinfs scrub`, and check the disk");
  }
  report_backups(here->rows, env_.wall_ns() / 1'000'000, status);
}

}  // namespace kinfs::daemon
