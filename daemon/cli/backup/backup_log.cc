#include "daemon/cli/backup/backup_log.h"

#include <set>

#include "daemon/cli/kv/writes.h"

namespace kinfs::daemon {

Result<std::vector<BackupRecord>> read_backup_records(const std::string& socket, const std::string& host) {
  auto session = Session::open(socket);
  if (!session) return pass(std::move(session));
  auto page = session->call([](auto& c) { return c.scan(kVolumeHome, kBackupsPartition, "", {}); });
  if (!page) return pass(std::move(page));
  std::vector<BackupRecord> out;
  for (const auto& [key, row] : page->rows) {
    if (auto record = backup_record_in(row); record && (host.empty() || record->host == host))
      out.push_back(std::move(*record));
  }
  return out;
}

Result<void> write_backup_record(const std::string& socket, const BackupRecord& record) {
  auto session = Session::open(socket);
  if (!session) return pass(std::move(session));
  auto begun = session->begin(record.key());
  if (!begun) return pass(std::move(begun));
  const auto& row = begun->got.row;
  auto version = new_version(begun->by, row);
  version.value = fs::pack(record);
  auto base = superseding(row, dots_to_supersede(row, /*all=*/true));
  return session->put(record.key(), std::move(base), std::move(version), {.sync = true}).map([](const PutResult&) {});
}

Result<int> end_daily_records(const std::string& socket, std::vector<BackupRecord> records) {
  int count = 0;
  for (auto& record : records) {
    if (std::exchange(record.daily_since_ms, 0) == 0) continue;
    if (auto written = write_backup_record(socket, record); !written) return pass(std::move(written));
    ++count;
  }
  return count;
}

std::string own_key_in(const Status& status) {
  const auto self = std::ranges::find_if(status.hosts, &Status::Host::is_self);
  return self == status.hosts.end() ? "" : self->public_key;
}

Result<void> take_over_daily_backups(const std::string& socket, const Status& status, const std::string& repository) {
  auto records = read_backup_records(socket, "");
  if (!records) return pass(std::move(records));
  std::erase_if(*records, [&](const BackupRecord& record) { return !record.has_lost_its_host(status); });
  std::ranges::stable_partition(*records, [&](const BackupRecord& record) { return record.repository == repository; });
  std::set<std::string> hosts;
  std::erase_if(*records, [&hosts](const BackupRecord& record) { return !hosts.insert(record.host).second; });
  return end_daily_records(socket, std::move(*records)).map([](int /*count*/) {});
}

}  // namespace kinfs::daemon
