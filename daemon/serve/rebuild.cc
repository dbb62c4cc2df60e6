#include "daemon/serve/rebuild.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "cluster/core/layout/layout_history.h"
#include "cluster/net/zmq_transport.h"
#include "daemon/serve/notify.h"
#include "fs/format/tops.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/whole_file.h"
#include "storage/disk/damage.h"
#include "storage/disk/log_mark.h"
#include "storage/disk/raw_files.h"
#include "storage/disk/rocks_store.h"

namespace kinfs::daemon {
namespace {

std::size_t members_of(const LayoutRecord& base, const Config& config) {
  const auto is_member = [](const auto& role) { return role.second.part == Role::Part::kMember; };
  return base.id.number == 0 ? config.members.size()
                             : static_cast<std::size_t>(std::ranges::count_if(base.roles, is_member));
}

/// The store has no layout of a fixed list.
std::vector<cluster::Layout> active_layouts(const NodeMeta& meta, const Config& config) {
  std::vector<cluster::Layout> out;
  if (meta.layouts.base.id.number != 0) {
    const cluster::LayoutHistory history(meta.layouts);
    for (const auto* record : history.active()) out.emplace_back(*record);
  } else if (!config.members.empty()) {
    std::vector<Member> members;
    members.reserve(config.members.size());
    for (const auto& one : config.members) members.push_back({cluster::node_id_of(one.public_key), one.name});
    out.emplace_back(cluster::first_layout(1, config.quorum.n, members));
  }
  return out;
}

}  // namespace

std::size_t copies_of(const LayoutRecord& base, const Config& config) {
  return std::min<std::size_t>(base.id.number == 0 ? config.quorum.n : base.replicas, members_of(base, config));
}

SalvagedStore kind_of_shared(const OfflineStore& store, const Config& config) {
  const auto meta = store.meta().value_or(NodeMeta{});
  const auto& base = meta.layouts.base;
  auto layouts = active_layouts(meta, config);
  const bool has_one_owner = std::ranges::count(layouts, 1U, &cluster::Layout::replicas) != 0;
  return {.host = config.name,
          .other_hosts = std::max<std::size_t>(members_of(base, config), 1) - 1,
          .has_copies = copies_of(base, config) > 1,
          .confirms_alone = config.quorum.w == 1 || has_one_owner,
          .self = meta.node,
          .layouts = std::move(layouts)};
}

void log_without_copy(const std::string& path) {
  spdlog::error(
      "a part of the database in {} is damaged ({}), and no other host has a copy. The rest can still be read, but "
      "writes will soon fail. Check the disk, and stop kinfsd. Then restore the directory from a backup, or run kinfsd "
      "--salvage to continue without the damaged part",
      path, noted_damage(path));
}

namespace {

/// Adds a line to `report` for each thing that it renews.
Result<SalvageOptions> plan_repair(const Config& config, const std::string& path, LogEnd end, std::string* report) {
  auto store = OfflineStore::open(path, end);
  if (!store) return pass(std::move(store));
  Remains remains(**store);
  auto kind =
      path == config.data_dir ? kind_of_shared(**store, config) : SalvagedStore{.host = config.name, .is_local = true};
  kind.ids = fs::ids_of_mount(config.socket, fs::kHomeName, {}).value_or(fs::IdMap());
  // A lost record of the log leaves an earlier state of its rows, as a power cut does.
  kind.keeps_doubtful_rows = !kind.has_copies || (*store)->files().has_lost_writes();
  const auto says = [report](const std::string& line) { report->append(line).push_back('\n'); };
  SalvageOptions out{.needs_record = !kind.is_local,
                     .new_rows = renew_lost_folders(**store, remains, kind, says, notify_still_starting),
                     .log_end = end};
  out.keeps = [kind, of_old = std::optional<Remains>()](const OfflineStore& old, const RowKey& key, const Row& row,
                                                        Trust trust) mutable {
    auto& known = of_old ? *of_old : of_old.emplace(old);
    return kind.keeps_doubtful_rows || (kind.is_unsent(known, key) && known.keeps(key, row, trust));
  };
  return (*store)->files().failure().map([&] { return std::move(out); });
}

void keep(const std::string& path, std::string_view why) {
  const auto kept = keep_damaged_database(path);
  if (!kept) return spdlog::error("{}", kept.error().text);
  spdlog::warn("{}. It is kept as {}: remove it when you no longer need it", why, *kept);
}

Result<Salvaged> repair(const Config& config, const std::string& path, LogEnd end) {
  std::string report;
  auto options = plan_repair(config, path, end, &report);
  if (!options) return pass(std::move(options));
  // The log gets no names of files, since more users may read it.
  const auto add_report = [&, file = path + "/REPAIRED"] {
    constexpr std::size_t kMostEarlierBytes = 16 << 20;
    return write_whole_file(file, read_whole_file(file, kMostEarlierBytes).value_or("") + report, 0600);
  };
  if (!report.empty()) options->before_replacing = add_report;
  auto done = RocksStore::salvage(path, notify_still_starting, *options);
  if (done && !report.empty()) spdlog::warn("files or folders need a check: {}/REPAIRED names them", path);
  // Keep the database now: end_rebuild() deletes db.damaged.
  if (done && done->only_here) keep(path, "the damaged database may hold changes that had not reached the other hosts");
  return done;
}

}  // namespace

Result<std::unique_ptr<Store>> open_past_damaged_log(const Config& config, const std::string& path) {
  auto opened = RocksStore::open(path, /*cuts_synced_writes=*/false);
  if (opened || opened.error().code != Errc::kCorrupt || !path_exists(path + "/blocks") ||
      !has_synced_writes_behind_damage(path))
    return opened;
  spdlog::warn(
      "the log of the database in {} is damaged: all readable changes go to a new database. The others "
      "are lost, which may undo a recent chmod",
      path);
  // Without the host's own record there is nothing to repair, and the log is cut.
  if (const auto done = repair(config, path, LogEnd::kPowerCut); !done && done.error().code != Errc::kCorrupt)
    return fail(done.error().code,
                fmt::format("{} has a damaged log, and cannot be repaired: {}", path, done.error().text));
  return RocksStore::open(path);
}

void end_rebuild(const std::string& path, std::size_t copies) {
  if (copies < 2) return keep(path, "no other host has the unreadable part of the damaged database");
  drop_damaged_database(path);
  spdlog::info("the repair is complete: the other hosts have sent the missing data");
}

void look_at_log(const std::string& path) {
  if (!has_damaged_log(path)) return;
  spdlog::warn(
      "the log of the database in {} was damaged, perhaps by a power cut, and was read up to the damage. Later changes "
      "are fetched from the hosts that have them",
      path);
  keep(path, "the rest of the damaged log may hold changes that no other host has");
}

Result<Rebuilt> rebuild_database(const Config& config, std::unique_ptr<Store>& store) {
  const auto& path = config.data_dir;
  const auto what = noted_damage(path);
  if (what.empty()) return Rebuilt::kNothing;
  const auto meta = store->meta();
  if (!meta) return tl::unexpected(meta.error());
  if (*meta && copies_of((**meta).layouts.base, config) < 2) {
    log_without_copy(path);
    return Rebuilt::kCannotBe;
  }
  spdlog::warn("a part of the database in {} is damaged ({}): the readable part is written anew", path, what);
  notify_status("Repairing its damaged database");
  store.reset();
  const auto done = repair(config, path, LogEnd::kLostBlock);
  auto opened = RocksStore::open(path);
  if (!opened) return pass(std::move(opened));
  store = std::move(*opened);
  if (!done) {
    spdlog::error("{} stays damaged: {}. It is served as far as it can be read", path, done.error().text);
    return Rebuilt::kCannotBe;
  }
  spdlog::warn(
      "{} entries could be read; rows may be missing in {} of {} partitions, which are not served here until "
      "the other hosts have sent their copies. The damaged database is kept in {}/db.damaged until then",
      done->entries, done->partitions.size(), kPartitions, path);
  return Rebuilt::kDone;
}

}  // namespace kinfs::daemon
