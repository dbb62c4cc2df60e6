#include "daemon/serve/local_health.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "daemon/base/disk_note.h"
#include "daemon/base/status.h"
#include "daemon/host/tree/local_holders.h"
#include "fs/format/audience.h"
#include "storage/base/whole_file.h"
#include "storage/disk/damage.h"

namespace kinfs::daemon {
namespace {

std::string local_loss_note(const Config& config) { return LocalNode::path_of(config) + ".lost"; }

}  // namespace

std::vector<RowKey> LocalHealth::note_loss(const Store& shared, NodeId self) {
  if (::access((LocalNode::path_of(config_) + "/FORMAT").c_str(), F_OK) == 0 || errno != ENOENT) return {};
  auto held = indexed_holder_rows(shared);
  std::erase_if(held, [&](const RowKey& key) {
    const auto row = shared.get(key).value_or(Row());
    return std::ranges::none_of(row.versions,
                                [self](const Version& version) { return fs::holder_in(version) == self; });
  });
  if (held.empty() && !has_noted_local_files(config_)) return held;
  has_unnoted_loss_ = !write_whole_file(local_loss_note(config_), "The store of local folders was missing.\n", 0600);
  if (has_unnoted_loss_) held.clear();
  holds(false);
  return held;
}

void LocalHealth::holds(bool has_files) {
  if (!has_unnoted_loss_ && has_files_ != has_files && note_local_files(config_, has_files)) has_files_ = has_files;
}

void LocalHealth::report(Status& status) const {
  using enum Problem::Kind;
  const auto add = [&status](const std::string& trouble, const std::string& way_out) {
    status.add_own(kLocalStore, fmt::format("{}; {}", trouble, way_out), way_out);
  };
  const auto path = LocalNode::path_of(config_);
  if (const auto note = local_loss_note(config_); has_unnoted_loss_ || ::access(note.c_str(), F_OK) == 0) {
    add("has lost the files of its local folders, of which no other host has a copy",
        fmt::format("if you have a backup of {}, stop kinfsd, and put it in that place. Delete {} to end this report",
                    path, note));
  }
  const auto node = node_();
  if (!node && (::access(path.c_str(), F_OK) == 0 || errno != ENOENT)) {
    add("cannot open its local folders, of which no other host has a copy",
        fmt::format("the daemon's log says why. If {} is damaged, stop kinfsd, and run `kinfsd --salvage`. If that "
                    "fails, move it away, and the local folders begin empty",
                    path));
  } else if (!noted_damage(path).empty()) {
    add("has a damaged database of local folders, of which no other host has a copy",
        fmt::format("stop kinfsd. Then put {} back from a backup, or run `kinfsd --salvage` to keep what can be read",
                    path));
  }
  for (const auto& kept : kept_databases(path))
    add("has kept a damaged database of local folders",
        fmt::format("delete {} once you know that no file is missing", kept));
  if (!node || *node == nullptr) return;
  // The node's other problems are those of the disk that both stores share, or of a cluster.
  for (const auto& problem : (*node)->status().problems) {
    if (problem.kind == kFailedWrites) add("has failed writes in local folders", problem.way_out);
    if (problem.kind == kNoSpares) add("has no spare copy of the index of its local folders", problem.way_out);
    if (problem.kind == kLostData) add("has lost data in local folders", problem.way_out);
    if (problem.kind == kDamagedData)
      add("has damaged data in local folders",
          "check the disk, replace the files that cannot be read, and restart kinfsd");
  }
}

}  // namespace kinfs::daemon
