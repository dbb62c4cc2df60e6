#include "daemon/serve/rebuild.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "daemon/serve/notify.h"
#include "storage/disk/damage.h"
#include "storage/disk/rocks_store.h"

namespace kinfs::daemon {

std::size_t copies_of(const LayoutRecord& base, const Config& config) {
  if (base.id.number == 0) return std::min<std::size_t>(config.quorum.n, config.members.size());
  const auto members = std::count_if(base.roles.begin(), base.roles.end(),
                                     [](const auto& role) { return role.second.part == Role::Part::kMember; });
  return std::min<std::size_t>(base.replicas, static_cast<std::size_t>(members));
}

void log_without_copy(const std::string& path) {
  spdlog::error(
      "a part of the database in {} is damaged ({}), and no other host has a copy. It is served as far as it can be "
      "read, and soon takes no writes any more. Look at the disk; then stop kinfsd, and put back a copy of the "
      "directory, or, to go on without what cannot be read, run kinfsd --salvage",
      path, noted_damage(path));
}

namespace {

void keep(const std::string& path, std::string_view why) {
  const auto kept = keep_damaged_database(path);
  if (!kept) return spdlog::error("{}", kept.error().text);
  spdlog::warn("{}. It is kept as {}: remove it when you need it no more", why, *kept);
}

}  // namespace

void end_rebuild(const std::string& path, std::size_t copies) {
  if (copies < 2) return keep(path, "no other host has what could not be read of the damaged database");
  drop_damaged_database(path);
  spdlog::info("the other hosts have given what was missing here");
}

void look_at_log(const std::string& path) {
  if (!has_damaged_log(path)) return;
  spdlog::warn(
      "the log of the database in {} was damaged, as a power cut may leave it, and was read up to there. What it had "
      "after that comes back from the other hosts that have it",
      path);
  keep(path, "the rest of the damaged log may have had what no other host has");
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
  spdlog::warn("a part of the database in {} is damaged ({}): what can be read of it is written anew", path, what);
  notify_status("Writes its database anew, of which a part is damaged");
  store.reset();
  const auto done = RocksStore::salvage(path, notify_still_starting);
  // Keep the database now: end_rebuild() deletes db.damaged.
  if (done && done->only_here) keep(path, "some of what could not be read was still to be given to other hosts");
  auto opened = RocksStore::open(path);
  if (!opened) return pass(std::move(opened));
  store = std::move(*opened);
  if (!done) {
    spdlog::error("{} stays damaged: {}. It is served as far as it can be read", path, done.error().text);
    return Rebuilt::kCannotBe;
  }
  spdlog::warn(
      "{} entries could be read; rows may be missing in {} of {} partitions, which are not served here until "
      "the other hosts have given what they have. The damaged database is kept in {}/db.damaged until then",
      done->entries, done->partitions.size(), kPartitions, path);
  return Rebuilt::kDone;
}

}  // namespace kinfs::daemon
