#include "daemon/serve/salvage.h"

#include <fmt/format.h>
#include <unistd.h>

#include "daemon/base/remains.h"
#include "daemon/serve/local_node.h"
#include "fs/settle/finder.h"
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

/// A file that was removed or replaced does not come back. A folder does, since all that is in it would go with it.
bool keeps_and_names(Remains& remains, const RowKey& key, const Row& row, Trust said) {
  const auto trust = remains.trust_of(key, row, said);
  const auto place = place_of_row(key);
  const bool is_folder = place && (place->second.empty() || !fs::subdirectories_in(row).empty());
  const bool keeps = trust == Trust::kDoubtful || (trust == Trust::kOutdated && is_folder);
  if (place && (row.is_live() || trust == Trust::kDamaged)) {
    fmt::print("{} {}\n", printable(remains.path_of(*place)),
               keeps                      ? "is kept, but a later change or its removal may be lost"
               : trust == Trust::kDamaged ? "is left out: it is damaged"
                                          : "is left out: it was removed, or its last version is lost");
  }
  return keeps;
}

/// Names the folders and large files whose rows are gone. The salvage itself reports a store that cannot be opened.
std::set<fs::NamePlace> name_lost_rows(const std::string& path) {
  std::set<fs::NamePlace> out;
  const auto store = OfflineStore::open(path);
  if (!store) return out;
  Remains remains(**store);
  remains.each_lost_name([&](const fs::NamePlace& place, bool is_folder) {
    out.insert(place);
    fmt::print("{} is left out: its record is damaged or lost{}\n", printable(remains.path_of(place)),
               is_folder ? "; kinfs export still writes the files that are left in this folder" : "");
  });
  return out;
}

Result<void> salvage_store(const std::string& path, bool is_local) {
  const auto named = name_lost_rows(path);
  std::optional<Remains> remains;
  const auto keeps = [&](const OfflineStore& old, const RowKey& key, const Row& row, Trust trust) {
    if (const auto place = place_of_row(key); place && named.contains(*place)) return false;
    return keeps_and_names(remains ? *remains : remains.emplace(old), key, row, trust);
  };
  auto done = RocksStore::salvage(path, [] {}, {.keeps = keeps, .needs_record = !is_local});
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
  bool has_salvaged = false;
  for (const bool is_local : {false, true}) {
    const auto path = is_local ? LocalNode::path_of(config) : config.data_dir;
    auto is_needed = needs_salvage(path);
    if (!is_needed) return pass(std::move(is_needed));
    if (auto done = *is_needed ? salvage_store(path, is_local) : Result<void>(); !done) return done;
    has_salvaged |= *is_needed;
  }
  if (has_salvaged) return {};
  return fail(Errc::kRefused, config.data_dir + " is not known to be damaged: nothing was done");
}

}  // namespace kinfs::daemon
