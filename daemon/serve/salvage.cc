#include "daemon/serve/salvage.h"

#include <fmt/format.h>
#include <unistd.h>

#include "daemon/base/old_mounts.h"
#include "daemon/base/remains.h"
#include "daemon/serve/local_node.h"
#include "daemon/serve/lost_folders.h"
#include "daemon/serve/rebuild.h"
#include "fs/format/tops.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/printable.h"
#include "storage/disk/raw_files.h"
#include "storage/disk/rocks_store.h"

namespace kinfs::daemon {
namespace {

Result<bool> needs_salvage(const std::string& path) {
  if (!noted_damage(path).empty()) return true;
  if (::access((path + "/FORMAT").c_str(), F_OK) != 0) return false;
  auto is_sound = OfflineStore::open(path).map([](const auto& store) { return store->files().is_sound(); });
  if (!is_sound && is_sound.error().code == Errc::kBusy)
    return fail(Errc::kRefused, path + " is in use: stop kinfsd first");
  if (!is_sound) return is_sound;
  if (!*is_sound) return true;
  // RocksDB needs more of a table than its entries, such as its filter.
  const auto opened = RocksStore::open(path);
  return !opened && opened.error().code == Errc::kCorrupt && ::access((path + "/blocks").c_str(), F_OK) == 0;
}

bool keeps_and_names(Remains& remains, const RowKey& key, const Row& row, Trust trust) {
  const auto place = place_of_row(key);
  const bool keeps = remains.keeps(key, row, trust);
  if (place && (row.is_live() || trust == Trust::kDamaged)) {
    fmt::print("{} {}\n", printable(remains.path_of(*place)),
               keeps                      ? "is kept, but a later change or its removal may be lost"
               : trust == Trust::kDamaged ? "is left out: it is damaged"
                                          : "is left out: it was removed, or its last version is lost");
  }
  return keeps;
}

Result<void> salvage_store(const Config& config, const std::string& path, bool is_local) {
  SalvageOptions options{.needs_record = !is_local};
  std::set<fs::NamePlace> named;
  if (const auto store = OfflineStore::open(path, options.log_end)) {  // else the salvage itself reports the reason
    Remains remains(**store);
    auto kind = is_local ? SalvagedStore{.host = config.name, .is_local = true} : kind_of_shared(**store, config);
    kind.ids = fs::ids_of_mount(config.socket, fs::kHomeName, {}).value_or(fs::IdMap());
    const auto says = [](const std::string& line) { fmt::print("{}\n", line); };
    options.new_rows = renew_lost_folders(**store, remains, kind, says, [] {});
    if (const auto& read = (*store)->files().failure(); !read) return read;
    for (const auto& [key, row] : options.new_rows) {
      if (const auto place = place_of_row(key)) named.insert(*place);
    }
    remains.each_lost_name([&](const fs::NamePlace& place) {
      if (named.insert(place).second)
        fmt::print("{} is left out: its record is damaged or lost\n", printable(remains.path_of(place)));
    });
  }
  std::optional<Remains> remains;
  options.keeps = [&](const OfflineStore& old, const RowKey& key, const Row& row, Trust trust) {
    if (const auto place = place_of_row(key); place && named.contains(*place)) return false;
    return keeps_and_names(remains ? *remains : remains.emplace(old), key, row, trust);
  };
  auto done = RocksStore::salvage(
      path, [] {}, options);
  if (!done) return pass(std::move(done));
  // Keep the damaged database for good if it may have data that no other host has. Otherwise the daemon deletes it
  // when the other hosts have sent the missing part.
  auto kept = done->only_here || is_local ? keep_damaged_database(path) : Result<std::string>(path + "/db.damaged");
  if (!kept) return pass(std::move(kept));
  if (is_local) {
    fmt::print(
        "{} entries of local folders could be read, and are in a new database. No other host has the rest. The damaged "
        "database is kept in {}\n",
        done->entries, *kept);
    return {};
  }
  fmt::print(
      "{} entries could be read, and are in a new database. Data may be missing in {} of {} partitions. Start kinfsd: "
      "it fetches what the other hosts have. The damaged database is kept in {}\n",
      done->entries, done->partitions.size(), kPartitions, *kept);
  return {};
}

}  // namespace

Result<void> salvage(const Config& config) {
  if (auto alone = check_no_old_mount(config); !alone) return alone;
  bool has_salvaged = false;
  for (const bool is_local : {false, true}) {
    const auto path = is_local ? LocalNode::path_of(config) : config.data_dir;
    auto is_needed = needs_salvage(path);
    if (!is_needed) return pass(std::move(is_needed));
    if (auto done = *is_needed ? salvage_store(config, path, is_local) : Result<void>(); !done) return done;
    has_salvaged |= *is_needed;
  }
  if (has_salvaged) return {};
  return fail(Errc::kRefused, config.data_dir + " is not known to be damaged: nothing was done");
}

}  // namespace kinfs::daemon
